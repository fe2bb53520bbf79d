package server

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"kaas/archive/backup"
	"kaas/archive/bucket"
	"kaas/cluster/assignment"
	"kaas/internal/contain"
	"kaas/internal/objstore"
	"kaas/obs"
)

const (
	// backupGrace and backupGraceRounds add up to the age from which a backup is reported as behind.
	// They cover a failover of the controller and a round with retries.
	backupGrace       = time.Minute
	backupGraceRounds = 3
	// backupMessageBytes bounds the cause of a failure in a broker's Lease and in the KafkaCluster.
	backupMessageBytes = 1000
)

// backupReport returns nil without a bucket. Any goroutine may call it after openBucket.
func (s *Server) backupReport() *assignment.BackupStatus {
	if s.bucket == nil {
		return nil
	}
	report := &assignment.BackupStatus{URL: s.config.ObjectStorageURL}
	if archiver := s.archiver.Load(); archiver != nil {
		status := archiver.Status()
		report.Active, report.LastCut = true, cmp.Or(status.LastCut, status.NotedCut)
		report.Reason, report.Message = judgeBackup(status, s.backupAge(status), s.backupInterval())
		report.Message = fmt.Sprintf("%.*s", backupMessageBytes, report.Message)
	}
	return report
}

// backupAge is the age of the newest cut, or the time for which this broker has been trying to make the first.
func (s *Server) backupAge(status backup.Status) time.Duration {
	return max(time.Since(cmp.Or(status.LastCut, status.NotedCut, *s.archivingSince.Load())), 0)
}

// judgeBackup lets a few rounds fail without a change of the verdict.
func judgeBackup(status backup.Status, age, interval time.Duration) (reason, message string) {
	behind := age > backupGrace+backupGraceRounds*interval
	switch {
	case status.Refused:
		return "Refused", fmt.Sprint(status.Err)
	case status.Err != nil && (behind || status.LastCut.IsZero() || errors.Is(status.Err, bucket.ErrDamaged)):
		return "Failing", status.Err.Error()
	case errors.Is(status.Err, contain.ErrPanic):
		return "Failing", status.Err.Error()
	case status.Damage != nil:
		return "Failing", status.Damage.Error()
	case status.LastCut.IsZero() && !status.Claimed:
		return "NoAnswer", "the bucket has not answered since this broker began to upload"
	case status.LastCut.IsZero():
		return "NoCutYet", fmt.Sprintf("nothing can be restored until the first cut is complete; %d MiB are still to upload", status.PendingBytes>>20)
	case behind:
		return "Behind", fmt.Sprintf("the newest cut is %v old; uploads are slower than producers, or the volume is slow", age.Truncate(time.Second))
	case len(status.Stale) > 0:
		first := status.Stale[0]
		return "StalePartitions", fmt.Sprintf("partitions whose backup stands still: %d, such as %s: %s", len(status.Stale), first.Name, first.Reason)
	}
	return "Current", ""
}

func (s *Server) backupMetrics(archiver *backup.Archiver) {
	flag := func(set bool) float64 {
		if set {
			return 1
		}
		return 0
	}
	s.registry.Collect(func(add obs.Add) {
		status, active := archiver.Status(), s.archiver.Load() != nil
		add("kaas_backup_active", flag(active))
		add("kaas_backup_interval_seconds", s.backupInterval().Seconds())
		add("kaas_backup_rounds_total", float64(status.Rounds))
		add("kaas_backup_failed_rounds_total", float64(status.FailedRounds))
		for _, op := range []objstore.Op{objstore.OpDelete, objstore.OpGet, objstore.OpList, objstore.OpPut} {
			add("kaas_backup_requests_total", float64(status.Requests[op]), string(op))
		}
		add("kaas_backup_failed_requests_total", float64(status.FailedRequests))
		add("kaas_backup_uploaded_bytes_total", float64(status.UploadedBytes))
		if !active {
			return
		}
		add("kaas_backup_age_seconds", s.backupAge(status).Seconds())
		add("kaas_backup_last_cut_timestamp_seconds", float64(max(status.LastCut.UnixMilli(), 0))/1000)
		add("kaas_backup_failing", flag(status.Err != nil || status.Damage != nil))
		add("kaas_backup_refused", flag(status.Refused))
		add("kaas_backup_stale_partitions", float64(len(status.Stale)))
		add("kaas_backup_size_bytes", float64(status.SizeBytes))
		add("kaas_backup_pending_bytes", float64(status.PendingBytes))
	})
}

package operator

import (
	"cmp"
	"slices"
	"time"

	"kaas/cluster/assignment"
	"kaas/kube/crd"
	"kaas/meta"
)

// addBackup shows what the archiver's broker reports. Without one, the last known cut stays, since
// that is what a restore would bring back.
func addBackup(status, before *crd.ClusterStatus, members []member, now time.Time) {
	var report *assignment.BackupStatus
	anyLive := false
	for _, m := range members {
		if m.liveFor <= 0 {
			continue
		}
		anyLive = true
		// During a failover two brokers can be active.
		if b := m.Backup; b != nil && (report == nil || b.Active && (!report.Active || b.LastCut.After(report.LastCut))) {
			report = b
		}
	}
	if !anyLive && before.Backup != nil {
		report = &assignment.BackupStatus{URL: before.Backup.URL}
	}
	status.Conditions = slices.DeleteFunc(status.Conditions, func(c meta.Condition) bool { return c.Type == crd.ConditionBackedUp })
	if report == nil {
		return
	}

	status.Backup = &crd.BackupStatus{URL: report.URL}
	if before.Backup != nil && before.Backup.URL == report.URL {
		status.Backup.LastCutTime = before.Backup.LastCutTime
	}
	if !report.LastCut.IsZero() {
		status.Backup.LastCutTime = report.LastCut.UTC().Truncate(time.Second)
	}
	condition := meta.Condition{
		Type: crd.ConditionBackedUp, Status: "False", Reason: report.Reason, Message: cmp.Or(report.Message, "the bucket has a recent cut of all partitions"),
		ObservedGeneration: status.ObservedGeneration, LastTransitionTime: now.UTC().Truncate(time.Second),
	}
	if !report.Active {
		condition.Status, condition.Reason, condition.Message = "Unknown", "NoArchiver", "no live broker uploads the backup; the controller does that"
	} else if report.Message == "" {
		condition.Status = "True"
	}
	if old := meta.FindCondition(before.Conditions, crd.ConditionBackedUp); old != nil && old.Status == condition.Status {
		condition.LastTransitionTime = old.LastTransitionTime
	}
	status.Conditions = append(status.Conditions, condition)
}

// withoutProgress leaves out what changes with every cut, and so waits for the next confirmation.
func withoutProgress(status crd.ClusterStatus) crd.ClusterStatus {
	status.Backup, status.LastConfirmedTime = nil, time.Time{}
	status.Conditions = slices.Clone(status.Conditions)
	if c := meta.FindCondition(status.Conditions, crd.ConditionBackedUp); c != nil {
		c.Message = ""
	}
	return status
}

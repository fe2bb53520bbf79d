package retention

import (
	"errors"

	"kaas/logstore/partition"
	"kaas/logstore/remote"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// Check applies retention.ms and retention.bytes to the logs that have a configuration. It writes
// one checkpoint for each log directory. paced calls work for some logs of one directory.
func Check(logs []*partition.Log, nowMs int64, paced func(logs []*partition.Log, work func(*partition.Log))) {
	warn := func(l *partition.Log, err error) {
		if err != nil {
			l.Logger().Warn("retention failed; retrying at the next check", "error", err)
		}
	}
	expired := map[*partition.LogDir][]*partition.Log{}
	for _, l := range logs {
		if l.Config() == partition.Unconfigured {
			continue
		}
		if c := l.Config(); c.CleanupDelete {
			if err := l.Reader().ResolveAges(nowMs, c.RetentionMs); err != nil {
				l.Logger().Warn("batch headers not read; the segment counts from its last append",
					"error", err)
			}
		}
		found, err := expire(l, nowMs, allLimits)
		warn(l, err)
		if found {
			expired[l.Dir()] = append(expired[l.Dir()], l)
		}
	}
	for dir, logs := range expired {
		recordStarts(logs[0].Env, dir)
		// A deletion first writes the files of a segment that has just been sealed. One log at a time,
		// each of those syncs would be a commit of the file system, which appends wait for.
		paced(logs, func(l *partition.Log) { warn(l, deleteBelowStart(l)) })
	}
}

// ApplyLogStart deletes the segments below the log start, whatever the limits of time and size are.
func ApplyLogStart(l *partition.Log) error { return apply(l, l.Env.NowMs(), logStartOnly) }

// scope says which limits let a segment expire.
type scope uint8

const (
	allLimits scope = iota
	logStartOnly
)

// apply takes the three steps for one log.
func apply(l *partition.Log, nowMs int64, by scope) error {
	if found, err := expire(l, nowMs, by); !found {
		return err
	}
	recordStarts(l.Env, l.Dir())
	return deleteBelowStart(l)
}

// expire is step 1, and reports whether there are segments to delete. It matches Kafka's
// UnifiedLog.deleteOldSegments.
func expire(l *partition.Log, nowMs int64, by scope) (found bool, err error) {
	edit, offline := l.BeginEdit()
	if offline != nil { // the first check after its recovery catches up
		return false, nil
	}
	defer edit.End()
	found, remoteLeft := expireRemote(edit, nowMs, by)
	if remoteLeft {
		return found, nil
	}
	foundLocal, err := expireLocal(edit, nowMs, by)
	return found || foundLocal, err
}

func rulesOf(l *partition.Log, nowMs int64, by scope) Rules {
	c := l.Config()
	return Rules{
		Delete:         c.CleanupDelete && !l.Mirror().ReadOnly(c), // a copy follows its source's start
		RetentionBytes: c.RetentionBytes,
		RetentionMs:    c.RetentionMs,
		StartOnly:      by == logStartOnly,
		NowMs:          nowMs,
		LogStart:       l.LogStartOffset(),
		HighWatermark:  l.HighWatermark(),
		TotalBytes:     l.SizeBytes(),
	}
}

// expireRemote also reports whether remote segments are left, which keeps the local ones. A lost
// list does not keep them: what is older than an expired segment goes with it.
func expireRemote(edit partition.Edit, nowMs int64, by scope) (found, left bool) {
	l := edit.Log()
	list, local := l.Remote(), l.Segments().All
	if list == nil || len(local) == 0 {
		return false, false
	}
	localStart := local[0].BaseOffset
	all, rules := list.Segments(), rulesOf(l, nowMs, by)
	rules.TotalBytes += list.SizeBytes()
	count, reason := rules.deletableRemote(all)
	switch c := l.Config(); {
	case c.DeleteRemote && !c.RemoteStorage && by == allLimits:
		count, reason = len(all), "remote.log.delete.on.disable"
	case list.Lost() != nil:
		return l.LogStartOffset() >= localStart, false
	case count == 0:
		return false, true
	}
	start := localStart
	if count < len(all) {
		start = all[count].BaseOffset
	}
	start = edit.AdvanceStart(start)
	l.Logger().Info("remote segments deleted", "segments", count, "logStartOffset", start, "reason", reason)
	return true, count < len(all)
}

func expireLocal(edit partition.Edit, nowMs int64, by scope) (found bool, err error) {
	l := edit.Log()
	e, err := findExpired(edit, nowMs, by)
	if err != nil || len(e.segments) == 0 {
		return false, err
	}
	if !e.discarded {
		// No commit syncs a segment that has left the list, and a commit of later records lets the
		// journal forget it. A crash that brings its name back must not find a hole in it.
		end := e.segments[len(e.segments)-1].EndOffset.Load()
		if end > l.Synced() {
			l.Files().Sync()
		}
		all := l.Segments().All
		if err := l.Err(); err != nil || end > l.Synced() {
			return false, err // without an error the volume is full, and the next check tries again
		}
		edit.AdvanceStart(all[len(e.segments)].BaseOffset)
	}
	l.Logger().Info("segments deleted", "segments", len(e.segments), "bytes", partition.SizeOf(e.segments),
		"logStartOffset", l.LogStartOffset(), "reason", e.reason)
	return true, nil
}

// expiry is the first local segments of a log, which may go. They are sealed, so another follows.
type expiry struct {
	segments  []*segment.Segment
	reason    string
	discarded bool // they have left the log already
}

// findExpired rolls the log if its active segment has expired too. It keeps appends out meanwhile,
// or a new record could get into that segment.
func findExpired(edit partition.Edit, nowMs int64, by scope) (expiry, error) {
	l := edit.Log()
	locked, offline := edit.LockAppends()
	if offline != nil {
		return expiry{}, nil
	}
	defer locked.Unlock()
	all, rules := l.Segments().All, rulesOf(l, nowMs, by)
	count, reason, err := rules.Deletable(all)
	e := expiry{segments: all[:count], reason: reason}
	if err != nil || count < len(all) {
		return e, err
	}
	err = locked.Roll(nowMs) // Deletable counts the active segment only if it has records
	switch {
	case err == nil:
		return e, nil
	case count > 1: // on a full volume, the sealed segments free the space for the next attempt
		e.segments = all[:count-1]
		return e, nil
	case errors.Is(err, segment.ErrTailPostponed) && l.Remote() == nil:
		e.discarded = true
		return e, locked.DiscardActive(nowMs)
	}
	return e, err
}

// recordStarts is step 2.
func recordStarts(env *partition.Env, dir *partition.LogDir) {
	if err := env.WriteOffsets(dir, nil); err != nil {
		env.Logger.Warn("log start not in the checkpoint", "dir", dir.Path, "error", err)
	}
}

// deleteBelowStart is step 3.
func deleteBelowStart(l *partition.Log) error {
	edit, offline := l.BeginEdit()
	if offline != nil {
		return nil
	}
	defer edit.End()
	if err := dropRemoteBelowStart(edit); err != nil {
		return err
	}
	all, count := l.Segments().All, 0
	for count+1 < len(all) && all[count+1].BaseOffset <= l.LogStartOffset() &&
		all[count].EndOffset.Load() <= l.Synced() {
		count++
	}
	if count == 0 {
		return nil
	}
	dropped, offline := edit.DropPrefix(count)
	if offline != nil {
		return nil
	}
	// The snapshot at the new start tells of the producers whose batches are deleted. If it cannot be
	// written, the space is worth more. A crash then makes those producers unknown.
	if err := partition.WriteSeals(l); err != nil {
		l.Logger().Warn("producer snapshot not written before a deletion", "error", err)
	}
	return edit.Delete(dropped)
}

// dropRemoteBelowStart shortens kaas-remote. The archiver deletes the objects.
func dropRemoteBelowStart(edit partition.Edit) error {
	l := edit.Log()
	list, local := l.Remote(), l.Segments().All
	if list == nil || len(local) == 0 {
		return nil
	}
	file, changed := list.Trimmed(l.LogStartOffset(), local[0].BaseOffset)
	if !changed {
		return nil
	}
	if err := remotelog.Write(l.Env.FS, l.Path(), file); err != nil {
		return err
	}
	edit.SetRemote(remote.NewList(file, nil))
	return nil
}

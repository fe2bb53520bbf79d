package reopen

import (
	"errors"
	"fmt"

	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

// InPlace brings an offline log back. Repeat it after any error but ErrClosed, which says that the
// log is closed or back already. openerOf returns the opener of a log directory.
//
// After a failed sync, the kernel may have dropped the dirty pages, and a second sync would succeed
// without having written them. So nothing in the page cache is trusted:
//
//  1. The log's descriptors are closed.
//  2. The records that only the commit journal has made durable are written to the files again.
//  3. The directory is recovered as at a start, and what it keeps is read back from the disk.
//     Records that were not durable are cut, or under a relaxed flush policy written again.
//  4. The log adopts the result.
func InPlace(l *partition.Log, openerOf func(*partition.LogDir) *Opener) error {
	x := l.BeginExclusive()
	defer x.End()
	if !l.Offline() {
		return partition.ErrClosed
	}
	o := openerOf(l.Dir()) // no move can change that any more
	if err := x.CloseFailedFiles(); err != nil {
		return err
	}
	rest, err := o.restoreFromJournal(x)
	if err != nil {
		return err
	}

	known := recovery.Known{
		TopicID:      l.TopicID,
		Point:        l.Reader().TrustedEnd(),
		LogStart:     l.LogStartOffset(),
		StartKnown:   true,
		CleanedTo:    l.Progress.CleanedTo.Load(),
		Acknowledged: l.HighWatermark(),
	}
	state, err := o.Recover(l, l.Path(), known, recovery.Served{
		Durable:     l.DurableOffset(),
		Relaxed:     l.Config().FlushMessages > 1,
		KeepDurable: !wasTruncated(l),
		Unwritten:   rest,
	})
	if err != nil {
		return err
	}
	if topicID := state.Found.TopicID; topicID != l.TopicID {
		state.Discard()
		return fmt.Errorf("%s belongs to topic id %s now, it was %s",
			l.Path(), checkpoint.UUIDString(topicID), checkpoint.UUIDString(l.TopicID))
	}

	if err := x.Adopt(state); err != nil {
		return err
	}
	o.Env.Memory.TrimProducers()
	return nil
}

// wasTruncated reports whether l is offline because another process has cut its file. On a network
// volume a file is also too short after a lost write.
func wasTruncated(l *partition.Log) bool {
	return segment.IsShortened(l.Err()) && !l.Dir().Commits.Network
}

// restoreFromJournal is step 2. It waits for a commit round that the log may be part of. rest is
// what found no space in the file, or nil.
func (o *Opener) restoreFromJournal(x partition.Exclusive) (rest *journal.UnwrittenError, err error) {
	commits := o.Dir.Commits
	commits.CloseFailed()
	commits.BetweenRounds(func() { rest, err = o.replay(x, commits.Status().LastBlock) })
	if err != nil {
		return nil, err
	}
	return rest, commits.Retire()
}

func (o *Opener) replay(x partition.Exclusive, lastBlock uint64) (rest *journal.UnwrittenError, err error) {
	l := x.Log()
	synced, durable := l.Synced(), l.DurableOffset()
	if synced >= durable {
		return nil, nil
	}
	contents, err := journal.Load(o.Env.FS, o.Dir.Path, lastBlock)
	if err != nil {
		return nil, err
	}
	if contents == nil {
		return nil, fmt.Errorf("the commit journal of %s is gone, and offsets from %d to %d were "+
			"stored only there", o.Dir.Path, synced, durable)
	}
	contents.Logger = o.Env.Logger
	file := func(base int64) string { return layout.SegmentFile(l.Path(), base, layout.LogSuffix) }
	_, err = contents.Apply(l.Topic, l.ID, l.TopicID, synced, file)
	restored := durable
	if errors.As(err, &rest) {
		restored, err = rest.FirstOffset(), nil
	}
	if err == nil {
		err = o.checkReplay(l, contents, synced, durable)
	}
	if err := errors.Join(err, contents.Close()); err != nil {
		return nil, err
	}
	// An earlier attempt may have replaced a segment, and failed to sync its name.
	if err := o.Env.FS.SyncDir(l.Path()); err != nil {
		return nil, err
	}
	x.Restored(restored)
	return rest, nil
}

// checkReplay fails unless the replay has covered the offsets [synced, durable), which the journal
// may drop afterwards.
func (o *Opener) checkReplay(l *partition.Log, contents *journal.Contents, synced, durable int64) error {
	entries := contents.Of(l.Topic, l.ID, l.TopicID)
	from, _, err := entries.Synced()
	if err != nil {
		return err
	}
	// The offsets of a mirrored log have the gaps of its source.
	complete := !contents.Gap && entries.EndOffset() >= durable && (from <= synced || l.Mirror().File != nil)
	switch {
	case complete && contents.Stale() == 0:
		return nil
	case complete && wasTruncated(l): // what preceded the entries is gone for good
		return recovery.SetJournaledAside(o.Env.FS, o.Env.Logger, l.Path(), entries, synced, durable)
	}
	return fmt.Errorf("the commit journal of %s has not restored all acknowledged offsets from %d to %d; "+
		"check the volume, or restart the broker to continue without them", o.Dir.Path, synced, durable-1)
}

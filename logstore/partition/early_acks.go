package partition

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
)

// earlyAcks is what the kaas-early-acks of a log directory has. Package volume explains the file.
type earlyAcks struct {
	// mu is held while the file is written.
	mu     sync.Mutex
	listed atomic.Pointer[volume.EarlyAcks] // nil: there is no file
}

// RecoverEarlyAcks is called before the partitions are opened. After a crash of only the process,
// the kernel still has the records, and the list stays. Otherwise its topics get a gap.
func (d *LogDir) RecoverEarlyAcks(partitions []volume.Partition, cleanStop bool) error {
	listed, err := volume.ReadEarlyAcks(d.env.FS, d.Path)
	if listed == nil {
		return err
	}
	d.earlyAcks.listed.Store(listed)
	if !cleanStop && listed.SameBoot() && !d.env.FS.OnNetwork(d.Path) {
		return nil
	}
	for _, p := range partitions {
		if cleanStop || !listed.Has(p.Key.Topic) {
			continue
		}
		err := recovery.NoteUnsyncedGap(d.env.FS, p.Path, p.Key.Topic)
		if vfs.IsFull(err) { // the store must open, or nothing could free space
			d.env.Logger.Error("the offsets of records that were not synced may be used again",
				"dir", p.Path, "error", err)
		} else if err != nil {
			return err
		}
	}
	return d.ClearEarlyAcks()
}

// ClearEarlyAcks removes the list. Nobody may append meanwhile.
func (d *LogDir) ClearEarlyAcks() error {
	if d.earlyAcks.listed.Swap(nil) == nil {
		return nil
	}
	err := d.env.FS.Remove(filepath.Join(d.Path, layout.EarlyAcksName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.env.FS.SyncDir(d.Path)
}

func (d *LogDir) hasEarlyAcks(topic string) bool {
	listed := d.earlyAcks.listed.Load()
	return listed != nil && listed.Has(topic)
}

// listEarlyAcks blocks until every successor will find the topic in the list.
func (d *LogDir) listEarlyAcks(topic string) error {
	d.earlyAcks.mu.Lock()
	defer d.earlyAcks.mu.Unlock()
	listed := d.earlyAcks.listed.Load()
	if listed == nil {
		listed = new(volume.EarlyAcks)
	}
	if listed.Has(topic) {
		return nil
	}
	listed = listed.With(topic)
	if err := listed.Write(d.env.FS, d.Path); err != nil {
		return StorageError(err)
	}
	if err := d.env.Fence.Confirm(); err != nil {
		return err
	}
	d.earlyAcks.listed.Store(listed)
	return nil
}

// announceEarlyAck lists the topic if a client can learn the offsets of this append before their
// commit.
func (a *appendOp) announceEarlyAck() error {
	l := a.log
	early := a.AcknowledgesEarly || a.config.FlushMessages > 1 && a.Origin == OriginClient
	if !early || l.Dir().hasEarlyAcks(l.Topic) {
		return nil
	}
	if a.NoWait {
		return ErrWouldBlock
	}
	if err := l.Err(); err != nil { // the store may be closed
		return l.Wrap(err)
	}
	if err := l.Dir().listEarlyAcks(l.Topic); err != nil {
		return l.Wrap(err)
	}
	return nil
}

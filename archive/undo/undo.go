// Package undo brings one topic of a backup into the trash of an existing broker or cluster, which may
// run meanwhile. docs/dev/formats/trash.md has the steps.
package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"kaas/archive/backup"
	"kaas/archive/bucket"
	"kaas/cluster/lifecycle"
	"kaas/cluster/sharedvolume"
	"kaas/cluster/trash"
	"kaas/codec/batch"
	"kaas/internal/text"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
	"kaas/meta/lineage"
)

// workName is the work directory in trash/. Backups skip it because of its suffix.
const workName = "restore.tmp"

// Result describes the topic in the trash.
type Result struct {
	backup.Summary
	Entry     *trash.Entry
	Clustered bool
}

// target is the broker or cluster that gets the topic.
type target struct {
	trash     trash.Dir
	home      string
	clusterID string
	pool      *sharedvolume.Pool // nil for a standalone broker
}

func openTarget(logDirs []string, logger *slog.Logger) (t target, err error) {
	if t.pool, err = sharedvolume.Attach(logDirs, logger); err != nil {
		return t, err
	} else if t.pool != nil {
		home := t.pool.Home().Path
		return target{lifecycle.TrashDir(home), home, t.pool.ClusterID(), t.pool}, nil
	}
	if t.trash, err = trash.FindDir(logDirs); err != nil {
		return t, fmt.Errorf("--topic needs the log directories of an existing broker: %w", err)
	}
	t.home = filepath.Dir(t.trash.Path)
	m, _, err := checkpoint.ReadMeta(vfs.OS, t.home)
	t.clusterID = m.ClusterID
	return t, err
}

// checkUser refuses to write files that the broker could not change.
func (t target) checkUser() error {
	info, err := os.Stat(filepath.Join(t.home, checkpoint.MetaName))
	if err != nil {
		return err
	}
	if owner := info.Sys().(*syscall.Stat_t).Uid; int(owner) != os.Geteuid() && vfs.Local(t.home) { // a server may map users
		return fmt.Errorf("the files in %s belong to user %d; run this as that user", t.home, owner)
	}
	return nil
}

func (t target) checkCluster(part *bucket.Cut) error {
	if part.ClusterID != t.clusterID { // its producer ids and coordinator epochs would be confused with this cluster's
		return fmt.Errorf("the backup is of cluster %.100q, and %s belongs to cluster %q; --topic works only within one cluster", part.ClusterID, t.home, t.clusterID)
	}
	return nil
}

func (t target) checkRoom(sizeBytes int64) error {
	totalBytes, usableBytes, err := t.trash.FS.Usage(t.home)
	if lacking := trash.Shortfall(totalBytes, usableBytes-sizeBytes); err == nil && lacking > 0 {
		return fmt.Errorf("the topic and the coordinators' logs have %s to download, and %s needs %s more free space to take them; "+
			"make room, or restore everything elsewhere with --copy", text.SizeUpToMiB(sizeBytes), t.home, text.SizeUpToMiB(lacking))
	}
	return err
}

// noteRestoredSchemas has the schema registry skip the ids that it may have given out since the cut.
func (t target) noteRestoredSchemas(c *choice, cut time.Time) error {
	if c.name != meta.SchemasTopic {
		return nil
	}
	note := lineage.RestoreNote{RestoredMs: time.Now().UnixMilli(), CutMs: cut.UnixMilli()}
	path := filepath.Join(t.trash.Path, lineage.TopicRestoreNoteName(c.newID))
	return vfs.WriteFileAtomic(vfs.OS, path, t.trash.Path, note.Encode())
}

// Topic puts the topic with this name or id, as the backup in o has it, into the trash of o.LogDirs.
//
// The topic gets a new id. The old one may still be in use, and if it was deleted, brokers and the archiver
// destroy whatever has it. The closed segments of a tiered topic stay in the bucket, under a bucket.Pin.
func Topic(ctx context.Context, o backup.Options, wanted string) (r Result, err error) {
	if meta.IsInternalTopicName(wanted) {
		return r, errInternal(wanted)
	}
	o.Progress = cmp.Or(o.Progress, io.Discard)
	logger := slog.New(slog.NewTextHandler(o.Progress, &slog.HandlerOptions{Level: slog.LevelError}))
	t, err := openTarget(o.LogDirs, logger)
	if t.pool != nil {
		defer func() { err = errors.Join(err, t.pool.Close()) }()
	}
	if err == nil {
		err = t.checkUser()
	}
	if err != nil {
		return r, err
	}
	work := filepath.Join(t.trash.Path, workName)
	if err := vfs.MakeDir(vfs.OS, work); err != nil {
		return r, err
	}
	lock, err := vfs.OS.Lock(filepath.Join(work, "lock"))
	if err != nil {
		return r, fmt.Errorf("is another kaas restore --topic running? %w", err)
	}
	dir := filepath.Join(work, "logs")
	defer func() { err = errors.Join(err, os.RemoveAll(dir), lock.Unlock()) }()
	if err := os.RemoveAll(dir); err != nil { // what a killed run has left
		return r, err
	}
	c := &choice{newID: meta.NewUUID()}
	choose := func(cut *bucket.Cut) (*bucket.Cut, error) {
		part, err := c.choose(cut, wanted)
		if err != nil {
			return nil, err
		}
		return part, t.checkCluster(part)
	}
	place := bucket.PlaceAt(vfs.OS, t.home, t.clusterID)
	var unusedPin *bucket.Pin
	r.Summary, unusedPin, err = backup.Extract(ctx, o, dir, backup.Part{Choose: choose, Admit: t.checkRoom, For: place})
	defer func() {
		if unusedPin != nil {
			err = errors.Join(err, place.Unpin(*unusedPin))
		}
	}()
	if err != nil {
		return r, err
	}
	if r.Entry, err = c.prepare(ctx, dir, r.NodeID, logger, o.Progress); err != nil {
		return r, err
	}
	if unusedPin != nil && time.Since(time.UnixMilli(unusedPin.TimeMs)) > bucket.PinTime {
		return r, fmt.Errorf("the restore took more than %v, for which the bucket keeps the tiered records; run it again", bucket.PinTime)
	}
	if err := t.noteRestoredSchemas(c, r.Began); err != nil {
		return r, err
	}
	unusedPin = nil // even a failure may leave partitions on the volume from here on
	r.Partitions, r.SizeBytes, r.Clustered = int(r.Entry.Partitions()), r.Entry.SizeBytes, t.pool != nil
	if t.pool != nil {
		return r, lifecycle.AddToTrash(ctx, t.pool, r.Entry, func(logDir string) error { return moveStrays(dir, logDir) })
	}
	if err := moveStrays(dir, t.home); err != nil {
		return r, err
	}
	return r, t.trash.Write(r.Entry)
}

// prepare turns the extracted log directory into an entry and partitions that are set aside.
func (c *choice) prepare(ctx context.Context, dir string, nodeID int32, logger *slog.Logger, warnings io.Writer) (_ *trash.Entry, err error) {
	decided, err := c.readDecisions(ctx, dir)
	if err != nil {
		return nil, err
	}
	offsets, err := c.readOffsets(ctx, dir, decided)
	if err != nil {
		return nil, err
	}
	shares, err := c.readShareState(ctx, dir, warnings)
	if err != nil {
		return nil, err
	}
	entry, err := c.describe(ctx, dir, append(offsets, shares...), warnings)
	if err != nil {
		return nil, err
	}
	for _, p := range c.internal {
		if err := os.RemoveAll(filepath.Join(dir, p.Name)); err != nil {
			return nil, err
		}
	}
	// The store builds the indexes and the producer state here, so that the broker need not stop for that.
	store, err := logstore.Open(ctx, logstore.Options{
		Dirs: []string{dir}, BrokerID: nodeID, Logger: logger, JournalBytes: -1, ProbeIntervalMs: -1,
		Cleaner: logstore.CleanerOptions{Disabled: true},
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, store.Close(context.WithoutCancel(ctx))) }()
	config := logstore.DefaultConfig()
	config.CleanupDelete, config.CleanupCompact, config.RetentionMs, config.RetentionBytes = false, false, -1, -1
	for index := range entry.Partitions() {
		p, err := store.Ensure(c.name, c.newID, index, config)
		if err == nil {
			err = errors.Join(context.Cause(ctx), endTransactions(p, decided))
		}
		if err == nil {
			entry.SizeBytes += p.SizeBytes()
			err = store.SetAside(c.name, c.newID, index)
		}
		if err != nil {
			return nil, err
		}
	}
	return entry, nil
}

// endTransactions writes the markers that a coordinator would write after a restore of the whole cut.
// The running coordinators have long forgotten these transactions.
func endTransactions(p *logstore.Partition, decided decisions) error {
	if p.ReadOnly() { // a copy gets its markers from the source, or from its promotion
		return nil
	}
	for _, producer := range p.Producers().List() {
		if producer.TxnFirstOffset < 0 {
			continue
		}
		commit := decided.commits(producer.ID, p.Topic, p.ID)
		marker := batch.EndTxnMarker(nil, producer.ID, producer.Epoch, commit, max(producer.CoordinatorEpoch, 0), time.Now().UnixMilli())
		result, err := p.AppendRecords(marker, logstore.AppendOptions{Origin: logstore.OriginCoordinator, LeaderEpoch: p.LeaderEpoch()})
		if err != nil {
			return err
		}
		committed := make(chan error, 1)
		p.WhenCommitted(result.Waiter(func(err error) { committed <- err }))
		if err := <-committed; err != nil {
			return err
		}
	}
	return nil
}

func moveStrays(from, to string) error {
	entries, err := vfs.OS.List(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if _, stray := layout.ParseStrayDir(e.Name); stray {
			if err := vfs.OS.Rename(filepath.Join(from, e.Name), filepath.Join(to, e.Name)); err != nil {
				return err
			}
		}
	}
	return errors.Join(vfs.OS.SyncDir(to), vfs.OS.SyncDir(from))
}

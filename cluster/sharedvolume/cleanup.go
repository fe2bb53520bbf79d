package sharedvolume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"kaas/cluster/assignment"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
)

// Clean-up only renames and unlinks. The files may be linked into a live incarnation, and a zombie
// that has its fence open must go on reading it as sealed.

// CleanUp seals all Dead incarnations, and removes what the log no longer needs of them. It clears
// Holder of the Deleted partitions that it has removed. After an error, the next call does the rest.
// It leaves the removals to a later call while takeovers run.
func (p *Pool) CleanUp(ctx context.Context) error {
	p.cleaning.Lock()
	defer p.cleaning.Unlock()
	// A Dead incarnation only ever loses references, so an older state errs on the safe side.
	state := p.log.Current()
	dead, err := p.findDead(state)
	errs := []error{err}
	for _, id := range dead {
		if err := p.cleanUp(ctx, state, id); err != nil && !errors.Is(err, errTakeoversRun) {
			errs = append(errs, fmt.Errorf("clean-up of incarnation %d: %w", id, err))
		}
	}
	return errors.Join(errs...)
}

// findDead includes directories without an entry, which a zombie can leave.
func (p *Pool) findDead(state *assignment.State) ([]assignment.IncarnationID, error) {
	ids, err := p.listIncarnations()
	ids = slices.AppendSeq(ids, maps.Keys(state.Incarnations))
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id assignment.IncarnationID) bool { return !state.IsDead(id) }), err
}

// listIncarnations returns the ids of the directories on all volumes.
func (p *Pool) listIncarnations() (ids []assignment.IncarnationID, err error) {
	for _, v := range p.volumes {
		entries, listErr := v.files.List(v.join(incarnationsName))
		err = errors.Join(err, listErr)
		for _, e := range entries {
			if id, err := strconv.ParseInt(e.Name, 10, 64); err == nil && e.Dir {
				ids = append(ids, assignment.IncarnationID(id))
			}
		}
	}
	return ids, err
}

// +checklocks:p.cleaning
func (p *Pool) cleanUp(ctx context.Context, state *assignment.State, id assignment.IncarnationID) error {
	if err := p.sealAndSettle(ctx, id); err != nil {
		return err
	}
	c := newCleaner(p, state, id)
	c.takeovers = &p.takeovers
	if left, cleaned := p.cleaned[id]; !cleaned || left != len(c.needed) {
		for _, v := range slices.Backward(p.volumes) { // the fence goes last
			if err := c.clean(ctx, v); err != nil {
				return err
			}
			if err := removeKeptStoreFiles(v); err != nil {
				p.logger.Warn("cannot tidy up", "dir", v.join(keptName), "error", err)
			}
		}
	}
	if len(c.needed) > 0 {
		p.cleaned[id] = len(c.needed)
	} else {
		delete(p.cleaned, id)
		p.sealed.Delete(id)
	}
	if len(c.deleted) == 0 && !c.mayForget(state) {
		return nil
	}
	_, err := p.log.Update(ctx, func(change *assignment.Change) error {
		for _, key := range c.deleted {
			if partition, _ := change.Partition(key.topic, key.index); partition.Holder == id {
				partition.Holder, partition.MoveTo, partition.Created = 0, 0, false
				change.EditTopic(key.topic).Partitions[key.index] = partition
			}
		}
		if c.mayForget(change.State) {
			change.RemoveIncarnation(id)
		}
		return nil
	})
	return err
}

type partitionKey struct {
	topic meta.UUID
	index int32
}

// cleaner decides over the directories of one Dead incarnation.
type cleaner struct {
	pool      *Pool
	state     *assignment.State
	id        assignment.IncarnationID
	takeovers *takeoverWatch

	needed      map[partitionKey]bool // somebody may still take these over
	neededNames map[string]bool       // the same, by layout.StrayStem
	deleted     []partitionKey        // Deleted partitions that it holds on mounted volumes
}

func newCleaner(p *Pool, state *assignment.State, id assignment.IncarnationID) *cleaner {
	c := &cleaner{pool: p, state: state, id: id, needed: map[partitionKey]bool{}, neededNames: map[string]bool{}}
	for _, topic := range state.Topics {
		for index, partition := range topic.Partitions {
			key := partitionKey{topic.ID, int32(index)}
			if partition.Holder != id && partition.MoveTo != id {
				continue
			}
			if topic.Phase != assignment.Deleted {
				c.needed[key], c.neededNames[layout.StrayStem(topic.Name, key.index)] = true, true
			} else if _, mounted := p.volume(partition.Volume); mounted && partition.Holder == id {
				c.deleted = append(c.deleted, key)
			}
		}
	}
	return c
}

// mayForget reports whether the entry can go. A broker that lacks one of its volumes leaves it to another.
func (c *cleaner) mayForget(state *assignment.State) bool {
	incarnation := state.Incarnations[c.id]
	return incarnation != nil && len(c.needed) == 0 && !state.Refers(c.id) &&
		!slices.ContainsFunc(incarnation.Volumes, func(name string) bool { _, mounted := c.pool.volume(name); return !mounted })
}

// interrupted returns the reason to stop, if any. The deletion of a topic waits for no takeover.
func (c *cleaner) interrupted(ctx context.Context) error {
	if len(c.deleted) == 0 && c.takeovers.running(c.pool.log.Current()) {
		return errTakeoversRun
	}
	return ctx.Err()
}

func (c *cleaner) clean(ctx context.Context, v Volume) error {
	if err := c.interrupted(ctx); err != nil {
		return err
	}
	dir := v.dir(c.id)
	entries, err := v.files.List(dir)
	if err != nil {
		return err
	}
	found, copies := map[string]partitionDir{}, map[partitionKey]int{}
	for _, e := range entries {
		d, ok, err := readPartitionDir(v, dir, e)
		if err = errors.Join(err, c.interrupted(ctx)); err != nil {
			return err
		}
		if ok {
			found[e.Name] = d
			copies[d.key]++
		}
	}
	for _, e := range entries {
		if err := c.interrupted(ctx); err != nil {
			return err
		}
		if d, ok := found[e.Name]; ok {
			err = errors.Join(err, c.cleanPartition(v, d, copies[d.key]))
		} else {
			err = errors.Join(err, c.cleanOther(v, e))
		}
	}
	if err == nil && len(c.needed) == 0 {
		err = errors.Join(v.files.Remove(filepath.Join(dir, layout.FenceName)), v.files.Remove(dir))
		dir = filepath.Dir(dir)
	}
	if err == nil {
		// The log is about to say that the records are gone.
		if err = v.files.FS.SyncDir(dir); vfs.IsAbsent(err) {
			err = nil
		}
	}
	return errors.Join(err, v.checkMounted())
}

func (c *cleaner) cleanPartition(v Volume, d partitionDir, copies int) error {
	topic := c.state.Topics[d.key.topic]
	// A damaged partition.metadata may hide the id of a partition that is needed.
	if c.needed[d.key] || topic == nil && c.neededNames[layout.StrayStem(d.name, d.key.index)] {
		return nil
	}
	if d.key.topic.IsZero() || d.stray && copies > 1 && topic != nil && topic.Phase != assignment.Deleted {
		// Nobody is known to have taken these records over.
		if found, err := hasRecords(v, d.path); err != nil {
			return err
		} else if found {
			return c.pool.keep(v, c.id, d.path)
		}
	}
	// Half of a directory could lack its topic id.
	aside := filepath.Join(filepath.Dir(d.path), layout.AsideDir(d.name, d.key.index, checkpoint.RandomUUID(), layout.DeleteDirSuffix))
	if err := v.files.FS.Rename(d.path, aside); vfs.IsAbsent(err) {
		return nil
	} else if err != nil {
		return err
	}
	if err := v.files.FS.RemoveAll(aside); !errors.Is(err, syscall.ENOTEMPTY) {
		return err
	}
	// The listing that ceph-fuse 16 has cached since the takeover can lack a file that was linked.
	return errors.Join(v.files.FS.Revalidate(aside), v.files.FS.RemoveAll(aside))
}

func (c *cleaner) cleanOther(v Volume, e vfs.Entry) error {
	path := filepath.Join(v.dir(c.id), e.Name)
	switch {
	case e.Name == layout.IncomingName && len(c.needed) > 0:
		return c.cleanIncoming(v, path)
	case e.Dir && layout.IsAsideDir(e.Name, layout.DeleteDirSuffix):
	case len(c.needed) > 0 || e.Name == layout.FenceName: // a takeover reads the journal and the checkpoints
		return nil
	case isStoreFile(e), e.Dir && layout.IsAsideDir(e.Name, layout.FutureDirSuffix):
	case strings.HasPrefix(e.Name, layout.FenceName+"."), strings.HasPrefix(e.Name, ".nfs"), strings.HasPrefix(e.Name, ".fuse_hidden"):
	default:
		return c.pool.keep(v, c.id, path)
	}
	v.files.Revalidate(path)
	return v.files.FS.RemoveAll(path)
}

func (c *cleaner) cleanIncoming(v Volume, dir string) error {
	entries, err := v.files.List(dir)
	for _, e := range entries {
		if topic, index, _, ok := layout.ParseIncomingDir(e.Name); !ok || !c.needed[partitionKey{topic, index}] {
			v.files.Revalidate(filepath.Join(dir, e.Name))
			err = errors.Join(err, v.files.FS.RemoveAll(filepath.Join(dir, e.Name)))
		}
	}
	if err == nil && len(entries) > 0 {
		err = v.files.FS.SyncDir(dir)
	}
	return err
}

// keep moves something that kaas must not destroy out of a directory that is to be removed.
func (p *Pool) keep(v Volume, id assignment.IncarnationID, path string) error {
	dir := v.join(keptName, fmt.Sprintf("%d-%s", id, checkpoint.NewUUIDString()))
	if err := errors.Join(v.files.MakeDir(v.join(keptName)), v.files.MakeDir(dir)); err != nil {
		return err
	}
	to := filepath.Join(dir, filepath.Base(path))
	if err := v.files.Retry(path, func() error { return v.files.FS.Rename(path, to) }); err != nil {
		return errors.Join(err, v.files.Remove(dir))
	}
	p.logger.Warn("data that belongs to no known partition was moved; remove it if it is not needed", "from", path, "to", to)
	return v.files.FS.SyncDir(dir)
}

// removeKeptStoreFiles finishes the clean-up of an older release. During a rolling upgrade, that
// keeps the files of a newer incarnation whose names it does not know.
func removeKeptStoreFiles(v Volume) error {
	dirs, err := v.files.List(v.join(keptName))
	for _, d := range dirs {
		if !d.Dir {
			continue
		}
		dir := v.join(keptName, d.Name)
		entries, listErr := v.files.List(dir)
		err = errors.Join(err, listErr)
		if len(entries) == 1 && !entries[0].Dir && isStoreFile(entries[0]) {
			file := filepath.Join(dir, entries[0].Name)
			err = errors.Join(err, v.files.Remove(file), v.files.Remove(dir))
		}
	}
	return err
}

// isStoreFile reports whether a name is one of those that a log directory has besides its partitions.
func isStoreFile(e vfs.Entry) bool {
	if e.Name == layout.KafkaMetadataName || e.Name == layout.ImportedMetadataName { // they stay where the import left them
		return false
	}
	return layout.OwnNames[strings.TrimSuffix(e.Name, layout.TemporarySuffix)]
}

// partitionDir is the directory of a partition, in place or set aside.
type partitionDir struct {
	path  string
	name  string       // of the topic; a long one is shortened if stray
	key   partitionKey // the topic id is zero if it is missing or damaged
	stray bool
}

func readPartitionDir(v Volume, parent string, e vfs.Entry) (d partitionDir, ok bool, err error) {
	stem, stray := layout.ParseStrayDir(e.Name)
	if !stray {
		stem = e.Name
	}
	d = partitionDir{path: filepath.Join(parent, e.Name), stray: stray}
	if d.name, d.key.index, ok = layout.ParsePartitionDir(stem); !ok || !e.Dir {
		return d, false, nil
	}
	v.files.Revalidate(filepath.Join(d.path, checkpoint.MetadataName))
	if d.key.topic, err = checkpoint.ReadPartitionMetadata(v.files.FS, d.path); errors.Is(err, checkpoint.ErrDamaged) {
		err = nil
	}
	return d, true, err
}

func hasRecords(v Volume, dir string) (bool, error) {
	entries, err := v.files.List(dir)
	for _, e := range entries {
		if err != nil || strings.HasPrefix(e.Name, checkpoint.MetadataName) {
			continue
		}
		v.files.Revalidate(filepath.Join(dir, e.Name))
		if e, err = v.files.FS.Stat(filepath.Join(dir, e.Name)); e.Dir || e.SizeBytes > 0 {
			return true, nil
		}
	}
	return false, err
}

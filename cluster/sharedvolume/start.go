package sharedvolume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/netio/peer"
)

// Incarnation is this process's incarnation.
type Incarnation struct {
	ID assignment.IncarnationID
	// Resumed is true if the directories are those of an earlier process.
	Resumed bool
	// Dirs are for logstore.Options.Dirs, the home volume's first.
	Dirs []string
	// CacheDir is the directory of the resource cache.
	CacheDir string
	Fence    *Fence

	lock    *nodeLock
	earlier []*assignment.Incarnation // see Joiner
}

// Close closes the fence and lets another process be this node. It does not change the log.
func (i *Incarnation) Close() error { return errors.Join(i.Fence.close(), i.lock.release()) }

var errCannotResume = errors.New("the incarnation cannot be resumed")

// Start resumes the incarnation of self.NodeID or adds a new one, in phase Starting. It sets ID,
// Phase, Volumes and Local of self.
func (p *Pool) Start(ctx context.Context, self assignment.Incarnation) (*Incarnation, error) {
	lock, err := lockNode(p.Home(), self.NodeID)
	if err != nil {
		return nil, err
	}
	self.Phase, self.Volumes, self.Local = assignment.Starting, namesOf(p.volumes), lock != nil
	i, err := p.resume(ctx, self)
	if errors.Is(err, errCannotResume) {
		i, err = p.startNew(ctx, self)
	}
	if err != nil {
		return nil, errors.Join(err, lock.release())
	}
	i.Dirs, i.CacheDir, i.lock = p.Dirs(i.ID), p.cacheDir(i.ID), lock
	return i, nil
}

// Joiner returns what proves the fence between an incarnation and those that started before it.
func (p *Pool) Joiner(i *Incarnation, peers *peer.Node, failed func(error)) Joiner {
	return Joiner{
		Mount: p.Proofs(), Peers: peers, Log: p.log, Dir: relativeDir(i.ID), Earlier: i.earlier,
		Logger: p.logger, Failed: failed,
	}
}

func liveOthers(state *assignment.State, node int32) []*assignment.Incarnation {
	return slices.DeleteFunc(state.Live(), func(i *assignment.Incarnation) bool { return i.NodeID == node })
}

func (p *Pool) cacheDir(id assignment.IncarnationID) string {
	return filepath.Join(p.Home().dir(id), layout.KubernetesName)
}

func checkOpen(state *assignment.State) error {
	if state.Standalone != 0 {
		return errors.New("the volume is being turned into a standalone directory; start and stop once with --standalone to finish that")
	}
	return nil
}

// hasEnded reports whether the process of an incarnation is known to be gone and its directory may be used again.
func hasEnded(old *assignment.Incarnation, holdsLock bool) bool {
	return old != nil && (old.Phase == assignment.Stopped || old.Live() && old.Local && holdsLock)
}

func (p *Pool) resume(ctx context.Context, self assignment.Incarnation) (*Incarnation, error) {
	state, err := p.log.Refresh(ctx)
	if err != nil {
		return nil, err
	}
	old := state.OfNode(self.NodeID)
	if !hasEnded(old, self.Local) {
		return nil, errCannotResume
	}
	self.ID = old.ID
	fence, err := openFence(p.Home(), self.ID)
	if vfs.IsAbsent(err) || errors.Is(err, ErrSealed) {
		return nil, errCannotResume
	}
	if err != nil {
		return nil, err
	}
	var earlier []*assignment.Incarnation
	_, err = p.log.Update(ctx, func(c *assignment.Change) error {
		earlier = liveOthers(c.State, self.NodeID)
		if !hasEnded(c.Incarnations[self.ID], self.Local) {
			return errCannotResume
		}
		c.Incarnations[self.ID] = &self
		return checkOpen(c.State)
	})
	if vfs.IsFull(err) && old.Live() {
		// The broker must run, or nobody could delete a topic. The lock and the fence keep that safe.
		p.logger.Warn("the volume is full, so this start is not recorded in the assignment log", "error", err)
		err = nil
	}
	if err == nil {
		err = makeDirs(p.volumes, self.ID)
	}
	if err != nil {
		return nil, errors.Join(err, fence.close())
	}
	return &Incarnation{ID: self.ID, Resumed: true, Fence: fence, earlier: earlier}, nil
}

func (p *Pool) startNew(ctx context.Context, self assignment.Incarnation) (*Incarnation, error) {
	if err := p.checkLogIsNewest(ctx); err != nil {
		return nil, err
	}
	// Once the predecessor is Dead, its cache may be cleaned up.
	cache := p.readCache(self.NodeID)
	var earlier []*assignment.Incarnation
	_, err := p.log.Update(ctx, func(c *assignment.Change) error {
		earlier = liveOthers(c.State, self.NodeID)
		if old := c.OfNode(self.NodeID); old != nil {
			c.EditIncarnation(old.ID).Phase = assignment.Dead
		}
		self.ID = c.AddIncarnation(self).ID
		return checkOpen(c.State)
	})
	if err == nil {
		err = makeDirs(p.volumes, self.ID)
	}
	if err == nil {
		err = p.writeCache(self.ID, cache)
	}
	if err == nil {
		err = createFence(p.Home(), self.ID)
	}
	if err != nil {
		return nil, err
	}
	fence, err := openFence(p.Home(), self.ID)
	if err != nil {
		return nil, err
	}
	// Whoever declared it dead before the fence existed has found nothing to seal.
	state, err := p.log.Refresh(ctx)
	if err == nil && state.IsDead(self.ID) {
		err = fmt.Errorf("incarnation %d was declared dead while it started; does another broker have node.id %d? %w", self.ID, self.NodeID, ErrSealed)
	}
	if err != nil {
		return nil, errors.Join(err, fence.close())
	}
	return &Incarnation{ID: self.ID, Fence: fence, earlier: earlier}, nil
}

// checkLogIsNewest finds a log that was restored from an older backup than the data. It would give the
// id of a directory out again, and clean-up would remove partitions that it does not know.
func (p *Pool) checkLogIsNewest(ctx context.Context) error {
	ids, err := p.listIncarnations()
	if err != nil || len(ids) == 0 {
		return err
	}
	state, err := p.log.Refresh(ctx)
	if newest := slices.Max(ids); err == nil && newest >= state.NextIncarnation {
		return fmt.Errorf("the volumes have a directory %s/%d, which the assignment log in %s does not know; restore all of them from one snapshot",
			incarnationsName, newest, p.Home().join(clusterName))
	}
	return err
}

func makeDirs(volumes []Volume, id assignment.IncarnationID) error {
	for _, v := range volumes {
		for _, dir := range []string{v.join(incarnationsName), v.dir(id), filepath.Join(v.dir(id), layout.IncomingName)} {
			if err := v.files.MakeDir(dir); err != nil {
				return err
			}
		}
	}
	return nil
}

func createFence(home Volume, id assignment.IncarnationID) error {
	return home.files.PutIfAbsent(filepath.Join(home.dir(id), layout.FenceName), fenceBlock(id, fenceLive), 0o660)
}

// readCache returns the files of the resource cache of the node's predecessor, or else of the newest
// incarnation that has one. With it a broker can start while the API server is away.
func (p *Pool) readCache(node int32) map[string][]byte {
	candidates := slices.Collect(maps.Values(p.log.Current().Incarnations))
	distance := func(i *assignment.Incarnation) int {
		if i.NodeID == node {
			return 0
		}
		return 1
	}
	slices.SortFunc(candidates, func(a, b *assignment.Incarnation) int {
		return cmp.Or(distance(a)-distance(b), cmp.Compare(b.ID, a.ID))
	})
	for _, candidate := range candidates {
		cache, err := p.readCacheOf(candidate.ID)
		if err != nil {
			p.logger.Warn("cannot copy the resource cache of another incarnation", "error", err)
		} else if len(cache) > 0 {
			return cache
		}
	}
	return nil
}

func (p *Pool) readCacheOf(id assignment.IncarnationID) (map[string][]byte, error) {
	files, cache := p.Home().files, map[string][]byte{}
	entries, err := files.List(p.cacheDir(id))
	for _, e := range entries {
		if err == nil && !e.Dir && !strings.HasSuffix(e.Name, layout.TemporarySuffix) && !strings.HasSuffix(e.Name, layout.DamagedSuffix) {
			cache[e.Name], err = files.ReadFile(filepath.Join(p.cacheDir(id), e.Name), limits.AssignmentEntryBytes)
		}
	}
	return cache, err
}

func (p *Pool) writeCache(id assignment.IncarnationID, cache map[string][]byte) error {
	if len(cache) == 0 {
		return nil
	}
	files := p.Home().files
	err := files.MakeDir(p.cacheDir(id))
	for name, content := range cache {
		if err == nil {
			err = files.PutIfAbsent(filepath.Join(p.cacheDir(id), name), content, 0o600)
		}
	}
	return err
}

// nodeLock is a lock on the byte of a file whose position is the node id. The kernel releases it
// when the process ends or calls exec.
type nodeLock struct{ file *os.File }

// lockNode returns nil on a network volume, where the lock of a lost machine outlives it.
func lockNode(home Volume, node int32) (*nodeLock, error) {
	if !home.Local {
		return nil, nil
	}
	file, err := os.OpenFile(home.join(clusterName, nodeLocksName), os.O_RDWR|os.O_CREATE, 0o660)
	if err != nil {
		return nil, err
	}
	err = unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK, Start: int64(node), Len: 1})
	switch {
	case err == nil:
		return &nodeLock{file}, nil
	case errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES):
		err = fmt.Errorf("log directory %s is in use by another broker with node.id %d; stop it, or give this broker another node.id", home.Path, node)
	default:
		err = fmt.Errorf("cannot lock %s for node.id %d: %w", file.Name(), node, err)
	}
	return nil, errors.Join(err, file.Close())
}

func (l *nodeLock) release() error {
	if l == nil || l.file == nil {
		return nil
	}
	file := l.file
	l.file = nil
	return vfs.CloseLocked(file)
}

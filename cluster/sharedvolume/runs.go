package sharedvolume

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/meta/lineage"
	"kaas/obs"
)

const (
	// runsName is the directory, in clusterName of every volume, with a file for each Run.
	runsName = "runs"
	// runInterval is how often a run records its progress. After a crash, a snapshot from the last
	// interval and the last renewal of the Lease passes for the volume itself.
	runInterval = time.Second
	// keptRuns is how many runs of each node a volume remembers, for a Kubernetes that is restored
	// from an etcd snapshot.
	keptRuns = 256
	// homeKey stands for the home volume's id among the marks, since a restore changes that id.
	homeKey = "home"
)

// runName is the node id, the time of the start and a random part.
var runName = regexp.MustCompile(`^\d{1,10}-\d{20}-[A-Z0-9]{10}$`)

// Run records on each volume that a broker's process is serving from it. Package lineage says why.
type Run struct {
	pool    *Pool
	name    string
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu sync.Mutex
	// +checklocks:mu
	marks map[string]lineage.Mark
	// +checklocks:mu
	written time.Time
}

// runWriter records a run on one volume. Its file stays open, because on CephFS each lookup of the
// path would give this node a capability on the directory of the assignment log.
type runWriter struct {
	*Run
	volume Volume
	file   vfs.File // nil: not open
}

// StartRun returns when the volumes have the run. A volume that cannot be written stops nothing,
// because a broker must run on a full one.
func (p *Pool) StartRun(node int32) *Run {
	ctx, cancel := context.WithCancel(context.Background())
	prefix := fmt.Sprintf("%d-", node)
	r := &Run{
		pool:   p,
		name:   fmt.Sprintf("%s%020d-%s", prefix, time.Now().UnixMilli(), rand.Text()[:10]),
		cancel: cancel,
		marks:  map[string]lineage.Mark{},
	}
	for _, v := range p.volumes {
		warnings := &obs.Limited{Every: limits.AssignmentWarningInterval}
		w := &runWriter{Run: r, volume: v}
		report := func(err error) {
			if v.ID == p.Home().ID {
				r.setWritten()
			}
			if err != nil {
				warnings.Warn(p.logger, "cannot record this broker's run, so a later start "+
					"may not notice an older copy of the volume", "volume", v.Path, "error", err)
			}
		}
		report(errors.Join(v.forgetRuns(prefix), w.begin()))
		r.running.Go(func() {
			for more := true; more; {
				more = clock.Sleep(ctx, runInterval)
				report(w.advance())
			}
			report(w.closeFile())
		})
	}
	return r
}

// Stop records the end of the run. It must follow the last write of the log store.
func (r *Run) Stop() {
	r.cancel()
	r.running.Wait()
}

// Marks returns, by volume, how far the run has durably got. It does not wait for a volume.
func (r *Run) Marks() map[string]lineage.Mark {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.marks)
}

// Written returns when the last attempt to write to the home volume has ended.
func (r *Run) Written() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.written
}

func (r *Run) setWritten() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.written = time.Now()
}

func (r *runWriter) begin() error {
	v := r.volume
	for _, dir := range []string{v.join(clusterName), v.join(clusterName, runsName)} {
		if err := v.files.MakeDir(dir); err != nil {
			return err
		}
	}
	// An empty file needs no block, and already tells this volume from its earlier copies.
	if err := v.files.PutIfAbsent(v.runFile(r.name), nil, 0o660); err != nil {
		return err
	}
	r.setMark(v, 0)
	return r.advance()
}

// advance creates no file, so it writes nothing into the directory below a lost mount.
func (r *runWriter) advance() error {
	v := r.volume
	last, begun := r.Marks()[r.pool.markKey(v)]
	if !begun {
		if err := v.checkMounted(); err != nil {
			return err
		}
		return r.begin()
	}
	ms := max(time.Now().UnixMilli(), last.TimeMs+1)
	if err := r.write(lineage.EncodeTime(ms)); err != nil {
		return errors.Join(err, r.closeFile())
	}
	r.setMark(v, ms)
	return nil
}

func (r *runWriter) write(line []byte) error {
	if r.file == nil {
		file, err := r.volume.files.FS.OpenFile(r.volume.runFile(r.name), 0)
		if err != nil {
			return err
		}
		r.file = file
	}
	if _, err := r.file.WriteAt(line, 0); err != nil {
		return err
	}
	if r.volume.Local {
		return r.file.Datasync()
	}
	// A full sync also makes the MDS of CephFS write its journal. That ends, within a second, the
	// waits of any client that vfs.Volume.Change describes.
	return os.NewSyscallError("fsync", unix.Fsync(r.file.FD()))
}

func (r *runWriter) closeFile() error {
	file := r.file
	if file == nil {
		return nil
	}
	r.file = nil
	return file.Close()
}

func (r *Run) setMark(v Volume, ms int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.marks[r.pool.markKey(v)] = lineage.Mark{Run: r.name, TimeMs: ms}
}

func (p *Pool) markKey(v Volume) string {
	if v.ID == p.Home().ID {
		return homeKey
	}
	return v.ID
}

func (v Volume) runFile(run string) string { return v.join(clusterName, runsName, run) }

// listRuns returns the runs whose names have a prefix. Those of one node are sorted by their start.
func (v Volume) listRuns(prefix string) (runs []string, err error) {
	entries, err := v.files.List(v.join(clusterName, runsName))
	for _, e := range entries {
		if runName.MatchString(e.Name) && strings.HasPrefix(e.Name, prefix) {
			runs = append(runs, e.Name)
		}
	}
	slices.Sort(runs)
	return runs, err
}

func (v Volume) forgetRuns(prefix string) error {
	runs, err := v.listRuns(prefix)
	for _, run := range runs[:max(len(runs)-keptRuns, 0)] {
		err = errors.Join(err, v.files.Remove(v.runFile(run)))
	}
	return err
}

// reached implements lineage.Volume.Reached. The name comes from a Lease, so it may be any text.
func (v Volume) reached(run string) (timeMs int64, found bool, err error) {
	if !runName.MatchString(run) {
		return 0, false, nil
	}
	return lineage.ReadTime(v.files, v.runFile(run))
}

// supersedesMs returns lineage.Volume.SupersedesMs.
func (v Volume) supersedesMs() (int64, error) {
	ms, _, err := lineage.ReadTime(v.files, v.join(layout.SupersedesName))
	if ms == lineage.Unknown {
		return 0, err
	}
	return ms, err
}

// supersedeRuns lets a volume return to its cluster after standalone mode, which keeps no runs.
func (v Volume) supersedeRuns() error {
	runs, err := v.listRuns("")
	if err != nil || len(runs) == 0 {
		return err
	}
	newestMs, err := v.supersedesMs()
	if err != nil {
		return err
	}
	for _, run := range runs {
		ms, _, err := v.reached(run)
		if err != nil {
			return err
		}
		if ms != lineage.Unknown {
			newestMs = max(newestMs, ms)
		}
	}
	name := v.join(layout.SupersedesName)
	return vfs.WriteFileAtomic(v.files.FS, name, v.Path, lineage.EncodeTime(newestMs))
}

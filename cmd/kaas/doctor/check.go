package doctor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"kaas/archive/backup"
	"kaas/archive/bucket"
	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/objstore"
	"kaas/internal/vfs"
	"kaas/logstore/logfile"
)

const (
	// doctorWorkers is how many partitions are checked at a time, at most.
	doctorWorkers = 8
	// doctorLooks is how often a fault must be seen in a directory that a broker may be changing.
	doctorLooks = 3
)

// Options say what to check.
type Options struct {
	// Dirs are elements of log.dirs.
	Dirs []string
	// From is the directory of a backup, or the URL of Bucket, from which Repair restores what the logs lack, or "".
	From string
	// Bucket has the remote segments, or is nil. ReadObjects has their checksums verified.
	Bucket      objstore.Store
	ReadObjects bool
	// Progress is a terminal, or nil.
	Progress io.Writer

	fs vfs.FS // of tests; nil: the operating system
}

// run is one check or repair.
type run struct {
	ctx      context.Context
	roots    []string
	fs       vfs.FS // refuses writes
	writable vfs.FS
	progress progress
	locked   bool                  // this run has the locks of the log directories
	backup   *backup.Reader        // nil without Options.From
	keepers  map[string]*keepingFS // by root; nil in a check

	bucket      objstore.Store
	readObjects bool
	archive     *archive // of the last look
}

// survey is what one look at the directories has found, without the contents of the partitions.
type survey struct {
	findings
	cluster    *sharedvolume.Inspection
	dirs       []*logDir
	partitions []*partition
	missing    []*partition // their dir is nil if it is missing too
}

type findings []Finding

func (l *findings) add(severity, kind, file, remedy, format string, args ...any) *Finding {
	*l = append(*l, Finding{Severity: severity, Kind: kind, File: file, Position: -1, Offset: -1, Message: fmt.Sprintf(format, args...), Remedy: remedy})
	return &(*l)[len(*l)-1]
}

func (f *Finding) at(position, offset int64) { f.Position, f.Offset = position, offset }

// failed reports the error of a reader: either the file cannot be read, or its content is wrong.
func (l *findings) failed(kind, file, remedy string, err error, fix func() error) {
	if errors.As(err, new(*fs.PathError)) {
		l.add(Unchecked, kindRead, file, "", "%v", err)
		return
	}
	l.add(Fault, kind, file, remedy, "%v", err).fix = fix
}

func newRun(ctx context.Context, o Options) (*run, error) {
	r := &run{ctx: ctx, writable: o.fs, bucket: o.Bucket, readObjects: o.ReadObjects}
	if o.fs == nil {
		r.writable = vfs.OS
	}
	r.fs = readOnly(vfs.OS)
	for _, dir := range o.Dirs {
		if _, err := r.fs.List(dir); err != nil {
			return nil, fmt.Errorf("cannot read the data directory: %w", err)
		}
		if dir = filepath.Clean(dir); !slices.Contains(r.roots, dir) {
			r.roots = append(r.roots, dir)
		}
	}
	return r, nil
}

// Check verifies the directories and changes nothing. Brokers may be running.
func Check(ctx context.Context, o Options) (*Report, error) {
	r, err := newRun(ctx, o)
	if err != nil {
		return nil, err
	}
	defer r.progress.show(o.Progress)()
	report, _, err := r.look(nil)
	// A running broker changes files while they are read. A real fault stays where it is.
	for looks := 1; err == nil && looks < doctorLooks && report.Count(Note) < len(report.Findings) && r.mayChange(); looks++ {
		var again *Report
		if again, _, err = r.look(suspects(report)); err == nil {
			seen := map[findingKey]bool{}
			for _, f := range again.Findings {
				seen[f.key()] = true
			}
			report.Findings = slices.DeleteFunc(report.Findings, func(f Finding) bool { return f.Severity != Note && !seen[f.key()] })
		}
	}
	return report, err
}

type findingKey struct {
	severity, kind, file string
	position, offset     int64
}

func (f Finding) key() findingKey {
	return findingKey{f.Severity, f.Kind, f.File, f.Position, f.Offset}
}

// suspects are the directories of the partitions with more than notes.
func suspects(report *Report) map[string]bool {
	dirs := map[string]bool{}
	for _, f := range report.Findings {
		if f.Severity != Note && f.partition != "" {
			dirs[f.partition] = true
		}
	}
	return dirs
}

func (r *run) mayChange() bool {
	s, err := r.survey()
	return err != nil || slices.ContainsFunc(s.dirs, func(d *logDir) bool { return !d.state.Clean })
}

func (r *run) survey() (*survey, error) {
	s := new(survey)
	var err error
	switch s.cluster, err = sharedvolume.Inspect(r.fs, r.roots); {
	case errors.Is(err, assignment.ErrDamaged):
		s.add(Fault, kindAssignment, r.roots[0], "No partition can be checked without it. Put back an intact copy of the damaged file, and keep all other files.", "%v", err)
	case err != nil:
		return nil, err
	case s.cluster != nil:
		r.surveyCluster(s)
	default:
		for _, root := range r.roots {
			if err := r.surveyStandalone(s, root); err != nil {
				return nil, err
			}
		}
	}
	r.checkSettings(s)
	return s, nil
}

// look checks the directories, and those partitions that only names, or all if it is nil.
func (r *run) look(only map[string]bool) (*Report, *survey, error) {
	s, err := r.survey()
	if err != nil {
		return nil, nil, err
	}
	todo := slices.DeleteFunc(slices.Clone(s.partitions), func(p *partition) bool { return only != nil && !only[p.path] })
	r.archive = &archive{place: func() (bucket.Place, error) { return r.place(s) }, sizes: map[string]map[string]int64{}}
	r.progress.partitions.Add(int64(len(todo)))
	report := &Report{Partitions: len(todo), Findings: append([]Finding{}, s.findings...), lacking: map[string]bool{}, damaged: map[string]bool{}}
	var next atomic.Int64
	var mu sync.Mutex
	var workers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), doctorWorkers) {
		workers.Go(func() {
			walker := new(logfile.Walker)
			for i := next.Add(1) - 1; i < int64(len(todo)) && r.ctx.Err() == nil; i = next.Add(1) - 1 {
				c := r.checkPartition(todo[i], walker)
				r.progress.donePartitions.Add(1)
				mu.Lock()
				report.Findings = append(report.Findings, c.findings...)
				for _, l := range c.lacks.all {
					report.lacking[c.path], report.damaged[c.path] = true, report.damaged[c.path] || l.kind != givenUp
					if l.kind != givenUp {
						todo[i].missing = append(todo[i].missing, hole{from: l.from, to: l.to})
					}
				}
				if c.remote != nil {
					report.Remote = append(report.Remote, *c.remote)
				}
				if c.relist {
					report.lacking[c.path] = true
				}
				report.Segments += len(c.segments)
				report.Batches += c.batches
				report.SizeBytes += c.sizeBytes
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	if err := r.ctx.Err(); err != nil {
		return nil, nil, err
	}
	if err := r.archive.err; err != nil {
		(*findings)(&report.Findings).add(Unchecked, kindRemote, r.bucket.String(), "", "remote segments are not checked against the bucket: %v", err)
	}
	report.sort()
	return report, s, nil
}

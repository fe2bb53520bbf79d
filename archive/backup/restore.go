package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"kaas/archive/bucket"
	"kaas/internal/limits"
	"kaas/internal/text"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/meta/lineage"
)

// Verify reads the whole backup and checks its checksums. It names every damaged segment.
func Verify(ctx context.Context, o Options) (_ Summary, err error) {
	o.setDefaults()
	from, err := openStored(ctx, o)
	if err != nil {
		return Summary{}, err
	}
	defer func() { err = errors.Join(err, from.close()) }()
	var targets []*restoredPartition
	for _, p := range from.Partitions {
		targets = append(targets, &restoredPartition{Partition: p})
	}
	m := newMeter(o)
	damage, err := (&download{records: from.records, meter: m, goOn: true}).run(ctx, targets)
	if err != nil {
		return Summary{}, err
	}
	faults := faultsOf(targets, damage)
	if o.Bucket != nil {
		more, err := checkTrailers(ctx, o.Bucket, from.Cut, damage)
		if faults = append(faults, more...); err != nil {
			return Summary{}, err
		}
	}
	summary := from.summary(m)
	if summary.Stale = from.reportStale(o.Progress); len(faults) == 0 {
		if err = from.checkComplete(); err == nil && (summary.Stale > 0 || from.FilesStaleSinceMs != 0) {
			err = fmt.Errorf("the checksums are right, but the cut of %s has stale partitions or resources, which the warnings name. Check the volume with kaas doctor", FormatTime(from.Time))
		}
		return summary, err
	}
	for _, fault := range faults[1:] {
		fmt.Fprintln(o.Progress, fault)
	}
	return summary, fmt.Errorf("%w. Damaged segments: %d. While the volume has their records, kaas backup --full copies them again", faults[0], len(faults))
}

// restorer is one run of Restore.
type restorer struct {
	Options
	from    *stored
	meter   *meter
	ids     []string           // of the log directories
	damaged map[string][]int64 // by partition: the segments that SkipDamaged has let pass
	claimed *bucket.Writer     // nil until the bucket is claimed
}

// Restore writes the backup into o.LogDirs, which must be empty or left by an unfinished Restore.
//
// It claims a bucket last, so that a restore that fails has fenced nobody and left the newest cut as it
// was. Only with o.Force does it claim first, because a running archiver would go on writing cuts.
func Restore(ctx context.Context, o Options) (_ Summary, err error) {
	o.setDefaults()
	if o.Bucket == nil {
		if err := o.checkApart(); err != nil {
			return Summary{}, err
		}
	}
	r := &restorer{Options: o, meter: newMeter(o)}
	if r.from, err = openStored(ctx, o); err != nil {
		return Summary{}, err
	}
	defer func() { err = errors.Join(err, r.from.close()) }()
	for _, dir := range o.LogDirs {
		if err := vfs.MakeDir(o.fs, dir); err != nil {
			return Summary{}, err
		}
		lock, err := lockPath(dir, os.O_RDONLY, unix.LOCK_EX)
		if err != nil {
			return Summary{}, err
		}
		defer func() { _ = vfs.CloseLocked(lock) }() // a directory that was only locked
	}
	leftovers, err := r.checkEmpty()
	if err == nil && !r.SkipDamaged {
		err = r.from.checkComplete()
	}
	if err == nil {
		err = r.checkBrokerURL()
	}
	if err == nil && r.Resources != nil {
		err = r.Resources.Check(ctx, r.from.ClusterID)
	}
	var newest bucket.CutID
	if err == nil && r.claims() && !r.Force {
		newest, err = r.awaitQuiet(ctx)
	}
	if err == nil {
		err = r.markUnfinished()
	}
	if err != nil {
		return Summary{}, err
	}
	summary, err := r.write(ctx, newest, leftovers)
	if errors.As(err, new(damagedBackup)) {
		err = fmt.Errorf("%w. %s", err, r.damageAdvice())
	}
	if err != nil {
		return Summary{}, fmt.Errorf("%w. No broker starts on %s until a restore has finished; a repeated one keeps what it has downloaded", err, o.LogDirs[0])
	}
	return summary, nil
}

func (r *restorer) damageAdvice() string {
	if r.Bucket == nil {
		return "Use another backup, or add --skip-damaged to restore all other records"
	}
	return "Put the object back, choose an earlier cut with --at, or add --skip-damaged to restore all other records"
}

// write is given the bucket's newest cut at the time of the checks, and what an earlier attempt has written.
func (r *restorer) write(ctx context.Context, newest bucket.CutID, leftovers []string) (Summary, error) {
	if r.claims() && r.Force {
		if err := r.claimBucket(ctx); err != nil {
			return Summary{}, err
		}
		if err := r.commit(ctx, r.from.Partitions); err != nil {
			return Summary{}, err
		}
	}
	if r.Resources != nil {
		if err := r.Resources.Apply(ctx, r.from.manifests()); err != nil {
			return Summary{}, err
		}
	}
	targets := r.targets()
	if r.claims() {
		if err := r.leaveTiered(ctx, targets); err != nil {
			return Summary{}, err
		}
		if err := r.checkRemoteExists(ctx, targets); err != nil {
			return Summary{}, err
		}
	}
	if err := r.removeLeftovers(leftovers, targets); err != nil {
		return Summary{}, err
	}
	return r.writeTargets(ctx, newest, targets)
}

func (r *restorer) targets() (targets []*restoredPartition) {
	for _, p := range r.from.Partitions {
		targets = append(targets, &restoredPartition{Partition: p, dir: filepath.Join(r.LogDirs[r.logDirOf(p)], p.Name)})
	}
	return targets
}

func (r *restorer) writeTargets(ctx context.Context, newest bucket.CutID, targets []*restoredPartition) (Summary, error) {
	stale := r.from.reportStale(r.Progress)
	w := partitionWriter{fs: r.fs, records: r.from.records, meter: r.meter, skipDamaged: r.SkipDamaged}
	faults, err := w.write(ctx, targets)
	if err != nil {
		return Summary{}, err
	}
	r.damaged = map[string][]int64{}
	for _, fault := range faults {
		fmt.Fprintln(r.Progress, "warning:", fault)
		if d, ok := errors.AsType[damagedBackup](fault); ok {
			r.damaged[d.partition] = append(r.damaged[d.partition], d.base)
		}
	}
	if err := r.writeHome(); err != nil {
		return Summary{}, err
	}
	if r.claims() {
		if err := r.takeOver(ctx, newest, targets); err != nil {
			return Summary{}, err
		}
	}
	if left := remoteBytes(targets); left > 0 {
		fmt.Fprintf(r.Progress, "%s of tiered topics stay in the bucket; the brokers need object.storage.url=%s to serve them\n", text.SizeUpToMiB(left), r.Bucket)
		if r.claims() {
			fmt.Fprintf(r.Progress, "they are reserved for the old volume too, and do not expire until "+
				"you run kaas backup --release %s\n", r.Bucket)
		}
	}
	if !r.ForceNodeID && r.from.NodeID >= 0 {
		r.NodeID = r.from.NodeID
	}
	summary := r.from.summary(r.meter)
	summary.NodeID, summary.Stale, summary.Damaged = r.NodeID, stale, len(faults)
	return summary, r.finish()
}

// checkEmpty returns what an earlier attempt wrote, and chooses the directory ids.
func (r *restorer) checkEmpty() (leftovers []string, _ error) {
	var homeMarker []byte
	for i, dir := range r.LogDirs {
		content, err := vfs.ReadFile(r.fs, filepath.Join(dir, checkpoint.MetaName), limits.StoreFileBytes)
		if ignoreAbsent(err) != nil {
			return nil, err
		}
		ours := bytes.HasPrefix(content, []byte(checkpoint.UnfinishedRestore))
		id := checkpoint.NewUUIDString()
		if ours && i == 0 {
			homeMarker = content
		} else if m, _, err := checkpoint.ReadMeta(r.fs, dir); err == nil && m.DirectoryID != "" && bytes.Contains(homeMarker, []byte("# "+m.DirectoryID+"\n")) {
			ours, id = true, m.DirectoryID // finished just before the crash
		}
		entries, err := r.fs.List(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			switch {
			case e.Name == lostAndFound, e.Name == checkpoint.MetaName+tmpSuffix, ours && e.Name == checkpoint.MetaName:
			case ours && isRestored(e.Name):
				leftovers = append(leftovers, filepath.Join(dir, e.Name))
			default:
				return nil, fmt.Errorf("%s is not empty: it has %q. Nothing was changed; restore into empty log directories", dir, e.Name)
			}
		}
		r.ids = append(r.ids, id)
	}
	return leftovers, nil
}

// markUnfinished keeps brokers out of the log directories.
func (r *restorer) markUnfinished() error {
	marker := checkpoint.UnfinishedRestore + "# " + strings.Join(r.ids, "\n# ") + "\n"
	for _, dir := range r.LogDirs {
		if err := vfs.WriteFileAtomic(r.fs, filepath.Join(dir, checkpoint.MetaName), dir, []byte(marker)); err != nil {
			return err
		}
	}
	return nil
}

// removeLeftovers keeps only the segment files that may save a download.
func (r *restorer) removeLeftovers(leftovers []string, targets []*restoredPartition) error {
	byDir := map[string]*restoredPartition{}
	for _, p := range targets {
		byDir[p.dir] = p
	}
	for _, path := range leftovers {
		info, err := os.Lstat(path)
		if p := byDir[path]; p != nil && err == nil && info.IsDir() {
			p.resumed = true
			err = p.keepSegments(r.fs)
		} else {
			err = r.fs.RemoveAll(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isRestored reports whether a restore writes this name into a log directory.
func isRestored(name string) bool {
	_, _, isPartition := layout.ParsePartitionDir(name)
	_, isStray := layout.ParseStrayDir(name)
	return isPartition || isStray || name == layout.BucketName || layout.OwnNames[strings.TrimSuffix(name, tmpSuffix)]
}

func (r *restorer) logDirOf(p *bucket.Partition) int { return p.LogDir % len(r.LogDirs) }

// writeHome writes what belongs to no partition.
func (r *restorer) writeHome() error {
	home, files := r.LogDirs[0], r.from.homeFiles()
	r.adjustSettings(files)
	// Kubernetes accepts the volume in place of one that has not served since.
	nowMs := time.Now().UnixMilli()
	note := lineage.RestoreNote{RestoredMs: nowMs, CutMs: r.from.Time.UnixMilli()}
	files = append([]bucket.File{
		{Path: layout.SupersedesName, Mode: 0o644, Content: lineage.EncodeTime(nowMs)},
		{Path: layout.RestoreNoteName, Mode: 0o644, Content: note.Encode()},
	}, files...)
	if len(r.LogDirs) > 1 {
		known := bucket.File{Path: layout.KnownDirsName, Mode: 0o644}
		for i, dir := range r.LogDirs {
			path, err := filepath.Abs(dir)
			if err != nil {
				return err
			}
			known.Content = fmt.Appendf(known.Content, "%s %s\n", r.ids[i], path)
		}
		files = append([]bucket.File{known}, files...)
	}
	if err := errors.Join(r.fs.MkdirAll(filepath.Join(home, layout.ResourcesName)), writeTree(r.fs, home, files)); err != nil {
		return err
	}
	// The source has gone on giving out ids.
	var ids checkpoint.ProducerIDs
	if _, err := ids.Open(r.fs, home); err != nil {
		return err
	}
	return ids.StartAbove(max(r.from.NextProducerID, checkpoint.ProducerIDAt(time.Now().UnixMilli())))
}

// finish lets brokers start. The home directory's meta.properties comes last.
func (r *restorer) finish() error {
	for i := len(r.LogDirs) - 1; i >= 0; i-- {
		var cleaned, points checkpoint.Offsets
		hasGaps, hasPoints := false, false
		for _, p := range r.from.Partitions {
			if r.logDirOf(p) != i {
				continue
			}
			ofCleaner, lostUpTo := findGaps(p)
			if r.damaged[p.Name] != nil {
				lostUpTo = p.End()
			}
			hasGaps = hasGaps || ofCleaner
			topic, _, inPlace := layout.ParsePartitionDir(p.Name)
			if !inPlace {
				if err := r.writeHandover(r.LogDirs[i], p, lostUpTo); err != nil {
					return err
				}
				continue
			}
			if p.CleanedTo > 0 {
				cleaned.Add(topic, p.Index, p.CleanedTo)
			}
			if lostUpTo > 0 {
				points.Add(topic, p.Index, lostUpTo)
				hasPoints = true
			}
		}
		if hasPoints { // without them, a start or a repair would take a gap for an interrupted roll
			if err := points.Write(r.fs, r.LogDirs[i], layout.RecoveryPointName); err != nil {
				return err
			}
		}
		if hasGaps { // without Kafka's file, the second start would take them for lost records
			if err := new(checkpoint.Offsets).Write(r.fs, r.LogDirs[i], layout.HighWatermarkName); err != nil {
				return err
			}
		}
		if err := cleaned.Write(r.fs, r.LogDirs[i], layout.CleanedToName); err != nil {
			return err
		}
		if err := checkpoint.WriteMeta(r.fs, r.LogDirs[i], checkpoint.MetaProperties{ClusterID: r.from.ClusterID, NodeID: r.NodeID, DirectoryID: r.ids[i]}); err != nil {
			return err
		}
	}
	return nil
}

// writeHandover is for a partition in the trash, which the checkpoint files cannot name.
func (r *restorer) writeHandover(logDir string, p *bucket.Partition, point int64) error {
	if point == 0 && p.CleanedTo <= 0 {
		return nil
	}
	dir := filepath.Join(logDir, p.Name)
	h := recovery.Handover{Point: point, CleanedTo: p.CleanedTo}
	return vfs.WriteFileAtomic(r.fs, filepath.Join(dir, layout.HandoverName), dir, h.Encode())
}

// findGaps reports whether Kafka's cleaner has left offsets unused between two segments, and returns
// the end of the last range that the volume had lost, or 0.
func findGaps(p *bucket.Partition) (ofCleaner bool, lostUpTo int64) {
	gaps := gapsOf(p)
	for i := 1; i < len(p.Segments); i++ {
		switch next := p.Segments[i].Base; {
		case gaps.Past(p.Segments[i-1].End) >= next || next <= p.LogStart:
		case next <= p.CleanedTo:
			ofCleaner = true
		default:
			lostUpTo = next
		}
	}
	return ofCleaner, lostUpTo
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
)

const (
	// restoreQuietIntervals is for how many intervals a bucket must have had no new cut before a restore
	// claims it, and restoreQuietTime the least of that time. A round can take longer than its interval.
	restoreQuietIntervals = 3
	restoreQuietTime      = 2 * time.Second
	// restoreMaxQuietTime keeps a long interval from delaying a recovery.
	restoreMaxQuietTime = time.Minute
	// restoreQuietPolls is how often the bucket is listed in that time.
	restoreQuietPolls = 10
	// restoreListPause is the pause between two cuts at which --list begins a new line.
	restoreListPause = 10 * time.Minute
)

// claims reports whether the restored volume takes the place of the bucket's cluster.
func (r *restorer) claims() bool { return r.Bucket != nil && !r.Copy }

func (r *restorer) newestCut(ctx context.Context) (bucket.CutInfo, error) {
	cuts, err := bucket.Cuts(ctx, r.Bucket)
	if len(cuts) == 0 { // otherwise the error is about other cuts
		return bucket.CutInfo{}, err
	}
	return cuts[len(cuts)-1], nil
}

// awaitQuiet returns the newest cut once it is so old that a running archiver would have written another.
func (r *restorer) awaitQuiet(ctx context.Context) (bucket.CutID, error) {
	newest, err := r.newestCut(ctx)
	if err != nil {
		return bucket.CutID{}, err
	}
	if r.At.IsZero() && newest.ID.Compare(r.from.ID) > 0 {
		return bucket.CutID{}, r.stillArchiving(newest)
	}
	quiet := min(max(restoreQuietIntervals*r.Interval, restoreQuietTime), restoreMaxQuietTime)
	left := quiet - max(time.Since(newest.Time), 0)
	if left > 0 {
		fmt.Fprintf(r.Progress, "the newest cut is recent; waiting %v to see that its cluster has stopped\n", left.Round(100*time.Millisecond))
	}
	for until := time.Now().Add(left); time.Now().Before(until); {
		if err := pause(ctx, min(quiet/restoreQuietPolls, time.Until(until))); err != nil {
			return bucket.CutID{}, err
		}
		if err := r.checkQuiet(ctx, newest.ID); err != nil {
			return bucket.CutID{}, err
		}
	}
	return newest.ID, nil
}

func (r *restorer) checkQuiet(ctx context.Context, was bucket.CutID) error {
	newest, err := r.newestCut(ctx)
	if err == nil && newest.ID != was {
		return r.stillArchiving(newest)
	}
	return err
}

func (r *restorer) stillArchiving(newest bucket.CutInfo) error {
	return fmt.Errorf("a cluster is still writing to %s (last at %s), and a restore would end its backup. "+
		"Stop that cluster, add --copy for a drill, or add --force to replace it", r.Bucket, FormatTime(newest.Time))
}

// claimBucket fences the bucket's cluster.
func (r *restorer) claimBucket(ctx context.Context) error {
	w, err := bucket.ClaimRestore(ctx, r.Bucket, r.At, bucket.Options{Window: bucket.KeepWindow, Accept: func(c *bucket.Cut) error {
		if !r.Force && c.ID != r.from.ID {
			return r.stillArchiving(bucket.CutInfo{ID: c.ID, Time: c.Time})
		}
		return nil
	}})
	if err != nil {
		return err
	}
	r.claimed, r.from.Cut = w, w.Cut()
	return nil
}

// commit makes the restored cut, with these partitions, the newest one.
func (r *restorer) commit(ctx context.Context, partitions []*bucket.Partition) error {
	own := *r.from.Cut
	own.Time, own.Partitions = time.Now(), partitions
	return r.claimed.Commit(ctx, &own)
}

// takeOver makes the restored volume the one that may archive to the bucket.
func (r *restorer) takeOver(ctx context.Context, newest bucket.CutID, written []*restoredPartition) error {
	partitions := slices.Clone(r.from.Partitions)
	for i, p := range partitions {
		if p.StaleSinceMs == 0 && r.damaged[p.Name] == nil {
			continue
		}
		// What was stale is the volume's state now. The archiver uploads the repaired segments into the gaps.
		changed := *p
		changed.StaleSinceMs, changed.StaleReason, changed.Acknowledged, changed.Appended = 0, "", 0, written[i].Appended
		changed.Segments = slices.DeleteFunc(slices.Clone(p.Segments), func(g *bucket.Segment) bool { return slices.Contains(r.damaged[p.Name], g.Base) })
		if changed.End() != p.End() {
			changed.Appended = nil
		}
		partitions[i] = &changed
	}
	if r.claimed == nil {
		if err := r.checkQuiet(ctx, newest); err != nil {
			return err
		}
		if err := r.claimBucket(ctx); err != nil {
			return err
		}
	}
	if err := r.commit(ctx, partitions); err != nil {
		return err
	}
	place := bucket.PlaceAt(r.fs, r.LogDirs[0], r.from.ClusterID)
	if err := place.Record(r.Bucket, r.claimed.Term()); err != nil {
		return err
	}
	if err := place.RecordOrigin(r.Resources != nil); err != nil {
		return err
	}
	if err := place.WriteLastCut(r.Bucket, r.claimed.Cut().Time); err != nil {
		return err
	}
	return r.fs.SyncDir(place.Dir)
}

// checkTrailers reads what a segment object has behind its records, which a broker needs to serve it.
func checkTrailers(ctx context.Context, store objstore.Store, cut *bucket.Cut, known map[*bucket.Segment]error) ([]error, error) {
	type object struct {
		partition *bucket.Partition
		segment   *bucket.Segment
		fault     error
	}
	var objects []*object
	for _, p := range cut.Partitions {
		for _, g := range p.Segments {
			if _, whole := g.Locator(); whole && known[g] == nil {
				objects = append(objects, &object{partition: p, segment: g})
			}
		}
	}
	err := each(objects, restoreRequests, func(o *object) error {
		locator, _ := o.segment.Locator()
		_, _, err := bucket.ReadTrailer(ctx, store, locator)
		if (bucketRecords{}).isDamage(err) {
			o.fault, err = damageOf(o.partition, o.segment, err), nil
		}
		return err
	})
	var faults []error
	for _, o := range objects {
		if o.fault != nil {
			faults = append(faults, o.fault)
		}
	}
	return faults, err
}

// List writes the restorable cuts of a bucket, oldest first. Cuts that follow each other share a line.
func List(ctx context.Context, store objstore.Store, out io.Writer) error {
	cuts, damage := bucket.Cuts(ctx, store)
	if len(cuts) == 0 {
		return damage
	}
	text := fmt.Appendf(nil, "%-24s  %-24s  %6s  %s\n", "FROM", "TO", "CUTS", "RESTORE")
	first := 0
	for i, c := range cuts {
		if next := i + 1; next < len(cuts) && cuts[next].ID.Term.Restore == c.ID.Term.Restore && cuts[next].Time.Sub(c.Time) < restoreListPause {
			continue
		}
		text = fmt.Appendf(text, "%s  %s  %6d  %d\n", FormatTime(cuts[first].Time), FormatTime(c.Time), i+1-first, c.ID.Term.Restore)
		first = i + 1
	}
	_, err := out.Write(text)
	return errors.Join(damage, err)
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"kaas/internal/archive/bucket"
	"kaas/internal/base/limits"
)

// takeIntoBucket is one round of an archiver. Large logs are uploaded before it.
func takeIntoBucket(ctx context.Context, o Options, logger *slog.Logger) (Summary, error) {
	source, err := openSource(o.LogDirs, logger)
	if err != nil {
		return Summary{}, err
	}
	began, copied := time.Now(), newMeter(o)
	options := ArchiverOptions{Store: &meteredStore{Store: o.Bucket, meter: copied}, RestoreWindow: bucket.KeepWindow, Logger: logger, patience: o.retryTime}
	options.setDefaults()
	place := placeAt(source.home(), source.clusterID())
	c, err := commitOnce(ctx, options, source, o.Full)
	if errors.Is(err, bucket.ErrDeposed) && !o.Full {
		c, err = awaitCut(ctx, bucket.NewFollower(o.Bucket, place), began, err)
	}
	if err != nil {
		return Summary{}, err
	}
	summary := Summary{
		Began: c.Time.UTC(), ClusterID: c.ClusterID, NodeID: c.NodeID, Partitions: len(c.Partitions), SizeBytes: c.SizeBytes(), CopiedBytes: copied.copied(),
	}
	var stale []*bucket.Partition
	for _, p := range c.Partitions {
		if p.StaleSinceMs != 0 {
			stale = append(stale, p)
			logger.Warn("the bucket keeps the last good state of a partition", "partition", p.Name, "reason", p.StaleReason)
		}
	}
	if summary.Stale = len(stale); len(stale) > 0 {
		err = fmt.Errorf("%d of %d partitions were not backed up, such as %s: %s. The others are in %s", len(stale), len(c.Partitions), stale[0].Name, stale[0].StaleReason, o.Bucket)
	}
	return summary, err
}

func commitOnce(ctx context.Context, o ArchiverOptions, s source, full bool) (*bucket.Cut, error) {
	t, err := beginTerm(ctx, o, s)
	if err != nil {
		return nil, err
	}
	defer t.close()
	t.once, t.full = true, full
	for _, p := range t.tracked {
		p.direct = true
	}
	for err = t.round(ctx); errors.Is(err, errFirstUpload); err = t.round(ctx) {
		if t.firstUploads.Load() > 0 {
			select {
			case <-t.uploaded:
			case <-ctx.Done():
			}
		}
	}
	if err != nil {
		return nil, err
	}
	t.collect(ctx, true)
	return t.writer.Cut(), nil
}

// awaitCut is for a bucket that the volume's running broker has claimed back. Its next cut is as good.
func awaitCut(ctx context.Context, f *bucket.Follower, after time.Time, deposed error) (*bucket.Cut, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limits.BackupCutTime, deposed)
	defer cancel()
	for {
		c, err := f.Poll(ctx)
		if err != nil || c != nil && c.Time.UnixMilli() >= after.UnixMilli() {
			return c, err
		}
		if err := pause(ctx, limits.ArchiveRetryPause); err != nil {
			return nil, err
		}
	}
}

// forgetLocal makes a partition be uploaded again, as far as the volume has it. Leaders may be about to
// evict the segment objects of a tiered one, so those stay.
func (t *term) forgetLocal(p *tracked) {
	plan, _, err := p.log.inspect()
	if p.entry == nil || err != nil { // the round reports the error
		return
	}
	t.aim(p)
	e := *p.entry
	from := max(plan.Segments[0].Base, p.log.tail.floor)
	if n := slices.IndexFunc(e.Segments, func(s *bucket.Segment) bool { return s.Base >= from && !(e.Tiered && isObject(s)) }); n >= 0 {
		e.Segments = e.Segments[:n]
	}
	if e.StaleSinceMs, e.StaleReason = 0, ""; len(e.Segments) == 0 {
		e.Acknowledged = 0
	}
	p.entry = &e
}

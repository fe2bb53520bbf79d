package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"kaas/archive/bucket"
	"kaas/internal/vfs"
)

// takeIntoBucket is one round of an archiver. Large logs are uploaded before it.
func takeIntoBucket(ctx context.Context, o Options, logger *slog.Logger) (Summary, error) {
	source, err := openSource(o.LogDirs, logger)
	if err != nil {
		return Summary{}, err
	}
	if o.TakePrefix {
		if err := checkEvicted(ctx, o.Bucket, source); err != nil {
			return Summary{}, errors.Join(err, source.close())
		}
	}
	copied := newMeter(o)
	options := ArchiverOptions{Store: &meteredStore{Store: o.Bucket, meter: copied}, RestoreWindow: bucket.KeepWindow, Logger: logger, patience: o.retryTime}
	options.setDefaults()
	stop, err := markBusy(ctx, bucket.PlaceAt(vfs.OS, source.home(), source.clusterID()), o.Bucket)
	if err != nil {
		return Summary{}, errors.Join(err, source.close())
	}
	c, err := commitOnce(ctx, options, source, o)
	if errors.Is(err, bucket.ErrDeposed) {
		err = fmt.Errorf("%w; run the backup again", err)
	}
	if err = errors.Join(err, stop()); err != nil {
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

func commitOnce(ctx context.Context, o ArchiverOptions, s source, command Options) (*bucket.Cut, error) {
	full := command.Full || command.TakePrefix
	o.salvage, o.force = o.salvage || full, command.TakePrefix
	t, err := beginTerm(ctx, o, s)
	if err != nil {
		return nil, err
	}
	defer t.close()
	t.once, t.full = true, full
	t.gatherers, t.uploads = make(chan struct{}, commandUploads), make(chan struct{}, commandUploads)
	for _, p := range t.tracked {
		p.direct = true
	}
	if o.salvage {
		if err := t.locate(ctx); err != nil && !isTransient(err) {
			return nil, err
		}
	}
	if full {
		if err := t.findIntact(ctx); err != nil {
			return nil, err
		}
	}
	if t.writer.Salvaged() {
		if !o.force {
			t.Logger.Warn("a manifest of the newest chain is missing or damaged; starting a new chain")
		}
		if _, err := t.nameEvicted(ctx); err != nil {
			return nil, err
		}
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
	if command.Release {
		if err := t.writer.Release(ctx); err != nil {
			return nil, err
		}
	}
	switch damage := t.audits.damage; {
	case damage == nil && !t.anyMayLackRemote():
		t.collect(ctx, true)
	case damage != nil && !errors.Is(damage, errLacksRemote): // the caller reports stale partitions
		return nil, fmt.Errorf("%w. Everything else is in %s", damage, t.Store)
	}
	return t.writer.Cut(), nil
}

// findIntact reads back the objects of the segments that tiered partitions still have on the volume.
func (t *term) findIntact(ctx context.Context) error {
	type object struct {
		*bucket.Segment
		of *tracked
	}
	var objects []object
	for _, p := range t.tracked {
		if p.log == nil || p.entry == nil {
			continue
		}
		if plan, _, err := p.log.inspect(); err == nil && (p.entry.Tiered || plan.Tiered) { // the round reports an error
			for _, s := range p.entry.Segments[headLength(p.entry.Segments, plan.Segments[0].Base):] {
				objects = append(objects, object{s, p})
			}
		}
	}
	return each(objects, restoreDownloads, func(s object) error {
		locator, whole := s.Locator()
		if !whole {
			return nil
		}
		_, _, err := bucket.ReadTrailer(ctx, t.Store, locator)
		if err == nil {
			err = bucket.ReadExtent(ctx, t.Store, s.Extents[0], io.Discard)
		}
		if err == nil {
			s.of.intact.Store(locator.Object, true)
		} else if errors.Is(err, bucket.ErrDamaged) {
			t.Logger.Warn("a segment's object is missing or damaged, and is uploaded again", "error", err)
			return nil
		}
		return err
	})
}

// forgetLocal makes a partition be uploaded again, as far as the volume has it. Leaders may be about to
// evict the segment objects of a tiered one, so those stay up to the first that is not intact. If the partition
// was reported as stale, this also gives up the records that conflict with the volume's. It reports whether
// a leader may evict a forgotten segment, and would then need a whole object of it.
func (t *term) forgetLocal(p *tracked) (evictable bool) {
	plan, _, err := p.log.inspect()
	if p.entry == nil || err != nil { // the round reports the error
		return false
	}
	t.aim(p)
	e := *p.entry
	from, wasStale := max(plan.Segments[0].Base, p.log.tail.floor), e.StaleSinceMs != 0
	if n := slices.IndexFunc(e.Segments, func(s *bucket.Segment) bool {
		if isObject(s) && (e.Tiered || plan.Tiered) {
			_, intact := p.intact.Load(s.Extents[0].Object)
			return s.Base >= from && !intact
		}
		return s.Base >= from || wasStale && s.End > from
	}); n >= 0 {
		e.Segments, evictable = e.Segments[:n], slices.ContainsFunc(e.Segments[n:], isObject)
	}
	if wasStale {
		e.StaleSinceMs, e.StaleReason, e.Acknowledged = 0, "", 0
	}
	p.entry = &e
	return evictable
}

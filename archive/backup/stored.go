package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
)

// stored is one finished backup, in a directory or a bucket.
type stored struct {
	*bucket.Cut
	records storedRecords
	number  int64 // of a directory's backup
	close   func() error
}

// storedRecords reads the extents of a stored backup.
type storedRecords interface {
	// stream passes an extent to w, and checks it afterwards.
	stream(ctx context.Context, e bucket.Extent, w io.Writer) error
	// upTo returns a reader for the extents of one object, in their order, the last of which ends at a position.
	upTo(end int64) (_ storedRecords, release func())
	// readAt reads a part of an extent unchecked. It fails with io.EOF if the object is truncated.
	readAt(ctx context.Context, e bucket.Extent, p []byte, at int64) (int, error)
	// isDamage tells a fault of the backup from one that another attempt or other rights would not meet.
	isDamage(error) bool
}

// openStored opens the backup that o names. It writes nothing.
func openStored(ctx context.Context, o Options) (*stored, error) {
	if o.Bucket != nil {
		cut, err := bucket.Load(ctx, o.Bucket, o.At)
		if err != nil {
			return nil, err
		}
		// The cut's time is by another machine's clock.
		if o.At.After(time.Now().Add(time.Second)) && o.At.After(cut.Time) {
			return nil, fmt.Errorf("--at %s is in the future; the newest cut in %s is of %s", FormatTime(o.At), o.Bucket, FormatTime(cut.Time))
		}
		return &stored{Cut: cut, records: bucketRecords{o.Bucket}, close: func() error { return nil }}, nil
	}
	s, err := openStore(o.fs, o.Dir, "")
	if err != nil {
		return nil, err
	}
	if s.manifest == nil {
		return nil, errors.Join(fmt.Errorf("%s has no %s: no backup into it has finished", o.Dir, manifestName), s.close())
	}
	records := &directoryRecords{store: s}
	return &stored{Cut: records.asCut(s.manifest), records: records, number: s.manifest.Number, close: s.close}, nil
}

func (s *stored) summary(m *meter) Summary {
	return Summary{Number: s.number, Began: s.Time, ClusterID: s.ClusterID, Partitions: len(s.Partitions), SizeBytes: s.SizeBytes(), CopiedBytes: m.copied()}
}

// checkComplete refuses a cut that only notes the progress of a first upload.
func (s *stored) checkComplete() error {
	for _, p := range s.Partitions {
		if p.State() == bucket.Uploading {
			return fmt.Errorf("the first upload had not finished at %s: %s has only the offsets below %d. Wait for it, or restore what there is with --skip-damaged",
				FormatTime(s.Time), p.Name, p.End())
		}
	}
	return nil
}

// reportStale warns of the resources and partitions that were damaged on the volume when the cut was taken.
func (s *stored) reportStale(out io.Writer) (count int) {
	if s.FilesStaleSinceMs != 0 {
		fmt.Fprintf(out, "warning: the topics, users and other resources are as of %s, because the backup could not read them later\n", FormatTime(time.UnixMilli(s.FilesStaleSinceMs)))
	}
	for _, p := range s.Partitions {
		if p.StaleSinceMs != 0 {
			count++
			fmt.Fprintf(out, "warning: %s is as of %s and ends at offset %d, because the backup could not read it later: %s\n",
				p.Name, FormatTime(time.UnixMilli(p.StaleSinceMs)), p.End(), p.StaleReason)
		}
	}
	if count > 0 {
		fmt.Fprintln(out, "warning: in these partitions open transactions are aborted, later ones lack their records, and committed offsets may lie beyond the end")
	}
	return count
}

// FormatTime formats the time of a cut. It keeps the milliseconds, so that --at finds the same cut again.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

type bucketRecords struct{ store objstore.Store }

func (b bucketRecords) stream(ctx context.Context, e bucket.Extent, w io.Writer) error {
	return bucket.ReadExtent(ctx, b.store, e, w)
}

func (b bucketRecords) upTo(end int64) (storedRecords, func()) {
	s := &spanStore{Store: b.store, end: end}
	return bucketRecords{s}, s.release
}

func (b bucketRecords) readAt(ctx context.Context, e bucket.Extent, p []byte, at int64) (n int, err error) {
	body, err := b.store.Get(ctx, e.Object.Key(), e.At+at, int64(len(p)))
	if err == nil {
		n, err = io.ReadFull(body, p)
		err = errors.Join(err, body.Close())
	}
	if errors.Is(err, objstore.ErrShort) {
		return n, io.EOF
	} else if err != nil {
		return n, fmt.Errorf("cannot read %s/%s: %w", b.store, e.Object.Key(), err)
	}
	return n, nil
}

func (bucketRecords) isDamage(err error) bool {
	return errors.Is(err, bucket.ErrDamaged)
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/vfs"
)

// Part describes what Extract takes from a backup: one topic, and any internal ones.
type Part struct {
	// Choose turns the backup's cut into the part.
	Choose func(*bucket.Cut) (*bucket.Cut, error)
	// Admit may refuse a download of this size.
	Admit func(sizeBytes int64) error
	// For is the volume that will get the topic.
	For bucket.Place
}

// Extract writes a part of a backup into a new log directory that only the caller uses, and leaves the
// bucket as it is. The closed segments of a tiered topic stay there if the volume's brokers can serve
// them. It then returns a pin, also with an error. The caller removes that if the volume gets no partition.
func Extract(ctx context.Context, o Options, dir string, part Part) (_ Summary, pin *bucket.Pin, err error) {
	o.setDefaults()
	o.LogDirs, o.RestoreOptions = []string{dir}, RestoreOptions{At: o.At, Copy: true, BrokerURL: o.BrokerURL}
	r := &restorer{Options: o, meter: newMeter(o)}
	if r.from, err = openStored(ctx, o); err != nil {
		return Summary{}, nil, err
	}
	defer func() { err = errors.Join(err, r.from.close()) }()
	if r.from.Cut, err = part.Choose(r.from.Cut); err != nil {
		return Summary{}, nil, err
	}
	targets := r.targets()
	if pin, err = r.pinTiered(ctx, part.For); err != nil {
		return Summary{}, nil, err
	}
	if pin != nil {
		if err := r.leaveTiered(ctx, targets); err != nil {
			return Summary{}, pin, err
		}
		if err := r.checkRemoteExists(ctx, targets); err != nil {
			return Summary{}, pin, err
		}
	}
	if err := part.Admit(r.from.SizeBytes() - remoteBytes(targets)); err != nil {
		return Summary{}, pin, err
	}
	if err := vfs.MakeDir(o.fs, dir); err != nil {
		return Summary{}, pin, err
	}
	if _, err := r.checkEmpty(); err != nil {
		return Summary{}, pin, err
	}
	summary, err := r.writeTargets(ctx, bucket.CutID{}, targets)
	return summary, pin, err
}

// pinTiered returns nil if everything has to be downloaded.
func (r *restorer) pinTiered(ctx context.Context, place bucket.Place) (*bucket.Pin, error) {
	i := slices.IndexFunc(r.from.Partitions, mayStayInBucket)
	if i < 0 {
		return nil, nil
	}
	if serves, err := r.servesBucket(ctx, place); err != nil {
		return nil, err
	} else if !serves {
		fmt.Fprintf(r.Progress, "the tiered records are downloaded, because these brokers do not back up to %s\n", r.Bucket)
		return nil, nil
	}
	pin := &bucket.Pin{TopicID: r.from.Partitions[i].TopicID, TimeMs: time.Now().UnixMilli(), Cut: r.from.ID}
	for _, p := range r.from.Partitions {
		if p.TopicID == pin.TopicID {
			pin.Partitions = max(pin.Partitions, int64(p.Index)+1)
		}
	}
	return pin, place.Pin(ctx, r.Bucket, *pin)
}

// servesBucket reports whether the volume's brokers read remote segments from the bucket, and are
// the ones who delete from it. The command may have been given log.dirs alone.
func (r *restorer) servesBucket(ctx context.Context, place bucket.Place) (bool, error) {
	last, err := place.LastCut()
	if err != nil {
		return false, err
	}
	configured := r.BrokerURL == r.Bucket.String() || r.BrokerURL == "" && !last.TimeIn(r.Bucket).IsZero()
	if !configured {
		return false, nil
	}
	_, err = bucket.NewFollower(r.Bucket, place).Poll(ctx)
	if errors.Is(err, bucket.ErrRefused) || errors.Is(err, bucket.ErrDamaged) {
		return false, nil
	}
	return err == nil, err
}

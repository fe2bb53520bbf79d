package backup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
)

// checkBrokerURL leaves a prefix alone to which the brokers will not write, unless it is forced. It
// refuses to leave records in one in which they will not look.
func (r *restorer) checkBrokerURL() error {
	if !r.claims() || r.BrokerURL == "" || r.BrokerURL == r.Bucket.String() {
		return nil
	}
	mismatch := fmt.Sprintf("the configuration has object.storage.url=%s, but the backup is %s", r.BrokerURL, r.Bucket)
	if slices.ContainsFunc(r.from.Partitions, mayStayInBucket) {
		return fmt.Errorf("%s, where its tiered records stay. Correct the key, or add --copy to download them. Nothing was changed", mismatch)
	}
	r.Copy = !r.Force
	if r.Copy {
		mismatch += ", so this is a copy and leaves that prefix alone"
	}
	fmt.Fprintf(r.Progress, "warning: %s. Correct the key to continue that backup\n", mismatch)
	return nil
}

func mayStayInBucket(p *bucket.Partition) bool { return p.Tiered && len(p.Segments) > 1 }

// leaveTiered decides for all partitions what stays in the bucket.
func (r *restorer) leaveTiered(ctx context.Context, targets []*restoredPartition) error {
	return each(targets, restoreRequests, func(p *restoredPartition) error {
		if !mayStayInBucket(p.Partition) {
			return nil
		}
		return p.leaveInBucket(ctx, r.Bucket)
	})
}

// remoteBytes returns the size of what stays in the bucket.
func remoteBytes(targets []*restoredPartition) (sum int64) {
	for _, p := range targets {
		sum += sizeOf(p.Segments[:p.remote])
	}
	return sum
}

// leaveInBucket decides which segments of a tiered partition are not downloaded: the leading segment
// objects below the last stable offset, at whose end a producer snapshot lets a start continue.
//
// The last stable offset is not in the cut. But a transaction that is open at the log's end has begun
// after a snapshot or is open in it, so the newest snapshot gives a lower bound.
func (p *restoredPartition) leaveInBucket(ctx context.Context, store objstore.Store) error {
	n := 0
	for ; n < len(p.Segments)-1; n++ {
		if _, ok := p.Segments[n].Remote(); !ok {
			break
		}
	}
	for stable := int64(-1); n > 0 && p.Segments[n].Base > p.LogStart; n-- {
		last, base := p.Segments[n-1], p.Segments[n].Base
		if last.End != base || stable >= 0 && base > stable {
			continue
		}
		locator, _ := last.Locator()
		_, snapshot, err := bucket.ReadTrailer(ctx, store, locator)
		if err != nil && !errors.Is(err, bucket.ErrDamaged) {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
		states, err := producer.Decode(snapshot)
		if err != nil { // the download of this segment replaces the snapshot, or reports the damage
			continue
		}
		if stable < 0 {
			stable = firstOpenOffset(states)
		}
		if base <= stable {
			p.startAt(n, snapshot)
			break
		}
	}
	return nil
}

func firstOpenOffset(states *producer.States) int64 {
	first := int64(math.MaxInt64)
	for _, state := range states.Producers() {
		if state.TxnFirstOffset >= 0 {
			first = min(first, state.TxnFirstOffset)
		}
	}
	return first
}

// startAt makes segment n the first local one. The cut's own partition must not change.
func (p *restoredPartition) startAt(n int, snapshot []byte) {
	changed := *p.Partition
	changed.Files = slices.DeleteFunc(slices.Clone(p.Files), func(f bucket.File) bool { return strings.HasSuffix(f.Path, layout.SnapshotSuffix) })
	changed.Files = append(changed.Files, bucket.File{Path: layout.SegmentFile("", p.Segments[n].Base, layout.SnapshotSuffix), Mode: 0o644, Content: snapshot})
	p.Partition, p.remote = &changed, n
}

// checkRemoteExists lists the objects that stay in the bucket, since no download would miss them.
func (r *restorer) checkRemoteExists(ctx context.Context, targets []*restoredPartition) error {
	var remote bucket.Cut
	for _, p := range targets {
		remote.Partitions = append(remote.Partitions, &bucket.Partition{Segments: p.Segments[:p.remote]})
	}
	missing, _, err := bucket.FindMissing(ctx, r.Bucket, &remote)
	if err != nil {
		return err
	}
	for _, p := range targets {
		for _, g := range p.Segments[:p.remote] {
			id := g.Extents[0].Object
			if !missing[id] {
				continue
			}
			cause := fmt.Errorf("%s/%s is missing or truncated; put the object back", r.Bucket, id.Key())
			fault := damageOf(p.Partition, g, cause)
			if !r.SkipDamaged {
				return fault
			}
			fmt.Fprintf(r.Progress, "warning: %v. Until then, consumers get an error there\n", fault)
		}
	}
	return nil
}

package tiering

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"sort"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
	"kaas/obs"
)

const (
	// tierPollIntervals: a broker without the archiver asks the bucket for the newest cut once in this
	// many object.storage.interval.ms. tierOfferInterval is how often, at most, it hands that cut to its
	// partitions, which costs no request.
	tierPollIntervals = 3
	tierOfferInterval = time.Second
)

// Source returns the newest cut that this volume's archiver is known to have committed, or nil.
type Source func(context.Context) (*bucket.Cut, error)

// Partition is an open partition.
type Partition struct {
	Topic   string
	TopicID [16]byte
	ID      int32
	Tier
}

// Tier is what the poller needs of a partition's tier.Evictor.
type Tier interface {
	Enabled() bool
	CopyDisabled() bool
	Tiers() remotelog.Tiers
	SetArchived([]remotelog.Segment)
	Relocate([]remotelog.Segment) error
	RemoteLost() error
	RebuildRemote(*remotelog.File) error
}

// Poller tells partitions which of their segments a committed cut has, which lets them evict those. It
// also rebuilds a lost kaas-remote. While the bucket fails or refuses the volume, nothing is evicted.
type Poller struct {
	// Partitions yields those that this broker has open.
	Partitions iter.Seq[Partition]
	// Own returns the cut of an archiver in this process, or nil if its last round failed. Without an
	// archiver, running is false.
	Own func() (cut *bucket.Cut, running bool)
	// Follow returns a Source that asks the bucket. It is nil if only this process can have an archiver.
	Follow func() Source
	// Interval is object.storage.interval.ms.
	Interval time.Duration
	Logger   *slog.Logger
	// Memory is the archiver's share, in which the cut of a Source counts. It may be nil.
	Memory *budget.Share

	source   Source
	polled   *bucket.Cut
	nextPoll time.Time
	lastErr  string
	offers   map[Partition]offer
	rebuilds obs.Limited
}

// offer is what a partition was last told.
type offer struct {
	from        *bucket.Partition
	copyEnabled bool
	relocated   bucket.Term // zero if a segment object may have been uploaded again since
}

type partitionID struct {
	topic [16]byte
	index int32
}

// Run returns when ctx ends. It sends no request while no partition is tiered.
func (p *Poller) Run(ctx context.Context) {
	p.rebuilds.Every = cacheLogInterval
	ticker := time.NewTicker(min(p.Interval, tierOfferInterval))
	defer ticker.Stop()
	held := budget.NewAllowance(p.Memory, budget.ArchiveCut).Hold()
	defer held.Release()
	var counted *bucket.Cut
	for {
		p.step(ctx, time.Now())
		if p.polled != counted {
			counted = p.polled
			held.Set(counted.HeapBytes())
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

func (p *Poller) step(ctx context.Context, now time.Time) {
	logs := map[partitionID]Partition{}
	for log := range p.Partitions {
		if log.Enabled() || log.RemoteLost() != nil {
			logs[partitionID{log.TopicID, log.ID}] = log
		}
	}
	offers := make(map[Partition]offer, len(logs))
	if cut := p.cut(ctx, len(logs) > 0, now); cut != nil {
		for _, archived := range cut.Partitions {
			// A directory that was set aside has the same id under another name.
			log := logs[partitionID{archived.TopicID, archived.Index}]
			if log.Tier != nil && archived.Name == layout.PartitionDir(log.Topic, log.ID) {
				p.offerGuarded(offers, log, archived, cut.ID.Term)
			}
		}
	}
	for log := range p.offers {
		if _, stands := offers[log]; !stands {
			log.SetArchived(nil)
		}
	}
	p.offers = offers
}

func (p *Poller) cut(ctx context.Context, needed bool, now time.Time) *bucket.Cut {
	own, running := p.Own()
	if running || !needed || p.Follow == nil {
		p.source, p.polled, p.nextPoll = nil, nil, time.Time{} // a source holds a whole cut
		return own
	}
	if now.Before(p.nextPoll) {
		return p.polled
	}
	if p.source == nil {
		p.source = p.Follow()
	}
	err := contain.Archiver.Run(p.Logger, func() (err error) {
		p.polled, err = p.source(ctx)
		return err
	})
	if errors.Is(err, contain.ErrPanic) {
		p.source = nil
	}
	p.nextPoll = now.Add(tierPollIntervals * p.Interval)
	switch {
	case err == nil && p.lastErr != "":
		p.lastErr = ""
		p.Logger.Info("the bucket's cuts can be read again; tiered topics evict segments")
	case err != nil:
		if p.polled = nil; ctx.Err() == nil && classOf(err) != p.lastErr {
			p.lastErr = classOf(err)
			p.Logger.Warn("cannot read the newest cut from the bucket; tiered topics keep their segments on the volume", "error", err)
		}
	}
	return p.polled
}

// classOf is the same for errors that one log line covers.
func classOf(err error) string {
	if errors.Is(err, bucket.ErrRefused) {
		return "refused"
	} else if lasts(err) {
		return "lasting"
	}
	return "outage"
}

// offerGuarded lets a partition evict nothing after a panic.
func (p *Poller) offerGuarded(offers map[Partition]offer, log Partition, archived *bucket.Partition, term bucket.Term) {
	err := contain.Archiver.Run(p.Logger, func() error {
		offers[log] = p.offer(log, archived, term)
		return nil
	}, "partition", archived.Name)
	if err != nil {
		log.SetArchived(nil)
	}
}

func (p *Poller) offer(log Partition, archived *bucket.Partition, term bucket.Term) offer {
	if log.RemoteLost() != nil {
		if err := log.RebuildRemote(archived.Remote(log.Tiers().LocalStartOffset)); err != nil {
			p.rebuilds.Warn(p.Logger, "cannot rebuild a lost list of remote segments; its offsets get KAFKA_STORAGE_ERROR",
				"topic", log.Topic, "partition", log.ID, "error", err)
		}
	}
	o := offer{archived, !log.CopyDisabled(), p.offers[log].relocated}
	if p.offers[log] != o {
		log.SetArchived(sealedFrom(archived, log.Tiers().LocalStartOffset))
	}
	if uploadedAgain(p.offers[log].from, archived) {
		o.relocated = bucket.Term{}
	}
	if o.relocated != term {
		if err := log.Relocate(sealedFrom(archived, 0)); err != nil {
			p.rebuilds.Warn(p.Logger, "cannot bring the list of remote segments up to date; trying again", "topic", log.Topic, "partition", log.ID, "error", err)
		} else {
			o.relocated = term
		}
	}
	return o
}

// uploadedAgain reports whether a segment has another object than before, as after the loss of the first.
func uploadedAgain(before, now *bucket.Partition) bool {
	if before == nil || before == now {
		return false
	}
	for _, old := range before.Segments {
		if s := now.Segment(old.Base); s != nil && s != old {
			was, _ := old.Locator()
			is, whole := s.Locator()
			if whole && was != is && was != (bucket.Locator{}) {
				return true
			}
		}
	}
	return false
}

// sealedFrom returns the segment objects from the one that has an offset on.
func sealedFrom(p *bucket.Partition, offset int64) (sealed []remotelog.Segment) {
	for _, s := range p.Segments[sort.Search(len(p.Segments), func(i int) bool { return p.Segments[i].End > offset }):] {
		remote, ok := s.Remote()
		if !ok {
			break
		}
		sealed = append(sealed, remote)
	}
	return sealed
}

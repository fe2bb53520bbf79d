package mirror

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec/batch"
	"kaas/logstore/checkpoint"
)

// Without topic ids, a topic that was deleted and created again between two fetches looks like the
// old one, and its leader epochs begin at 0 again. Only its batches differ. So a response with news
// is held back while the copy's last batch is fetched once more. If the source still has that batch
// afterwards, the response was from the same topic. An id that the topic gets later is accepted on
// the same evidence.

// unwatchedTime is the pause in the contact after which a response without news is checked too.
const unwatchedTime = 5 * time.Second

var noTopicID = checkpoint.UUIDString([16]byte{})

func (p *partition) lacksTopicID() bool {
	m := p.log.Mirror().File
	return m != nil && m.SourceTopicID == noTopicID
}

// noteGone is for metadata that lacks the topic. A broker with ZooKeeper that has just started
// knows no brokers at first, and then no topics, so that alone does not count.
func (p *partition) noteGone(source sourceMetadata) {
	if p.lacksTopicID() && len(source.addresses) > 0 {
		p.update(func(k *progress) { k.topicWasGone = k.topicWasGone || source.hasTopics || k.steady })
	}
}

// needsWitness reports whether the response may be from another topic. Kafka 2.8 and 3.0 have ids,
// but not in Fetch: the watcher sees a new one, and this covers the time until then.
func (at *position) needsWitness(byName bool) bool {
	if !at.succeeded() || at.last != nil || !byName && !at.lacksTopicID() {
		return false
	}
	k := at.progress()
	news := len(at.got.RecordBatches) > 0 || at.got.LogStartOffset != k.sourceStart ||
		at.topicID != [16]byte{} || k.topicWasGone
	return news && at.lacksTopicID() || k.failures > 0 || time.Since(k.contact) > unwatchedTime
}

// findWitnesses fills position.witness, or position.doubt.
func (f *fetcher) findWitnesses(ctx context.Context, positions []*position, byName bool) {
	var open []*position
	for _, at := range positions {
		if !at.needsWitness(byName) {
			continue
		}
		if w := newPosition(at.route, at.index, at.sent, unusedConnection); w.last != nil {
			at.witness, open = w, append(open, w)
		}
	}
	for len(open) > 0 && f.awaitQuota(ctx) {
		request := newFetchRequest(open, f.sizeBytes)
		for _, w := range open {
			request.add(w, w.wish(f.limitBytes))
		}
		response, err := f.send(ctx, request)
		if err == nil {
			err = f.throttle.Wait(ctx, match(open, response))
		}
		if err != nil {
			for _, w := range open {
				w.doubt = f.source.explainBroker(f.node, err)
			}
			return
		}
		before := len(open)
		open = slices.DeleteFunc(open, (*position).keepHeader)
		if len(open) == before && !withheld(response) {
			return
		}
	}
}

// keepHeader lets go of a witness's records. It is false if the response had no room for them.
func (at *position) keepHeader() bool {
	if at.got == nil {
		return false
	}
	got := *at.got
	got.RecordBatches = slices.Clone(got.RecordBatches[:min(len(got.RecordBatches), batch.HeaderBytes)])
	at.got = &got
	return !at.succeeded() || len(got.RecordBatches) == batch.HeaderBytes
}

// checkIdentity stops the copy if a response for new batches is from another topic. Caller: work.
func (at *position) checkIdentity() trouble {
	same := false
	switch w := at.witness; {
	case w == nil:
	case w.doubt != trouble{}:
		return w.doubt
	case w.hasError(kerr.OffsetOutOfRange) && at.got.LogStartOffset >= at.end:
	case !w.succeeded() || len(w.got.RecordBatches) < batch.HeaderBytes:
		return waiting("the source does not return the last copied batch for a comparison")
	case batch.View(w.got.RecordBatches).BaseOffset() >= at.end: // compacted
	case !sameBatch(w.last, w.got.RecordBatches):
		return at.recreated()
	default:
		same = true
	}
	if !at.lacksTopicID() {
		return trouble{}
	}
	beginsAgain := at.got.LogStartOffset == 0 && at.end > 0 && at.hasNoRecords()
	if !same && (beginsAgain || at.progress().topicWasGone) {
		return at.recreated()
	}
	at.update(func(k *progress) { k.topicWasGone = false })
	if at.topicID != [16]byte{} {
		if err := at.log.Mirrored().AdoptSourceTopicID(at.topicID); err != nil {
			return waiting("%v", err)
		}
	}
	return trouble{}
}

func (at *position) recreated() trouble {
	return at.stopForGood("the source's topic was created again, and does not continue the copy at offset %d", at.end)
}

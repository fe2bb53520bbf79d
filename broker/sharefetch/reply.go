package sharefetch

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth/quota"
	"kaas/broker/fetchreply"
	"kaas/codec"
	"kaas/coord/share"
)

// acquiredRangeBytes is the encoded size of a range of acquired records.
const acquiredRangeBytes = 19

// respond encodes the response to a ShareFetch or a ShareAcknowledge, and ends the request.
func (o *operation) respond() {
	request, isFetch := o.request, o.request.Key == fetchKey
	defer o.recoverPanic(request, request.Guard())
	items := o.responseItems()
	topics, size := o.measure(items)
	w := &o.reply
	w.Begin(request, size, true)
	if isFetch {
		w.Int32(o.conn.Quota().ChargeBytes(quota.Consume, size.HeaderBytes+size.SmallBytes+o.recordBytes))
	} else {
		w.Int32(o.conn.Quota().ThrottleMs(0))
	}
	o.encodeError(0, "")
	if isFetch || request.Version >= acknowledgeWithDuration {
		w.Int32(o.config.RecordLockDurationMs)
	}
	w.Length(topics)
	redirected := false
	for len(items) > 0 {
		n := 1
		for n < len(items) && items[n].TopicID == items[0].TopicID {
			n++
		}
		w.B = append(w.B, items[0].TopicID[:]...)
		w.Length(n)
		for _, p := range items[:n] {
			redirected = o.encodePartition(p, isFetch) || redirected
		}
		w.NoTags()
		items = items[n:]
	}
	if redirected {
		w.B = append(w.B, o.server.Host.NodeEndpoints(request.Session)...)
	} else {
		w.Length(0)
	}
	w.NoTags()
	o.request, o.acks, o.fetches, o.entries = nil, nil, nil, nil // the session keeps o until its next request
	request.Order.End()
	request.Replied(w.Done())
	request.Finish()
	o.server.Purgatory.Memory.Release(o.parkedBytes)
}

// responseItems returns the partitions of the response, sorted. The first response of a session has all
// that were examined. Later ones have those with records, with an error, or with an error in the last one.
func (o *operation) responseItems() []*item {
	var items []*item
	var reports []share.SessionEntry
	for i := range o.fetches {
		p := &o.fetches[i]
		failed := p.code != nil
		switch {
		case !failed && !p.examined:
		case o.epoch == share.OpenSessionEpoch:
			items = append(items, p)
		case failed || p.Report || len(p.acquired) > 0:
			items = append(items, p)
			if p.Report != failed {
				reports = append(reports, share.SessionEntry{TopicPartition: p.TopicPartition, Report: failed})
			}
		}
	}
	if len(reports) > 0 {
		o.server.sessions.SetReports(o.session, reports)
	}
	slices.SortFunc(items, compareItems)
	fetched := len(items)
	for i := range o.acks {
		if at, found := slices.BinarySearchFunc(items[:fetched], &o.acks[i], compareItems); found {
			items[at].ackErr = o.acks[i].ackErr
		} else {
			items = append(items, &o.acks[i])
		}
	}
	slices.SortFunc(items, compareItems)
	return items
}

// measure counts the topics of the response, and bounds its size.
func (o *operation) measure(items []*item) (topics int, size fetchreply.Size) {
	size.HeaderBytes = fetchreply.ResponseBytes + o.ranges*acquiredRangeBytes
	for i, p := range items {
		if i == 0 || p.TopicID != items[i-1].TopicID {
			topics++
			size.HeaderBytes += fetchreply.TopicBytes
		}
		size.AddPartition(&p.slice)
		if p.ackErr != nil {
			size.HeaderBytes += len(p.ackErr.Message)
		}
	}
	return topics, size
}

// encodePartition reports whether it has named a leader.
func (o *operation) encodePartition(p *item, isFetch bool) (redirected bool) {
	var code, ackCode int16
	ackMessage := ""
	if p.code != nil {
		code = p.code.Code
	}
	if p.ackErr != nil {
		ackCode, ackMessage = p.ackErr.Code, p.ackErr.Message
	}
	w := &o.reply
	w.Int32(p.Index)
	if isFetch {
		o.encodeError(code, "")
	}
	o.encodeError(ackCode, ackMessage)
	var leader, epoch int32
	if cmp.Or(code, ackCode) == kerr.NotLeaderForPartition.Code {
		leader, epoch, redirected = o.server.Catalog.LeaderHint(p.partition, p.name())
		if !redirected {
			leader, epoch = -1, -1
		}
	}
	w.Int32(leader)
	w.Int32(epoch)
	w.NoTags()
	if isFetch {
		o.encodeRecords(p)
	}
	w.NoTags()
	return redirected
}

// encodeError writes an error code and its message, which is null if it is empty.
func (o *operation) encodeError(code int16, message string) {
	if code != 0 {
		o.request.CountError(code)
	}
	w := &o.reply
	w.Int16(code)
	if message == "" {
		w.Length(-1)
	} else {
		w.B = codec.AppendText(w.B, message, true)
	}
}

func (o *operation) encodeRecords(p *item) {
	if p.slice.Len > 0 {
		o.conn.CountRead(p.partition, p.slice.Len)
	}
	w := &o.reply
	w.Records(&p.slice, p.copied)
	w.Length(len(p.acquired))
	for _, a := range p.acquired {
		w.Int64(a.First)
		w.Int64(a.Last)
		w.Int16(a.DeliveryCount)
		w.NoTags()
		o.server.counters.acquired.Add(a.Last - a.First + 1)
	}
	p.releaseRecords()
}

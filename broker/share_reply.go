package broker

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/internal/fetchreply"
	"kaas/codec"
	"kaas/internal/share/sharesession"
	"kaas/quota"
)

// acquiredRangeBytes is the encoded size of a range of acquired records.
const acquiredRangeBytes = 19

// respond encodes the response to a ShareFetch or a ShareAcknowledge, and ends the request.
func (o *shareOperation) respond() {
	request, isFetch := o.request, o.request.Key == shareFetchKey
	defer o.recoverPanic(request, request.Guard())
	rows := o.rows()
	topics, size := 0, fetchreply.Size{HeaderBytes: fetchreply.ResponseBytes + o.ranges*acquiredRangeBytes}
	for i, p := range rows {
		if i == 0 || p.TopicID != rows[i-1].TopicID {
			topics++
			size.HeaderBytes += fetchreply.TopicBytes
		}
		size.AddPartition(&p.slice)
		if p.ackErr != nil {
			size.HeaderBytes += len(p.ackErr.Message)
		}
	}
	r := &o.reply
	r.Begin(request, size, true)
	if isFetch {
		r.Int32(o.conn.quota.ChargeBytes(quota.Consume, size.HeaderBytes+size.SmallBytes+o.recordBytes))
	} else {
		r.Int32(o.conn.quota.ThrottleMs(0))
	}
	r.Int16(0)
	r.Length(-1)
	if isFetch || request.Version >= shareAcknowledgeWithDuration {
		r.Int32(o.config.RecordLockDurationMs)
	}
	r.Length(topics)
	redirected := false
	for len(rows) > 0 {
		n := 1
		for n < len(rows) && rows[n].TopicID == rows[0].TopicID {
			n++
		}
		r.B = append(r.B, rows[0].TopicID[:]...)
		r.Length(n)
		for _, p := range rows[:n] {
			redirected = o.encodePartition(r, p, isFetch) || redirected
		}
		r.NoTags()
		rows = rows[n:]
	}
	if redirected {
		r.B = append(r.B, o.broker.nodeEndpoints(request.Session)...)
	} else {
		r.Length(0)
	}
	r.NoTags()
	o.request, o.acks, o.fetches, o.entries = nil, nil, nil, nil // the session keeps o until its next request
	request.Order.End()
	request.Replied(r.Done())
	request.Finish()
	o.broker.data.purgatory.Memory.Release(o.parkedBytes)
}

// rows are the partitions of the response, sorted. The first response of a session has all that were
// looked at, and later ones only those with news.
func (o *shareOperation) rows() []*shareItem {
	var rows []*shareItem
	var changed []sharesession.Entry
	for i := range o.fetches {
		p := &o.fetches[i]
		switch failed := p.code != nil; {
		case !failed && !p.looked:
		case o.epoch == sharesession.OpenEpoch:
			rows = append(rows, p)
		case failed || p.Report || len(p.acquired) > 0:
			if rows = append(rows, p); p.Report != failed {
				changed = append(changed, sharesession.Entry{Partition: p.Partition, Report: failed})
			}
		}
	}
	if len(changed) > 0 {
		o.broker.data.shares.sessions.SetReports(o.session, changed)
	}
	slices.SortFunc(rows, compareShareItems)
	fetched := len(rows)
	for i := range o.acks {
		if at, found := slices.BinarySearchFunc(rows[:fetched], &o.acks[i], compareShareItems); found {
			rows[at].ackErr = o.acks[i].ackErr
		} else {
			rows = append(rows, &o.acks[i])
		}
	}
	slices.SortFunc(rows, compareShareItems)
	return rows
}

// encodePartition reports whether it has named a leader.
func (o *shareOperation) encodePartition(r *fetchreply.Writer, p *shareItem, isFetch bool) (redirected bool) {
	var code, ackCode int16
	message := ""
	if p.code != nil {
		code = p.code.Code
	}
	if p.ackErr != nil {
		ackCode, message = p.ackErr.Code, p.ackErr.Message
	}
	r.Int32(p.Index)
	if isFetch {
		o.encodeError(r, code, "")
	}
	o.encodeError(r, ackCode, message)
	var leader, epoch int32
	if cmp.Or(code, ackCode) == kerr.NotLeaderForPartition.Code {
		if leader, epoch, redirected = o.broker.catalog.LeaderHint(p.state, p.name()); !redirected {
			leader, epoch = -1, -1
		}
	}
	r.Int32(leader)
	r.Int32(epoch)
	r.NoTags()
	if isFetch {
		o.encodeRecords(r, p)
	}
	r.NoTags()
	return redirected
}

func (o *shareOperation) encodeError(r *fetchreply.Writer, code int16, message string) {
	if code != 0 {
		o.request.API.CountError(code)
	}
	if r.Int16(code); message == "" {
		r.Length(-1)
	} else {
		r.B = codec.AppendText(r.B, message, true)
	}
}

func (o *shareOperation) encodeRecords(r *fetchreply.Writer, p *shareItem) {
	if p.slice.Len > 0 {
		p.state.BytesOut.Add(int64(p.slice.Len))
	}
	r.Records(&p.slice, p.copied)
	r.Length(len(p.acquired))
	for _, a := range p.acquired {
		r.Int64(a.First)
		r.Int64(a.Last)
		r.Int16(a.DeliveryCount)
		r.NoTags()
		o.broker.data.shares.counters.acquired.Add(a.Last - a.First + 1)
	}
	p.releaseRecords()
}

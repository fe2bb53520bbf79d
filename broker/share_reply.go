package broker

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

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
	topics, size := 0, replySize{headerBytes: fetchReplyBytes + o.ranges*acquiredRangeBytes}
	for i, p := range rows {
		if i == 0 || p.TopicID != rows[i-1].TopicID {
			topics++
			size.headerBytes += fetchReplyTopicBytes
		}
		size.addPartition(&p.slice)
		if p.ackErr != nil {
			size.headerBytes += len(p.ackErr.Message)
		}
	}
	r := &o.reply
	r.begin(request, size, true)
	if isFetch {
		r.int32(o.conn.quota.ChargeBytes(quota.Consume, size.headerBytes+size.smallBytes+o.recordBytes))
	} else {
		r.int32(o.conn.quota.ThrottleMs(0))
	}
	r.int16(0)
	r.length(-1)
	if isFetch || request.Version >= shareAcknowledgeWithDuration {
		r.int32(o.config.RecordLockDurationMs)
	}
	r.length(topics)
	redirected := false
	for len(rows) > 0 {
		n := 1
		for n < len(rows) && rows[n].TopicID == rows[0].TopicID {
			n++
		}
		r.b = append(r.b, rows[0].TopicID[:]...)
		r.length(n)
		for _, p := range rows[:n] {
			redirected = o.encodePartition(r, p, isFetch) || redirected
		}
		r.noTags()
		rows = rows[n:]
	}
	if redirected {
		r.b = append(r.b, o.broker.nodeEndpoints(request.Session)...)
	} else {
		r.length(0)
	}
	r.noTags()
	o.request, o.acks, o.fetches, o.entries = nil, nil, nil, nil // the session keeps o until its next request
	request.Order.End()
	request.Replied(r.done())
	request.Finish()
	o.broker.data.parking.release(o.parkedBytes)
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
func (o *shareOperation) encodePartition(r *fetchReply, p *shareItem, isFetch bool) (redirected bool) {
	var code, ackCode int16
	message := ""
	if p.code != nil {
		code = p.code.Code
	}
	if p.ackErr != nil {
		ackCode, message = p.ackErr.Code, p.ackErr.Message
	}
	r.int32(p.Index)
	if isFetch {
		o.encodeError(r, code, "")
	}
	o.encodeError(r, ackCode, message)
	var leader, epoch int32
	if cmp.Or(code, ackCode) == kerr.NotLeaderForPartition.Code {
		if leader, epoch, redirected = o.broker.leaderHint(p.state, p.name()); !redirected {
			leader, epoch = -1, -1
		}
	}
	r.int32(leader)
	r.int32(epoch)
	r.noTags()
	if isFetch {
		o.encodeRecords(r, p)
	}
	r.noTags()
	return redirected
}

func (o *shareOperation) encodeError(r *fetchReply, code int16, message string) {
	if code != 0 {
		o.request.API.CountError(code)
	}
	if r.int16(code); message == "" {
		r.length(-1)
	} else {
		r.b = codec.AppendText(r.b, message, true)
	}
}

func (o *shareOperation) encodeRecords(r *fetchReply, p *shareItem) {
	if p.slice.Len > 0 {
		p.state.bytesOut.Add(int64(p.slice.Len))
	}
	r.records(&p.slice, p.copied)
	r.length(len(p.acquired))
	for _, a := range p.acquired {
		r.int64(a.First)
		r.int64(a.Last)
		r.int16(a.DeliveryCount)
		r.noTags()
		o.broker.data.shares.counters.acquired.Add(a.Last - a.First + 1)
	}
	p.releaseRecords()
}

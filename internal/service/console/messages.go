package console

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/base/limits"
	"kaas/internal/base/remotelog"
	"kaas/logstore"
)

var errMessagesOff = errors.New("message browsing is off; set http.console.messages.enable=true on every broker")

// messageQuery selects a page of a partition. Without Offset and TimeMs it is the last page.
type messageQuery struct {
	Partition      int32
	Offset, TimeMs *int64
}

type messagePage struct {
	// Start and End are the log start offset and the last stable offset.
	Start, End int64
	// The page covers the offsets from From to before Next.
	From, Next int64
	Messages   []message
}

type message struct {
	Offset, TimestampMs int64
	Key, Value          excerpt
	Headers             [][2]excerpt
	MoreHeaders         int
	// Problem is set for an entry that stands for records that cannot be shown.
	Problem string
}

// excerpt is the beginning of Size bytes. A Size of -1 means null.
type excerpt struct {
	Data []byte
	Size int
}

func excerptOf(data []byte, maxBytes int) excerpt {
	if data == nil {
		return excerpt{Size: -1}
	}
	return excerpt{bytes.Clone(data[:min(len(data), maxBytes)]), len(data)}
}

// readMessages reads as a read_committed consumer does. If time or bytes run out, the page is short.
func (c *Console) readMessages(ctx context.Context, topic string, q messageQuery) (*messagePage, error) {
	if !c.Config.HTTPConsoleMessagesEnable {
		return nil, errMessagesOff
	}
	select {
	case c.reads <- struct{}{}:
		defer func() { <-c.reads }()
	case <-ctx.Done():
		return nil, errBusy
	}
	log := c.Store.Get(topic, q.Partition)
	if log == nil {
		return nil, errors.New("the partition is offline or moving; try again")
	}
	page := &messagePage{Start: log.LogStartOffset(), End: log.LastStableOffset()}
	from := page.End - limits.ConsoleRows
	if q.Offset != nil {
		from = *q.Offset
	} else if q.TimeMs != nil {
		var found logstore.TimestampOffset
		var ok bool
		if err := awaitRemote(ctx, func() (err error) {
			found, ok, err = log.OffsetForTimestamp(ctx, *q.TimeMs, logstore.ReadCommitted)
			return err
		}); err != nil {
			return nil, err
		}
		if from = page.End; ok {
			from = found.Offset
		}
	}
	page.From = min(max(from, page.Start), page.End)
	page.Next = page.From
	for scanned := 0; page.Next < page.End && scanned < limits.ConsoleScanBytes && !page.done(ctx); {
		err := awaitRemote(ctx, func() error {
			n, err := page.read(ctx, log)
			scanned += n
			return err
		})
		if errors.Is(err, errDownloading) && page.Next > page.From {
			break
		} else if err != nil {
			return nil, err
		}
	}
	return page, nil
}

var errDownloading = errors.New("these messages are in object storage and are still being downloaded; try again")

// awaitRemote repeats read while it waits for the bucket.
func awaitRemote(ctx context.Context, read func() error) error {
	var last error
	err := remotelog.Await(ctx, func() error {
		last = read()
		return last
	})
	if remotelog.PendingOf(last) != nil {
		return errDownloading
	}
	return err
}

func (p *messagePage) done(ctx context.Context) bool {
	return len(p.Messages) >= limits.ConsoleRows || ctx.Err() != nil
}

// read adds the messages of one read of the log.
func (p *messagePage) read(ctx context.Context, log *logstore.Partition) (readBytes int, err error) {
	slice, aborted, err := log.ReadWithAborted(p.Next, limits.ConsoleReadBytes, true, false, nil)
	if err != nil {
		return 0, err
	}
	defer slice.Release()
	if slice.Len == 0 {
		p.Next = p.End // the rest was compacted away
		return 0, nil
	}
	size := slice.Len
	if size > limits.ConsoleBatchBytes { // a single batch, of which the header says where the next one begins
		slice.Len = batch.HeaderBytes
	}
	data := make([]byte, slice.Len)
	if err := slice.CopyTo(data); err != nil {
		return 0, err
	}
	if len(data) < size {
		p.skip(batch.View(data), fmt.Errorf("the batch has %s, and the console opens at most %s", formatBytes(float64(size)), formatBytes(limits.ConsoleBatchBytes)))
		return len(data), nil
	}
	for len(data) > 0 && p.Next < p.End && !p.done(ctx) {
		var view batch.View
		if view, data, err = batch.Next(data); err != nil {
			return 0, fmt.Errorf("at offset %d: %w", p.Next, err)
		}
		switch {
		case !view.VerifyCRC():
			p.skip(view, errors.New("the batch's CRC is wrong; check the data directory with kaas doctor"))
		case view.IsControl() || isAborted(view, aborted):
			p.Next = max(p.Next, view.LastOffset()+1)
		default:
			p.addBatch(ctx, view)
		}
	}
	return size, nil
}

func isAborted(view batch.View, aborted []logstore.AbortedTxn) bool {
	return view.IsTransactional() && slices.ContainsFunc(aborted, func(a logstore.AbortedTxn) bool {
		return a.ProducerID == view.ProducerID() && a.FirstOffset <= view.BaseOffset() && view.BaseOffset() <= a.LastOffset
	})
}

// skip reports the rest of a batch as not shown.
func (p *messagePage) skip(view batch.View, why error) {
	first := max(p.Next, view.BaseOffset())
	last := max(first, view.LastOffset())
	p.Messages = append(p.Messages, message{Offset: first, Problem: fmt.Sprintf("Offsets %d to %d are not shown: %v.", first, last, why)})
	p.Next = last + 1
}

func (p *messagePage) addBatch(ctx context.Context, view batch.View) {
	records := view.Stream(batch.Bounds{MaxBytes: limits.ConsoleScanBytes, MaxRecordBytes: limits.ConsoleBatchBytes})
	defer records.Close()
	for records.Next() {
		if p.done(ctx) {
			return
		}
		r := records.Record()
		if r.Offset < p.Next {
			continue
		}
		m := message{
			Offset: r.Offset, TimestampMs: r.TimestampMs, MoreHeaders: max(len(r.Headers)-limits.ConsoleHeaders, 0),
			Key: excerptOf(r.Key, limits.ConsoleKeyBytes), Value: excerptOf(r.Value, limits.ConsoleValueBytes),
		}
		for _, h := range r.Headers[:len(r.Headers)-m.MoreHeaders] {
			m.Headers = append(m.Headers, [2]excerpt{excerptOf(h.Key, limits.ConsoleKeyBytes), excerptOf(h.Value, limits.ConsoleKeyBytes)})
		}
		p.Messages, p.Next = append(p.Messages, m), r.Offset+1
	}
	if err := records.Err(); err != nil {
		p.skip(view, err)
		return
	}
	p.Next = max(p.Next, view.LastOffset()+1)
}

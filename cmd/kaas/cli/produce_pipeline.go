package cli

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"runtime"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// One goroutine reads the input and collects its records in chunks. Workers encode several chunks at
// once, and give them to franz-go in their order: each waits for the result of the chunk before its
// own. An error is passed along that chain, so all lines before a bad one are sent, and none after it.
//
// A chunk leaves when it is full, and before each read of the input, which may block. So no record
// waits for a later line. Once franz-go has settled all records of a chunk, it is filled again,
// because allocating and collecting a record costs more than sending it.
//
// Reading is faster than sending, so it fills as many chunks as it may. A near broker needs only a
// few, which stay in the processor's cache. More are allowed whenever none has come back for a while,
// as with a distant broker or a slow disk.

const (
	chunkRecords = 512
	chunkBytes   = 96 << 10
	// firstChunks are allowed at once, and moreChunks after a chunkWait without a free one. That
	// step doubles while the waits follow each other.
	firstChunks = 48
	moreChunks  = 16
	chunkWait   = 8 * time.Millisecond
	// maxChunks bounds the memory while one record of each chunk waits for a slow partition.
	// Otherwise the limits of franz-go are reached first.
	maxChunks = 512
	// maxEncoders is about the number that the one goroutine which sends can keep up with.
	maxEncoders = 6
)

type chunk struct {
	records []kgo.Record
	lines   []int
	// typed has the keys and values of the input, and encoded what their schemas make of them.
	typed, encoded arena
	// end is the error after the last record, io.EOF, or nil.
	end error
	// previous has the result of the chunk before this one, and done takes its own.
	previous, done chan error
	// settled belongs to the promise, which franz-go calls for one record at a time.
	settled int
	promise func(*kgo.Record, error)
}

// arena holds copies in one buffer.
type arena []byte

// keep leaves nil as it is. What does not fit the buffer gets its own memory.
func (a *arena) keep(data []byte) []byte {
	if len(data) == 0 || len(*a)+len(data) > chunkBytes {
		return bytes.Clone(data)
	}
	if *a == nil {
		*a = make(arena, 0, chunkBytes)
	}
	*a = append(*a, data...)
	return (*a)[len(*a)-len(data):]
}

type pipeline struct {
	producer *producer
	ctx      context.Context
	input    io.Reader
	headers  []kgo.RecordHeader
	filled   chan *chunk
	free     chan *chunk
	// result has the first error of the chain.
	result chan error

	// These belong to the goroutine that reads. The chunk may be nil.
	open        *chunk
	chunks      int
	extraChunks int // allowed beyond firstChunks
	waits       int // since a chunk came back
	previous    chan error
	lastRead    time.Time
}

// send returns when the input has been given to franz-go, up to its first error. The goroutines that
// it starts end with ctx, except that a read of standard input cannot be canceled.
func (p *producer) send(ctx context.Context, input io.Reader) error {
	l := &pipeline{
		producer: p, ctx: ctx, input: input, filled: make(chan *chunk, 2),
		free: make(chan *chunk, maxChunks), result: make(chan error, 1), previous: make(chan error, 1),
	}
	l.previous <- nil
	for _, header := range p.Headers {
		key, value, _ := strings.Cut(header, "=")
		l.headers = append(l.headers, kgo.RecordHeader{Key: key, Value: append([]byte{}, value...)})
	}
	workers := 1
	if p.encodeKey.schema != nil || p.encodeValue.schema != nil {
		workers = min(runtime.GOMAXPROCS(0), maxEncoders)
	}
	for range workers {
		go l.work()
	}
	go func() {
		end := p.read(ctx, l, l)
		l.openChunk().end = end
		l.flush()
	}()
	select {
	case err := <-l.result:
		if err == io.EOF {
			return nil
		}
		return err
	case <-ctx.Done():
		return errInterrupted
	}
}

// Read implements io.Reader. Records get the time at which their line arrived.
func (l *pipeline) Read(into []byte) (int, error) {
	l.flush()
	n, err := l.input.Read(into)
	l.lastRead = time.Now()
	return n, err
}

// add copies the key and the value.
func (l *pipeline) add(r *kgo.Record, line int) {
	c := l.openChunk()
	c.records = append(c.records, kgo.Record{})
	added := &c.records[len(c.records)-1]
	added.Key, added.Value = c.typed.keep(r.Key), c.typed.keep(r.Value)
	added.Headers, added.Timestamp = r.Headers, l.lastRead
	c.lines = append(c.lines, line)
	if len(c.records) == chunkRecords || len(r.Key)+len(r.Value) > chunkBytes/4 || len(c.typed) > chunkBytes/4*3 {
		l.flush()
	}
}

func (l *pipeline) openChunk() *chunk {
	for l.open == nil {
		if len(l.free) == 0 && l.chunks < min(firstChunks+l.extraChunks, maxChunks) {
			l.chunks++
			l.open = l.newChunk()
		} else {
			l.awaitChunk()
		}
	}
	return l.open
}

// awaitChunk opens a free chunk, or allows more of them.
func (l *pipeline) awaitChunk() {
	var waited <-chan time.Time
	if len(l.free) == 0 && l.chunks < maxChunks {
		waited = time.After(chunkWait)
	}
	select {
	case c := <-l.free:
		c.records, c.lines, c.settled = c.records[:0], c.lines[:0], 0
		c.typed, c.encoded = c.typed[:0], c.encoded[:0]
		l.open, l.waits = c, 0
	case <-waited:
		l.extraChunks += moreChunks << l.waits
		l.waits++
	case <-l.ctx.Done():
		l.open = &chunk{} // no record is sent any more
	}
}

func (l *pipeline) newChunk() *chunk {
	c := &chunk{records: make([]kgo.Record, 0, chunkRecords), lines: make([]int, 0, chunkRecords)}
	c.promise = func(r *kgo.Record, err error) {
		if err == nil {
			l.producer.acknowledged.Add(1)
		} else {
			l.producer.refuse(r, c.lineOf(r), err)
		}
		r.Key, r.Value, r.Headers = nil, nil, nil // these may have their own memory
		c.settled++
		if c.settled == len(c.records) {
			l.free <- c
		}
	}
	return c
}

func (c *chunk) lineOf(r *kgo.Record) int {
	for i := range c.records {
		if &c.records[i] == r {
			return c.lines[i]
		}
	}
	panic("BUG: a promise is called for a record of another chunk")
}

func (l *pipeline) flush() {
	c := l.open
	if c == nil {
		return
	}
	c.previous, c.done = l.previous, make(chan error, 1)
	l.open, l.previous = nil, c.done
	select {
	case l.filled <- c:
	case <-l.ctx.Done():
	}
}

// chunkWorker is the state of one goroutine that encodes and sends.
type chunkWorker struct {
	*pipeline
	// encoders is nil until the first chunk, so a short input does not compile its schemas for each worker.
	encoders *[2]encoder
}

func (l *pipeline) work() {
	w := chunkWorker{pipeline: l}
	for {
		select {
		case c := <-l.filled:
			done := c.done
			err := w.send(c)
			if err != nil {
				select {
				case l.result <- err:
				default:
				}
			}
			done <- err
		case <-l.ctx.Done():
			return
		}
	}
}

// send does not touch the chunk after its last record, because it may be in use again by then.
func (w *chunkWorker) send(c *chunk) error {
	records, end, promise := c.records, c.end, c.promise
	ready, encodeErr := w.encode(c, 0)
	select {
	case err := <-c.previous:
		if err != nil {
			return err
		}
	case <-w.ctx.Done():
		return errInterrupted
	}
	p, sending := w.producer, context.WithoutCancel(w.ctx)
	for i := range records {
		if i == ready && encodeErr == nil {
			ready, encodeErr = w.encode(c, i)
		}
		if i == ready {
			return encodeErr
		}
		if w.ctx.Err() != nil {
			return errInterrupted
		}
		r := &records[i]
		if len(r.Headers) == 0 {
			r.Headers = w.headers
		} else {
			r.Headers = append(r.Headers, w.headers...)
		}
		if p.Partition != nil {
			r.Partition = *p.Partition
		}
		p.sent.Add(1)
		p.client.Produce(sending, r, promise)
	}
	return end
}

// encode returns the index up to which the records are ready. It stops at an error, and when they
// have grown large, as they can by a schema's defaults.
func (w *chunkWorker) encode(c *chunk, from int) (ready int, _ error) {
	p := w.producer
	if p.encodeKey.schema == nil && p.encodeValue.schema == nil || len(c.records) == 0 {
		return len(c.records), nil
	}
	if w.encoders == nil {
		key, keyErr := p.encodeKey.clone()
		value, valueErr := p.encodeValue.clone()
		if err := cmp.Or(keyErr, valueErr); err != nil {
			return from, err
		}
		w.encoders = &[2]encoder{key, value}
	}
	encodedBytes := 0
	for ready = from; ready < len(c.records) && encodedBytes < 2*chunkBytes; ready++ {
		r := &c.records[ready]
		for i, data := range [...]*[]byte{&r.Key, &r.Value} {
			if w.encoders[i].schema == nil {
				continue
			}
			if err := w.encoders[i].apply(r, data); err != nil {
				return ready, lineError(c.lines[ready], err)
			}
			*data = c.encoded.keep(*data)
			encodedBytes += len(*data)
		}
	}
	return ready, nil
}

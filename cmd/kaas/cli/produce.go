package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/cpu"

	"kaas/internal/jsontree"
	"kaas/internal/text"
	"kaas/registry/serde"
)

const (
	// clientAutoCreateWait is how long produce waits for a broker to auto-create its topic.
	clientAutoCreateWait = 2 * time.Second
	// clientBatchBytes keeps a produce request below Kafka's default socket.request.max.bytes.
	clientBatchBytes = 96 << 20
	// clientBufferBytes is what produce buffers beyond one batch before it stops reading.
	clientBufferBytes = 32 << 20
	// clientBufferRecords lets reading go on while a request with a full batch for each of several
	// partitions waits for its response. With franz-go's 50,000, one such request takes all.
	clientBufferRecords = 150_000
)

// lingerFor returns how long records wait for a fuller batch. Beside the broker, franz-go's 10 ms
// let them pile up until they have left the processor's cache. A distant broker needs full batches,
// because only five requests are in flight.
func lingerFor(roundTrip time.Duration) time.Duration {
	return min(max(roundTrip/4, time.Millisecond), 10*time.Millisecond)
}

// Produce says how standard input becomes records.
type Produce struct {
	Topic        string
	Input        string  // lines, binary-lines, json or raw
	Key          *string // of records that have none
	KeySeparator string
	Headers      []string // key=value
	Partition    *int32
	Compression  string
	// CompressionGiven lets Compression win over compression.type in --command-config.
	CompressionGiven bool
	// MaxMessageBytes replaces the topic's max.message.bytes if it is not 0.
	MaxMessageBytes int32
	// KeySchema and ValueSchema encode JSON from the input.
	KeySchema, ValueSchema SchemaChoice
	// Plain sends a part without a schema as it is, even if it does not fit the topic's subject.
	Plain bool
}

// Check reports options that cannot work.
func (p Produce) Check() error {
	switch _, known := compressionCodec(p.Compression); {
	case !slices.Contains([]string{"lines", "binary-lines", "json", "raw"}, p.Input):
		return errors.New("--input must be lines, binary-lines, json or raw")
	case !known:
		return errors.New("--compression must be none, gzip, snappy, lz4 or zstd")
	case p.KeySeparator != "" && p.Input != "lines" && p.Input != "binary-lines":
		return errors.New("--key-separator needs --input lines or binary-lines")
	case p.MaxMessageBytes < 0:
		return errors.New("--max-message-bytes must be positive")
	case slices.ContainsFunc(p.Headers, func(h string) bool { return !strings.Contains(h, "=") }):
		return errors.New("--header takes key=value")
	}
	return nil
}

func compressionCodec(name string) (kgo.CompressionCodec, bool) {
	c, ok := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}[name]
	return c, ok
}

// producer is shared by the goroutines that read and send, franz-go's callbacks and the one that waits.
type producer struct {
	Produce
	client                 *kgo.Client
	maxBytes               int32
	encodeKey, encodeValue encoder
	guard                  *guard
	rejection              rejection
	search                 func() *registrySearch
	registry               func() (*serde.Registry, error)
	notice                 func(format string, args ...any)
	refused                chan error // the first failure of a record

	// Different goroutines write each of these groups for every record.
	_ cpu.CacheLinePad
	// current is the record of the last line. It points into the reader's buffers.
	current kgo.Record
	parser  jsontree.Parser
	_       cpu.CacheLinePad
	sent    atomic.Int64
	_       cpu.CacheLinePad

	failed, acknowledged atomic.Int64
}

// Produce sends standard input to a topic. It returns nil only if it has read all of the input and
// every record was acknowledged.
func (s *Session) Produce(ctx context.Context, options Produce) error {
	p := &producer{Produce: options, refused: make(chan error, 1)}
	if err := s.prepareProducer(ctx, p); err != nil {
		return err
	}
	defer p.client.Close()
	err := s.awaitProducer(ctx, p)
	if err != nil {
		acknowledged := counted(p.acknowledged.Load(), "record was", "records were")
		return explainedError{fmt.Errorf("%w; %s acknowledged", s.explain(p.rejection.explain(p.Topic, err)), acknowledged)}
	}
	if s.JSON {
		return s.print(map[string]any{"topic": p.Topic, "records": p.acknowledged.Load()})
	}
	return nil
}

func (s *Session) prepareProducer(ctx context.Context, p *producer) error {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	if err := s.prepareEncoders(ctx, p); err != nil {
		return err
	}
	asked := time.Now()
	detail, err := s.topic(ctx, p.Topic)
	linger := lingerFor(time.Since(asked))
	if errors.Is(err, kerr.UnknownTopicOrPartition) && s.autoCreate(ctx, p.Topic) {
		s.notice("topic %s did not exist; the broker has created it", p.Topic)
		detail, err = s.topic(ctx, p.Topic)
	}
	if err != nil {
		return err
	}
	settings := s.topicSettings(ctx, p.Topic)
	if p.maxBytes = p.MaxMessageBytes; p.maxBytes == 0 {
		p.maxBytes = 1048588 // Kafka's default, for users who may not describe configs
		if n, err := strconv.ParseInt(settings["max.message.bytes"], 10, 32); err == nil {
			p.maxBytes = int32(n)
		}
	}
	p.guard = newGuard(ctx, p, settings)
	fromFile, err := s.applyProducerKeys(p)
	if err != nil {
		return err
	}
	p.maxBytes = min(max(p.maxBytes, 512), clientBatchBytes) // franz-go takes no less
	compression, _ := compressionCodec(p.Compression)
	options := []kgo.Opt{kgo.DefaultProduceTopic(p.Topic), kgo.ProducerBatchCompression(compression), kgo.ProducerBatchMaxBytes(p.maxBytes),
		kgo.MaxBufferedBytes(int(p.maxBytes) + clientBufferBytes), kgo.MaxBufferedRecords(clientBufferRecords),
		kgo.ProducerLinger(linger), kgo.StopProducerOnDataLossDetected(), p.rejection.tap(s.client)}
	if p.Partition != nil {
		if err := checkPartitions(p.Topic, []int32{*p.Partition}, len(detail.Partitions)); err != nil {
			return err
		}
		options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	p.client, err = s.newClient(append(options, fromFile...)...)
	return err
}

// autoCreate asks for a topic as any producer does, and reports whether it then exists. Kafka
// answers UNKNOWN_TOPIC_OR_PARTITION both while it creates a topic and when it will not.
func (s *Session) autoCreate(ctx context.Context, topic string) bool {
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation, request.Topics = true, []kmsg.MetadataRequestTopic{{Topic: &topic}}
	for giveUp := time.Now().Add(clientAutoCreateWait); ; {
		response, err := request.RequestWith(ctx, s.client)
		if err != nil || len(response.Topics) != 1 {
			return false
		}
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
		if err != nil && (!kerr.IsRetriable(err) || err == kerr.UnknownTopicOrPartition && time.Now().After(giveUp)) {
			return false
		}
		if !pause(ctx) || err == nil { // the pause also lets franz-go's cached metadata expire
			return err == nil
		}
	}
}

// awaitProducer ends when all is acknowledged, at the first refusal, or when nothing is acknowledged
// for the timeout. After bad input or a signal it still waits for the records that were sent.
func (s *Session) awaitProducer(ctx context.Context, p *producer) error {
	reading, stopReading := context.WithCancel(ctx)
	defer stopReading()
	read := make(chan error, 1)
	go func() { read <- p.send(reading, s.In) }()
	shown := s.newProgress(s.In)
	defer shown.clear()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	var result error
	var flushed chan error
	interrupted, settled, lastChange := ctx.Done(), int64(0), time.Now()
	finish := func(err error) {
		stopReading()
		if result = cmp.Or(result, err); flushed == nil {
			done := make(chan error, 1)
			flushed, read, interrupted = done, nil, nil
			go func() { done <- p.client.Flush(context.WithoutCancel(ctx)) }()
		}
	}
	for {
		select {
		case err := <-read:
			finish(err)
		case <-interrupted:
			finish(errInterrupted)
		case err := <-p.refused:
			finish(err)
		case err := <-flushed:
			if len(p.refused) > 0 {
				err = <-p.refused
			}
			return cmp.Or(result, err)
		case now := <-tick.C:
			shown.update("%s acknowledged", counted(p.acknowledged.Load(), "record", "records"))
			if n := p.acknowledged.Load() + p.failed.Load(); n != settled || n == p.sent.Load() {
				settled, lastChange = n, now
			} else if now.Sub(lastChange) > s.Timeout {
				if s.isFollowing(ctx, p.Topic) {
					return fmt.Errorf("topic %s is mirrored, and takes no records until kaas mirror promote", p.Topic)
				}
				pending := counted(p.sent.Load()-n, "record", "records")
				return unknownOutcome(pending + " may or may not be in topic " + p.Topic)
			}
		}
	}
}

var errInterrupted = errors.New("interrupted before the end of the input")

// read passes the records of the input to the pipeline. It returns io.EOF after the last.
func (p *producer) read(ctx context.Context, input io.Reader, to *pipeline) error {
	maxLineBytes := int(p.maxBytes)
	if p.Input == "json" {
		maxLineBytes *= len(`\u0000`)
	}
	lines := newLineReader(input, maxLineBytes, p.Input == "binary-lines")
	var key []byte
	if p.Key != nil {
		key = append([]byte{}, *p.Key...)
	}
	for number := 1; ; number++ {
		r, err := p.next(ctx, input, lines, number)
		switch {
		case ctx.Err() != nil:
			return errInterrupted
		case err == io.EOF:
			return err
		case err == errTooLong:
			return p.tooLarge(number)
		case err == text.ErrEncoding && p.Input == "lines":
			return fmt.Errorf("line %d of the input: %w, or send binary data with --input binary-lines or raw", number, err)
		case err != nil:
			return lineError(number, err)
		case r == nil:
			continue
		}
		if r.Key == nil {
			r.Key = key
		}
		if len(r.Key)+len(r.Value) > int(p.maxBytes) {
			return p.tooLarge(number)
		}
		if err := p.guard.admit(ctx, r, p.notice); err != nil {
			return lineError(number, err)
		}
		to.add(r, number)
	}
}

func lineError(number int, err error) error {
	return fmt.Errorf("line %d of the input: %w", number, err)
}

func (p *producer) tooLarge(number int) error {
	return failure("line", strconv.Itoa(number), kerr.MessageTooLarge, fmt.Sprintf("the record is larger than %d bytes", p.maxBytes))
}

func (p *producer) refuse(r *kgo.Record, number int, err error) {
	p.rejection.countFailure(r.Partition, number)
	select {
	case p.refused <- failure("line", fmt.Sprintf("%d to topic %s", number, p.Topic), err, ""):
	default:
	}
	p.failed.Add(1)
}

// next returns the record of the next line, or nil for a blank line where JSON or a key is expected.
// The record is valid until the next call.
func (p *producer) next(ctx context.Context, in io.Reader, lines *lineReader, number int) (*kgo.Record, error) {
	switch p.Input {
	case "raw":
		if number > 1 {
			return nil, io.EOF
		}
		value, err := io.ReadAll(io.LimitReader(in, int64(p.maxBytes)+1))
		return &kgo.Record{Value: value}, err
	case "json":
		line, err := lines.borrow()
		if err != nil || len(bytes.TrimSpace(line)) == 0 {
			return nil, err
		}
		if p.readUsualJSONLine(line) {
			return &p.current, nil
		}
		return p.readJSONLine(ctx, line)
	}
	line, err := lines.borrow()
	if err == nil && p.encodeValue.schema != nil && len(bytes.TrimSpace(line)) == 0 {
		return nil, nil
	}
	if err != nil || p.KeySeparator == "" {
		p.current.Key, p.current.Value = nil, line
		return &p.current, err
	}
	key, value, found := bytes.Cut(line, []byte(p.KeySeparator))
	if !found && len(bytes.TrimSpace(line)) == 0 {
		return nil, nil
	} else if !found {
		return nil, fmt.Errorf("it has no key separator %q", p.KeySeparator)
	}
	p.current.Key, p.current.Value = key, value
	return &p.current, nil
}

package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/codec/offsetgap"
	"kaas/console/records"
	"kaas/internal/boundedregex"
	"kaas/internal/limits"
)

// clientCommitInterval is how often consume commits offsets and checks an idle topic.
const clientCommitInterval = 5 * time.Second

// Consume says what to read and how to print it. Without Offset and Time it starts at the end.
type Consume struct {
	Topics        []string
	TopicPattern  string  // adds the topics whose whole name matches, except internal ones
	Partitions    []int32 // none: all
	Offset        *int64  // negative: that many before the end
	Time          *time.Time
	Group         string // its committed offsets come before Offset and Time
	ShareGroup    string // the group's state and configuration decide what is read
	ReadCommitted bool
	Exit          bool  // at the end that the topics had at the start
	Count         int64 // 0: no limit
	Print         []string

	// ReadCommittedGiven lets ReadCommitted win over isolation.level in --command-config.
	ReadCommittedGiven bool
	// JoinsGroupOfFile makes group.id in --command-config the default of Group, as in Kafka's tool.
	JoinsGroupOfFile bool

	Separator string
	Raw       bool // no newline after a record
	NoDecode  bool
	Unordered bool // records are printed as they arrive

	// Format, if set, appends the text of a record to line. It replaces Print and Separator.
	Format func(line []byte, r *records.Record, logAppendTime bool) []byte
	// IdleTimeout, if not 0, ends the command without an error when no record arrives for so long.
	IdleTimeout time.Duration

	Search     records.Query
	MaxScanned int64 // the number of records after which it stops; 0: no limit

	// Check sets these. They are nil without a search and without a pattern.
	matcher *records.Matcher
	pattern *boundedregex.Pattern
}

// Check reports options that cannot work, and compiles the search and the pattern unless it has done so before.
func (c *Consume) Check() (err error) {
	for _, field := range c.Print {
		if !slices.Contains([]string{"timestamp", "topic", "partition", "offset", "headers", "key", "value"}, field) {
			return fmt.Errorf("--print takes timestamp, topic, partition, offset, headers, key and value, got %q", field)
		}
	}
	if c.ShareGroup != "" && (!c.Search.IsEmpty() || c.MaxScanned > 0) {
		return errors.New("a search would use up the records of a share group that it does not print; leave out --share-group")
	}
	if c.TopicPattern != "" && c.pattern == nil {
		if c.pattern, err = boundedregex.Compile(c.TopicPattern); err != nil {
			return fmt.Errorf("--topic-pattern: %w", err)
		}
	}
	if !c.Search.IsEmpty() && c.matcher == nil {
		c.matcher, err = records.CompileQuery(c.Search, limits.ClientDecodeBytes)
	}
	return err
}

type consumer struct {
	Consume
	session *Session
	client  *kgo.Client
	out     *bufio.Writer
	json    io.Writer
	escape  bool // the output is a terminal
	printed int64
	shown   *progress
	scan    scanner
	// order is nil if records are printed as they arrive.
	order  *timeOrder
	window fetchWindow
	// noCommit is enable.auto.commit=false.
	noCommit bool
	checked  places // the positions at the last check
	// unreadable has the time of the first KAFKA_STORAGE_ERROR at each place.
	unreadable map[string]time.Time
	downloads  downloadWaits
	lastRecord time.Time // or the start
	// These are set before the client starts.
	starts places
	ends   places
	first  places

	// mu is shared with the callbacks of a group.
	mu sync.Mutex
	// positions has the next offset to read of each partition, or -1 until a group's offset is fetched.
	// In a group it moves only after the output is flushed, so it is what may be committed.
	// +checklocks:mu
	positions places
	// +checklocks:mu
	assigned bool
}

// Consume prints records until it is done, ctx ends, or the reader of the output goes away.
func (s *Session) Consume(ctx context.Context, options Consume) error {
	if err := options.Check(); err != nil {
		return err
	}
	c := &consumer{Consume: options, session: s, out: bufio.NewWriterSize(s.Out, 64<<10), escape: isTerminal(s.Out), positions: places{}}
	c.json, c.unreadable = newJSONWriter(c.out, c.escape), map[string]time.Time{}
	start, run := c.start, c.run
	if c.ShareGroup != "" {
		share := &shareConsumer{consumer: c, quiet: map[topicPartition]quietSince{}}
		start, run = share.start, share.run
	}
	ctx, cancel := context.WithCancel(ctx) // for the questions in the background
	defer cancel()
	if err := c.prepareScan(ctx); err != nil {
		return err
	}
	if err := start(ctx); err != nil {
		return err
	}
	defer c.client.CloseAllowingRebalance()
	if err := c.prepareMarks(ctx); err != nil {
		return err
	}
	c.downloads.pending = map[topicPartition]pendingDownload{}
	c.lastRecord = time.Now()
	err := run(ctx)
	c.shown.clear()
	switch {
	case errors.Is(err, errClosedPipe):
		err = nil
	case ctx.Err() != nil && (c.Exit || c.Count > 0):
		err = fmt.Errorf("interrupted after %s", counted(c.printed, "record", "records"))
	case ctx.Err() != nil:
		err = nil
	}
	c.summarizeScan()
	return cmp.Or(err, c.commit(context.WithoutCancel(ctx), c.client))
}

func (c *consumer) start(ctx context.Context) (err error) {
	s := c.session
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	if err := c.findTopics(ctx); err != nil {
		return err
	}
	fromFile, err := c.applyConsumerKeys(ctx)
	if err != nil {
		return err
	}
	if c.starts, c.ends, err = s.placeBounds(ctx, c.Topics, c.ReadCommitted); err != nil {
		return err
	}
	if c.first, err = c.firstOffsets(ctx); err != nil {
		return err
	}
	// Transaction markers take up offsets, so they must be seen to find the end.
	options := []kgo.Opt{kgo.KeepControlRecords(), kgo.FetchMaxWait(500 * time.Millisecond), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())}
	if c.ReadCommitted {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if c.Group != "" {
		if err := c.startUnreadPartitions(ctx); err != nil {
			return err
		}
		options = append(options, c.groupOptions()...)
	} else {
		options = append(options, kgo.ConsumePartitions(c.take(c.first)))
		if behind, _ := c.unfinished(); len(behind) > 1 && !c.Unordered {
			c.order = newTimeOrder(behind)
		}
	}
	c.window = c.newFetchWindow()
	options = append(options, kgo.FetchMaxPartitionBytes(c.window.sizeBytes))
	c.client, err = s.newClient(append(options, fromFile...)...)
	return err
}

// firstOffsets returns where each wanted partition starts, within the offsets that it has.
func (c *consumer) firstOffsets(ctx context.Context) (first places, err error) {
	first = maps.Clone(c.ends)
	if c.Time != nil {
		if first, err = c.session.listPlaces(ctx, c.session.timeLister(*c.Time), c.Topics...); err != nil {
			return nil, err
		}
	}
	var gaps map[topicPartition]offsetgap.List
	if c.Offset != nil && *c.Offset < 0 {
		if gaps, err = c.session.gapsOf(ctx, c.ends); err != nil {
			return nil, err
		}
	}
	for at, offset := range first {
		if len(c.Partitions) > 0 && !slices.Contains(c.Partitions, at.partition) {
			delete(first, at)
			continue
		}
		if c.Offset != nil && *c.Offset < 0 {
			offset = gaps[at].Shift(offset, *c.Offset)
		} else if c.Offset != nil {
			offset = *c.Offset
		}
		if end := c.ends[at]; c.Offset != nil && offset > end {
			c.session.notice("%s ends at offset %d; starting there", c.nameOf(at), end)
		}
		first[at] = max(min(offset, c.ends[at]), c.starts[at])
	}
	return first, nil
}

// take starts to track the partitions that are new, and returns them for franz-go.
func (c *consumer) take(first places) map[string]map[int32]kgo.Offset {
	c.mu.Lock()
	defer c.mu.Unlock()
	added := map[string]map[int32]kgo.Offset{}
	for at, offset := range first {
		if _, known := c.positions[at]; !known {
			c.positions[at] = offset
			setAt(added, at, kgo.NewOffset().At(offset))
		}
	}
	c.assigned = true
	return added
}

// unfinished returns the positions that are before the end, and whether none is.
func (c *consumer) unfinished() (behind places, done bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	behind = maps.Clone(c.positions)
	maps.DeleteFunc(behind, func(at topicPartition, next int64) bool { return next >= c.ends[at] })
	return behind, c.assigned && len(behind) == 0
}

func (c *consumer) position(at topicPartition) (next int64, held bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next, held = c.positions[at]
	return next, held
}

func (c *consumer) advance(to places) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for at, next := range to {
		if _, held := c.positions[at]; held {
			c.positions[at] = next
		}
		if next >= c.ends[at] {
			c.order.finish(at)
		}
	}
}

func (c *consumer) hasCount() bool { return c.Count > 0 && c.printed >= c.Count }

func (c *consumer) run(ctx context.Context) error {
	c.checked, _ = c.unfinished()
	for lastCheck := time.Now(); ; c.client.AllowRebalance() {
		behind, done := c.unfinished()
		if done && c.Exit || c.hasCount() || c.scannedEnough() {
			return c.printOrdered(true)
		}
		c.showProgress(behind)
		poll, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
		fetches := c.client.PollFetches(poll)
		cancel()
		c.window.adapt(fetches, time.Since(c.lastRecord))
		c.client.UpdateFetchMaxBytes(fetchResponseBytes, c.window.sizeBytes)
		err := cmp.Or(c.write(ctx, fetches), ctx.Err(), c.fetchError(fetches))
		idle := fetches.NumRecords() == 0
		if !idle {
			c.lastRecord = time.Now()
		}
		if err == nil && c.IdleTimeout > 0 && time.Since(c.lastRecord) > c.IdleTimeout {
			return c.printOrdered(true)
		}
		if err == nil && idle && pipeClosed(c.session.Out) {
			err = errClosedPipe
		}
		if err == nil && idle && (c.Exit || c.order.holdsRecords()) {
			err = cmp.Or(c.session.despiteOutage(ctx, c.skipGaps), c.printOrdered(false))
		}
		if err == nil && time.Since(lastCheck) > min(clientCommitInterval, c.session.Timeout) {
			err, lastCheck = c.session.despiteOutage(ctx, c.check), time.Now()
		}
		if err != nil {
			return c.endWith(err)
		}
	}
}

// endWith prints what was found before an error. The error stays even if that completes the count,
// because the failed partition may have had earlier records.
func (c *consumer) endWith(err error) error {
	printErr := c.printOrdered(true)
	if printErr == nil || errors.Is(err, printErr) || errors.Is(printErr, errClosedPipe) {
		return err
	}
	if errors.Is(err, errClosedPipe) {
		return printErr
	}
	return fmt.Errorf("%w; the records before that were not all printed: %w", err, printErr)
}

// check commits, follows new partitions and topics, and fails if a topic or its brokers are gone, which
// franz-go would wait out in silence.
func (c *consumer) check(ctx context.Context) error {
	follows := c.Group == "" && len(c.Partitions) == 0 && !c.Exit
	if follows {
		if err := c.followPattern(ctx); err != nil {
			return err
		}
	}
	starts, err := c.session.listPlaces(ctx, c.session.admin.ListStartOffsets, c.Topics...)
	if err != nil {
		return err
	}
	if follows {
		if added := c.take(starts); len(added) > 0 {
			c.client.AddConsumePartitions(added)
		}
	}
	if err := c.commit(ctx, c.client); err != nil && !rejoins(err) {
		return err
	}
	return c.checkStalled(ctx)
}

func (c *consumer) fetchError(fetches kgo.Fetches) error {
	for _, f := range fetches.Errors() {
		switch session := isA[*kgo.ErrGroupSession](f.Err); {
		case errors.Is(f.Err, context.DeadlineExceeded): // of the poll
		case isA[*kgo.ErrDataLoss](f.Err), session && (rejoins(f.Err) || !isA[*kerr.Error](f.Err)):
			c.session.notice("%v", f.Err)
		case session:
			return failure("group", cmp.Or(c.Group, c.ShareGroup), f.Err, "")
		case f.Partition < 0:
			return failure("topic", cmp.Or(f.Topic, strings.Join(c.Topics, ", ")), f.Err, "")
		default:
			if err := c.partitionError(topicPartition{f.Topic, f.Partition}, f.Err); err != nil {
				return err
			}
		}
	}
	return nil
}

// partitionError names the offset at which a partition failed. It returns nil if all that was asked
// for lies before it.
func (c *consumer) partitionError(at topicPartition, err error) error {
	next, known := c.position(at)
	switch {
	case !known || next < 0:
		return failure("topic", fmt.Sprintf("%s, partition %d", at.topic, at.partition), err, "")
	case c.hasCount():
		return nil
	case c.Exit && next >= c.ends[at]:
		c.client.PauseFetchPartitions(at.set())
		return nil
	case strings.Contains(err.Error(), "crc"): // franz-go has no type for it
		err = fmt.Errorf("the next batch is damaged (%w); check the broker's data with kaas doctor", err)
	}
	return failure("topic", place(at.topic, at.partition, next), err, "")
}

// write prints what is wanted of the records, and then moves the positions past them.
func (c *consumer) write(ctx context.Context, fetches kgo.Fetches) (err error) {
	reached := places{}
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if err == nil && len(p.Records) > 0 {
			err = c.writePartition(ctx, topicPartition{p.Topic, p.Partition}, p.Records, reached)
		}
	})
	if err := c.out.Flush(); err != nil {
		return err
	}
	c.advance(reached)
	return cmp.Or(err, c.printOrdered(false))
}

func (c *consumer) writePartition(ctx context.Context, at topicPartition, records []*kgo.Record, reached places) (err error) {
	end, queue := c.ends[at], c.order.queueOf(at)
	var last *kgo.Record
	for _, r := range records {
		if c.hasCount() || c.scannedEnough() {
			break
		}
		if c.Exit && r.Offset >= end {
			if next, held := c.position(at); held && next < end {
				reached[at] = end
			}
			c.client.PauseFetchPartitions(at.set())
			return nil
		}
		var found *message
		if found, err = c.examine(ctx, r); found != nil && queue != nil {
			c.order.push(queue, found)
		} else if found != nil {
			err = c.writeRecord(found)
		}
		if err != nil {
			break
		}
		last = r
	}
	if last != nil {
		reached[at] = last.Offset + 1
		c.order.advance(queue, last)
	}
	return err
}

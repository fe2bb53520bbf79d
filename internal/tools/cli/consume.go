package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"kaas/internal/base/limits"
)

// Consume says what to read and how to print it. Without Offset and Time it starts at the end.
type Consume struct {
	Topic         string
	Partitions    []int32 // none: all
	Offset        *int64  // negative: that many before the end
	Time          *time.Time
	Group         string // its committed offsets come before Offset and Time
	ShareGroup    string // the group's state and configuration decide what is read
	ReadCommitted bool
	Exit          bool  // at the end that the topic had at the start
	Count         int64 // 0: no limit
	Print         []string

	// ReadCommittedGiven lets ReadCommitted win over isolation.level in --command-config.
	ReadCommittedGiven bool

	Separator string
	Raw       bool // no newline after a record
}

// Check reports options that cannot work.
func (c Consume) Check() error {
	for _, field := range c.Print {
		if !slices.Contains([]string{"timestamp", "partition", "offset", "headers", "key", "value"}, field) {
			return fmt.Errorf("--print takes timestamp, partition, offset, headers, key and value, got %q", field)
		}
	}
	return nil
}

type consumer struct {
	Consume
	session *Session
	client  *kgo.Client
	out     *bufio.Writer
	json    *json.Encoder
	escape  bool // the output is a terminal
	printed int64
	// noCommit is enable.auto.commit=false.
	noCommit bool
	checked  offsets // the positions at the last check
	// unreadable has the time of the first KAFKA_STORAGE_ERROR at each partition and offset.
	unreadable map[[2]int64]time.Time
	// These are set before the client starts.
	starts offsets
	ends   offsets
	first  offsets

	// mu is shared with the callbacks of a group.
	mu sync.Mutex
	// positions has the next offset to print of each partition that is read, or -1 until a group's
	// offset is fetched. It moves only after the output is flushed, so it is what may be committed.
	// +checklocks:mu
	positions offsets
	// +checklocks:mu
	assigned bool
}

// Consume prints records until it is done, ctx ends, or the reader of the output goes away.
func (s *Session) Consume(ctx context.Context, options Consume) error {
	c := &consumer{Consume: options, session: s, out: bufio.NewWriterSize(s.Out, 64<<10), escape: isTerminal(s.Out), positions: offsets{}}
	c.json, c.unreadable = json.NewEncoder(c.out), map[[2]int64]time.Time{}
	c.json.SetEscapeHTML(false)
	start, run := c.start, c.run
	if c.ShareGroup != "" {
		share := &shareConsumer{consumer: c}
		start, run = share.start, share.run
	}
	if err := start(ctx); err != nil {
		return err
	}
	defer c.client.CloseAllowingRebalance()
	err := run(ctx)
	switch {
	case errors.Is(err, syscall.EPIPE):
		err = nil
	case ctx.Err() != nil && (c.Exit || c.Count > 0):
		err = fmt.Errorf("interrupted after %d records", c.printed)
	case ctx.Err() != nil:
		err = nil
	}
	return cmp.Or(err, c.commit(context.WithoutCancel(ctx), c.client))
}

func (c *consumer) start(ctx context.Context) (err error) {
	s := c.session
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	if _, err := s.topic(ctx, c.Topic); err != nil {
		return err
	}
	fromFile, err := c.applyConsumerKeys(ctx)
	if err != nil {
		return err
	}
	if c.starts, c.ends, err = s.bounds(ctx, c.Topic, c.ReadCommitted); err != nil {
		return err
	}
	if err := checkPartitions(c.Topic, c.Partitions, len(c.ends)); err != nil {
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
		options = append(options, c.groupOptions()...)
	} else {
		options = append(options, kgo.ConsumePartitions(c.take(c.first)))
	}
	c.client, err = s.newClient(append(options, fromFile...)...)
	return err
}

// firstOffsets returns where each wanted partition starts, within the offsets that it has.
func (c *consumer) firstOffsets(ctx context.Context) (first offsets, err error) {
	first = maps.Clone(c.ends)
	if c.Time != nil {
		if first, err = c.session.offsetsAt(ctx, c.Topic, *c.Time); err != nil {
			return nil, err
		}
	}
	for partition, offset := range first {
		if len(c.Partitions) > 0 && !slices.Contains(c.Partitions, partition) {
			delete(first, partition)
			continue
		}
		if c.Offset != nil && *c.Offset < 0 {
			offset += *c.Offset
		} else if c.Offset != nil {
			offset = *c.Offset
		}
		if end := c.ends[partition]; c.Offset != nil && offset > end {
			c.session.notice("partition %d ends at offset %d; starting there", partition, end)
		}
		first[partition] = max(min(offset, c.ends[partition]), c.starts[partition])
	}
	return first, nil
}

// take starts to track the partitions that are new, and returns them for franz-go.
func (c *consumer) take(first offsets) map[string]map[int32]kgo.Offset {
	c.mu.Lock()
	defer c.mu.Unlock()
	added := map[int32]kgo.Offset{}
	for partition, offset := range first {
		if _, known := c.positions[partition]; !known {
			c.positions[partition], added[partition] = offset, kgo.NewOffset().At(offset)
		}
	}
	c.assigned = true
	return map[string]map[int32]kgo.Offset{c.Topic: added}
}

// unfinished returns the positions that are before the end, and whether none is.
func (c *consumer) unfinished() (behind offsets, done bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	behind = maps.Clone(c.positions)
	maps.DeleteFunc(behind, func(partition int32, next int64) bool { return next >= c.ends[partition] })
	return behind, c.assigned && len(behind) == 0
}

func (c *consumer) advance(to offsets) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for partition, next := range to {
		if _, held := c.positions[partition]; held {
			c.positions[partition] = next
		}
	}
}

func (c *consumer) run(ctx context.Context) error {
	shown := c.session.newProgress(c.session.Out)
	defer shown.clear()
	for lastCheck := time.Now(); ; c.client.AllowRebalance() {
		if _, done := c.unfinished(); done && c.Exit || c.Count > 0 && c.printed >= c.Count {
			return nil
		}
		poll, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
		fetches := c.client.PollFetches(poll)
		cancel()
		err := cmp.Or(ctx.Err(), c.write(fetches), c.fetchError(fetches))
		idle := fetches.NumRecords() == 0
		if err == nil && idle && pipeClosed(c.session.Out) {
			err = syscall.EPIPE
		}
		if err == nil && idle && c.Exit {
			err = c.skipGaps(ctx)
		}
		if err == nil && time.Since(lastCheck) > min(limits.ClientCommitInterval, c.session.Timeout) {
			err, lastCheck = c.check(ctx), time.Now()
		}
		if err != nil {
			return err
		}
		shown.update("%d records", c.printed)
	}
}

// check commits, follows new partitions, and fails if the topic or its brokers are gone, which
// franz-go would wait out in silence.
func (c *consumer) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.session.Timeout)
	defer cancel()
	starts, err := c.session.listOffsets(ctx, c.session.admin.ListStartOffsets, c.Topic)
	if err != nil {
		return err
	}
	if c.Group == "" && len(c.Partitions) == 0 && !c.Exit {
		if added := c.take(starts); len(added[c.Topic]) > 0 {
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
			return failure("topic", c.Topic, f.Err, "")
		default:
			if err := c.partitionError(f.Partition, f.Err); err != nil {
				return err
			}
		}
	}
	return nil
}

// partitionError names the offset at which a partition failed. It returns nil if all that was asked
// for lies before it.
func (c *consumer) partitionError(partition int32, err error) error {
	c.mu.Lock()
	next, known := c.positions[partition]
	c.mu.Unlock()
	switch {
	case !known || next < 0:
		return failure("topic", fmt.Sprintf("%s, partition %d", c.Topic, partition), err, "")
	case c.Count > 0 && c.printed >= c.Count:
		return nil
	case c.Exit && next >= c.ends[partition]:
		c.client.PauseFetchPartitions(map[string][]int32{c.Topic: {partition}})
		return nil
	case strings.Contains(err.Error(), "crc"): // franz-go has no type for it
		err = fmt.Errorf("the next batch is damaged (%w); check the broker's data with kaas doctor", err)
	}
	return failure("topic", place(c.Topic, partition, next), err, "")
}

// write prints what is wanted of the records, and then moves the positions past them.
func (c *consumer) write(fetches kgo.Fetches) error {
	reached := offsets{}
	for r := range fetches.RecordsAll() {
		if c.Count > 0 && c.printed >= c.Count {
			break
		}
		if end := c.ends[r.Partition]; c.Exit && r.Offset >= end {
			if behind, _ := c.unfinished(); behind.at(r.Partition) != nil {
				reached[r.Partition] = end
			}
			c.client.PauseFetchPartitions(map[string][]int32{c.Topic: {r.Partition}})
			continue
		}
		reached[r.Partition] = r.Offset + 1
		if r.Attrs.IsControl() {
			continue
		}
		c.printed++
		if err := c.writeRecord(r); err != nil {
			return err
		}
	}
	if err := c.out.Flush(); err != nil {
		return err
	}
	c.advance(reached)
	return nil
}

func (c *consumer) writeRecord(r *kgo.Record) error {
	if c.session.JSON {
		return c.json.Encode(encodeRecord(r))
	}
	line := c.out.AvailableBuffer()
	for i, field := range c.Print {
		if i > 0 {
			line = append(line, c.Separator...)
		}
		if data := fieldOf(r, field); c.escape && !c.Raw {
			line = append(line, Escape(string(data))...)
		} else {
			line = append(line, data...)
		}
	}
	if !c.Raw {
		line = append(line, '\n')
	}
	_, err := c.out.Write(line)
	return err
}

func fieldOf(r *kgo.Record, field string) []byte {
	switch field {
	case "timestamp":
		return r.Timestamp.UTC().AppendFormat(nil, "2006-01-02T15:04:05.000Z")
	case "partition":
		return fmt.Append(nil, r.Partition)
	case "offset":
		return fmt.Append(nil, r.Offset)
	case "headers":
		pairs := make([]string, len(r.Headers))
		for i, h := range r.Headers {
			pairs[i] = h.Key + "=" + string(h.Value)
		}
		return []byte(strings.Join(pairs, ","))
	case "key":
		return r.Key
	}
	return r.Value
}

// pipeClosed reports whether out is a pipe without a reader. A write would tell, but an idle topic
// causes none.
func pipeClosed(out any) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	polled := []unix.PollFd{{Fd: int32(f.Fd())}}
	n, err := unix.Poll(polled, 0)
	return err == nil && n > 0 && polled[0].Revents&unix.POLLERR != 0
}

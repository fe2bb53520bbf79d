package console

import (
	"context"
	"fmt"
	"time"

	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/transfer"
)

const (
	// consoleTurnWait is how long a request waits for its turn and its memory. It outlasts a page
	// that waits for a broker that hangs.
	consoleTurnWait = consoleAnswerTimeout + time.Second

	// A page takes pageHeapBytes, and rowHeapBytes for each topic and group that it may sort.
	pageHeapBytes = 128 << 10
	rowHeapBytes  = 200
	// messageHeapPerByte covers a message as a hex dump or escaped, in a buffer that doubles.
	messageHeapPerByte = 16
	// formHeapPerByte covers a form as it was read, as a string, and decoded.
	formHeapPerByte = 4
	// scanHeapBytes is what a scan waits for. It takes more when it meets large batches, and other
	// scans then wait for it.
	scanHeapBytes = 3 * consoleReadBytes

	// What a point of the history takes for a topic, a group, and a group's lag in a topic.
	pointTopicBytes = 100
	pointGroupBytes = 270
	pointLagBytes   = 48
)

var errNoMemory = fmt.Errorf("%w. Its share of the broker's memory is in use; "+
	"if this lasts, close other pages or raise the memory limit", errBusy)

// memory is the console's part of its share.
type memory struct {
	share                 *budget.Share
	pages, scans, history *budget.Allowance
	forms                 *transfer.Uploads
	// sending has the pages that are built.
	sending *transfer.Pool
	// batchBytes bounds a batch, a decompressed record, and the messages that one scan keeps.
	batchBytes int
	// decodeBytes bounds a key or value that is decoded, or that a filter parses.
	decodeBytes int
}

func newMemory(b *budget.Budget) memory {
	// A scan may hold all of these at once, and a value takes up to 60 times its size as a tree.
	batchBytes := int(min(budget.LargestItemBytes(b)/8, limits.ConsoleBatchBytes))
	forms := transfer.UploadLimits{
		BodyBytes: consoleFormBytes, Copies: formHeapPerByte, Wait: consoleTurnWait,
		PoolBytes: budget.NewAllowance(b.Console, budget.ConsoleForms).LimitBytes(),
	}
	pages := budget.NewAllowance(b.Console, budget.ConsolePages)
	return memory{
		share:       b.Console,
		pages:       pages,
		sending:     transfer.NewPool(b.Console, pages.LimitBytes()),
		forms:       transfer.NewUploads(b.Console, forms),
		scans:       budget.NewAllowance(b.Console, budget.ConsoleScans),
		history:     budget.NewAllowance(b.Console, budget.ConsoleHistory),
		batchBytes:  batchBytes,
		decodeBytes: min(batchBytes/16, consoleDecodeBytes),
	}
}

// await returns errNoMemory if ctx ends first.
func (m *memory) await(ctx context.Context, held *budget.Holding, sizeBytes int64) error {
	if held.Wait(ctx, sizeBytes) != nil {
		m.share.CountRefusal()
		return errNoMemory
	}
	return nil
}

// pageBytes estimates what building a page takes.
func (c *Console) pageBytes() int64 {
	c.sampler.mu.Lock()
	defer c.sampler.mu.Unlock()
	if c.sampler.latest == nil {
		return pageHeapBytes
	}
	return pageHeapBytes + c.sampler.latest.heapBytes()
}

// awaitMessages waits for the memory that showing some messages takes.
func (c *Console) awaitMessages(p *page, messages []message) error {
	sizeBytes := int64(pageHeapBytes)
	for i := range messages {
		sizeBytes += messageHeapPerByte * int64(messages[i].sizeBytes())
	}
	ctx, cancel := context.WithTimeout(c.ctx, consoleTurnWait)
	defer cancel()
	return c.memory.await(ctx, p.held, sizeBytes)
}

// heapBytes leaves out the history.
func (s *snapshot) heapBytes() int64 { return rowHeapBytes * int64(len(s.sizes)+len(s.groups)) }

func (p *point) heapBytes() int64 {
	sizeBytes := pointTopicBytes * len(p.topics)
	for id, g := range p.groups {
		sizeBytes += pointGroupBytes + len(id) + pointLagBytes*len(g.Topics)
	}
	return int64(sizeBytes)
}

// fitHistory takes the topics and groups out of the oldest points of a new snapshot until the rest
// fits. The cluster's totals stay.
func (s *snapshot) fitHistory(held *budget.Holding) {
	leftBytes := held.RoomBytes()
	keptBytes := s.heapBytes()
	for i := len(s.history) - 1; i >= 0; i-- {
		p := s.history[i]
		sizeBytes := p.heapBytes()
		leftBytes -= sizeBytes
		if leftBytes >= 0 {
			keptBytes += sizeBytes
		} else if sizeBytes > 0 {
			s.history[i] = &point{time: p.time, total: p.total, p50: p.p50, p99: p.p99, otherTopics: unknownRates()}
		}
	}
	held.Set(keptBytes)
}

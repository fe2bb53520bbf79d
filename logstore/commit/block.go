package commit

import (
	"runtime"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/parallel"
	"kaas/logstore/journal"
)

// partBytes is about how much of a block one goroutine fills at a time. That takes several times as
// long as waking a thread, and its checksum still finds the bytes in the processor's cache.
const partBytes = 128 << 10

// logsPerWorker is how many logs of a durable block one goroutine tells at a time. Each costs a few
// cache misses, because other cores have appended to it.
const logsPerWorker = 64

// block is a block of the journal with the commits in it. It is made in two steps. The round first
// reserves an entry for each commit, which is cheap. Then the batches are copied into the entries.
// That is most of the work, and its parts are independent of each other, so they can run in
// parallel, and while the block before is written.
type block struct {
	journal.Block
	commits []Commit
	// nextTask is the index in the round at which the following block begins.
	nextTask int

	parts   []part
	fillers *parallel.Loop
	// validates is set on a volume that may have dropped pages, which then read as zeros.
	validates bool

	// These are the arguments of the running forEach.
	step     func(*Commit, outcome)
	outcome  outcome
	stepping *parallel.Loop
}

// part is a run of commits that one goroutine copies.
type part struct {
	from, to int // in block.commits
	bytes    int64
	checksum uint32
}

func newBlock(validates bool) *block {
	b := &block{validates: validates}
	b.fillers = parallel.NewLoop(b.fillPart)
	b.stepping = parallel.NewLoop(b.stepLogs)
	return b
}

func (b *block) reset() {
	b.Reset()
	clear(b.commits)
	b.commits, b.parts = b.commits[:0], b.parts[:0]
}

// reserve makes the entries of the last commit.
func (b *block) reserve(entry *journal.Entry) {
	c := &b.commits[len(b.commits)-1]
	c.marks[0] = b.Mark()
	for i, piece := range c.Pieces {
		if piece.From < piece.To {
			entry.BaseOffset = piece.Segment.BaseOffset
			entry.Position = piece.From
			entry.EndOffset = piece.EndOffset
			b.Add(entry, int(piece.To-piece.From))
		}
		c.marks[i+1] = b.Mark()
	}
	if len(b.parts) == 0 || b.parts[len(b.parts)-1].bytes >= partBytes {
		b.parts = append(b.parts, part{from: len(b.commits) - 1})
	}
	last := &b.parts[len(b.parts)-1]
	last.to = len(b.commits)
	last.bytes += c.bytes
}

// fill copies the batches of all commits.
func (b *block) fill() {
	if len(b.parts) > 1 {
		b.startFill()
		b.awaitFill()
		return
	}
	for i := range b.commits {
		b.copyCommit(&b.commits[i])
	}
}

// startFill is fill in the background. Only awaitFill may use the block next.
func (b *block) startFill() { b.fillers.Start(len(b.parts), runtime.GOMAXPROCS(0)) }

func (b *block) awaitFill() {
	b.fillers.Wait()
	checksum := uint32(0)
	for _, p := range b.parts {
		checksum = crc32c.Combine(checksum, p.checksum, len(b.bytesOf(p)))
	}
	b.SetChecksum(checksum)
}

func (b *block) fillPart(i int) {
	p := &b.parts[i]
	for c := p.from; c < p.to; c++ {
		b.copyCommit(&b.commits[c])
	}
	p.checksum = crc32c.Sum(b.bytesOf(*p))
}

func (b *block) bytesOf(p part) []byte {
	first, last := &b.commits[p.from], &b.commits[p.to-1]
	return b.Between(first.marks[0], last.marks[len(last.Pieces)])
}

// copyCommit fills the entries of a commit, and releases its segments.
func (b *block) copyCommit(c *Commit) {
	for i, piece := range c.Pieces {
		if piece.From < piece.To {
			entry := b.Between(c.marks[i], c.marks[i+1])
			batches := entry[len(entry)-int(piece.To-piece.From):]
			c.unreadable = c.unreadable || !b.copyPiece(batches, piece)
		}
	}
	c.release()
}

func (b *block) copyPiece(batches []byte, piece segmentRange) bool {
	f, err := piece.Segment.Open()
	if err != nil {
		return false
	}
	if _, err := f.ReadAt(batches, piece.From); err != nil {
		return false
	}
	return !b.validates || intactBatches(batches, piece.EndOffset)
}

// forEach runs a step for all commits, in parallel if they are many, and returns when it is done.
func (b *block) forEach(o outcome, step func(*Commit, outcome)) {
	b.step, b.outcome = step, o
	if len(b.commits) <= logsPerWorker {
		b.stepLogs(0)
		return
	}
	b.stepping.Run((len(b.commits)+logsPerWorker-1)/logsPerWorker, runtime.GOMAXPROCS(0))
}

func (b *block) stepLogs(group int) {
	from := group * logsPerWorker
	for i := from; i < min(from+logsPerWorker, len(b.commits)); i++ {
		b.step(&b.commits[i], b.outcome)
	}
}

// intactBatches reports whether b is a run of valid batches that ends at an offset.
func intactBatches(b []byte, endOffset int64) bool {
	next := int64(-1)
	for len(b) > 0 {
		v, rest, err := batch.Next(b)
		if err != nil || v.Validate() != nil || next >= 0 && v.BaseOffset() != next {
			return false
		}
		next, b = v.LastOffset()+1, rest
	}
	return next == endOffset
}

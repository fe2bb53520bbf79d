package journal

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sort"
	"sync"

	"kaas/internal/vfs"
)

// followerReadBytes makes a read cover many blocks, since each read is a request to a server.
const followerReadBytes = 256 << 10

// Follower reads the journal of a broker while it grows. Acknowledged records can stay in that broker's
// memory, or in another machine's page cache, so that only the journal shows them here.
// It holds at most the bytes of both halves. Its methods may be called concurrently.
type Follower struct {
	// Keep, if set, stores a block outside the heap and returns that copy, or nil if it cannot. It may
	// overwrite an earlier block at the same place, so overlays must then not be read during Poll.
	Keep func(half int, at int64, block []byte) []byte
	// Written, if set, returns the size of a segment's file. Entries below it are not kept.
	// A network volume can show a size before the bytes, so it suits only local ones.
	Written func(topic string, partition int32, baseOffset int64) (sizeBytes int64)

	mu sync.RWMutex
	// +checklocks:mu
	halves [2]followedHalf
	// +checklocks:mu
	reader *bufio.Reader // reused, so that a poll that finds nothing is short
}

type followedHalf struct {
	id, first, next uint64
	at              int64
	runs            map[followedLog][]Run
}

type followedLog struct {
	topicID   [16]byte
	partition int32
}

type followedSegment struct {
	log        followedLog
	baseOffset int64
}

// Poll reads the blocks that are new. open returns a file of the journal, given its name.
func (f *Follower) Poll(open func(name string) (vfs.File, error)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	var files [2]vfs.File
	defer closeAll(&files)
	var heads [2]header
	for i, name := range Names {
		file, err := open(name)
		if errors.Is(err, fs.ErrNotExist) {
			f.halves[i] = followedHalf{}
			continue
		} else if err != nil {
			return err
		}
		files[i] = file
		if heads[i], err = headerAt(file, 0); err != nil {
			return err
		}
		// A half is begun again only after its records were synced in their logs.
		if h := heads[i]; h.id != f.halves[i].id || h.sequence != f.halves[i].first {
			f.halves[i] = followedHalf{id: h.id, first: h.sequence, next: h.sequence, runs: map[followedLog][]Run{}}
		}
	}
	order := []int{0, 1}
	if heads[1].sequence < heads[0].sequence {
		order = []int{1, 0}
	}
	for _, i := range order {
		if heads[i].sequence != 0 {
			if err := f.readOn(files[i], i); err != nil {
				return fmt.Errorf("%s: %w", Names[i], err)
			}
		}
	}
	return nil
}

func closeAll(files *[2]vfs.File) {
	for _, file := range files {
		if file != nil {
			_ = file.Close() // only read from
		}
	}
}

// headerAt returns the zero header if no block begins at a position.
func headerAt(file vfs.File, at int64) (header, error) {
	var b [headerBytes]byte
	if n, err := file.ReadAt(b[:], at); n < len(b) {
		return header{}, unlessEnd(err)
	}
	if h, err := decodeHeader(b[:]); err == nil {
		return h, nil
	}
	return header{}, nil
}

func unlessEnd(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF || errors.Is(err, errNoBlock) {
		return nil
	}
	return err
}

// +checklocks:f.mu
func (f *Follower) readOn(file vfs.File, index int) error {
	half := &f.halves[index]
	size, err := file.Size()
	if err != nil {
		return err
	}
	if f.reader == nil {
		f.reader = bufio.NewReaderSize(nil, followerReadBytes)
	}
	r := f.reader
	r.Reset(&growingReader{io.NewSectionReader(file, half.at, size-half.at), Alignment})
	sizes := map[followedSegment]int64{}
	var block []byte
	for {
		head, err := r.Peek(headerBytes)
		if err != nil {
			return unlessEnd(err)
		}
		h, err := decodeHeader(head)
		length := pad(int64(h.length))
		if err != nil || h.id != half.id || h.sequence != half.next || length > size-half.at {
			return unlessEnd(err)
		}
		block = slices.Grow(block[:0], int(length))[:length]
		if _, err := io.ReadFull(r, block); err != nil {
			return unlessEnd(err)
		}
		entries, err := entriesOf(block[:h.length], h)
		if err != nil {
			return unlessEnd(err)
		}
		var kept []byte
		if f.Keep != nil {
			kept = f.Keep(index, half.at, block)
		}
		for _, e := range entries {
			log := followedLog{e.TopicID, e.Partition}
			if e.Forget {
				f.drop(log, e.BaseOffset, 0)
				clear(sizes) // another file may get the name
				continue
			}
			if f.isWritten(&e, sizes) {
				continue
			}
			if kept != nil {
				half.runs[log] = append(half.runs[log], Run{e.BaseOffset, e.Position, kept[e.at:][:e.n], e.EndOffset})
			} else {
				half.runs[log] = append(half.runs[log], Run{e.BaseOffset, e.Position, bytes.Clone(block[e.at:][:e.n]), e.EndOffset})
			}
		}
		half.at, half.next = half.at+length, half.next+1
	}
}

// isWritten reports whether an entry is in its file, and drops the earlier ones that have arrived there.
// sizes caches the results of Written.
//
// +checklocks:f.mu
func (f *Follower) isWritten(e *blockEntry, sizes map[followedSegment]int64) bool {
	if f.Written == nil {
		return false
	}
	segment := followedSegment{followedLog{e.TopicID, e.Partition}, e.BaseOffset}
	end := e.Position + int64(e.n)
	if end > sizes[segment] {
		sizes[segment] = f.Written(e.Topic, e.Partition, e.BaseOffset)
		f.drop(segment.log, e.BaseOffset, sizes[segment])
	}
	return end <= sizes[segment]
}

func entriesOf(block []byte, h header) (entries []blockEntry, err error) {
	err = decode(block, h, func(e *Entry, at, n int) { entries = append(entries, blockEntry{Entry: *e, at: int64(at), n: n}) })
	return entries, err
}

// growingReader begins with small reads, because most polls find few blocks or none.
type growingReader struct {
	io.Reader
	nextBytes int
}

func (r *growingReader) Read(p []byte) (int, error) {
	p, r.nextBytes = p[:min(len(p), r.nextBytes)], min(8*r.nextBytes, followerReadBytes)
	return r.Reader.Read(p)
}

// Drop frees what a partition has before a position in a segment.
func (f *Follower) Drop(topicID [16]byte, partition int32, baseOffset, position int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.drop(followedLog{topicID, partition}, baseOffset, position)
}

// +checklocks:f.mu
func (f *Follower) drop(log followedLog, baseOffset, position int64) {
	for _, half := range f.halves {
		runs := half.runs[log]
		if first := firstAfter(runs, baseOffset, position); first > 0 {
			half.runs[log] = slices.Clone(runs[first:])
		}
	}
}

// firstAfter returns the index of the first run that ends after a position in a segment.
func firstAfter(runs []Run, baseOffset, position int64) int {
	return sort.Search(len(runs), func(i int) bool {
		r := &runs[i]
		return r.BaseOffset > baseOffset || r.BaseOffset == baseOffset && r.Position+int64(len(r.Bytes)) > position
	})
}

// Overlay returns a view of a partition's active segment for reading, with the journal's bytes over the file's.
func (f *Follower) Overlay(file vfs.File, topicID [16]byte, partition int32, baseOffset int64) vfs.File {
	return &overlay{file, f, followedLog{topicID, partition}, baseOffset}
}

type overlay struct {
	vfs.File
	follower   *Follower
	log        followedLog
	baseOffset int64
}

// runs returns the segment's runs that end after a position, by half. Their elements never change.
func (o *overlay) runs(position int64) (halves [2][]Run) {
	o.follower.mu.RLock()
	defer o.follower.mu.RUnlock()
	for i, half := range o.follower.halves {
		runs := half.runs[o.log]
		halves[i] = runs[firstAfter(runs, o.baseOffset, position):firstAfter(runs, o.baseOffset+1, 0)]
	}
	return halves
}

func (o *overlay) Size() (int64, error) {
	halves := o.runs(0) // first, as in ReadAt
	size, err := o.File.Size()
	for _, runs := range halves {
		if n := len(runs); n > 0 {
			size = max(size, runs[n-1].Position+int64(len(runs[n-1].Bytes)))
		}
	}
	return size, err
}

func (o *overlay) ReadAt(p []byte, at int64) (int, error) {
	halves := o.runs(at) // first: what the journal no longer has is in the file
	n, err := o.File.ReadAt(p, at)
	if err != nil && err != io.EOF {
		return n, err
	}
	clear(p[n:])
	for _, runs := range halves {
		for _, r := range runs {
			from := max(r.Position-at, 0)
			if from >= int64(len(p)) {
				break
			}
			n = max(n, int(from)+copy(p[from:], r.Bytes[max(at-r.Position, 0):]))
		}
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// blockEntry is an entry with its bytes at [at, at+n) of its block.
type blockEntry struct {
	Entry
	at int64
	n  int
}

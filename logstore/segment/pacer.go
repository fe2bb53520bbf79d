package segment

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
	"kaas/logstore/logfile"
)

const (
	// A paced reader stays aheadReads of its reads ahead, but at most maxAheadBytes.
	aheadReads    = 6
	maxAheadBytes = 8 << 20
	// minPacedBytes covers the batch headers that a small read walks through.
	minPacedBytes = 64 << 10
)

// readPaced loads the bytes from a position on, for a reader of a backlog.
//
// The kernel's readahead queues several megabytes at once, and each commit waits behind them. It
// starts when a read misses the page cache, and continues only while the pages ahead are missing.
// So this loads the pages first, in pieces, with an advice that starts no readahead. Each call
// loads at most twice what is read, so only a sequential reader builds up a lead.
func (g *Segment) readPaced(f vfs.File, at, end, readBytes, mapBytes int64) {
	pacer := g.pacer()
	if pacer == nil || mapBytes == 0 {
		return
	}
	readBytes = max(readBytes, minPacedBytes)
	pieceBytes := min(pacer.ReadBytes(), readBytes) / pageBytes * pageBytes
	if pieceBytes == 0 {
		return
	}
	mem := g.mmap(end, end, mapBytes) // mincore needs no page tables
	end = min(end, int64(len(mem)))
	last := min(at+readBytes+min(aheadReads*readBytes, maxAheadBytes), end)
	budget := readBytes + min(readBytes, maxAheadBytes)
	for from := at / pieceBytes * pieceBytes; from < last && budget > 0; from += pieceBytes {
		to := min(from+pieceBytes, end)
		if logfile.Resident(f.FD(), from, int(to-from), mem[from:to]) {
			continue
		}
		if pacer.Read(to-from, func() error { return loadPiece(f, from, to) }) != nil {
			return // the read itself meets the error again, and reports it
		}
		g.Missed()
		budget -= pieceBytes
	}
}

// adviceBytes is the least that Linux reads for one advice; it ignores the rest of a longer range.
const adviceBytes = 128 << 10

// loadPiece starts the reads of a range, and waits for its last page.
func loadPiece(f vfs.File, from, to int64) error {
	for at := from; at < to; at += adviceBytes {
		if err := unix.Fadvise(f.FD(), at, to-at, unix.FADV_WILLNEED); err != nil {
			return err
		}
	}
	var last [1]byte
	_, err := f.ReadAt(last[:], to-1)
	return err
}

// Pacer keeps the reads and index writes of segments from delaying the commits of their volume.
type Pacer interface {
	// ReadBytes is the size of a read from the volume, or 0 if reads need no pacing now.
	ReadBytes() int64
	// Read calls read when it is its turn.
	Read(bytes int64, read func() error) error
	// ChoreFS is the file system for files that no producer waits for.
	ChoreFS() vfs.FS
}

// SetPacer sets the pacer of a log directory. Call it before the store is open.
func (e *Env) SetPacer(logDir string, pacer Pacer) {
	if e.pacers == nil {
		e.pacers = map[string]Pacer{}
	}
	e.pacers[filepath.Clean(logDir)] = pacer
}

// pacer is nil for a segment outside the log directories.
func (g *Segment) pacer() Pacer { return g.env.pacers[filepath.Dir(g.dir)] }

func (g *Segment) backgroundFS() vfs.FS {
	if pacer := g.pacer(); pacer != nil {
		return pacer.ChoreFS()
	}
	return g.env.fs
}

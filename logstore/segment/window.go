package segment

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/base/limits"
	"kaas/internal/base/vfs"
	"kaas/logstore/layout"
)

// A log that gets many batches has zeros behind its end, which saves the next ones most of what a file system does for a write
// (docs/dev/storage.md). Where batches are small the zeros are a window: mapped, and the batches are copied into them,
// without a system call. Larger ones are written with the zeros behind them, as padding.
//
// The end of the log is SizeBytes, as ever; only the file is longer. Nobody looks behind SizeBytes but a recovery, which takes
// zeros there for what they are. The file ends where the log does again before the segment is sealed, when its
// log rests, at a clean stop, and after a failed write. Nothing is mapped when the file is cut.
//
// The zeros are written by who appends, in one piece: they are real pages and real space, so that a disk is found full by that
// write and not by a fault, and the page cache takes them in the largest folios that it has.

// window is a segment's. Owner: Partition.mu, or whoever has the segment when nobody appends any more.
type window struct {
	vfs.Window
	zeroTo  int64       // the file is so long at least, with zeros from SizeBytes on; 0: not known
	long    bool        // the file may be longer than the log
	counted bool        // in Env.windows: the log may have zeros
	refused bool        // the file system does not want to
	mean    int32       // bytes of the last batches, each counted as limits.WindowBatchBytes at most
	was     atomic.Bool // there has been one
	synced  atomic.Bool // since a batch was written by a system call; whoever syncs sets it
	askedMs int64       // when that was
	pace    pace
}

// pace tells whether zeros are worth it.
type pace struct {
	batches int32 // since it was decided last
	fromAt  int64 // where the first of them stands
	fromMs  int64 // when it came
	madeMs  int64 // when the window was moved on last
}

// WindowRules say when segments get windows.
type WindowRules struct {
	Bytes   int64 // of one, a multiple of vfs.WindowPage; 0: there are none
	Batches int32 // limits.WindowAfterBatches
	Least   int64 // limits.WindowLeastBytes
	Eager   bool  // for all that is small, wherever there is room at all: for tests

	PadBytes int64 // what padding fills up to a multiple of, limits.WindowBytes at most; 0: there is none
	PadEager bool  // whatever is written by a system call: for tests

	Clock func() time.Duration // see vfs.Volumes; for tests
}

var defaultWindows = WindowRules{
	Bytes: limits.WindowBytes, Batches: limits.WindowAfterBatches, Least: limits.WindowLeastBytes, PadBytes: limits.WindowBytes,
}

// Appending is what a write has to know of its log.
type Appending struct {
	SegmentBytes int64
	Synced       bool // each batch is committed
	Journaled    bool // commits that are small go to a journal, not to the file
	NoZeros      bool // the file is synced so often that each sync would write mostly zeros
	NowMs        int64
}

// Write writes b at the end, which stays where it is. Now and then, and after each sync, a batch is written by a system call although
// there is a window: its page was perhaps written back, and what the file system has to do for that may take long
// (vfs.Window). After an error TakeBack. Caller: Partition.mu.
func (g *Segment) Write(f vfs.File, b []byte, at int64, a *Appending) error {
	w := &g.window
	end := at + int64(len(b))
	w.mean += (int32(min(len(b), limits.WindowBatchBytes)) - w.mean) / 4
	if end <= w.zeroTo && w.Covers(at, end) {
		since := a.NowMs - w.askedMs
		if w.synced.Load() || since > limits.WindowStaleMs || since < 0 { // the clock may jump
			if !w.synced.Swap(false) { // else Sync has looked
				if err := g.whole(f, at); err != nil {
					return err
				}
			}
			return g.writePlain(f, b, at, a.NowMs)
		}
	} else if err := g.wholeBelowWindow(f, at); err != nil {
		return err
	} else if a.NoZeros {
		if err := g.unmap(); err != nil {
			return err
		}
		return g.writePlain(f, b, at, a.NowMs)
	} else if !g.wantsWindow(f, len(b), at, a) || !g.moveWindow(f, at, end, a.NowMs) {
		return g.writePadded(f, b, at, a)
	}
	if err := w.WriteAt(b, at); err != nil {
		return fmt.Errorf("%s: %w", g.Path(layout.LogSuffix), err)
	}
	return nil
}

var errShortened = errors.New("the file was truncated externally")

// IsShortened says that somebody has cut a log file, and acknowledged batches with it.
func IsShortened(err error) bool { return errors.Is(err, errShortened) }

// whole fails when the file is shorter than its log. A window takes batches behind the end of a file, up to the end of a page, which are lost when
// the page is written back, and would be zeros if the file was made longer. So it is asked whenever the file is, or may be.
func (g *Segment) whole(f vfs.File, size int64) error {
	has, err := f.Size()
	if err == nil && has < size {
		err = fmt.Errorf("%w: %s has %d bytes and its log %d; the rest is lost, and recovery continues with what is left. Find out what truncates files in the log directories",
			errShortened, g.Path(layout.LogSuffix), has, size)
	}
	return err
}

// wholeBelowWindow is whole for a log that has a window, or whose file could not be cut.
func (g *Segment) wholeBelowWindow(f vfs.File, size int64) error {
	w := &g.window
	if w.Mapped() || w.long && w.zeroTo == 0 {
		return g.whole(f, size)
	}
	return nil
}

// writePlain writes by a system call.
func (g *Segment) writePlain(f vfs.File, b []byte, at, nowMs int64) error {
	g.window.askedMs = nowMs
	_, err := f.WriteAt(b, at)
	return err
}

// writePadded writes by a system call, and with the batch zeros up to the end of the aligned piece of the file in which it ends. The page
// cache takes such a piece as one folio, where it would take the end of this batch and the beginning of the next one in single pages, each
// with a file system's work of its own; that is more than what the zeros cost.
func (g *Segment) writePadded(f vfs.File, b []byte, at int64, a *Appending) error {
	w, end := &g.window, at+int64(len(b))
	if w.Mapped() && !w.small() && !w.Covers(at, at+1) { // the batches have grown
		if err := g.unmap(); err != nil {
			return err
		}
	}
	if to := g.paddedEnd(end, a); to > end {
		w.long, w.askedMs = true, a.NowMs
		err := f.WritePadded(b, zeros[:to-end], at)
		if err == nil {
			w.zeroTo = to
			return nil
		}
		err = errors.Join(err, g.dropZeros(f, at)) // most likely the disk is full: the batch is tried without
		g.env.logger.Debug("cannot write zero padding after the end of the log", "file", g.Path(layout.LogSuffix), "error", err)
	}
	return g.writePlain(f, b, at, a.NowMs)
}

// mayPad: where each commit syncs the file, padding would be written with each batch. Beside a journal, NoZeros says so.
func (a *Appending) mayPad() bool { return !a.Synced || a.Journaled }

// paddedEnd is where the file is to end behind a batch that ends at end.
func (g *Segment) paddedEnd(end int64, a *Appending) int64 {
	w, rules := &g.window, &g.env.rules
	piece := rules.PadBytes
	wanted := w.counted && !w.small() && a.mayPad() || rules.PadEager
	if !wanted || piece == 0 || end <= w.zeroTo || end+piece > a.SegmentBytes {
		return end
	}
	return (end + piece - 1) / piece * piece
}

// small says that the last batches were such that a copy is cheaper than a system call: it costs a fault for each page.
func (w *window) small() bool { return w.mean <= limits.WindowMeanBytes }

// wantsWindow decides for a batch that lies in none.
func (g *Segment) wantsWindow(f vfs.File, bytes int, at int64, a *Appending) bool {
	w, rules := &g.window, &g.env.rules
	if rules.Bytes == 0 || w.refused || a.SegmentBytes-at < rules.Least {
		return false
	}
	if !w.counted && (rules.Eager || w.pace.enough(at, a, rules) && (w.small() || a.mayPad())) {
		if w.refused = !f.TakesZeros(); !w.refused && g.env.roomForWindow(g.dir) {
			g.env.windows.Add(1)
			w.counted = true
		}
	}
	// A store to a mapped page of a frozen volume can stop the whole process (vfs.Volumes), and the other volumes with it.
	return w.counted && !g.env.SeveralVolumes() && bytes <= limits.WindowBatchBytes && (w.small() || rules.Eager)
}

// enough counts a batch that will stand at at, and says now and then that they come fast enough for zeros.
func (p *pace) enough(at int64, a *Appending, rules *WindowRules) bool {
	if p.batches == 0 {
		p.fromAt, p.fromMs = at, a.NowMs
	}
	p.batches++
	if p.batches < rules.Batches || a.Synced && at-p.fromAt < rules.Bytes {
		return false
	}
	p.batches = 0
	if a.Synced {
		return a.NowMs-p.fromMs <= limits.WindowDurableMs
	}
	return a.NowMs-p.fromMs <= limits.WindowAfterMs
}

// moveWindow gives the batch that will stand at [at, end) a window; false: it has none.
func (g *Segment) moveWindow(f vfs.File, at, end, nowMs int64) bool {
	w, bytes := &g.window, g.env.rules.Bytes
	to := (end + bytes/2 + bytes - 1) / bytes * bytes
	if !w.Covers(at, to) {
		length := to - at
		if w.Mapped() && nowMs-w.pace.madeMs <= limits.WindowQuickMs {
			length = max(length, limits.WindowMapBytes)
		}
		if err := g.mapWindow(f, at, at+length); err != nil {
			if err = errors.Join(err, g.dropZeros(f, at)); !errors.Is(err, errNoWindow) {
				g.env.logger.Debug("no window", "file", g.Path(layout.LogSuffix), "error", err)
			}
			return false
		}
	}
	w.pace.madeMs, w.askedMs = nowMs, nowMs
	w.long = true
	for from := max(w.zeroTo, at); from < to; {
		n := min(to-from, int64(len(zeros)), bytes-from%bytes)
		if _, err := f.WriteAt(zeros[:n], from); err != nil { // most likely the disk is full: the batch is tried without
			if err = errors.Join(err, g.dropZeros(f, at)); err != nil {
				g.env.logger.Debug("no window", "file", g.Path(layout.LogSuffix), "error", err)
			}
			return false
		}
		from += n
		w.zeroTo = from
	}
	if err := w.Populate(at, to); err != nil && !errors.Is(err, unix.EINVAL) { // Linux before 5.14: a fault each page
		g.env.logger.Debug("cannot populate the mapped append window", "file", g.Path(layout.LogSuffix), "error", err)
	}
	return true
}

// WindowEnds says that there is a window, and that another batch of so many bytes would move it on. Caller: Partition.mu.
func (g *Segment) WindowEnds(bytes int, a *Appending) bool {
	w, size := &g.window, g.SizeBytes.Load()
	return w.Mapped() && w.small() && !a.NoZeros && size+int64(bytes) > w.zeroTo && bytes <= limits.WindowBatchBytes && a.SegmentBytes-size >= g.env.rules.Least
}

// MoveWindowEarly moves a window on that is about to end. What keeps it from that the next Write meets, too, and tells. Caller:
// Partition.mu.
func (g *Segment) MoveWindowEarly(nowMs int64) {
	w, size := &g.window, g.SizeBytes.Load()
	if !w.Mapped() || w.zeroTo-size >= limits.WindowBatchBytes {
		return
	}
	if f := g.file.Load(); g.whole(f, size) == nil {
		g.moveWindow(f, size, max(size, w.zeroTo), nowMs)
	}
}

// FlushWindow makes the sync that is about to come cheaper (vfs.Window.Flush). Caller: Partition.mu.
func (g *Segment) FlushWindow() {
	if err := g.window.Flush(); err != nil {
		g.env.logger.Debug("cannot flush the mapped append window", "file", g.Path(layout.LogSuffix), "error", err)
	}
}

var zeros [limits.WindowBytes]byte

// errNoWindow: enough of them are open.
var errNoWindow = errors.New("no room for one more")

// mapWindow maps at least [from, to) in place of what is mapped.
func (g *Segment) mapWindow(f vfs.File, from, to int64) error {
	e, w := g.env, &g.window
	if err := g.unmap(); err != nil {
		return err
	}
	if !e.takeMap() {
		return errNoWindow
	}
	page := vfs.WindowPage
	m, err := f.MapWindow(from&^(page-1), (to+page-1)&^(page-1))
	if err != nil {
		e.returnMaps(1)
		return err
	}
	m.Share(&e.volumes)
	w.was.Store(true)
	w.Window = m
	return nil
}

// roomForWindow says whether there may be one more.
func (e *Env) roomForWindow(dir string) bool {
	most := min(limits.AllocatedBytes, debug.SetMemoryLimit(-1)/limits.WindowMemoryShare)
	if (e.windows.Load()+1)*e.rules.Bytes+e.ahead.held.Load() > most {
		return false
	}
	if e.rules.Eager {
		return true
	}
	total, usable, err := e.fs.Usage(dir)
	return err == nil && usable >= min(total/limits.AllocateFreeShare, limits.AllocateFreeBytes)
}

// unmap gives up the map, if there is one.
func (g *Segment) unmap() error {
	if !g.window.Mapped() {
		return nil
	}
	g.env.returnMaps(1)
	return g.window.Unmap()
}

// unmapWindow gives up the map and the right to zeros; those that are there are left.
func (g *Segment) unmapWindow() error {
	w := &g.window
	if !w.counted {
		return nil
	}
	w.counted = false
	g.env.windows.Add(-1)
	w.zeroTo, w.pace.batches = 0, 0
	return g.unmap()
}

// dropZeros gives up all that lies behind size, where the log ends.
func (g *Segment) dropZeros(f vfs.File, size int64) error {
	return errors.Join(g.unmapWindow(), g.cut(f, size))
}

// cut lets the file end at size, where the log does, if it may be longer. Nothing is mapped.
func (g *Segment) cut(f vfs.File, size int64) error {
	g.window.zeroTo = 0
	if !g.window.long {
		return nil
	}
	if err := g.whole(f, size); err != nil {
		return err
	}
	if err := f.Truncate(size); err != nil {
		return err
	}
	g.window.long = false
	g.endUnsynced.Store(true)
	return nil
}

// TakeBack makes a failed write as if it had never been tried. When not even that works the next write goes to the same place, and
// recovery cuts what is left there by its CRC or overwrites it: the end offset did not move. IsShortened of the result: the log has lost
// batches, and needs a recovery. Caller: Partition.mu.
func (g *Segment) TakeBack(f vfs.File, size int64, cause error) error {
	if IsShortened(cause) {
		return errors.Join(cause, g.unmapWindow())
	}
	g.window.long = true
	return errors.Join(cause, g.dropZeros(f, size))
}

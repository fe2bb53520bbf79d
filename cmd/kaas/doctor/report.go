package doctor

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"golang.org/x/sys/unix"
)

// doctorProgressInterval is how often the progress line is redrawn.
const doctorProgressInterval = 200 * time.Millisecond

// Severities of a finding.
const (
	Fault     = "fault"
	Note      = "note"      // nothing needs to be done
	Unchecked = "unchecked" // the file could not be read
)

// Kinds of findings.
const (
	kindBatch      = "batch"
	kindGap        = "gap"
	kindIndex      = "index"
	kindTxnIndex   = "transaction-index"
	kindCheckpoint = "checkpoint"
	kindSnapshot   = "snapshot"
	kindSetAside   = "set-aside"
	kindSwap       = "swap"
	kindJournal    = "journal"
	kindPartition  = "partition"
	kindResource   = "resource"
	kindAssignment = "assignment"
	kindRemote     = "remote"
	kindRead       = "read"
)

const (
	remedyRecords     = "Stop the broker and run kaas doctor --repair --from BACKUP to restore these offsets, or without --from to give them up. Intact records stay."
	remedyRebuild     = "Stop the broker and run kaas doctor --repair. No records are lost."
	remedyMissing     = "If its directory is elsewhere, put it back. Otherwise run kaas doctor --repair --from BACKUP before a broker starts."
	remedyJournal     = "The newest acknowledged records may be lost. Keep a copy of both journal files, then start the broker."
	remedyJournalLoss = "Put both journal files back as the crash left them, or restore a backup that was made " +
		"since. Otherwise stop all brokers and run kaas doctor --repair to give up the newest acknowledged records."
)

// Finding is one thing that a check has seen.
type Finding struct {
	Severity string `json:"severity"`
	Kind     string `json:"kind"`
	File     string `json:"file"`
	// Position counts bytes, and Offset is the first affected offset. Each is -1 if there is none.
	Position int64  `json:"position"`
	Offset   int64  `json:"offset"`
	Message  string `json:"message"`
	Remedy   string `json:"remedy,omitempty"`

	partition string       // the partition's directory, or ""
	fix       func() error // repairs a small file; nil if the partition's repair does it, or nothing can
}

// Loss is a range of offsets whose records a repair could not save.
type Loss struct {
	Partition   string `json:"partition"`
	FirstOffset int64  `json:"firstOffset"`
	LastOffset  int64  `json:"lastOffset"`
}

// Report is the result of a check or a repair.
type Report struct {
	Partitions int   `json:"partitions"`
	Segments   int   `json:"segments"`
	Batches    int64 `json:"batches"`
	SizeBytes  int64 `json:"bytes"`
	// Remote are the partitions with remote segments, which the numbers above leave out.
	Remote []Remote `json:"remote,omitempty"`
	// Findings are those that remain after a repair.
	Findings []Finding `json:"findings"`
	Repaired []Finding `json:"repaired,omitempty"`
	Lost     []Loss    `json:"lost,omitempty"`
	// Restored are the ranges that came from a backup.
	Restored []Loss `json:"restored,omitempty"`
	// Warnings say what a repair has decided about transactions, and what else an operator must know.
	Warnings []string `json:"warnings,omitempty"`
	// Copies are the directories with the originals of the changed files.
	Copies []string `json:"copies,omitempty"`

	// By directory: the partitions that lack offsets, and those among them that have not given all of them up yet.
	lacking, damaged map[string]bool
}

// Count returns the number of findings of a severity.
func (r *Report) Count(severity string) (n int) {
	for _, f := range r.Findings {
		if f.Severity == severity {
			n++
		}
	}
	return n
}

func (r *Report) sort() {
	slices.SortFunc(r.Remote, func(a, b Remote) int { return cmp.Compare(a.Partition, b.Partition) })
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Position, b.Position))
	})
}

// Print writes the report for people.
func (r *Report) Print(out io.Writer) error {
	var b bytes.Buffer
	for _, x := range r.Remote {
		fmt.Fprintf(&b, "remote: %s: offsets %d to %d in %s of %.1f MB; checked: %s\n", printable(x.Partition), x.FirstOffset, x.LastOffset, counted(x.Segments, "segment"), float64(x.SizeBytes)/1e6, x.Checked)
	}
	for _, f := range r.Repaired {
		fmt.Fprintf(&b, "repaired: %s: %s\n", f.place(), printable(f.Message))
	}
	for _, l := range r.Restored {
		fmt.Fprintf(&b, "restored: %s: offsets %d to %d\n", printable(l.Partition), l.FirstOffset, l.LastOffset)
	}
	for _, l := range r.Lost {
		fmt.Fprintf(&b, "lost: %s: offsets %d to %d\n", printable(l.Partition), l.FirstOffset, l.LastOffset)
	}
	for _, w := range r.Warnings {
		fmt.Fprintf(&b, "warning: %s\n", printable(w))
	}
	for _, dir := range r.Copies {
		fmt.Fprintf(&b, "The originals of the changed files are in %s. Remove it when you are satisfied.\n", printable(dir))
	}
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "%s: %s: %s\n", f.Severity, f.place(), printable(f.Message))
		if f.Remedy != "" {
			fmt.Fprintf(&b, "  %s\n", f.Remedy)
		}
	}
	fmt.Fprintf(&b, "Checked %s, %s and %.1f MB: %s.\n", counted(r.Partitions, "partition"), counted(r.Segments, "segment"), float64(r.SizeBytes)/1e6, counted(r.Count(Fault), "fault"))
	_, err := out.Write(b.Bytes())
	return err
}

func (f Finding) place() string {
	s := printable(f.File)
	if f.Position >= 0 {
		s += fmt.Sprintf(", position %d", f.Position)
	}
	if f.Offset >= 0 {
		s += fmt.Sprintf(", offset %d", f.Offset)
	}
	return s
}

func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}

// printable keeps the names and contents of files from controlling a terminal.
func printable(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(s)
	}
	return s
}

// progress counts the work of a run.
type progress struct{ readBytes, donePartitions, partitions atomic.Int64 }

// Terminal returns f if it is a terminal, and else nil.
func Terminal(f *os.File) io.Writer {
	if _, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS); err != nil {
		return nil
	}
	return f
}

// show redraws one line until stop is called. Errors of a terminal do not affect the check.
func (p *progress) show(terminal io.Writer) (stop func()) {
	if terminal == nil {
		return func() {}
	}
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		ticker, began := time.NewTicker(doctorProgressInterval), time.Now()
		defer ticker.Stop()
		for {
			select {
			case <-quit:
				fmt.Fprint(terminal, "\r\x1b[K")
				return
			case <-ticker.C:
				read := float64(p.readBytes.Load()) / 1e6
				fmt.Fprintf(terminal, "\r\x1b[K%d of %d partitions, %.0f MB, %.0f MB/s", p.donePartitions.Load(), p.partitions.Load(), read, read/time.Since(began).Seconds())
			}
		}
	}()
	return func() { close(quit); <-done }
}

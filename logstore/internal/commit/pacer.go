package commit

import (
	"context"
	"sync"

	"kaas/internal/base/vfs"
	"kaas/logstore/internal/policy"
)

// readSlices are read from the volume at a time, in up to readShares reads.
const (
	readSlices = 2
	readShares = 16
)

// ReadBytes is the largest read that commits can bear, or 0 if there are no commits.
func (v *Pipeline) ReadBytes() int64 {
	if !v.committing() {
		return 0
	}
	return readSlices * v.meter.estimate().SliceBytes()
}

// Read runs a read of so many bytes from the volume, once few enough are in flight.
func (v *Pipeline) Read(bytes int64, read func() error) error {
	shares := min(1+bytes*readShares/(readSlices*v.meter.estimate().SliceBytes()), readShares)
	if err := v.reads.Acquire(context.Background(), shares); err != nil {
		return err
	}
	defer v.reads.Release(shares)
	return v.meter.measure(policy.Transfer, bytes, read)
}

// fileWriters files are written out at a time by SyncFile.
const fileWriters = 2

// SyncFile is Datasync for a file whose bytes from..to are new, and that no producer waits for.
// Concurrent calls share a commit of the file system.
func (v *Pipeline) SyncFile(f vfs.File, from, to int64) error {
	if !v.Split || !v.committing() {
		return f.Datasync()
	}
	v.files.enter()
	err := v.writeOutFile(f, from, to)
	v.files.leave()
	if err != nil {
		return err
	}
	return f.Datasync()
}

func (v *Pipeline) writeOutFile(f vfs.File, from, to int64) error {
	v.fileWriters <- struct{}{}
	defer func() { <-v.fileWriters }()
	sliceBytes := v.meter.estimate().SliceBytes()
	for ; from < to; from += sliceBytes {
		bytes := min(sliceBytes, to-from)
		err := v.meter.measure(policy.Transfer, bytes, func() error { return f.WriteOut(from, from+bytes) })
		if err != nil {
			return err
		}
	}
	return nil
}

// barrier lets goroutines leave together, when all that have entered want to.
type barrier struct {
	mu sync.Mutex
	// +checklocks:mu
	inside int
	// +checklocks:mu
	open chan struct{}
}

func (b *barrier) enter() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.inside == 0 {
		b.open = make(chan struct{})
	}
	b.inside++
}

func (b *barrier) leave() {
	b.mu.Lock()
	open := b.open
	b.inside--
	if b.inside == 0 {
		close(open)
	}
	b.mu.Unlock()
	<-open
}

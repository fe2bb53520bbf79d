package vfs

import (
	"bytes"
	"slices"
)

// LeaveUnwritten is LosePages as ext4 has it in Linux 6.12. The blocks that the failed write would
// have added to the file stay zeros on the disk whatever is written to them, until a truncation
// removes them.
func (m *Mem) LeaveUnwritten(name string) {
	m.mu.Lock()
	if n := m.find(name); n != nil {
		d := &n.durable
		if d.unwrittenFrom >= d.unwrittenTo {
			d.unwrittenFrom = blockEnd(int64(len(d.content)))
		}
		d.unwrittenTo = max(d.unwrittenTo, blockEnd(int64(len(d.afterWriteBack()))))
	}
	m.mu.Unlock()
	m.LosePages(name)
}

func blockEnd(size int64) int64 { return (size + DirectAlignment - 1) &^ (DirectAlignment - 1) }

// maskUnwritten leaves of an operation what can reach the disk.
func (d *durableState) maskUnwritten(op fileOp) {
	if op.truncate {
		d.unwrittenTo = min(d.unwrittenTo, blockEnd(op.at))
		return
	}
	from := max(d.unwrittenFrom-op.at, 0)
	to := min(d.unwrittenTo-op.at, int64(len(op.data)))
	if from < to {
		clear(op.data[from:to])
	}
}

func (d *durableState) afterWriteBack() []byte {
	content := slices.Clone(d.content)
	for _, op := range d.fileOps {
		content = op.apply(content, whole)
	}
	return content
}

// readDirect does not see the pages that a failed sync has lost.
func (f *memFile) readDirect(p []byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if d := &f.node.durable; f.m.record && d.lostPages {
		return bytes.NewReader(d.afterWriteBack()).ReadAt(p, off)
	}
	return f.osFile.ReadAt(p, off)
}

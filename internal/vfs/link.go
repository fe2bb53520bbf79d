package vfs

import (
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

func (osFS) Link(from, to string) error {
	err := atBoth(from, to, func(fromDir int, from string, toDir int, to string) error {
		return unix.Linkat(fromDir, from, toDir, to, 0)
	})
	if err != nil {
		return &os.LinkError{Op: "link", Old: from, New: to, Err: err}
	}
	return nil
}

// Revalidate sets the directory's times. A client of a network volume drops what it has cached of a
// directory that it changes itself.
func (osFS) Revalidate(dir string) error {
	err := retryStale(func() error { return unix.UtimesNanoAt(unix.AT_FDCWD, dir, nil, 0) })
	if err != nil {
		return &fs.PathError{Op: "utimensat", Path: dir, Err: err}
	}
	return nil
}

// Link gives a file a second name.
func (m *Mem) Link(from, to string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	node := m.find(from)
	dir, base := m.parent(to)
	switch {
	case node == nil || dir == nil:
		return pathError("link", from, fs.ErrNotExist)
	case node.children != nil:
		return pathError("link", from, unix.EPERM)
	case dir.children[base] != nil:
		return pathError("link", to, fs.ErrExist)
	}
	node.otherNames++
	m.link(dir, base, node)
	return nil
}

// Revalidate has no cache to drop.
func (m *Mem) Revalidate(string) error { return nil }

// Link is one OpLink.
func (f *Faulty) Link(from, to string) error {
	if err := f.before(Op{Kind: OpLink, Name: from}); err != nil {
		return pathError("link", from, err)
	}
	return f.FS.Link(from, to)
}

// dirMove ties together the two halves of a directory's rename into another directory. File systems
// journal them as one step: a directory has exactly one name after a crash.
type dirMove struct{ from, to *memNode }

// pendMove records such a rename. The caller holds mu.
func (m *Mem) pendMove(from, to *memNode, removal, addition dirOp) {
	move := &dirMove{from, to}
	removal.move, addition.move = move, move
	m.pendDir(to, addition)
	m.pendDir(from, removal)
	if m.record {
		m.moves = append(m.moves, move)
	}
}

// through is how many pending changes of dir lead up to and include the move.
func (v *dirMove) through(dir *memNode) int {
	return 1 + slices.IndexFunc(dir.durable.dirOps, func(op dirOp) bool { return op.move == v })
}

// completeMoves raises the numbers of surviving changes until each move survives on both sides or
// on neither. The caller holds mu.
func (m *Mem) completeMoves(surviving map[*memNode]int) {
	for again := true; again; {
		again = false
		for _, v := range m.moves {
			from, to := v.through(v.from), v.through(v.to)
			if (surviving[v.from] >= from) != (surviving[v.to] >= to) {
				surviving[v.from], surviving[v.to] = max(surviving[v.from], from), max(surviving[v.to], to)
				again = true
			}
		}
	}
}

// syncDir makes the changes of dir durable, with the other halves of its moves. The caller holds mu.
func (m *Mem) syncDir(dir *memNode) {
	synced := map[*memNode]int{dir: len(dir.durable.dirOps)}
	m.completeMoves(synced)
	for n, count := range synced {
		n.durable.syncDir(count)
	}
	m.moves = slices.DeleteFunc(m.moves, func(v *dirMove) bool { return v.through(v.from) == 0 })
}

// chooseMoves decides how many changes survive in the directories that have pending moves. The
// caller holds mu.
func (m *Mem) chooseMoves(choose func(int) int) map[*memNode]int {
	surviving := map[*memNode]int{}
	for _, v := range m.moves {
		for _, dir := range []*memNode{v.from, v.to} {
			if _, chosen := surviving[dir]; !chosen {
				surviving[dir] = choose(len(dir.durable.dirOps) + 1)
			}
		}
	}
	m.completeMoves(surviving)
	return surviving
}

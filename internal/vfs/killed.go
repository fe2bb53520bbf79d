package vfs

import (
	"errors"
	"slices"

	"golang.org/x/sys/unix"
)

// CloneCached is what a process leaves that is killed at this moment: all that it wrote, and no
// lock. What was not synced is not synced in the clone either, so a power failure may follow.
func (m *Mem) CloneCached() (*Mem, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.record {
		panic("vfs: CloneCached of a Mem that does not record")
	}
	c := memCopy{into: NewRecording(), nodes: map[*memNode]*memNode{}, moves: map[*dirMove]*dirMove{}}
	c.into.root = c.node(m.root)
	for _, move := range m.moves {
		c.into.moves = append(c.into.moves, c.move(move))
	}
	if c.err != nil {
		return nil, errors.Join(c.err, c.into.Close())
	}
	return c.into, nil
}

// memCopy copies each node and each move once, however many names and operations refer to it.
type memCopy struct {
	into  *Mem
	nodes map[*memNode]*memNode
	moves map[*dirMove]*dirMove
	err   error
}

func (c *memCopy) node(n *memNode) *memNode {
	if n == nil || c.nodes[n] != nil {
		return c.nodes[n]
	}
	made := new(*n)
	made.descriptors, made.unreported = 0, nil // the exit has closed them, and got the error
	c.nodes[n] = made
	made.children = c.entries(n.children)
	d := &made.durable
	d.entries = c.entries(d.entries)
	d.content = slices.Clone(d.content)
	d.fileOps = slices.Clone(d.fileOps)
	d.dirOps = slices.Clone(d.dirOps)
	for i, op := range d.dirOps {
		d.dirOps[i].node = c.node(op.node)
		d.dirOps[i].move = c.move(op.move)
	}
	if n.children == nil && c.err == nil {
		made.fd, c.err = c.file(n.fd)
	}
	return made
}

func (c *memCopy) entries(entries map[string]*memNode) map[string]*memNode {
	if entries == nil {
		return nil
	}
	made := make(map[string]*memNode, len(entries))
	for name, n := range entries {
		made[name] = c.node(n)
	}
	return made
}

func (c *memCopy) move(move *dirMove) *dirMove {
	if move == nil || c.moves[move] != nil {
		return c.moves[move]
	}
	made := new(dirMove)
	c.moves[move] = made
	made.from, made.to = c.node(move.from), c.node(move.to)
	return made
}

func (c *memCopy) file(from int) (int, error) {
	to, err := unix.MemfdCreate("clone", unix.MFD_CLOEXEC)
	if err != nil {
		return -1, err
	}
	c.into.keep(to)
	for at := int64(0); ; {
		n, err := unix.Sendfile(to, from, &at, 1<<30)
		if n <= 0 && err != unix.EINTR {
			return to, err
		}
	}
}

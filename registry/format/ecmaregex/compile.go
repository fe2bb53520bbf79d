package ecmaregex

import "slices"

type op uint8

// The comments say what an instruction does before it goes on to next.
const (
	opMatch     op = iota // ends a program, or the contents of a lookaround
	opCharacter           // reads a character of the class
	opEdge                // fails beside a character of the class, which gives ^ and $
	opBoundary            // fails unless exactly one side has a character of the class
	opSplit               // leaves other as the second choice
	opLook                // fails unless the program at other matches here

	// The automaton has none of these.
	opRun       // reads from least to most characters of the class
	opEnter     // sets the count of a loop, in the register index, to 0
	opLoop      // chooses between another iteration, at other, and next
	opIterate   // counts an iteration, and notes its start in the register after index
	opProgress  // fails if an optional iteration has read nothing
	opCapture   // notes the position in the register index
	opForget    // resets the registers from least to before most
	opReference // reads the text of a group of references[index]

	// Only a tree has this.
	opSequence
)

type instruction struct {
	op op
	// backward is set in a lookbehind, which reads from right to left.
	backward bool
	// Each of these belongs to few ops.
	negated, lazy, folds bool
	index, least, most   int32
	next, other          int32
	class                *class
}

type program struct {
	code  []instruction
	start int32
}

// tooLarge is above the size of any automaton.
const tooLarge = automatonInstructions + 1

// expandedSize bounds the instructions of a node in an automaton, and the work to build them.
func (n *node) expandedSize() int {
	size := 1
	if n.op == opSplit || n.op == opLook {
		size += len(n.parts)
	}
	for _, part := range n.parts {
		size += part.expandedSize()
	}
	switch {
	case n.op != opLoop:
	case n.most == unbounded:
		size *= max(int(n.least), 1)
	default:
		size *= max(int(n.most), 1)
	}
	return min(size, tooLarge)
}

func (n *node) isAnchored() bool {
	switch n.op {
	case opEdge:
		return n.backward && len(n.class.ranges) == 0
	case opSequence, opCapture:
		return len(n.parts) > 0 && n.parts[0].isAnchored()
	case opSplit:
		return !slices.ContainsFunc(n.parts, func(part *node) bool { return !part.isAnchored() })
	}
	return false
}

// compiler builds a program from its end, so that each instruction's successor exists already.
type compiler struct {
	// expands writes repetitions out, for the automaton. Otherwise they count in registers.
	expands bool
	// captures is set if a backreference needs the texts of groups.
	captures  bool
	registers int
	backward  bool
	code      []instruction
}

func (c *compiler) compile(root *node) program {
	start := c.node(root, c.emit(instruction{op: opMatch}, 0))
	return program{slices.Clone(c.code), start}
}

func (c *compiler) emit(in instruction, next int32) int32 {
	in.next = next
	c.code = append(c.code, in)
	return int32(len(c.code) - 1)
}

// node returns the start of a node's instructions.
func (c *compiler) node(n *node, next int32) int32 {
	in := n.instruction
	switch n.op {
	case opSequence:
		for i := range n.parts {
			if !c.backward {
				i = len(n.parts) - 1 - i
			}
			next = c.node(n.parts[i], next)
		}
		return next
	case opSplit:
		start := c.node(n.parts[len(n.parts)-1], next)
		for _, part := range slices.Backward(n.parts[:len(n.parts)-1]) {
			start = c.emit(instruction{op: opSplit, other: start}, c.node(part, next))
		}
		return start
	case opLook:
		outer := c.backward
		c.backward = n.backward
		in.other = c.node(n.parts[0], c.emit(instruction{op: opMatch}, 0))
		c.backward = outer
	case opCapture:
		if !c.captures {
			return c.node(n.parts[0], next)
		}
		end := c.emit(instruction{op: opCapture, index: 2*n.firstGroup + 1}, next)
		return c.emit(instruction{op: opCapture, index: 2 * n.firstGroup}, c.node(n.parts[0], end))
	case opLoop:
		if c.expands {
			return c.expand(n, next)
		}
		return c.loop(n, next)
	case opCharacter, opReference:
		in.backward = c.backward
	}
	return c.emit(in, next)
}

// expand ignores lazy, since the order of the choices does not change whether there is a match.
func (c *compiler) expand(n *node, next int32) int32 {
	start, copies := next, n.least
	if n.most == unbounded {
		start = c.emit(instruction{op: opSplit}, next)
		body := c.node(n.parts[0], start)
		c.code[start].other = body
		if copies > 0 {
			start = body
			copies--
		}
	} else {
		for range n.most - n.least {
			start = c.emit(instruction{op: opSplit, other: c.node(n.parts[0], start)}, next)
		}
	}
	for range copies {
		start = c.node(n.parts[0], start)
	}
	return start
}

func (c *compiler) loop(n *node, next int32) int32 {
	in, body := n.instruction, n.parts[0]
	for body.op == opCapture && !c.captures {
		body = body.parts[0]
	}
	if body.op == opCharacter {
		in.op = opRun
		in.class = body.class
		in.backward = c.backward
		return c.emit(in, next)
	}
	in.index = int32(c.registers)
	c.registers += 2
	choice := c.emit(in, next)
	start := c.node(body, c.emit(instruction{op: opProgress, index: in.index}, choice))
	if c.captures && n.firstGroup < n.endGroup {
		start = c.emit(instruction{op: opForget, least: 2 * n.firstGroup, most: 2 * n.endGroup}, start)
	}
	in.op = opIterate
	start = c.emit(in, start)
	c.code[choice].other = start
	return c.emit(instruction{op: opEnter, index: in.index}, choice)
}

package ecmaregex

import (
	"slices"
	"unicode"
)

// unset is in the registers of a group that has no text.
const unset = -1

// frame is an entry of the stack, which is unwound when a path fails.
type frame struct {
	kind frameKind
	// A frame that restores a register has its index and its value in pc and at.
	pc, at int32
	// spare is the number of characters that a run can still give back, or take if it is lazy.
	spare int32
}

type frameKind uint8

const (
	resumes frameKind = iota
	changesRun
	restores
)

func (m *Matcher) searchByBacktracking() bool {
	p := m.pattern
	m.overflow = false
	m.stack = m.stack[:0]
	m.work -= p.registers / 8
	m.registers = slices.Grow(m.registers[:0], p.registers)[:p.registers]
	for i := range m.registers {
		m.registers[i] = unset
	}
	// A path that fails restores the registers.
	for at := 0; !m.backtrack(p.backtracking.start, at); _, at = m.read(at, false) {
		if p.anchored || at == len(m.text) || m.work < 0 || m.overflow {
			return false
		}
	}
	return true
}

func (m *Matcher) push(f frame) {
	if len(m.stack) == m.maxFrames {
		m.overflow = true
		return
	}
	if len(m.stack) == cap(m.stack) { // append would grow in small steps, and beyond the limit
		m.stack = append(make([]frame, 0, min(max(4*len(m.stack), 64), m.maxFrames)), m.stack...)
	}
	m.stack = append(m.stack, f)
}

func (m *Matcher) set(register int32, value int) {
	if old := m.registers[register]; old != int32(value) {
		m.push(frame{kind: restores, pc: register, at: old})
		m.registers[register] = int32(value)
	}
}

// backtrack tries the paths from an instruction in the order that ECMA-262 gives. An instruction that
// fails sets at to -1.
func (m *Matcher) backtrack(pc int32, at int) bool {
	code, base := m.pattern.backtracking.code, len(m.stack)
	for m.work--; m.work >= 0 && !m.overflow; m.work-- {
		current := pc
		in := &code[current]
		pc = in.next
		switch in.op {
		case opMatch:
			m.dropChoices(base)
			return true
		case opCharacter:
			at = m.take(in.class, at, in.backward)
		case opEdge, opBoundary:
			if !m.holds(in, at) {
				at = -1
			}
		case opSplit:
			m.push(frame{pc: in.other, at: int32(at)})
		case opLook:
			if m.backtrack(in.other, at) == in.negated {
				at = -1
			}
		case opRun:
			at = m.run(in, current, at)
		case opEnter:
			m.set(in.index, 0)
		case opLoop:
			pc = m.choose(in, at)
		case opIterate:
			m.iterate(in, at)
		case opProgress:
			if int(m.registers[in.index+1]) == at {
				at = -1
			}
		case opCapture:
			m.set(in.index, at)
		case opForget:
			m.work -= int(in.most-in.least) / 2
			for register := in.least; register < in.most; register++ {
				m.set(register, unset)
			}
		case opReference:
			at = m.readGroups(in, at)
		}
		for at < 0 {
			if len(m.stack) == base {
				return false
			}
			pc, at = m.pop()
		}
	}
	return false
}

// pop returns where to go on. The position is -1 if the top frame has no further choice.
func (m *Matcher) pop() (pc int32, at int) {
	f := m.stack[len(m.stack)-1]
	m.stack = m.stack[:len(m.stack)-1]
	m.work--
	switch f.kind {
	case resumes:
		return f.pc, int(f.at)
	case restores:
		m.registers[f.pc] = f.at
		return 0, -1
	}
	in := &m.pattern.backtracking.code[f.pc]
	if in.lazy {
		at = m.take(in.class, int(f.at), in.backward)
	} else {
		_, at = m.read(int(f.at), !in.backward)
	}
	if at >= 0 && f.spare > 1 {
		m.push(frame{changesRun, f.pc, int32(at), f.spare - 1})
	}
	return in.next, at
}

// dropChoices ends a lookaround, which is never entered again by backtracking. The texts of its groups
// stay, so the frames that restore them must stay too.
func (m *Matcher) dropChoices(base int) {
	m.work -= (len(m.stack) - base) / 4
	kept := slices.DeleteFunc(m.stack[base:], func(f frame) bool {
		return f.kind != restores || int(f.pc) >= m.pattern.captureRegisters
	})
	m.stack = m.stack[:base+len(kept)]
}

// run needs only one frame, however many characters it reads.
func (m *Matcher) run(in *instruction, pc int32, at int) int {
	wanted, count := in.most, int32(0)
	if in.lazy {
		wanted = in.least
	}
	for ; count < wanted && m.work >= 0; count++ {
		beyond := m.take(in.class, at, in.backward)
		if beyond < 0 {
			break
		}
		at = beyond
		m.work--
	}
	spare := count - in.least
	if spare < 0 {
		return -1
	}
	if in.lazy {
		spare = in.most - in.least
	}
	if spare > 0 {
		m.push(frame{changesRun, pc, int32(at), spare})
	}
	return at
}

// choose returns the instruction that follows an opLoop.
func (m *Matcher) choose(in *instruction, at int) int32 {
	first, second := in.other, in.next
	switch count := m.registers[in.index]; {
	case count < in.least:
		return first
	case count == in.most:
		return second
	case in.lazy:
		first, second = second, first
	}
	m.push(frame{pc: second, at: int32(at)})
	return first
}

func (m *Matcher) iterate(in *instruction, at int) {
	count := m.registers[in.index]
	if count < in.least {
		at = unset // a required iteration may be empty
	}
	m.set(in.index+1, at)
	if count < in.least || in.most != unbounded {
		m.set(in.index, int(count)+1)
	}
}

// readGroups returns the position beyond a backreference, or -1. A group without a text matches anywhere.
func (m *Matcher) readGroups(in *instruction, at int) int {
	groups := m.pattern.references[in.index]
	m.work -= len(groups) / 2
	for _, group := range groups {
		// In a lookbehind, a group is entered at its right end.
		a, b := int(m.registers[2*group]), int(m.registers[2*group+1])
		if a == unset || b == unset {
			continue
		}
		from, to := min(a, b), max(a, b)
		if in.backward {
			from, to = to, from
		}
		for from != to {
			var want rune
			want, from = m.read(from, in.backward)
			got, beyond := m.read(at, in.backward)
			m.work--
			if beyond == at || got != want && !(in.folds && m.isOtherCase(got, want)) {
				return -1
			}
			at = beyond
		}
		break
	}
	return at
}

func (m *Matcher) isOtherCase(a, b rune) bool {
	other := unicode.SimpleFold(a)
	for ; other != a && other != b; other = unicode.SimpleFold(other) {
		m.work -= 2
	}
	m.work -= 2
	return other == b
}

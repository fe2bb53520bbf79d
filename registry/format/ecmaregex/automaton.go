package ecmaregex

// threads has the instructions that are due in the current round, and those for the next one.
type threads struct{ pending, next []int32 }

func (m *Matcher) searchByAutomaton() bool {
	automaton := &m.pattern.automaton
	if len(m.visited) < len(automaton.code) {
		m.visited = make([]uint64, len(automaton.code))
	}
	return m.simulate(automaton.start, 0, !m.pattern.anchored, 0)
}

// simulate follows all paths through the automaton at once. There is a round for each position, in which
// each instruction runs at most once. With searches, a further path begins in each round.
//
// The contents of a lookaround are simulated by themselves, one level deeper. They share no instruction
// with the rest, so one list of visits serves all levels.
func (m *Matcher) simulate(start int32, at int, searches bool, level int) (found bool) {
	if level == len(m.threads) {
		m.threads = append(m.threads, threads{})
	}
	code := m.pattern.automaton.code
	pending, next := append(m.threads[level].pending[:0], start), m.threads[level].next[:0]
	for len(pending) > 0 && !found && m.work >= 0 {
		m.rounds++
		round, beyond := m.rounds, -1
		m.work--
		for len(pending) > 0 && !found && m.work >= 0 {
			pc := pending[len(pending)-1]
			pending = pending[:len(pending)-1]
			if m.visited[pc] == round {
				continue
			}
			m.visited[pc] = round
			m.work--
			switch in := &code[pc]; in.op {
			case opMatch:
				found = true
			case opSplit:
				pending = append(pending, in.other, in.next)
			case opCharacter:
				if after := m.take(in.class, at, in.backward); after >= 0 {
					beyond = after
					next = append(next, in.next)
				}
			case opLook:
				if m.simulate(in.other, at, false, level+1) != in.negated {
					pending = append(pending, in.next)
				}
			default:
				if m.holds(in, at) {
					pending = append(pending, in.next)
				}
			}
		}
		if searches && at < len(m.text) {
			_, beyond = m.read(at, false)
			next = append(next, start)
		}
		at = beyond
		pending, next = next, pending
	}
	m.threads[level] = threads{pending, next}
	return found
}

package coord

import (
	"maps"
	"slices"
)

// answers are the events that have reached the machine and are not answered yet. After a panic the
// machine cannot be trusted to know them: it may have lost a request, or still hold an answered one.
type answers struct {
	// running is Event.Refused of the event that runs, until Once takes it over.
	running func(error)
	open    map[uint64]func(error)
	last    uint64
}

// Once wraps the function through which the machine answers the running event. If the shard fails
// before done has returned, the event is refused instead, so sending must be the last thing that
// done does. An event needs no Once if answering is the last thing that its Run does.
func Once[A any](t *Turn, done func(A)) func(A) {
	answers := &t.core.answers
	number := answers.expect()
	return func(a A) {
		if _, open := answers.open[number]; open {
			done(a)
			delete(answers.open, number)
		}
	}
}

// Once2 is Once for an answer of two values.
func Once2[A, B any](t *Turn, done func(A, B)) func(A, B) {
	answers := &t.core.answers
	number := answers.expect()
	return func(a A, b B) {
		if _, open := answers.open[number]; open {
			done(a, b)
			delete(answers.open, number)
		}
	}
}

func (a *answers) expect() uint64 {
	if a.open == nil {
		a.open = map[uint64]func(error){}
	}
	a.last++
	a.open[a.last] = a.running
	a.running = nil
	return a.last
}

// takeAll returns Event.Refused of each unanswered event, oldest first.
func (a *answers) takeAll() []func(error) {
	var all []func(error)
	for _, number := range slices.Sorted(maps.Keys(a.open)) {
		all = append(all, a.open[number])
	}
	all = append(all, a.running)
	a.open, a.running = nil, nil
	return slices.DeleteFunc(all, func(refused func(error)) bool { return refused == nil })
}

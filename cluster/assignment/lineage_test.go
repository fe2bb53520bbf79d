package assignment

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"kaas/meta"
)

// sameState ignores by which Changes the states came about.
func sameState(a, b *State) bool {
	x, y := *a, *b
	x.lineage, y.lineage = nil, nil
	return reflect.DeepEqual(x, y)
}

func TestChangedTopicsAndIndexAgreeWithAFullPass(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	states := []*State{NewState("c")}
	recent := func(n int) *State { return states[len(states)-1-random.IntN(min(n, len(states)))] }
	var index Index
	for step := range 2000 {
		c := NewChange(recent(2)) // some are siblings, as after a conflict
		for range random.IntN(4) {
			switch id := (meta.UUID{byte(random.IntN(40))}); random.IntN(3) {
			case 0:
				c.PutTopic(&Topic{ID: id, Name: fmt.Sprint(random.IntN(15))})
			case 1:
				c.RemoveTopic(id)
			default:
				if topic := c.EditTopic(id); topic != nil {
					topic.Removal = &Removal{}
				}
			}
		}
		states = append(states, c.State)
		a, b, name := recent(4*lineageChanges), recent(10), fmt.Sprint(random.IntN(15))
		want, got := map[meta.UUID]int{}, map[meta.UUID]int{}
		for i := range 40 {
			if id := (meta.UUID{byte(i)}); a.Topics[id] != b.Topics[id] {
				want[id] = 1
			}
		}
		for id := range ChangedTopics(a, b) {
			got[id]++
		}
		if !maps.Equal(got, want) {
			t.Fatalf("step %d: the changed topics are %v, want %v", step, got, want)
		}
		expect := func(found []*Topic, belongs func(*Topic) bool) {
			others := slices.DeleteFunc(slices.Collect(maps.Values(a.Topics)), belongs)
			wrong := slices.ContainsFunc(found, func(topic *Topic) bool { return a.Topics[topic.ID] != topic || !belongs(topic) })
			if wrong || len(found)+len(others) != len(a.Topics) {
				t.Fatalf("step %d: the index has %v", step, found)
			}
		}
		expect(index.Named(a, name), func(topic *Topic) bool { return topic.Name == name })
		expect(index.Removed(a), func(topic *Topic) bool { return topic.Removal != nil })
	}
}

func TestReaderOfTheLogComparesOnlyTouchedTopics(t *testing.T) {
	t.Parallel()
	a, b := newLog(t)
	writer, reader := openLog(t, a), openLog(t, b)
	put := func(first, n int) *State {
		update(t, writer, 1, func(c *Change) error {
			for i := first; i < first+n; i++ {
				c.PutTopic(&Topic{ID: meta.UUID{byte(i)}, Name: fmt.Sprint(i), Phase: Active})
			}
			return nil
		})
		return update(t, reader, 1, nil)
	}
	before := put(1, 200)
	if ids, related := touchedBetween(before, put(201, 1)); !related || len(ids) != 1 {
		t.Errorf("related: %v, with %d touched topics", related, len(ids))
	}
}

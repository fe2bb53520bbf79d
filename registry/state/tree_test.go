package state

import (
	"cmp"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"kaas/internal/testkit/testutil"
)

type key struct {
	text   string
	number int32
}

func (k key) compare(other key) int {
	return cmp.Or(strings.Compare(k.text, other.text), cmp.Compare(k.number, other.number))
}

func TestTreeKeepsItsSnapshots(t *testing.T) {
	random := testutil.Rand(t)
	type snapshot struct {
		table table[int]
		model map[key]int
	}
	texts := []string{"", "a", "ab", "abc", "ac", "b", "b\x00", "long prefix a", "long prefix b"}
	current, o := snapshot{model: map[key]int{}}, new(owner)
	var snapshots []snapshot
	for step := range 20_000 {
		k := key{texts[random.IntN(len(texts))], 0}
		k.number = random.Int32N(1 + 10*int32(len(k.text))) // rows of one entry, and of several nodes
		if random.IntN(5) < 2 {
			current.table.remove(o, k.text, k.number)
			delete(current.model, k)
		} else {
			current.table.put(o, k.text, k.number, step)
			current.model[k] = step
		}
		if random.IntN(200) == 0 {
			snapshots, o = append(snapshots, snapshot{current.table, maps.Clone(current.model)}), new(owner)
		}
	}
	for _, s := range snapshots {
		keys := slices.SortedFunc(maps.Keys(s.model), key.compare)
		for _, prefix := range append(texts, "aa", "c") {
			var want []int
			for _, k := range keys {
				if got := s.table.row(k.text).get(k.number); got != s.model[k] {
					t.Fatalf("%v has %d, want %d", k, got, s.model[k])
				}
				if strings.HasPrefix(k.text, prefix) {
					want = append(want, s.model[k])
				}
			}
			if got := slices.Collect(s.table.withPrefix(prefix)); !slices.Equal(got, want) {
				t.Fatalf("the prefix %q yields %v, want %v", prefix, got, want)
			}
		}
	}
}

// The image counts a deleted schema as free, so no node may keep a pointer to it.
func TestTreeKeepsNoRemovedValue(t *testing.T) {
	var values tree[int, *[64]byte]
	var removed []weak.Pointer[[64]byte]
	o := new(owner)
	for i := range 1000 {
		values.put(o, i, new([64]byte))
	}
	for i := 0; i < 1000; i += 17 {
		removed = append(removed, weak.Make(values.get(i)))
		values.remove(new(owner), i)
	}
	runtime.GC()
	for i, pointer := range removed {
		if pointer.Value() != nil {
			t.Errorf("the value of %d is still in memory", 17*i)
		}
	}
	runtime.KeepAlive(values)
}

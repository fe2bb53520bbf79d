package coord

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestIndexAgreesWithAModel(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	var index Index[int, int]
	var added [][2]int
	for step := range 5000 {
		if len(added) == 0 || random.IntN(5000) > step {
			pair := [2]int{random.IntN(8), random.IntN(60)}
			index.Add(pair[0], pair[1])
			added = append(added, pair)
		} else {
			at := random.IntN(len(added))
			index.Remove(added[at][0], added[at][1])
			added = slices.Delete(added, at, at+1)
		}
		key, values := random.IntN(8), map[int]bool{}
		for _, pair := range added {
			if pair[0] == key {
				values[pair[1]] = true
			}
		}
		got, want := slices.Sorted(index.Values(key)), slices.Sorted(maps.Keys(values))
		if listed := slices.Contains(slices.Collect(index.Keys()), key); !slices.Equal(got, want) || listed != (len(want) > 0) {
			t.Fatalf("step %d: key %d (listed: %v) has %v, want %v", step, key, listed, got, want)
		}
	}
}

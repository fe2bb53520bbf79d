package cowmap

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestEverySnapshotKeepsItsContent(t *testing.T) {
	t.Parallel()
	const keys = 3 * alwaysMergedBelow
	random := rand.New(rand.NewPCG(1, 2))
	snapshots, models, layered := []Map[string, int]{{}}, []map[string]int{{}}, 0
	for step := range 600 {
		draft, model := snapshots[step].Edit(), maps.Clone(models[step])
		for i := range 1 + random.IntN(5) {
			key, value := fmt.Sprint(random.IntN(keys)), 10*step+i
			if random.IntN(4) == 0 {
				draft.Set(key, nil)
				delete(model, key)
			} else {
				draft.Set(key, &value)
				model[key] = value
			}
		}
		snapshots, models = append(snapshots, draft.Snapshot()), append(models, model)
	}
	for step, m := range snapshots {
		layered += min(len(m.recent), 1)
		if len(m.recent)*len(m.recent) > len(m.base) {
			t.Fatalf("step %d: %d recent entries over %d", step, len(m.recent), len(m.base))
		}
		for i := range keys {
			key := fmt.Sprint(i)
			want, there := models[step][key]
			if got := m.Get(key); there != (got != nil) || there && *got != want || GetBytes(&m, []byte(key)) != got {
				t.Fatalf("step %d, key %s: got %v, want %d, %t", step, key, got, want, there)
			}
		}
		var values []int
		for v := range m.Values() {
			values = append(values, *v)
		}
		if slices.Sort(values); !slices.Equal(values, slices.Sorted(maps.Values(models[step]))) {
			t.Fatalf("step %d: values %v", step, values)
		}
	}
	if layered < len(snapshots)/2 {
		t.Errorf("only %d snapshots share their base", layered)
	}
}

func TestGetBytesDoesNotAllocate(t *testing.T) {
	key := []byte(strings.Repeat("k", 200))
	draft := new(Map[string, int]).Edit()
	draft.Set("other", new(1))
	if n := testing.AllocsPerRun(10, func() { GetBytes(&draft.Map, key) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

package group

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestPartitionOffsetsBehaveLikeAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, partitions := range []int32{3, scannedOffsets, 2 * scannedOffsets, 200} {
		var stored partitionOffsets
		model := map[int32]int64{}
		for step := range int64(5000) {
			partition := random.Int32N(partitions)
			want, has := model[partition]
			if o := stored.find(partition); (o != nil) != has || has && o.offset != want {
				t.Fatalf("step %d: partition %d has %v, want %d", step, partition, o, want)
			}
			if has {
				stored.removeAt(stored.position(partition))
				delete(model, partition)
			} else {
				stored.add(offset{partition: partition, offset: step})
				model[partition] = step
			}
			switch random.IntN(50) {
			case 0:
				stored.shrinkSparse()
				if len(stored.values) < cap(stored.values)*2/3 {
					t.Fatalf("step %d: %d offsets keep room for %d", step, len(stored.values), cap(stored.values))
				}
			case 1:
				same := func(o offset, partition int32) bool { return o.partition == partition }
				if !slices.EqualFunc(stored.sorted(), slices.Sorted(maps.Keys(model)), same) {
					t.Fatalf("step %d: sorted gives %v", step, stored.sorted())
				}
			}
		}
	}
}

func TestFetchingAllOffsetsAllocatesNothingForEach(t *testing.T) {
	w := newBudgetWorld(t, 1<<30)
	w.want(w.commit("g", 0, 200, 0), 0)
	w.run(func(m *Machine, turn *coord.Turn) {
		n := testing.AllocsPerRun(10, func() {
			m.OffsetFetch(turn, &kmsg.OffsetFetchRequestGroup{Group: "g"}, false, func(*kmsg.OffsetFetchResponseGroup) {})
		})
		if n > 12 {
			t.Errorf("200 offsets take %v allocations", n)
		}
	})
}

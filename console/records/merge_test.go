package records

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// The readers keep only even keys, as a search does.
func TestItemsComeInOrder(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var m Merger[int64]
		var want, got []int64
		unread := make([][]int64, 1+random.IntN(5))
		for i := range unread {
			m.Add()
			for key := random.Int64N(20); key < 50; key += random.Int64N(9) {
				if unread[i] = append(unread[i], key); key%2 == 0 {
					want = append(want, key)
				}
			}
		}
		for {
			if key, ok := m.Next(); ok {
				got = append(got, key)
				continue
			}
			s := m.Waiting()
			if s == nil {
				break
			}
			chunk := unread[s.ID][:min(len(unread[s.ID]), 1+random.IntN(4))]
			for _, key := range chunk {
				if key%2 == 0 {
					m.Push(s, key, key)
				}
				m.Advance(s, key)
			}
			if unread[s.ID] = unread[s.ID][len(chunk):]; len(unread[s.ID]) == 0 {
				m.Finish(s)
			}
		}
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}

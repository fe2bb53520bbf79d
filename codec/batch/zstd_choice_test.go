package batch

import (
	"bytes"
	"fmt"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestZstdChoiceFollowsTheSmallerResult(t *testing.T) {
	t.Parallel()
	random := testutil.Rand(t)
	var ids, words Builder
	vocabulary := make([]string, 500)
	for i := range vocabulary {
		vocabulary[i] = fmt.Sprintf("%c%c%c%c ", 'A'+random.IntN(58), 'A'+random.IntN(58), 'A'+random.IntN(58), 'A'+random.IntN(58))
	}
	for range 300 {
		ids.Append(0, nil, fmt.Appendf(nil, `{"order":%d,"trace":"%016x%016x"}`, random.IntN(1e9), random.Uint64(), random.Uint64()))
		var text []byte
		for range 20 {
			text = append(text, vocabulary[random.IntN(len(vocabulary))]...)
		}
		words.Append(0, nil, text)
	}
	var choice ZstdChoice
	for _, c := range []struct {
		name             string
		records          *Builder
		level, wantLevel int
	}{
		{"ids", &ids, 3, zstdFastestLevel},
		{"ids at a higher level", &ids, 6, 6},
		{"words after ids", &words, 3, 3},
	} {
		sent, err := c.records.Build(nil)
		testutil.Must(t, err)
		want, err := View(sent).Rewrite(nil, Rewrite{Encoding: Encoding{Zstd, c.wantLevel}})
		testutil.Must(t, err)
		var got []byte
		for range 2 * zstdTrialBatches {
			got, err = View(sent).Rewrite(got[:0], Rewrite{Encoding: Encoding{Zstd, c.level}, Choice: &choice})
			testutil.Must(t, err)
			if !bytes.Equal(plainRecords(t, got), sent[HeaderBytes:]) {
				t.Fatalf("%s: other records", c.name)
			}
		}
		if !bytes.Equal(got, want) {
			t.Errorf("%s: %d bytes, want the %d of level %d", c.name, len(got), len(want), c.wantLevel)
		}
	}
}

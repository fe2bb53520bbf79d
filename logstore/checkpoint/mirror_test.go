package checkpoint

import (
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// The file in testdata is version 1, and must stay readable.
func TestMirrorFileOfVersion1(t *testing.T) {
	t.Parallel()
	content, err := os.ReadFile("testdata/kaas-mirror-1")
	testutil.Must(t, err)
	want := &Mirror{
		Phase: MirrorPromoted, SourceCluster: "source", SourceTopicID: "CQAAAAAAAAAAAAAAAAAAAA",
		ServingEpoch: 220_000_000, CaughtUpMs: 1_700_000_000_000, Stopped: "why\nnot", SkippedTo: 5, SkippedOffsets: 2,
		PromotedAt: 10, WritableAt: 11, Aborted: []OpenTransaction{{ProducerID: 7, FirstOffset: 8}},
	}
	if got, err := DecodeMirror(content); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v", got, err)
	}
	for i := range content {
		flipped := slices.Clone(content)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, content[:i]} {
			if _, err := DecodeMirror(damaged); !errors.Is(err, ErrDamaged) {
				t.Fatalf("%q: %v", damaged, err)
			}
		}
	}
	if _, err := DecodeMirror(sealMirror([]byte("2\n{}"))); err == nil || !strings.Contains(err.Error(), "later release") {
		t.Errorf("a later version: %v", err)
	}
}

func TestPromotionIsRepeatedForAShorterLog(t *testing.T) {
	t.Parallel()
	m := &Mirror{Phase: MirrorPromoted, PromotedAt: 10, WritableAt: 12}
	for end, want := range map[int64]Mirror{
		12: *m,
		11: {Phase: MirrorPromoting, PromotedAt: 10},
		7:  {Phase: MirrorPromoting, PromotedAt: 7},
	} {
		if got := m.ForLogEnd(end); !reflect.DeepEqual(*got, want) {
			t.Errorf("end %d: got %+v, want %+v", end, got, want)
		}
	}
}

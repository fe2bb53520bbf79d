package listtext

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestFoldAndRestoreGiveTheNextList(t *testing.T) {
	t.Parallel()
	random := testutil.Rand(t)
	item := func() string { return []string{`1`, `11`, `"a,b"`, `{"l":[1,1]}`, `[1]`}[random.IntN(5)] }
	textOf := func(items []string) string { return `{"a":[0],"l":[` + strings.Join(items, ",") + `],"z":1}` }
	folds := 0
	for range 5000 {
		var items []string
		for range random.IntN(16) {
			items = append(items, item())
		}
		from := random.IntN(len(items) + 1)
		to := min(from+random.IntN(3), len(items))
		want := slices.Concat(items[:from], []string{item(), item()}[:random.IntN(3)], items[to:])
		before, next := JSON(textOf(items), "l"), JSON(textOf(want), "l")
		if len(items) > 0 && len(want) > 0 {
			if from, to, ok := RemovedJSON(before, next.Text); ok && !slices.Equal(before.StartsWithout(from, to), next.Starts) {
				t.Fatalf("%s is not %s without the items from %d to %d", next.Text, before.Text, from, to)
			}
			if added, ok := AppendedJSON(before, next.Text); ok && textOf(append(slices.Clip(items), added)) != next.Text {
				t.Fatalf("%s is not %s with %s", next.Text, before.Text, added)
			}
		}
		fold, folded, ok := FoldJSON(before, next.Text, "l")
		if !ok {
			continue
		}
		folds++
		var short []string
		for i := range folded.Len() {
			short = append(short, folded.Text[folded.Starts[i]:folded.Starts[i+1]-1])
		}
		if !reflect.DeepEqual(fold.Restore(before, folded), next) || !slices.Equal(RestoreItems(fold, items, short), want) {
			t.Fatalf("from %s to %s by %s", before.Text, next.Text, folded.Text)
		}
	}
	if folds < 2500 {
		t.Errorf("only %d lists were folded", folds)
	}
}

func TestItemsThatMovedToAnotherListAreNotFolded(t *testing.T) {
	t.Parallel()
	before := JSON(`{"l":[1,2,3,4,5,6,7,8]}`, "l")
	if _, folded, ok := FoldJSON(before, `{"l":[0,0],"m":[1,2,3,4,5,6,7,8]}`, "l"); ok {
		t.Errorf("folded to %s", folded.Text)
	}
}

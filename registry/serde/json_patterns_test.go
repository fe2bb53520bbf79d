package serde

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// Go's engine would take 3 MB for each of these patterns.
func TestManyCountedRepetitionsTakeBoundedMemory(t *testing.T) {
	before := testutil.LiveHeapBytes()
	v := &jsonValidator{}
	var patterns []interface{ MatchString(string) bool }
	for i := range 200 {
		pattern, err := v.compilePattern(fmt.Sprintf("^%d", i) + strings.Repeat("(a{1,30}){1,30}", 20))
		testutil.Must(t, err)
		patterns = append(patterns, pattern)
	}
	if grown := testutil.LiveHeapBytes() - before; grown > 64<<20 {
		t.Errorf("the patterns take %d bytes", grown)
	}
	for _, i := range []int{0, 199} {
		if patterns[i].MatchString(fmt.Sprint(i, "b")) || v.undecided != nil {
			t.Errorf("pattern %d matches a wrong text, or fails: %v", i, v.undecided)
		}
	}
	runtime.KeepAlive(patterns)
}

package main

import (
	"errors"
	"strings"
	"testing"
)

func TestErrorNamesALongArgument(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 32_768)
	got := withLongArgument(errors.New("cannot describe "+long), []string{"groups", "describe", long})
	if !strings.HasPrefix(got, "argument 3 has 32768 bytes") || len(got) > 300 {
		t.Errorf("%.400s", got)
	}
	if got := withLongArgument(errors.New("refused"), []string{long[1:]}); got != "refused" {
		t.Errorf("with an argument at the limit: %.400s", got)
	}
}

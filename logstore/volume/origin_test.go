package volume

import (
	"testing"

	"kaas/internal/vfs"
)

func TestOriginFormat(t *testing.T) {
	copied, err := FindCopy(vfs.OS, "testdata")
	if err != nil || copied == nil || copied.StartedMs != 1772323200000 {
		t.Errorf("got %+v, %v; want a copy", copied, err)
	}
}

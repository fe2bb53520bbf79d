package s3store

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

func TestListingEndsAtItsMemory(t *testing.T) {
	var pages atomic.Int64
	s := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		page := pages.Add(1)
		fmt.Fprintf(w, "<ListBucketResult><IsTruncated>%t</IsTruncated>"+
			"<NextContinuationToken>%d</NextContinuationToken>%s</ListBucketResult>",
			page < 10, page, strings.Repeat("<Contents><Key>p/packs/1</Key></Contents>", 1000))
	})
	s.limits.MemoryBytes = 1 << 20
	found, err := s.List(t.Context(), "packs/", "")
	if found != nil || err == nil || !strings.Contains(err.Error(), "memory limit") || pages.Load() != 2 {
		t.Errorf("%d objects after %d pages: %v", len(found), pages.Load(), err)
	}
}

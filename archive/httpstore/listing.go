package httpstore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"kaas/internal/objstore"
)

// Listing collects the result of a List from pages, which may have other objects too.
type Listing struct {
	URL           objstore.URL
	Prefix, After string
	Limits        Limits

	found []objstore.Object
}

// Add takes an object by its whole name in the bucket. It fails before the listing could get the
// broker killed for its memory.
func (l *Listing) Add(name string, sizeBytes int64, modified time.Time) error {
	key, ok := strings.CutPrefix(name, l.URL.Prefix)
	if !ok || !strings.HasPrefix(key, l.Prefix) || key <= l.After {
		return nil
	}
	most := objstore.MostListed(l.Limits.MemoryBytes)
	if l.Limits.MemoryBytes > 0 && int64(len(l.found)) >= most {
		return fmt.Errorf("%s: %q has more than the %d objects that the broker's memory limit "+
			"lets it list; raise that limit", l.URL, l.Prefix, most)
	}
	l.found = append(l.found, objstore.Object{Key: key, SizeBytes: sizeBytes, Modified: modified})
	return nil
}

// Sorted returns the objects by key. SeaweedFS and Azure's hierarchical namespace sort by directory.
func (l *Listing) Sorted() []objstore.Object {
	slices.SortFunc(l.found, func(a, b objstore.Object) int { return cmp.Compare(a.Key, b.Key) })
	return l.found
}

// Truncated returns the error for a page that does not lead to the next one.
func (l *Listing) Truncated() error {
	return fmt.Errorf("%s: the server's listing of %q is truncated and cannot be continued", l.URL, l.Prefix)
}

package azurestore

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"kaas/internal/testkit/testutil"
)

func entry(name, resourceType string) string {
	return "<Blob><Name>" + name + "</Name><Properties><Content-Length>0</Content-Length>" +
		"<Last-Modified>Thu, 01 Jan 2026 00:00:00 GMT</Last-Modified>" +
		"<ResourceType>" + resourceType + "</ResourceType></Properties></Blob>"
}

func listing(marker string, entries ...string) string {
	return "<EnumerationResults><Blobs>" + strings.Join(entries, "") + "</Blobs>" +
		"<NextMarker>" + marker + "</NextMarker></EnumerationResults>"
}

func wantKeys(t *testing.T, s *store, after string, want ...string) {
	t.Helper()
	objects, err := s.List(t.Context(), "m/", after)
	testutil.Must(t, err)
	var got []string
	for _, o := range objects {
		got = append(got, o.Key)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %.300s, want %v", fmt.Sprint(got), want)
	}
}

func numbered(i int) string { return fmt.Sprintf("m/%06d", i) }

// lister serves numbered blobs, and counts what it sends.
type lister struct {
	blobs             int
	hasStartFrom      bool
	markerPrefix      string // makes a marker differ from a name
	requests, entries atomic.Int64
}

func (l *lister) serve(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	after, isOwn := strings.CutPrefix(query.Get("marker"), l.markerPrefix)
	most, err := strconv.Atoi(query.Get("maxresults"))
	if err != nil || query.Has("marker") && !isOwn {
		refuse(400, "InvalidQueryParameterValue")(w, r)
		return
	}
	var entries []string
	var marker string
	for i := range l.blobs {
		name := "p/" + numbered(i)
		if name <= after || l.hasStartFrom && name < query.Get("startFrom") {
			continue
		}
		entries = append(entries, entry(name, "file"))
		if len(entries) == most {
			marker = l.markerPrefix + name
			break
		}
	}
	l.requests.Add(1)
	l.entries.Add(int64(len(entries)))
	fmt.Fprint(w, listing(marker, entries...))
}

func TestCostOfAListingAfterAKey(t *testing.T) {
	for name, c := range map[string]struct {
		server            *lister
		requests, entries int64
	}{
		"Azure, small":         {&lister{blobs: 10, hasStartFrom: true, markerPrefix: "2!"}, 1, 3},
		"Azure, large":         {&lister{blobs: 100_000, hasStartFrom: true, markerPrefix: "2!"}, 1, 3},
		"older Azurite, small": {&lister{blobs: 2500}, 2, 1002},
		"older Azurite, large": {&lister{blobs: 100_000}, 2, 1002},
		"no way to skip":       {&lister{blobs: 2500, markerPrefix: "2!"}, 3, 2500},
	} {
		n := c.server.blobs
		wantKeys(t, serve(t, c.server.serve), numbered(n-3), numbered(n-2), numbered(n-1))
		requests, entries := c.server.requests.Load(), c.server.entries.Load()
		if requests != c.requests || entries != c.entries {
			t.Errorf("%s: %d requests and %d entries, want %d and %d", name, requests, entries, c.requests, c.entries)
		}
	}
}

func TestEmptyPagesAndAHierarchicalNamespace(t *testing.T) {
	pages := map[string]string{
		"":  listing("1"),
		"1": listing("2", entry("p/m/a", "directory"), entry("p/m/a/1", "file")),
		"2": listing("3"),
		"3": listing("", entry("p/m/a-b", "file")),
	}
	s := serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, pages[r.URL.Query().Get("marker")]) })
	wantKeys(t, s, "", "m/a-b", "m/a/1")
}

func TestRepeatedMarkerEndsAListing(t *testing.T) {
	_, err := serve(t, answer(listing("same"))).List(t.Context(), "m/", "")
	if err == nil || !strings.Contains(err.Error(), "cannot be continued") {
		t.Errorf("got %v", err)
	}
}

func TestListingEndsAtItsMemory(t *testing.T) {
	server := &lister{blobs: 10_000}
	s := serve(t, server.serve)
	s.limits.MemoryBytes = 1 << 20
	found, err := s.List(t.Context(), "m/", "")
	if found != nil || !strings.Contains(fmt.Sprint(err), "memory limit") || server.requests.Load() != 2 {
		t.Errorf("%d objects after %d pages: %v", len(found), server.requests.Load(), err)
	}
}

package state_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry"
	"kaas/registry/state"
)

func numberedSchema(n int) string {
	return fmt.Sprintf(`{"type":"record","name":"R","doc":"%d","fields":[{"name":"a","type":"int"}]}`, n)
}

// shape says in which subject and version the schema with a number is.
type shape struct {
	name  string
	place func(n int) (subject string, version int)
}

func shapes() []shape {
	return []shape{
		{"subjects", func(n int) (string, int) { return fmt.Sprintf("topic-%d-value", n), 1 }},
		{"versions", func(n int) (string, int) { return "topic-value", n }},
	}
}

// records takes further members of each value, each with its comma.
func (s shape) records(count int, members string) []state.Record {
	all := make([]state.Record, count)
	for i := range all {
		subject, version := s.place(i + 1)
		all[i].Key = fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, version)
		all[i].Value = fmt.Appendf(nil, `{"subject":%q,"version":%d,"id":%d,%s"schema":%q,"deleted":false}`,
			subject, version, i+1, members, numberedSchema(i+1))
	}
	return all
}

func replay(t testing.TB, all []state.Record) *state.Image {
	editor := new(state.Image).Edit()
	for offset, record := range all {
		testutil.Must(t, editor.Apply(int64(offset), record))
	}
	return editor.Image()
}

// registrar returns a function that registers one more schema. The first call, which parses the
// subject's versions once, is over.
func (s shape) registrar(t testing.TB, all []state.Record) func() {
	reg, n := memregistry.New(registry.Options{}), len(all)
	reg.Log.Append(all...)
	register := func() {
		n++
		subject, _ := s.place(n)
		request := registry.Request{Subject: subject, Content: state.Content{Text: numberedSchema(n)}}
		registration, err := reg.Service.Register(t.Context(), trusted, request)
		if err != nil || int(registration.Schema.ID) != n {
			t.Fatalf("schema %d: %v, %v", n, registration, err)
		}
	}
	register()
	return register
}

func allocatedBytes(work func()) float64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return float64(after.TotalAlloc - before.TotalAlloc)
}

// Allocations stand for the work here, since they do not depend on the machine's load. Copying an
// index, or parsing a subject again, would show in them. The benchmarks measure time.
func TestCostDoesNotGrowWithTheRegistry(t *testing.T) {
	testutil.SkipIfShort(t)
	testutil.SkipUnderRace(t)
	small := testutil.Size(1000, 10_000)
	for _, s := range shapes() {
		var start, registration [2]float64
		for i, count := range []int{small, 10 * small} {
			all := s.records(count, "")
			start[i] = allocatedBytes(func() { replay(t, all) })
			register := s.registrar(t, all)
			registration[i] = allocatedBytes(func() {
				for range 20 {
					register()
				}
			})
		}
		t.Logf("%s: the start allocates %.0f bytes, and 20 registrations %.0f", s.name, start, registration)
		if start[1] > 11*start[0] || registration[1] > 1.5*registration[0] {
			t.Errorf("%s: ten times the versions cost too much", s.name)
		}
	}
}

func TestSearchLooksAtEachVersionOnce(t *testing.T) {
	all, asked := shapes()[1].records(300, ""), 0
	keysOf := func(s *state.Schema) (*state.Keys, error) {
		asked++
		return &state.Keys{Lookup: state.Sum{byte(s.ID % 100)}}, nil
	}
	search := func(image *state.Image, wantAsked int, want ...int32) {
		t.Helper()
		asked = 0
		versions, err := image.Subject("topic-value").Search(state.Sum{7}, keysOf)
		testutil.Must(t, err)
		var got []int32
		for version := range versions {
			got = append(got, version.Number)
		}
		if asked != wantAsked || !slices.Equal(got, want) {
			t.Errorf("found %v with %d questions, want %v with %d", got, asked, want, wantAsked)
		}
	}
	log := memregistry.NewLog()
	log.Append(all[:200]...)
	old := log.Image()
	search(old, 200, 107, 7)
	search(old, 0, 107, 7)
	log.Append(all[200:]...)
	search(log.Image(), 100, 207, 107, 7)
	log.Append(state.Record{Key: all[106].Key})
	search(log.Image(), 299, 207, 7)
	search(old, 200, 107, 7)
}

func TestBytesEstimateTheHeap(t *testing.T) {
	contract := `"references":[{"name":"n","subject":"s","version":1}],"metadata":{"properties":{"a":"b"}},` +
		`"ruleSet":{"domainRules":[{"name":"r","type":"CEL"}]},`
	pairs := shape{"pairs", func(n int) (string, int) { return fmt.Sprintf("topic-%d-value", n/2), 1 + n%2 }}
	for _, s := range append(shapes(), pairs) {
		for _, members := range []string{"", contract} {
			all := s.records(2000, members)
			before := testutil.LiveHeapBytes()
			image := replay(t, all)
			heap := testutil.LiveHeapBytes() - before
			t.Logf("%s: %d bytes for a version, estimated %d", s.name, heap/2000, image.Bytes()/2000)
			if image.Bytes() < heap || image.Bytes() > 2*heap {
				t.Errorf("%s: the estimate is %d bytes, and the heap %d", s.name, image.Bytes(), heap)
			}
			runtime.KeepAlive(all)
		}
	}
}

func TestALargeSubjectIsDeletedInBatchesThatFit(t *testing.T) {
	r := fixture{memregistry.New(registry.Options{}), t}
	r.Log.Append(shapes()[1].records(3000, "")...)
	_, err := r.Service.DeleteSubject(t.Context(), trusted, "topic-value", false)
	testutil.Must(t, err)
	first, _ := state.Decide(r.Log.Image(), state.Change{Action: state.DeleteSubject, Subject: "topic-value", Permanent: true}.Encode())
	if len(first) == 0 || len(first) > 3000 {
		t.Errorf("the first batch has %d records", len(first))
	}
	versions, err := r.Service.DeleteSubject(t.Context(), trusted, "topic-value", true)
	if err != nil || len(versions) != 3000 {
		t.Fatalf("deleted %d versions: %v", len(versions), err)
	}
	r.compactAndRestart()
	r.expect("")
}

func forSizes(b *testing.B, run func(b *testing.B, s shape, all []state.Record)) {
	for _, s := range shapes() {
		for _, count := range []int{10_000, 100_000} {
			b.Run(fmt.Sprint(s.name, "/", count), func(b *testing.B) { run(b, s, s.records(count, "")) })
		}
	}
}

func BenchmarkReplay(b *testing.B) {
	forSizes(b, func(b *testing.B, _ shape, all []state.Record) {
		for b.Loop() {
			replay(b, all)
		}
	})
}

func BenchmarkRegistration(b *testing.B) {
	forSizes(b, func(b *testing.B, s shape, all []state.Record) {
		register := s.registrar(b, all)
		for b.Loop() {
			register()
		}
	})
}

func BenchmarkLookup(b *testing.B) {
	forSizes(b, func(b *testing.B, s shape, all []state.Record) {
		image, n := replay(b, all), 0
		for b.Loop() {
			n = (n + 7919) % len(all) // a prime, so that neighbours do not share the CPU's cache
			for version := range image.Uses(image.Schema("", int32(n+1))) {
				if image.Subject(version.Subject).Version(version.Number) != version {
					b.Fatalf("%v is missing", version)
				}
			}
		}
	})
}

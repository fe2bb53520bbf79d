package registry_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry"
	"kaas/registry/format"
	"kaas/registry/state"
)

func TestRequestsTakeNoMemoryFromState(t *testing.T) {
	b := budget.New(256 << 20)
	b.AddSchemas()
	s := memregistry.New(registry.Options{Memory: b.Schemas}).Service
	producers, groups := b.Producers.LimitBytes(), b.Groups.LimitBytes()
	body := bytes.NewReader(make([]byte, limits.RegistryRequestBytes))
	_, held, err := s.ReadBody(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", body))
	testutil.Must(t, err)
	defer held.Release()
	if b.Schemas.UsedBytes() < limits.RegistryRequestBytes {
		t.Errorf("the request is not counted: %+v", b.Schemas.Usage())
	}
	expect(t, int(producers), int(b.Producers.LimitBytes()))
	expect(t, int(groups), int(b.Groups.LimitBytes()))
}

func numbered(count int, pattern, separator string) string {
	items := make([]string, count)
	for i := range items {
		items[i] = fmt.Sprintf(pattern, i+1)
	}
	return strings.Join(items, separator)
}

// referring has a large schema, and the pattern of small ones that refer to it.
type referring struct {
	schemaType  format.Type
	large, user string
}

func referringSchemas() []referring {
	return []referring{
		{format.Avro, `{"type":"record","name":"Common","fields":[` + numbered(4000, `{"name":"f%d","type":"long"}`, ",") + "]}",
			`{"type":"record","name":"E%d","fields":[{"name":"c","type":"Common"}]}`},
		{format.Protobuf, `syntax = "proto3"; message Common {` + numbered(3000, "string f%[1]d = %[1]d;", "\n") + "}",
			`syntax = "proto3"; import "Common"; message E%d { Common c = 1; }`},
		{format.JSON, `{"properties":{` + numbered(1000, `"p%d":{"minLength":1}`, ",") + "}}",
			`{"properties":{"c%d":{"$ref":"Common"}}}`},
	}
}

func TestWaitingRegistrationsHoldOnlyWhatIsCounted(t *testing.T) {
	testutil.SkipIfShort(t)
	const clients = 24
	for _, c := range referringSchemas() {
		synctest.Test(t, func(t *testing.T) {
			share, other := budget.NewShare("schemas", 10<<20), memregistry.New(registry.Options{})
			large := registry.Request{Subject: "common", Content: state.Content{Type: c.schemaType, Text: c.large}}
			expect(t, 0, code(other.Service.Register(t.Context(), trusted, large)))
			commit := make(chan struct{})
			s := registry.New(registry.Options{Memory: share, Logger: slog.New(slog.DiscardHandler), Log: &hookedLog{
				Log: other.Log,
				beforeSubmit: func(context.Context) error {
					<-commit
					return nil
				},
			}})
			before := testutil.LiveHeapBytes()
			var all sync.WaitGroup
			for n := range clients {
				all.Go(func() {
					expect(t, 0, code(s.Register(t.Context(), trusted, registry.Request{
						Subject: fmt.Sprint("s", n),
						Content: state.Content{
							Type: c.schemaType, Text: fmt.Sprintf(c.user, n),
							References: []state.Reference{{Name: "Common", Subject: "common", Version: 1}},
						},
					})))
				})
			}
			synctest.Wait()
			grown, counted := testutil.LiveHeapBytes()-before, share.UsedBytes()
			if grown > counted*3/2+1<<20 || counted > share.LimitBytes() {
				t.Errorf("%s: the heap has grown by %d bytes: %+v", c.schemaType, grown, share.Usage())
			}
			close(commit)
			all.Wait()
			s.CountMemory()
			expect(t, int(other.Log.Image().Bytes()), int(share.UsedBytes()))
		})
	}
}

func TestRequestsShareAParsedReference(t *testing.T) {
	for _, c := range referringSchemas()[:2] {
		s := memregistry.New(registry.Options{}).Service
		large := registry.Request{Subject: "common", Content: state.Content{Type: c.schemaType, Text: c.large}}
		expect(t, 0, code(s.Register(t.Context(), trusted, large)))
		n := 0
		check := func() {
			n++
			r := registry.Request{Subject: "s", Content: state.Content{
				Type: c.schemaType, Text: fmt.Sprintf(c.user, n),
				References: []state.Reference{{Name: "Common", Subject: "common", Version: 1}},
			}}
			expect(t, 0, code(s.Check(t.Context(), trusted, r, registry.AllVersions)))
		}
		alone := testing.AllocsPerRun(2, check)
		end := s.BeginRequest()
		if together := testing.AllocsPerRun(2, check); together > alone/2 {
			t.Errorf("%s: %.0f allocations beside another request, and %.0f alone", c.schemaType, together, alone)
		}
		end()
	}
}

func padded(bytes int) string { return `{"type":"int","pad":"` + strings.Repeat("x", bytes) + `"}` }

func TestSmallSchemasPassLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memregistry.New(registry.Options{}).Service
		leave := s.OccupyLastLane()
		var large sync.WaitGroup
		large.Go(func() { expect(t, 0, code(s.Register(t.Context(), trusted, request("s", padded(500_000))))) })
		large.Go(func() {
			expect(t, 0, code(s.ApplyManifest(t.Context(), registry.Manifest{Subject: "m", Schema: padded(600_000)})))
		})
		synctest.Wait()
		for _, subject := range []string{"s", "other"} {
			expect(t, 1, int(register(t, s, subject, padded(1)).Number))
			expect(t, 2, int(register(t, s, subject, padded(40_000)).Number))
		}
		leave()
		large.Wait()

		// A search of the subject does not parse the large version again.
		defer s.OccupyLastLane()()
		expect(t, state.CodeNoSchema, code(s.Lookup(t.Context(), trusted, request("s", padded(2)), false)))
	})
}

func TestLargeSchemasWaitForFullSockets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := budget.New(256 << 20)
		b.AddSchemas()
		r := memregistry.New(registry.Options{Memory: b.Schemas})
		s := r.Service
		stored := register(t, s, "stored", padded(100_000))
		b.Resources.Take(22 << 20)
		b.Sockets.Take(60 << 20)
		b.Requests.CountWaiting(1)

		late := code(s.Register(t.Context(), trusted, request("late", padded(100_001))))
		expect(t, state.CodeTimeout, late)
		register(t, s, "small", padded(1))
		_, err := s.Compile(t.Context(), r.Log.Image(), stored.Schema)
		testutil.Must(t, err)

		var waiting sync.WaitGroup
		waiting.Go(func() { register(t, s, "waiting", padded(100_002)) })
		synctest.Wait()
		expect(t, 1, int(b.Schemas.Usage().Waiting))
		b.Requests.CountWaiting(-1)
		waiting.Wait()
	})
}

func TestAnInheritedTextIsCounted(t *testing.T) {
	const textBytes = 200_000
	share, other := budget.NewShare("schemas", 8<<20), memregistry.New(registry.Options{})
	register(t, other.Service, "s", `{"type":"int","pad":"`+strings.Repeat("x", textBytes)+`"}`)
	var s *registry.Service
	s = registry.New(registry.Options{Memory: share, Logger: slog.New(slog.DiscardHandler), Log: &hookedLog{
		Log: other.Log,
		beforeSubmit: func(context.Context) error {
			if held := share.UsedBytes() - other.Log.Image().Bytes() - s.CachedBytes(); held < 2*textBytes {
				t.Errorf("the change counts as %d bytes", held)
			}
			return nil
		},
	}})
	r := request("s", "")
	r.Content.Metadata = &state.Metadata{Properties: state.Properties{"owner": "a"}}
	expect(t, 0, code(s.Register(t.Context(), trusted, r)))
}

func TestTransitiveChecksKeepVersionsInFreeMemory(t *testing.T) {
	testutil.SkipIfShort(t)
	const versions = 100
	for schemaType, pattern := range map[format.Type]string{
		format.Avro: `{"type":"record","name":"R","doc":"%d","fields":[` +
			numbered(20, `{"name":"f%d","type":"long"}`, ",") + "]}",
		format.Protobuf: `syntax = "proto3"; option java_package = "p%d"; message R {` +
			numbered(40, "string f%[1]d = %[1]d;", "\n") + "}",
		format.JSON: `{"title":"%d","properties":{` + numbered(20, `"p%d":{"type":"string"}`, ",") + "}}",
	} {
		synctest.Test(t, func(t *testing.T) {
			share := budget.NewShare("schemas", 16<<20)
			s := memregistry.New(registry.Options{Memory: share}).Service
			s.LimitCache(100 << 10)
			version := func(n int) registry.Request {
				text := fmt.Sprintf(pattern, n)
				return registry.Request{Subject: "s", Content: state.Content{Type: schemaType, Text: text}}
			}
			for n := range versions {
				expect(t, 0, code(s.Register(t.Context(), trusted, version(n))))
			}
			testutil.Must(t, s.SetConfig(t.Context(), trusted, "s", level("FULL_TRANSITIVE")))
			evictionsOfACheck := func() int {
				before := share.Evictions()
				expect(t, 0, code(s.Check(t.Context(), trusted, version(versions), registry.AllVersions)))
				return int(share.Evictions() - before)
			}
			evictionsOfACheck()
			expect(t, 0, evictionsOfACheck())
			allBytes := s.CachedBytes()

			// With room for two thirds of the versions, a check finds those.
			otherBytes := share.LimitBytes()/4*3 - share.UsedBytes() + allBytes/3
			share.Take(otherBytes)
			s.CountMemory()
			if kept := s.CachedBytes(); kept > allBytes*2/3 || kept < allBytes/2 {
				t.Errorf("%s: %d of %d bytes are kept", schemaType, kept, allBytes)
			}
			evictionsOfACheck()
			if evictions := evictionsOfACheck(); evictions == 0 || evictions > versions*3/4 {
				t.Errorf("%s: a check of %d versions evicts %d", schemaType, versions, evictions)
			}

			time.Sleep(2 * time.Hour)
			s.CountMemory()
			if kept := s.CachedBytes(); kept > 100<<10 {
				t.Errorf("%s: an idle registry keeps %d bytes", schemaType, kept)
			}
		})
	}
}

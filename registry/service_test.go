package registry_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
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
	"kaas/registry/state"
)

var trusted = registry.Caller{Trusted: true}

func request(subject, text string) registry.Request {
	return registry.Request{Subject: subject, Content: state.Content{Text: text}}
}

func register(t *testing.T, s *registry.Service, subject, text string) registry.Registration {
	t.Helper()
	registration, err := s.Register(t.Context(), trusted, request(subject, text))
	testutil.Must(t, err)
	return registration
}

func level(name string) state.Patch {
	return state.Patch{registry.LevelField: json.RawMessage(`"` + name + `"`)}
}

// code returns the code of the error among a call's results, or 0.
func code[T any](_ T, err error) int {
	if refusal, ok := errors.AsType[*registry.Error](err); ok {
		return refusal.Code
	}
	if err != nil {
		return -1
	}
	return 0
}

func expect(t *testing.T, want, got int) {
	t.Helper()
	if got != want {
		t.Errorf("got %d, want %d", got, want)
	}
}

// Confluent 437.
func TestABrokerCatchesUpForAnUnknownID(t *testing.T) {
	log, ctx := memregistry.NewLog(), t.Context()
	writer, byID, byGUID := log.Broker(registry.Options{}), log.LaggingBroker(registry.Options{}), log.LaggingBroker(registry.Options{})
	registration := register(t, writer.Service, "s", `"int"`)
	expect(t, 0, code(byID.Service.SchemaByID(ctx, trusted, registration.Schema.ID, "")))
	expect(t, 0, code(byGUID.Service.SchemaByGUID(ctx, trusted, registration.Schema.GUID.String())))
}

// Redpanda 18561, with two brokers.
func TestADeletionThroughAnotherBrokerIsSeen(t *testing.T) {
	log := memregistry.NewLog()
	lagging := log.LaggingBroker(registry.Options{}).Service
	register(t, lagging, "s", `"int"`)
	expect(t, 0, code(log.Broker(registry.Options{}).Service.DeleteSubject(t.Context(), trusted, "s", false)))
	expect(t, 2, int(register(t, lagging, "s", `"int"`).Number))
}

func TestAStaleImageDoesNotGuessTheContext(t *testing.T) {
	log := memregistry.NewLog()
	lagging := log.LaggingBroker(registry.Options{}).Service
	register(t, lagging, ":.c:s", `"int"`)
	register(t, log.Broker(registry.Options{}).Service, "s", `"string"`)
	version, err := lagging.SchemaByID(t.Context(), trusted, 1, "s")
	if err != nil || version.Schema.Text() != `"string"` {
		t.Errorf("got %v, %v", version, err)
	}
}

func TestKnownSchemasAreServedWithoutALeader(t *testing.T) {
	r, ctx := memregistry.New(registry.Options{}), t.Context()
	s := r.Service
	guid := register(t, s, "s", `"int"`).Schema.GUID.String()
	r.Log.Fail(registry.ErrNoLeader)
	expect(t, 0, code(s.SchemaByID(ctx, trusted, 1, "other")))
	expect(t, 0, code(s.SchemaByGUID(ctx, trusted, guid)))
	expect(t, 0, code(s.Version(ctx, trusted, "s", 1, false)))
	expect(t, 0, code(s.Lookup(ctx, trusted, request("s", `{"type":"int"}`), false)))
	expect(t, 0, code(s.Register(ctx, trusted, request("s", `{"type":"int"}`))))

	expect(t, state.CodeNoLeader, code(s.SchemaByID(ctx, trusted, 2, "")))
	expect(t, state.CodeNoLeader, code(s.SchemaByGUID(ctx, trusted, strings.Repeat("0", 32))))
	expect(t, state.CodeNoLeader, code(s.Version(ctx, trusted, "s", 2, false)))
	expect(t, state.CodeNoLeader, code(s.Version(ctx, trusted, "s", state.Latest, false)))
	expect(t, state.CodeNoLeader, code(s.Lookup(ctx, trusted, request("t", `"int"`), false)))
	expect(t, state.CodeNoLeader, code(s.Register(ctx, trusted, request("s", `"string"`))))
	expect(t, state.CodeNoLeader, code(s.Subjects(ctx, trusted, "", registry.Live)))
	expect(t, state.CodeNoLeader, code(s.Config(ctx, trusted, "s", false)))

	for cause, want := range map[error]int{
		registry.ErrStorage: state.CodeStorage, registry.ErrReadOnly: state.CodeNotPermitted,
		registry.ErrTooLarge: state.CodeTooLarge, context.DeadlineExceeded: state.CodeTimeout,
		errors.New("connection reset"): state.CodeForwarding,
	} {
		r.Log.Fail(fmt.Errorf("wrapped: %w", cause))
		expect(t, want, code(s.DeleteMode(ctx, trusted, "")))
	}
}

// hookedLog runs a function before each call to the leader.
type hookedLog struct {
	*memregistry.Log
	beforeCatchUp, beforeSubmit func(context.Context) error
}

func (l *hookedLog) CatchUp(ctx context.Context) (*state.Image, error) {
	if l.beforeCatchUp != nil {
		if err := l.beforeCatchUp(ctx); err != nil {
			return nil, err
		}
	}
	return l.Log.CatchUp(ctx)
}

func (l *hookedLog) Submit(ctx context.Context, change []byte) ([]byte, error) {
	if err := l.beforeSubmit(ctx); err != nil {
		return nil, err
	}
	return l.Log.Submit(ctx, change)
}

func (l *hookedLog) service() *registry.Service {
	return registry.New(registry.Options{Log: l, Logger: slog.New(slog.DiscardHandler)})
}

func TestASilentLeaderDelaysKnownSchemasOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := memregistry.New(registry.Options{})
		register(t, r.Service, "s", `"int"`)
		silent := func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}
		s, start := (&hookedLog{r.Log, silent, silent}).service(), time.Now()
		if expect(t, 0, code(s.SchemaByID(t.Context(), trusted, 1, ""))); time.Since(start) > 0 {
			t.Error("a lookup by id has waited")
		}
		if register(t, s, "s", `"int"`); time.Since(start) > time.Second {
			t.Errorf("a known schema took %v", time.Since(start))
		}
		expect(t, state.CodeTimeout, code(s.Register(t.Context(), trusted, request("s", `"long"`))))
	})
}

// Each case changes something between the check on one broker and the decision of the leader.
func TestACheckThatWentStaleIsRepeated(t *testing.T) {
	ctx := t.Context()
	cases := map[string]struct {
		meanwhile func(other *registry.Service) int
		want      int
	}{
		"nothing": {func(*registry.Service) int { return 0 }, 0},
		"version": {func(s *registry.Service) int { return code(s.Register(ctx, trusted, request("s", `"double"`))) }, state.CodeIncompatible},
		"level":   {func(s *registry.Service) int { return code(0, s.SetConfig(ctx, trusted, "", level("FULL"))) }, state.CodeIncompatible},
		"mode":    {func(s *registry.Service) int { return code(0, s.SetMode(ctx, trusted, "", "READONLY", false)) }, state.CodeNotPermitted},
		"deleted": {func(s *registry.Service) int { return code(s.DeleteSubject(ctx, trusted, "r", false)) }, state.CodeInvalidSchema},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			other := memregistry.New(registry.Options{})
			register(t, other.Service, "s", `"int"`)
			register(t, other.Service, "r", `{"type":"fixed","name":"F","size":1}`)
			once := sync.OnceFunc(func() { expect(t, 0, c.meanwhile(other.Service)) })
			log := &hookedLog{Log: other.Log, beforeSubmit: func(context.Context) error {
				once()
				return nil
			}}
			r := request("s", `["long","F"]`)
			r.Content.References = []state.Reference{{Name: "F", Subject: "r", Version: 1}}
			expect(t, c.want, code(log.service().Register(ctx, trusted, r)))
		})
	}
}

func TestConcurrentRegistrationsGetOneVersionEach(t *testing.T) {
	log := memregistry.NewLog()
	var all sync.WaitGroup
	for range 3 {
		s := log.LaggingBroker(registry.Options{}).Service
		for n := range 50 {
			all.Go(func() {
				registration, err := s.Register(t.Context(), trusted, request("s", fmt.Sprintf(`{"type":"int","n":%d}`, n)))
				if err != nil || registration.Number != registration.Schema.ID {
					t.Errorf("got %v, %v", registration, err)
				}
			})
		}
	}
	all.Wait()
	expect(t, 50, int(log.Image().Counts().Versions))
}

func TestAMirroredSchemaThatIsNotValidAsANewOneIsFound(t *testing.T) {
	r := memregistry.New(registry.Options{})
	const text = `{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":"x"}]}`
	r.Log.Append(state.Record{
		Key:   []byte(`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`),
		Value: fmt.Appendf(nil, `{"subject":"s","version":1,"id":5,"schema":%q}`, text),
	})
	expect(t, 5, int(register(t, r.Service, "s", " "+text).Schema.ID))
	expect(t, state.CodeInvalidSchema, code(r.Service.Register(t.Context(), trusted, request("t", text))))
	expect(t, state.CodeInvalidSchema, code(r.Service.Register(t.Context(), trusted, request("s", strings.Replace(text, "x", "y", 1)))))
}

func TestAFullRegistryRefusesOnlyNewSchemas(t *testing.T) {
	share, ctx := budget.NewShare("schemas", 1<<20), t.Context()
	r := memregistry.New(registry.Options{Memory: share})
	large := func(n int) string {
		return fmt.Sprintf(`{"type":"int","n":%d,"pad":%q}`, n, strings.Repeat("x", 10_000))
	}
	n := 0
	for ; code(r.Service.Register(ctx, trusted, request("s", large(n)))) == 0; n++ {
		if share.FreeBytes() < 0 {
			t.Fatalf("the share is %d bytes above its limit", -share.FreeBytes())
		}
	}
	_, err := r.Service.Register(ctx, trusted, request("s", large(n)))
	if n < 20 || code(0, err) != state.CodeStorage || !strings.Contains(err.Error(), "more memory") {
		t.Fatalf("after %d schemas: %v", n, err)
	}
	if usage := share.Usage(); usage.UsedBytes < r.Log.Image().Bytes() || share.Evictions() == 0 {
		t.Errorf("the image has %d bytes, and the share is %+v", r.Log.Image().Bytes(), usage)
	}
	expect(t, state.CodeTooLarge, code(r.Service.Lookup(ctx, trusted, request("s", large(0)+strings.Repeat(" ", 100_000)), false)))
	expect(t, 1, int(register(t, r.Service, "s", large(0)).Number))
	expect(t, 0, code(r.Service.DeleteSubject(ctx, trusted, "s", false)))
	expect(t, 0, code(r.Service.DeleteSubject(ctx, trusted, "s", true)))
	register(t, r.Service, "s", large(n))
	if share.UsedBytes() > 300<<10 {
		t.Errorf("the share still has %d bytes, more than the cache may", share.UsedBytes())
	}
}

func TestAChainOfReferencesHasALimit(t *testing.T) {
	s := memregistry.New(registry.Options{}).Service
	for n := 0; n <= limits.RegistryReferences+1; n++ {
		r := request(fmt.Sprint("s", n), fmt.Sprintf(`{"type":"fixed","name":"F%d","size":1}`, n))
		if n > 0 {
			r.Content.References = []state.Reference{{Name: fmt.Sprint("F", n-1), Subject: fmt.Sprint("s", n-1), Version: 1}}
		}
		want := 0
		if n > limits.RegistryReferences {
			want = state.CodeTooLarge
		}
		expect(t, want, code(s.Register(t.Context(), trusted, r)))
	}
}

func TestManifests(t *testing.T) {
	var audited []string
	s, ctx := memregistry.New(registry.Options{
		OwnerOf: func(subject string) registry.Owner { return map[string]registry.Owner{"s": {Name: "orders"}}[subject] },
		Audit:   func(c registry.Change) { audited = append(audited, c.Action) },
	}).Service, t.Context()
	apply := func(schema, level string, want registry.Registered) {
		t.Helper()
		got, err := s.ApplyManifest(ctx, registry.Manifest{Name: "orders", Subject: "s", Schema: schema, Compatibility: level})
		if err != nil || got.ID != want.ID || got.Version != want.Version || got.LatestVersion != want.LatestVersion {
			t.Fatalf("got %+v and %v, want %+v", got, err, want)
		}
	}
	apply(`"int"`, "FULL", registry.Registered{ID: 1, Version: 1, LatestVersion: 1})
	apply(`"int"`, "full", registry.Registered{ID: 1, Version: 1, LatestVersion: 1})
	if want := []string{"SetSchemaConfig", "RegisterSchema"}; !slices.Equal(audited, want) {
		t.Errorf("audited %v, want %v", audited, want)
	}

	// A refused schema leaves the level alone, and a new level applies to the schema beside it.
	expect(t, state.CodeIncompatible, code(s.ApplyManifest(ctx, registry.Manifest{Subject: "s", Schema: `"string"`, Compatibility: "BACKWARD"})))
	expect(t, state.CodeInvalidLevel, code(s.ApplyManifest(ctx, registry.Manifest{Subject: "s", Schema: `"int"`, Compatibility: "ANY"})))
	if config, err := s.Config(ctx, trusted, "s", false); err != nil || config.Level != "FULL" {
		t.Errorf("the configuration is %+v, %v", config, err)
	}
	apply(`"string"`, "NONE", registry.Registered{ID: 2, Version: 2, LatestVersion: 2})
	apply(`"int"`, "", registry.Registered{ID: 1, Version: 1, LatestVersion: 2})

	// Others can ask for the subject's schemas, but add none, not even through an alias.
	expect(t, 2, int(register(t, s, "s", `"string"`).Number))
	testutil.Must(t, s.SetConfig(ctx, trusted, "alias", state.Patch{"alias": json.RawMessage(`"s"`)}))
	for _, subject := range []string{"s", ":.:s", "alias"} {
		expect(t, state.CodeNotPermitted, code(s.Register(ctx, trusted, request(subject, `"long"`))))
	}
	expect(t, state.CodeNotPermitted, code(s.ApplyManifest(ctx, registry.Manifest{Subject: "alias", Schema: `"int"`})))

	referrer := registry.Manifest{Subject: "u", Schema: `["F"]`, References: []registry.ManifestReference{{Name: "F", Subject: "f"}}}
	if _, err := s.ApplyManifest(ctx, referrer); !errors.Is(err, registry.ErrMissingReference) {
		t.Errorf("without its reference: %v", err)
	}
	register(t, s, "f", `{"type":"fixed","name":"F","size":1}`)
	expect(t, 0, code(s.ApplyManifest(ctx, referrer)))
}

func TestLevelOfAManifestEndsWithItsLine(t *testing.T) {
	owner := registry.Owner{Name: "orders", Version: 1}
	s := memregistry.New(registry.Options{OwnerOf: func(string) registry.Owner { return owner }}).Service
	apply := func(schema, level string) int {
		owner.Compatibility = level
		return code(s.ApplyManifest(t.Context(), registry.Manifest{Subject: "s", Schema: schema, Compatibility: level}))
	}
	expect(t, 0, apply(`"int"`, "NONE"))
	expect(t, state.CodeNotPermitted, code(0, s.SetConfig(t.Context(), trusted, "s", level("FULL"))))
	expect(t, state.CodeNotPermitted, code(s.DeleteSubject(t.Context(), trusted, "s", false)))
	expect(t, 0, apply(`"int"`, ""))
	expect(t, state.CodeIncompatible, apply(`"string"`, ""))

	// A level that a request has set is not the manifest's to end.
	testutil.Must(t, s.SetConfig(t.Context(), trusted, "s", level("NONE")))
	expect(t, 0, apply(`"string"`, ""))
}

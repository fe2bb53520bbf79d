package state_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"kaas/internal/limits"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry"
	"kaas/registry/state"
)

var trusted = registry.Caller{Trusted: true}

// records reads lines of the form "KEY VALUE", or "KEY" for a tombstone. A key has no "} ".
func records(text string) (all []state.Record) {
	for line := range strings.Lines(strings.TrimSpace(text)) {
		key, value, found := strings.Cut(strings.TrimSpace(line), "} ")
		if found {
			all = append(all, state.Record{Key: []byte(key + "}"), Value: []byte(value)})
		} else {
			all = append(all, state.Record{Key: []byte(key)})
		}
	}
	return all
}

type fixture struct {
	*memregistry.Registry
	t *testing.T
}

// load returns a registry with these records, of which it expects so many to be skipped.
func load(t *testing.T, skips int, text string) fixture {
	t.Helper()
	r := fixture{memregistry.New(registry.Options{}), t}
	if skipped := r.Log.Append(records(text)...); len(skipped) != skips || r.Log.Image().Counts().Skipped != int64(skips) {
		t.Fatalf("skipped %v, want %d records", skipped, skips)
	}
	return r
}

// expect compares the versions, each as "subject/version=id", with a "-" before a deleted one.
func (r fixture) expect(want string) {
	r.t.Helper()
	var got []string
	for _, subject := range r.Log.Image().Subjects("") {
		for v := range subject.Versions(true) {
			sign := map[bool]string{true: "-"}[v.Deleted]
			got = append(got, fmt.Sprintf("%s%s/%d=%d", sign, v.Subject, v.Number, v.Schema.ID))
		}
	}
	if strings.Join(got, " ") != want {
		r.t.Fatalf("the versions are %v, want %s", got, want)
	}
}

// compactAndRestart fails if that changes the image.
func (r fixture) compactAndRestart() {
	r.t.Helper()
	before := r.Log.Image().Dump()
	r.Log.Compact()
	r.Log.Restart()
	if after := r.Log.Image().Dump(); after != before {
		r.t.Fatalf("before compaction:\n%s\nafter it:\n%s", before, after)
	}
}

func (r fixture) register(subject, text string) int32 {
	r.t.Helper()
	registration, err := r.Service.Register(r.t.Context(), trusted, registry.Request{Subject: subject, Content: state.Content{Text: text}})
	testutil.Must(r.t, err)
	return registration.Schema.ID
}

func (r fixture) purge(subject string) {
	r.t.Helper()
	if r.Log.Image().Subject(subject).Exists(false) {
		_, err := r.Service.DeleteSubject(r.t.Context(), trusted, subject, false)
		testutil.Must(r.t, err)
	}
	_, err := r.Service.DeleteSubject(r.t.Context(), trusted, subject, true)
	testutil.Must(r.t, err)
}

func codeOf(err error) int {
	if refusal, ok := errors.AsType[*registry.Error](err); ok {
		return refusal.Code
	}
	return 0
}

func TestReplayOfConfluent(t *testing.T) {
	r := load(t, 1, `
		{"keytype":"NOOP","magic":0}
		{"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"FULL"}
		{"keytype":"SCHEMA","subject":"a","version":1,"magic":0} {"subject":"a","version":1,"id":0,"schema":"\"int\""}
		{"keytype":"SCHEMA","subject":"a","version":2,"magic":1} {"subject":"a","version":2,"id":21,"md5":"AAECAwQFBgcICQoLDA0ODw==","schema":"\"long\"","deleted":false,"offset":3,"ts":1}
		{"keytype":"SCHEMA","subject":"b","version":1,"magic":1} {"subject":"b","version":1,"id":22,"schemaType":"JSON","references":[],"metadata":{"properties":{"k":"v"}},"ruleSet":null,"schema":"{}","deleted":false}
		{"keytype":"DELETE_SUBJECT","subject":"b","magic":0} {"subject":"b","version":1}
		{"keytype":"SCHEMA","subject":"b","version":2,"magic":1} {"subject":"b","version":2,"id":23,"schemaType":"PROTOBUF","schema":"not parsed","deleted":false}
		{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0} {"tenant":"default","context":".c"}
		{"keytype":"SCHEMA","subject":":.c:a","version":1,"magic":1} {"subject":":.c:a","version":1,"id":21,"schema":"\"bytes\"","deleted":false}
		{"keytype":"MODE","subject":":.c:","magic":0} {"subject":":.c:","mode":"READONLY"}
		{"keytype":"CONFIG","subject":"a","magic":0} {"subject":"a","compatibilityLevel":"NONE"}
		{"keytype":"CONFIG","subject":"a","magic":0}
		{"keytype":"EXPORTER","name":"e","magic":0} {"name":"e"}
	`)
	r.expect(":.c:a/1=21 a/1=0 a/2=21 -b/1=22 b/2=23")
	image := r.Log.Image()
	if guid := image.Schema("", 21).GUID.String(); guid != "00010203-0405-0607-0809-0a0b0c0d0e0f" {
		t.Errorf("the GUID is %s, want that of the record", guid)
	}
	if image.Config("a").Level != "FULL" || image.Mode(":.c:a") != state.ReadOnly || image.Schema("", 22).Metadata.Property("k") != "v" {
		t.Errorf("settings or metadata are wrong:\n%s", image.Dump())
	}
	if id := r.register("new", `"string"`); id != 24 {
		t.Errorf("the next id is %d, want 24", id)
	}
	r.purge("a")
	r.compactAndRestart()
}

func TestReplayOfClearSubject(t *testing.T) {
	r := load(t, 0, `
		{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} {"subject":"a","version":1,"id":1,"schema":"\"int\"","deleted":true}
		{"keytype":"SCHEMA","subject":":.c:a","version":1,"magic":1} {"subject":":.c:a","version":1,"id":1,"schema":"\"int\"","deleted":true}
		{"keytype":"CLEAR_SUBJECT","subject":null,"magic":0} {"subject":null}
		{"keytype":"SCHEMA","subject":"b","version":1,"magic":1} {"subject":"b","version":1,"id":1,"schema":"\"long\"","deleted":false}
	`)
	r.expect("-:.c:a/1=1 b/1=1")
	r.compactAndRestart()
	r.register("a", `"string"`)
	r.compactAndRestart()
	r.expect("-:.c:a/1=1 a/1=2 b/1=1")
}

const karapaceRecords = `
	{"subject":"a","version":1,"magic":1,"keytype":"SCHEMA"} {"deleted":false,"id":1,"schema":"{\"items\":\"int\",\"type\":\"array\"}","subject":"a","version":1}
	{"subject":"b","version":1,"magic":1,"keytype":"SCHEMA"} {"deleted":false,"id":1,"schema":"{\"type\": \"array\", \"items\": \"int\"}","subject":"b","version":1}
	{"keytype":"SCHEMA","magic":1,"subject":"a","version":1} {"deleted":true,"id":1,"schema":"{\"items\":\"int\",\"type\":\"array\"}","subject":"a","version":1}
	{"subject":"a","version":2,"magic":1,"keytype":"SCHEMA"} {"deleted":false,"id":2,"schema":"\"int\"","subject":"a","version":2}
	{"subject":"a","magic":0,"keytype":"CONFIG"} {"compatibilityLevel":"NONE"}`

const redpandaRecords = `
	{"keytype":"SCHEMA","subject":"a","version":1,"magic":1,"seq":0,"node":0} {"subject":"a","version":1,"id":1,"schema":"\"long\"","deleted":false}
	{"keytype":"SCHEMA","subject":"lost","version":1,"magic":1,"seq":0,"node":1} {"subject":"lost","version":1,"id":1,"schema":"\"bytes\"","deleted":false}
	{"keytype":"SCHEMA","subject":"a","version":2,"magic":1,"seq":2,"node":1} {"subject":"a","version":2,"id":2,"schema":"\"int\"","deleted":false}
	{"keytype":"SCHEMA","subject":"a","version":1,"magic":1,"seq":3,"node":2} {"subject":"a","version":1,"id":1,"schema":"\"long\"","deleted":true}
	{"keytype":"CONFIG","seq":4,"node":0,"subject":"a","magic":0} {"compatibilityLevel":"NONE"}
	{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1,"seq":5,"node":0} {"subject":"gone","version":1,"id":3,"schema":"\"null\"","deleted":false}
	{"keytype":"DELETE_SUBJECT","seq":6,"node":0,"subject":"gone","magic":0} {"subject":"gone"}
	{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1,"seq":5,"node":0}
	{"keytype":"DELETE_SUBJECT","seq":6,"node":0,"subject":"gone","magic":0}`

func TestReplayOfKarapace(t *testing.T) {
	r := load(t, 0, karapaceRecords)
	r.expect("-a/1=1 a/2=2 b/1=1")
	// The stored text is not as Java prints it.
	if id := r.register("b", `{"type":"array","items":"int"}`); id != 1 {
		t.Errorf("the schema of b has id %d, want 1", id)
	}
	r.expect("-a/1=1 a/2=2 b/1=1")
}

func TestReplayOfRedpanda(t *testing.T) {
	r := load(t, 1, redpandaRecords)
	r.expect("-a/1=1 a/2=2")
	if image := r.Log.Image(); image.Schema("", 1).Text() != `"long"` || image.Config("a").Level != "NONE" {
		t.Errorf("the image is wrong:\n%s", image.Dump())
	}
}

// Confluent 4420, Redpanda 17091.
func TestDeletedSchemasStayDeletedAfterCompaction(t *testing.T) {
	for _, r := range []fixture{load(t, 0, karapaceRecords), load(t, 1, redpandaRecords)} {
		r.purge("a")
		r.Log.Compact()
		if image := r.Log.Replay(); image.Subject("a").Exists(true) || image.OwnConfig("a") != nil {
			t.Errorf("a has returned:\n%s", image.Dump())
		}
	}

	// Another registry has deleted only one spelling. The next change removes the others.
	r := load(t, 0, karapaceRecords+"\n"+`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`)
	r.register("c", `"string"`)
	r.Log.Compact()
	r.Log.Restart()
	r.expect("a/2=2 b/1=1 c/1=3")

	// The second deletion of a subject replaces the record of the first, and covers fewer live versions.
	r = load(t, 0, `
		{"keytype":"SCHEMA","subject":"a","version":5,"magic":1} {"subject":"a","version":5,"id":1,"schema":"\"int\""}
		{"keytype":"DELETE_SUBJECT","subject":"a","magic":0} {"subject":"a","version":5}
		{"keytype":"SCHEMA","subject":"a","version":2,"magic":1} {"subject":"a","version":2,"id":2,"schema":"\"long\""}`)
	_, err := r.Service.DeleteSubject(t.Context(), trusted, "a", false)
	testutil.Must(t, err)
	r.compactAndRestart()
	r.expect("-a/2=2 -a/5=1")
}

// Karapace 375.
func TestCompactionKeepsTheHighestID(t *testing.T) {
	r := load(t, 1, redpandaRecords)
	r.register(":.c:s", `"int"`)
	r.purge(":.c:s")
	r.compactAndRestart()
	if inDefault, inOther := r.register("s", `"string"`), r.register(":.c:s", `"string"`); inDefault != 4 || inOther != 2 {
		t.Errorf("the next ids are %d and %d, want 4 and 2", inDefault, inOther)
	}
}

// Two leaders of Confluent's registry can leave such records (Confluent 858).
func TestASecondSchemaNeverTakesOverAnID(t *testing.T) {
	r := load(t, 1, `
		{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} {"subject":"a","version":1,"id":1,"schema":"\"int\""}
		{"keytype":"SCHEMA","subject":"b","version":1,"magic":1} {"subject":"b","version":1,"id":1,"schema":"\"string\""}`)
	r.register("c", `"long"`)
	r.compactAndRestart()
	if r.Log.Image().Counts().Skipped != 1 {
		t.Error("the second schema was removed without need")
	}
	// This moves the first schema's record behind the second's.
	_, err := r.Service.DeleteVersion(t.Context(), trusted, "a", 1, false)
	testutil.Must(t, err)
	r.compactAndRestart()
	r.expect("-a/1=1 c/1=2")
}

func TestLossesStopRegistrationsUntilAccepted(t *testing.T) {
	r := load(t, 4, `
		{"keytype":"SCHEMA","subject":"a","version":1,"magic":1} {"subject":"a","version":1,"id":7,"schema":"\"int\""}
		{"keytype":"SCHEMA","subject":"a","version":2,"magic":1} {"subject":"a","vers
		{"keytype":"SCHEMA","subject":"a","version":3,"magic":1} {"subject":"a","version":3,"schema":"\"int\""}
		{"keytype":"SCHEMA","subject":"a","version":"4"} {}
		{no key} {}`)
	request := registry.Request{Subject: "b", Content: state.Content{Text: `"long"`}}
	_, err := r.Service.Register(t.Context(), trusted, request)
	if codeOf(err) != state.CodeStorage || !strings.Contains(err.Error(), "offset 1") || !strings.Contains(err.Error(), "accept") {
		t.Fatalf("a registration got %v", err)
	}
	if r.register("a", `"int"`) != 7 || r.Log.Image().Counts().Unaccepted != 3 {
		t.Fatalf("the image is wrong:\n%s", r.Log.Image().Dump())
	}
	testutil.Must(t, r.Service.AcceptLosses(t.Context(), trusted))
	r.compactAndRestart()
	if id := r.register("b", `"long"`); id != 8+limits.RegistrySkippedIDs {
		t.Errorf("the next id is %d", id)
	}

	// The acceptance covers these offsets, also when they are reported again, and no others.
	editor := r.Log.Image().Edit()
	editor.Lost(1, errors.New("again"))
	editor.Lost(0, errors.New("checksum"))
	if losses := slices.Collect(editor.Image().Losses()); !slices.Equal(losses, []state.Loss{{Offset: 0, Cause: "checksum"}}) {
		t.Errorf("the losses are %v", losses)
	}
}

func TestSkipIDs(t *testing.T) {
	r := load(t, 0, karapaceRecords)
	r.register(":.c:s", `"int"`)
	for range 2 {
		r.Log.Append(state.SkipIDs(r.Log.Image(), state.Rollback{Event: "restore 1"})...)
		r.Log.Compact()
		r.Log.Restart()
	}
	for _, subject := range []string{"s", ":.c:t", ":.new:s"} {
		if id := r.register(subject, `"string"`); id != 3+limits.RegistrySkippedIDs {
			t.Errorf("%s got id %d", subject, id)
		}
	}
	r.Log.Append(state.SkipIDs(r.Log.Image(), state.Rollback{Event: "restore 2"})...)
	r.Log.Append(state.SkipIDs(r.Log.Image(), state.Rollback{Event: "restore 3"})...)
	if id := r.register("t", `"bytes"`); id != 4+3*limits.RegistrySkippedIDs {
		t.Errorf("after three events the next id is %d", id)
	}
}

// The file has every kind of record that kaas writes. Later releases must read it as this one does.
func TestOwnRecordsKeepTheirFormat(t *testing.T) {
	r, ctx := load(t, 1, `{"keytype":"SCHEMA","subject":"x","version":1,"magic":1} {`), t.Context()
	testutil.Must(t, r.Service.AcceptLosses(ctx, trusted))
	r.register("a", `"int"`)
	full := state.Content{
		Type: "JSON", Text: `{"title":"<ä>"}`,
		References: []state.Reference{{Name: "n", Subject: "j", Version: 1}},
		Metadata:   &state.Metadata{Tags: map[string][]string{"p": {"PII"}}, Properties: state.Properties{"k": "v"}, Sensitive: []string{"k"}},
		RuleSet:    &state.RuleSet{DomainRules: []state.Rule{{Name: "r", Type: "CEL", Expr: "a < b"}}},
	}
	submit := func(subject string, content state.Content, identity string) {
		digest := r.Log.Image().Digest(subject, content.References)
		change := state.Change{Action: state.RegisterSchema, Subject: subject, Content: &content, Identity: identity, Digest: digest}
		_, err := r.Log.Submit(ctx, change.Encode())
		testutil.Must(t, err)
	}
	submit("j", state.Content{Type: "JSON", Text: "{}"}, "")
	submit("full", full, "0123456789abcdef0123456789abcdef")
	_, err := r.Service.DeleteVersion(ctx, trusted, "a", 1, false)
	testutil.Must(t, err)
	testutil.Must(t, r.Service.SetConfig(ctx, trusted, "", state.Patch{registry.LevelField: json.RawMessage(`"FULL"`)}))
	testutil.Must(t, r.Service.SetConfig(ctx, trusted, "b", state.Patch{"alias": json.RawMessage(`"a"`)}))
	r.purge("full")
	r.register(":.c:s", `"int"`)
	r.purge(":.c:s")
	testutil.Must(t, r.Service.SetMode(ctx, trusted, ":.c:", "IMPORT", true))
	testutil.Must(t, r.Service.DeleteContext(ctx, trusted, ".c"))

	var written bytes.Buffer
	for _, entry := range r.Log.Entries() {
		fmt.Fprintln(&written, strings.TrimSpace(string(entry.Key)+" "+string(entry.Value)))
	}
	golden, err := os.ReadFile("testdata/records.txt")
	testutil.Must(t, err)
	if !bytes.Equal(written.Bytes(), golden) {
		t.Errorf("the records differ from testdata/records.txt:\n%s", &written)
	}
	load(t, 1, string(golden)).expect("-a/1=10001 j/1=10002")
}

func TestGUIDs(t *testing.T) {
	r := load(t, 0, `{"keytype":"NOOP"}`)
	guid := func(subject string, c state.Content) string {
		registration, err := r.Service.Register(t.Context(), trusted, registry.Request{Subject: subject, Content: c})
		testutil.Must(t, err)
		return registration.Schema.GUID.String()
	}
	// printf '"string"' | md5sum
	for _, subject := range []string{"a", ":.c:a"} {
		if got := guid(subject, state.Content{Text: `"string"`}); got != "095d71cf-1255-6b9d-5e33-0ad575b3df5d" {
			t.Errorf("the GUID in %s is %s", subject, got)
		}
	}
	// The input of MD5 is the same for these.
	one := guid("b", state.Content{Text: `"int"`, Metadata: &state.Metadata{Properties: state.Properties{"ab": "c"}}})
	other := guid("c", state.Content{Text: `"int"`, Metadata: &state.Metadata{Properties: state.Properties{"a": "bc"}}})
	if one == other {
		t.Errorf("two schemas have the GUID %s", one)
	}
	r.compactAndRestart()
}

func FuzzApply(f *testing.F) {
	golden, err := os.ReadFile("testdata/records.txt")
	testutil.Must(f, err)
	for _, seed := range []string{karapaceRecords, redpandaRecords, string(golden)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		log := memregistry.NewLog()
		log.Append(records(text)...)
		for name, subject := range log.Image().Subjects("") {
			for v := range subject.Versions(true) {
				if v.Schema.Content().Sum() != v.Schema.Sum() || log.Image().Schema(v.Schema.Context, v.Schema.ID) != v.Schema {
					t.Fatalf("the schema of %s is inconsistent", name)
				}
			}
			for _, action := range []state.Action{state.DeleteVersion, state.DeleteSubject} {
				for _, permanent := range []bool{false, true} {
					change := state.Change{Action: action, Subject: name, Version: state.Latest, Permanent: permanent}
					_, err := log.Submit(t.Context(), change.Encode())
					testutil.Must(t, err)
				}
			}
		}
	})
}

package serde

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"kaas/codec/batch"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry"
	"kaas/registry/framing"
)

// liveRegistry is the real one, behind a filter that may answer instead.
type liveRegistry struct {
	t        *testing.T
	handler  http.Handler
	url      string
	requests atomic.Int32
}

func newLiveRegistry(t *testing.T, filter func(http.ResponseWriter, *http.Request) (answered bool)) *liveRegistry {
	l := &liveRegistry{t: t, handler: memregistry.New(registry.Options{}).Handler}
	l.url = serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l.requests.Add(1)
		if filter == nil || !filter(w, r) {
			l.handler.ServeHTTP(w, r)
		}
	}))
	return l
}

func (l *liveRegistry) call(method, path string, body any) []byte {
	l.t.Helper()
	text, err := json.Marshal(body)
	testutil.Must(l.t, err)
	request, response := httptest.NewRequest(method, path, strings.NewReader(string(text))), httptest.NewRecorder()
	request.Header.Set("Content-Type", "application/json")
	if l.handler.ServeHTTP(response, request); response.Code != http.StatusOK {
		l.t.Fatalf("%s %s: %s", method, path, response.Body)
	}
	return response.Body.Bytes()
}

// add returns the prefixes with the schema's id and with its GUID.
func (l *liveRegistry) add(subject, schemaType, text string) (id, guid string) {
	l.t.Helper()
	l.call(http.MethodPut, "/config/"+subject, map[string]string{"compatibility": "NONE"})
	var added struct {
		ID   uint32
		GUID uuid.UUID
	}
	answer := l.call(http.MethodPost, "/subjects/"+subject+"/versions", map[string]string{"schemaType": schemaType, "schema": text})
	testutil.Must(l.t, json.Unmarshal(answer, &added))
	return string(binary.BigEndian.AppendUint32([]byte{0}, added.ID)), "\x01" + string(added.GUID[:])
}

func (l *liveRegistry) checker(topic string, rule Rule) *TopicChecker {
	l.t.Helper()
	c, err := open(l.t, l.url).Checker(l.t.Context(), Target{Topic: topic, Role: framing.Value, Rule: rule})
	testutil.Must(l.t, err)
	return c
}

func wantVerdict(t *testing.T, c *TopicChecker, data, want string, headers ...batch.Header) {
	t.Helper()
	got := "fits"
	switch misfit, err := c.Check(t.Context(), []byte(data), headers); {
	case err != nil:
		got = "unchecked: " + err.Error()
	case misfit != nil:
		got = "invalid: " + misfit.Error()
	}
	kind, detail, _ := strings.Cut(want, ": ")
	if !strings.HasPrefix(got, kind) || !strings.Contains(got, detail) {
		t.Errorf("%q in %s is %s, want %s", data, c.Topic, got, want)
	}
}

func refuseWith(w http.ResponseWriter, status, code int) bool {
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"error_code":%d}`, code)
	return true
}

func TestVerdictsInEachFormat(t *testing.T) {
	t.Parallel()
	l := newLiveRegistry(t, nil)
	for topic, row := range map[string][4]string{
		"avro":  {"AVRO", recordOf("R", `"string"`), sized("a"), "\x7e"},
		"proto": {"PROTOBUF", `syntax = "proto3"; message M { string f0 = 1; }`, "\x00\x0a\x01a", "\x00\x0a\x01\xff"},
		"json":  {"JSON", `{"properties":{"f0":{"type":"string"}}}`, `{"f0":"a"}`, `{"f0":1}`},
	} {
		id, guid := l.add(topic+"-value", row[0], row[1])
		c := l.checker(topic, Rule{})
		for _, prefix := range []string{id, guid} {
			payload := strings.TrimPrefix(row[2], "\x00") // a message index stays with the id
			header := batch.Header{Key: []byte("__value_schema_id"), Value: []byte(strings.TrimSuffix(prefix+row[2], payload))}
			wantVerdict(t, c, prefix+row[2], "fits")
			wantVerdict(t, c, payload, "fits", header)
			wantVerdict(t, c, prefix+row[3], "invalid: f0")
		}
		wantVerdict(t, c, `{"f0":"a"}`, "invalid: subject "+topic+"-value: it does not begin with a schema id")
		wantVerdict(t, c, "", "invalid")
		if misfit, err := c.Check(t.Context(), nil, nil); misfit != nil || err != nil {
			t.Errorf("a null gives %v, %v", misfit, err)
		}
		part := Part{Topic: topic, Role: framing.Value, Data: []byte(guid + row[2])}
		if part.NamesSchema() {
			t.Error("unchecked bytes are taken for a GUID")
		}
		part.Fits = true
		if decoded, err := c.schemas.Decode(t.Context(), part); err != nil || string(decoded.JSON) != `{"f0":"a"}` {
			t.Errorf("after a GUID, %s shows %s, %v", topic, decoded.JSON, err)
		}
	}
}

func TestWhichSchemasBelongToATopic(t *testing.T) {
	t.Parallel()
	for name, filter := range map[string]func(http.ResponseWriter, *http.Request) bool{
		"kaas": nil,
		"without lists of uses": func(w http.ResponseWriter, r *http.Request) bool {
			return strings.HasPrefix(r.URL.Path, "/schemas/") && strings.Count(r.URL.Path, "/") > 3 && refuseWith(w, 404, 404)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLiveRegistry(t, filter)
			shared, sharedGUID := l.add("a-value", "AVRO", `"int"`)
			l.add("t-value", "AVRO", `"int"`)
			deleted, _ := l.add("t-value", "AVRO", `"long"`)
			l.add("t-value", "AVRO", `"string"`)
			l.call(http.MethodDelete, "/subjects/t-value/versions/2", nil)
			l.add("a-value", "AVRO", `"boolean"`) // the last of the staged schemas has the same id
			foreign, foreignGUID := l.add("a-value", "AVRO", `["int"]`)
			var staged string
			for n := range 4 {
				staged, _ = l.add(":.staging:t-value", "AVRO", fmt.Sprintf(`{"type":"fixed","name":"F%d","size":1}`, n))
			}
			l.call(http.MethodPut, "/config/alias-value", map[string]string{"alias": "t-value"})
			for _, topic := range []string{"t", "alias"} {
				c := l.checker(topic, Rule{})
				for _, prefix := range []string{shared, sharedGUID, deleted, staged} {
					wantVerdict(t, c, prefix+"\x02", "fits")
				}
				for _, prefix := range []string{foreign, foreignGUID, "\x00\x00\x00\x00\x63"} {
					wantVerdict(t, c, prefix+"\x00\x02", "invalid: is not one of its versions")
				}
			}
			l.call(http.MethodDelete, "/subjects/t-value", nil)
			wantVerdict(t, l.checker("t", Rule{}), "plain", "invalid")
			l.call(http.MethodDelete, "/subjects/:.staging:t-value", nil)
			l.add(":.staging:t-value2", "AVRO", `"int"`)
			if l.checker("t", Rule{}) != nil || l.checker("absent", Rule{}) != nil {
				t.Error("a topic without a subject is checked")
			}
			wantVerdict(t, l.checker("t", Rule{Validated: true}), deleted+"\x02", "fits")
			wantVerdict(t, l.checker("absent", Rule{Validated: true}), shared+"\x02", "invalid: absent-value")
		})
	}
}

func TestStrategiesByRecordName(t *testing.T) {
	t.Parallel()
	var restricted atomic.Bool
	l := newLiveRegistry(t, func(w http.ResponseWriter, r *http.Request) bool {
		return restricted.Load() && strings.HasPrefix(r.URL.Path, "/subjects/*/") && refuseWith(w, 403, codeDenied)
	})
	both, _ := l.add("A", "PROTOBUF", `syntax = "proto3"; message A {} message B {}`)
	l.add("t-B", "PROTOBUF", `syntax = "proto3"; message A {} message B {}`)
	nameless, _ := l.add("t-value", "JSON", `{}`)
	var staged string
	for n := range 3 {
		staged, _ = l.add(":.staging:S", "AVRO", fmt.Sprintf(`{"type":"record","name":"S","doc":"%d","fields":[]}`, n))
	}
	ruleOf := func(class string) Rule {
		return RuleOf(map[string]string{
			"confluent.value.schema.validation": "true", "confluent.value.subject.name.strategy": class,
		}, framing.Value)
	}
	const a, b, unknown = "\x00", "\x02\x02", "\x00\x00\x00\x00\x63"
	c := l.checker("u", ruleOf("io.confluent.kafka.serializers.subject.RecordNameStrategy"))
	for range 2 {
		wantVerdict(t, c, both+a, "fits")
		wantVerdict(t, c, both+b, "invalid: subject B:")
	}
	wantVerdict(t, c, staged, "fits")
	wantVerdict(t, c, nameless+"{}", "invalid: no name")
	wantVerdict(t, c, unknown, "invalid: no such schema")
	restricted.Store(true)
	c = l.checker("t", ruleOf("TopicRecordNameStrategy"))
	wantVerdict(t, c, both+b, "fits")
	wantVerdict(t, c, both+a, "invalid: subject t-A:")
	wantVerdict(t, c, unknown, "unchecked: hides it")
}

func TestChecksTakeFewRequests(t *testing.T) {
	t.Parallel()
	l := newLiveRegistry(t, nil)
	old, _ := l.add("t-value", "AVRO", `"int"`)
	older, _ := l.add("t-value", "AVRO", `"long"`)
	l.add("t-value", "AVRO", `"string"`)
	c := l.checker("t", Rule{})
	for n := range uint64(1000) {
		wantVerdict(t, c, old+"\x02", "fits")
		wantVerdict(t, c, string(binary.BigEndian.AppendUint64(nil, 4e12+n*1e8)), "invalid")
		wantVerdict(t, c, fmt.Sprintf("\x01%016d", n), "invalid")
	}
	wantVerdict(t, c, older+"\x02", "fits")
	if l.requests.Load() > 25 {
		t.Errorf("%d requests", l.requests.Load())
	}
}

func TestValidRecordsTakeNoAllocations(t *testing.T) {
	l := newLiveRegistry(t, nil)
	id, _ := l.add("t-value", "AVRO", `"int"`)
	c, data := l.checker("t", Rule{}), []byte(id+"\x02")
	if n := testing.AllocsPerRun(1000, func() { _, _ = c.Check(t.Context(), data, nil) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestFailingRegistryMarksNothing(t *testing.T) {
	t.Parallel()
	for _, failure := range [][2]int{{401, 401}, {403, codeDenied}, {404, 0}, {500, 50004}} {
		var failing atomic.Bool
		l := newLiveRegistry(t, func(w http.ResponseWriter, _ *http.Request) bool {
			return failing.Load() && refuseWith(w, failure[0], failure[1])
		})
		old, _ := l.add("t-value", "AVRO", `"int"`)
		last, _ := l.add("t-value", "AVRO", `"long"`)
		c := l.checker("t", Rule{})
		failing.Store(true)
		for _, prefix := range []string{old, last, "\x00\x00\x00\x00\x63"} {
			wantVerdict(t, c, prefix, "unchecked: not available")
		}
		target := Target{Topic: "t", Role: framing.Value, Rule: Rule{Validated: true}}
		if c, err := open(t, l.url).Checker(t.Context(), target); c != nil || !errors.Is(err, ErrUnavailable) {
			t.Errorf("status %d gives %v", failure[0], err)
		}
	}
}

func TestHangingRegistryDelaysOneCaller(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	defer close(release)
	r := open(t, serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release })))
	short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	for _, ctx := range []context.Context{short, t.Context()} {
		if _, err := r.Checker(ctx, Target{Topic: "t", Role: framing.Value}); !errors.Is(err, errNoAnswer) {
			t.Errorf("got %v", err)
		}
	}
}

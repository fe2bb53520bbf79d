package serde

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry/framing"
)

// scripted is a registry that answers only the given paths with their queries.
func scripted(t *testing.T, answers map[string]any) *Registry {
	empty := memregistry.StaticHandler("")
	return open(t, serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, ok := answers[strings.ReplaceAll(r.URL.RequestURI(), "%3A", ":")]
		if !ok {
			empty.ServeHTTP(w, r)
		} else if err := json.NewEncoder(w).Encode(answer); err != nil {
			t.Error(err)
		}
	})))
}

func TestContextsAndDeletedReferences(t *testing.T) {
	t.Parallel()
	staged := fixture{ID: 1, Subject: ":.staging:orders-value", Text: `"Item"`, References: refers("Item", "item")}
	r := scripted(t, map[string]any{
		"/schemas/ids/1":                                   fixture{Text: `"int"`},
		"/schemas/ids/1?subject=orders-value":              staged,
		"/schemas/ids/1?subject=:.staging:":                staged,
		"/subjects/:.staging:orders-value/versions/latest": staged,
		"/subjects/:.staging:orders-value/versions/1":      staged,
		"/subjects/:.staging:item/versions/1?deleted=true": fixture{Text: recordOf("Item", `"int"`)},
	})
	part := withID(1, "\x0e")
	for topic, want := range map[string]string{"orders": `{"f0":7}`, "other": `7`} {
		part.Topic = topic
		if decoded, err := r.Decode(t.Context(), part); err != nil || string(decoded.JSON) != want {
			t.Errorf("topic %s shows %s, %v", topic, decoded.JSON, err)
		}
	}
	for _, name := range []string{":.staging:orders-value", ":.staging:orders-value:1", ":.staging:1"} {
		encoder, err := r.Encoder(t.Context(), name, "")
		testutil.Must(t, err)
		if wire, err := encoder.Append(nil, []byte(`{"f0":7}`)); err != nil || string(wire) != string(part.Data) {
			t.Errorf("%s stores %q, %v", name, wire, err)
		}
	}
	if _, err := r.Encoder(t.Context(), ":.absent:1", ""); !errors.Is(err, errNoSchema) {
		t.Errorf("an id of an unknown context gives %v", err)
	}
}

func TestSchemaIDsInHeaders(t *testing.T) {
	t.Parallel()
	const guid, byGUID = "\x010123456789abcdef", "/schemas/guids/30313233-3435-3637-3839-616263646566"
	r := scripted(t, map[string]any{
		"/schemas/ids/1": fixture{Text: `"int"`},
		"/schemas/ids/2": fixture{Text: `"bytes"`},
		byGUID:           fixture{Type: "PROTOBUF", Text: `syntax = "proto3"; message A {} message B { int32 n = 1; }`},
		byGUID + "/ids":  json.RawMessage(`[{"context":".","id":9}]`),
	})
	for _, role := range []framing.Role{framing.Key, framing.Value} {
		name := "__" + string(role) + "_schema_id"
		for _, row := range [][4]string{
			{name, "\x00\x00\x00\x00\x01", "\x0e", "1 7 <nil>"},
			{name, guid + "\x02\x02", "\x08\x07", `9 {"n":7} <nil>`},
			{name, guid + "\x00", "", `9 {} <nil>`},
			{name, "\x00\x00\x00\x00\x02", "\x00\x00\x00\x00\x01\x0e", `2 "\u0000`},
			{name, guid + "\x00", "\x00\x00\x00\x00\x01\x0e", "1 7 <nil>"},
			{name, guid[:9], "\x0e", "the header " + name + ": it holds neither"},
			{name, strings.ToUpper(guid), "\x0e", "no such schema"},
			{"apicurio." + string(role) + ".globalId", "12345678", "\x0e", "header of Apicurio"},
		} {
			part := Part{Topic: "t", Role: role, Data: []byte(row[2]), Headers: []batch.Header{{Key: []byte(row[0]), Value: []byte(row[1])}}}
			decoded, err := r.Decode(t.Context(), part)
			if got := fmt.Sprintf("%d %s %v", decoded.SchemaID, decoded.JSON, err); !part.NamesSchema() || !strings.Contains(got, row[3]) {
				t.Errorf("%q gives %s", row, got)
			}
			if part.Data = nil; part.NamesSchema() {
				t.Error("a null has a schema")
			}
		}
	}
}

func TestPlainKeysCauseFewRequests(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	registry := memregistry.StaticHandler("", fixture{Subject: "t-value", Text: `"int"`}, fixture{Subject: "named", Text: `"string"`})
	r := open(t, serve(t, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		requests.Add(1)
		registry.ServeHTTP(w, request)
	})))
	decode := func(key []byte) (Decoded, error) {
		return r.Decode(t.Context(), Part{Topic: "t", Role: framing.Key, Data: key})
	}
	for n := range uint64(1000) {
		key := binary.BigEndian.AppendUint64(nil, 4e12+n*1e8)
		if _, err := decode(key); !errors.Is(err, ErrPlain) {
			t.Fatalf("a long gives %v", err)
		}
		if _, err := decode(append(key, "a window"...)); err == nil {
			t.Fatal("a windowed long is decoded")
		}
	}
	if requests.Load() > 60 {
		t.Errorf("%d requests", requests.Load())
	}
	if decoded, err := decode(withID(1, "\x80\x80\x01").Data); !errors.Is(err, ErrPlain) {
		t.Errorf("a long that fits the values' schema gives %s, %v", decoded.JSON, err)
	}
	if decoded, err := decode(withID(2, sized("ab")).Data); err != nil || string(decoded.JSON) != `"ab"` {
		t.Errorf("a key of eight bytes with a schema gives %s, %v", decoded.JSON, err)
	}
}

func TestSubjectsOwnIDIsFoundAmongPlainKeys(t *testing.T) {
	t.Parallel()
	own := fixture{ID: 100_050, Text: `"string"`}
	r := scripted(t, map[string]any{"/schemas/ids/100050": own, "/subjects/t-key/versions/latest": own})
	for id := 100_000; id < 100_100; id++ {
		_, err := r.Decode(t.Context(), Part{Topic: "t", Role: framing.Key, Data: withID(id, sized("ab")).Data})
		if (err == nil) != (id == own.ID) || errors.Is(err, ErrPlain) {
			t.Errorf("id %d gives %v", id, err)
		}
	}
}

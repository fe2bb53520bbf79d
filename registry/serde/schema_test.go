package serde

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
)

type fixture = memregistry.StaticSchema

func refers(name, subject string) []memregistry.StaticReference {
	return []memregistry.StaticReference{{Name: name, Subject: subject, Version: 1}}
}

// doubling has 2^30 nulls, which take no bytes.
func doubling() string {
	text := `{"type":"record","name":"R0","fields":[{"name":"a","type":"null"}]}`
	for i := 1; i <= 30; i++ {
		text = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i, text, i-1)
	}
	return text
}

var fixtures = []fixture{
	{Subject: "place", Text: `{"type":"record","name":"Place","fields":[{"name":"city","type":"string"}]}`},
	{Subject: "avro", References: refers("Place", "place"),
		Text: `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"to","type":["null","Place"]}]}`},
	{Subject: "place.proto", Type: "PROTOBUF", Text: `syntax = "proto3"; message Place { string city = 1; }`},
	{Subject: "proto", Type: "PROTOBUF", References: refers("place.proto", "place.proto"), Text: `syntax = "proto3"; import "place.proto"; import "confluent/meta.proto";
		message Order { int64 order_id = 1; Place to = 2; bool paid = 3; } message Outer { message Inner { int32 n = 1; } }`},
	{Subject: "id", Type: "JSON", Text: `{"type":"integer"}`},
	{Subject: "json", Type: "JSON", References: refers("id.json", "id"), Text: `{"properties":{"id":{"$ref":"id.json"}},"required":["id"]}`},
	{Subject: "doubling", Text: doubling()},
	{Subject: "bytes", Text: `"bytes"`},
}

func open(t *testing.T, url string, pairs ...string) *Registry {
	properties := map[string]string{"schema.registry.url": url}
	for ; len(pairs) > 0; pairs = pairs[2:] {
		properties[pairs[0]] = pairs[1]
	}
	r, _, err := Open(properties)
	testutil.Must(t, err)
	return r
}

func serve(t *testing.T, handler http.Handler) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// The bytes are written out from the specifications, so the two directions cannot share a mistake.
func TestFormatsInBothDirections(t *testing.T) {
	t.Parallel()
	r := open(t, serve(t, memregistry.StaticHandler("", fixtures...)))
	for _, c := range []struct{ name, messageType, json, wire string }{
		{"avro", "", `{"id":7,"to":{"city":"Oslo"}}`, "\x00\x00\x00\x00\x02\x0e\x02\x08Oslo"},
		{"2", "", `{"id":-1,"to":null}`, "\x00\x00\x00\x00\x02\x01\x00"},
		{"proto:1", "", `{"order_id":"7","to":{"city":"Oslo"},"paid":false}`, "\x00\x00\x00\x00\x04\x00\x08\x07\x12\x06\x0a\x04Oslo"},
		{"proto:latest", "Outer.Inner", `{"n":3}`, "\x00\x00\x00\x00\x04\x04\x02\x00\x08\x03"},
		{"json", "", `{"id":7}`, "\x00\x00\x00\x00\x06" + `{"id":7}`},
		{"bytes", "", `"ab"`, "\x00\x00\x00\x00\x08ab"},
	} {
		encoder, err := r.Encoder(t.Context(), c.name, c.messageType)
		testutil.Must(t, err)
		if wire, err := encoder.Append(nil, []byte(c.json)); err != nil || string(wire) != c.wire {
			t.Errorf("%s is encoded as %q, %v", c.json, wire, err)
		}
		if decoded, err := r.Decode(t.Context(), valueOf(c.wire)); err != nil || string(decoded.JSON) != c.json {
			t.Errorf("%q is decoded as %s, %v", c.wire, decoded.JSON, err)
		}
		if _, err := encoder.Append(nil, []byte(`{"id":"x"}`)); err == nil {
			t.Errorf("%s takes a value of another shape", c.name)
		}
	}
	decoded, err := r.Decode(t.Context(), valueOf("\x00\x00\x00\x00\x04\x00\x08\x07"))
	testutil.Must(t, err)
	if got := fmt.Sprintf("%#v", decoded.Tree()); got != `map[string]interface {}{"order_id":7, "paid":false}` {
		t.Errorf("the tree is %s", got)
	}
}

func TestBadRecordsHaveAReason(t *testing.T) {
	t.Parallel()
	r := open(t, serve(t, memregistry.StaticHandler("", fixtures...)))
	for wire, want := range map[string]string{
		"\x00\x00\x00\x00\x63":             "schema 99: the registry has no such schema",
		"\x00\x00\x00\x00\x02\x01\x00\x00": "1 bytes follow",
		"\x00\x00\x00\x00\x02\x01\x02\x7e": "schema 2: ",
		"\x00\x00\x00\x00\x04\x02\x10":     "no message type",
		"\x00\x00\x00\x00\x06{":            "schema 6: ",
		"\x00\x00\x00\x00\x07":             "too large when it is decoded",
	} {
		if _, err := r.Decode(t.Context(), valueOf(wire)); err == nil || !strings.Contains(err.Error(), want) || errors.Is(err, ErrUnavailable) {
			t.Errorf("%q: %v, want %q", wire, err, want)
		}
	}
}

func TestLoginAndTLS(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(memregistry.StaticHandler("ann:the-secret", fixtures...))
	defer server.Close()
	const trust, login = "schema.registry.ssl.truststore.certificates", "basic.auth.user.info"
	authority := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	withLogin := strings.Replace(server.URL, "//", "//ann:the-secret@", 1)
	for r, want := range map[*Registry]string{
		open(t, server.URL, trust, authority, login, "ann:the-secret"):   "<nil>",
		open(t, withLogin, trust, authority):                             "<nil>",
		open(t, server.URL, trust, authority, login, "ann:wrong-secret"): "refuses the login",
		open(t, withLogin): "certificate",
	} {
		_, err := r.Decode(t.Context(), valueOf("\x00\x00\x00\x00\x01\x00"))
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "-secret") || err != nil && !errors.Is(err, ErrUnavailable) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestOutageCostsOneRequest(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	r := open(t, serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusBadGateway)
	})))
	for id := range 20 {
		if _, err := r.Decode(t.Context(), withID(256+id, "")); !errors.Is(err, ErrUnavailable) {
			t.Fatal(err)
		}
	}
	if requests.Load() != 1 {
		t.Errorf("%d requests", requests.Load())
	}
}

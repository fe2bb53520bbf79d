package rest_test

import (
	"encoding/json"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestMessagesNameTheMistake(t *testing.T) {
	r := newRegistry(t)
	const register = "POST /subjects/s/versions "
	for request, want := range map[string]string{
		register + `{"schema":"\"int\"","version":-5}`:                  "version '-5' is",
		register + `{"schema":"\"int\"","references":{}}`:               `member "references"`,
		register + `{"schema":"\"int\"","metadata":{"sensitive":1}}`:    `member "metadata.sensitive"`,
		register + `{"schema":{"type":"int"}}`:                          "text as a string",
		register + `[]`:                                                 "must be an object",
		register + `{"schema":"\"int\"","id":[]}`:                       `member "id"`,
		register + `{"schema":"syntax = \"proto3\"; message Order {}"}`: "read as AVRO",
		`PUT /config/s {"compatibility":1}`:                             `member "compatibility"`,
		`PUT /config/s {"normalize":[]}`:                                `member "normalize"`,
	} {
		parts := strings.SplitN(request, " ", 3)
		var refusal struct{ Message string }
		testutil.Must(t, json.Unmarshal(r.send(parts[0], parts[1], parts[2]).Body.Bytes(), &refusal))
		if !strings.Contains(refusal.Message, want) {
			t.Errorf("%s: got %q, want %q", request, refusal.Message, want)
		}
	}
}

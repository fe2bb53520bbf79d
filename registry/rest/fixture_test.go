package rest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"kaas/internal/testkit/memregistry"
	"kaas/registry"
)

// record returns an Avro record. A field is "name:type", and optional if it ends with "?".
func record(name string, fields ...string) string {
	for i, field := range fields {
		field, optional := strings.CutSuffix(field, "?")
		name, avroType, _ := strings.Cut(field, ":")
		fields[i] = fmt.Sprintf(`{"name":%q,"type":%q}`, name, avroType)
		if optional {
			fields[i] = fmt.Sprintf(`{"name":%q,"type":["null",%q],"default":null}`, name, avroType)
		}
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

// schemas are the texts that a script calls $NAME.
func schemas() map[string]string {
	return map[string]string{
		"A":       record("R", "a:int"),
		"B":       record("R", "a:int", "b:int?"),
		"C":       record("R", "a:int", "b:int?", "c:int?"),
		"Breaks":  record("R", "a:int", "must:string"),
		"Spaced":  `{ "name": "R", "type": "record", "fields": [ {"type": "int", "name": "a"} ] }`,
		"Uses":    record("U", "r:R"),
		"Inlined": `{"type":"record","name":"U","fields":[{"name":"r","type":` + record("R", "a:int") + `}]}`,
		"Sorted":  `{"description":"d","title":"t","type":"object"}`,
		"Shuffle": `{"type":"object","title":"t","description":"d"}`,
		"Proto":   "syntax = \"proto3\";\nmessage M {\n  map<string, int32> m = 1;\n}\n",
		"Comment": "syntax = \"proto3\"; // note\r\nmessage M { map<string,int32> m = 1; }",
	}
}

type fixture struct {
	*memregistry.Registry
	t *testing.T
}

func newRegistry(t *testing.T) fixture { return fixture{memregistry.New(registry.Options{}), t} }

// send takes the headers as names and values in turn.
func (r fixture) send(method, target, body string, headers ...string) *httptest.ResponseRecorder {
	request := httptest.NewRequest(method, target, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response := httptest.NewRecorder()
	r.Handler.ServeHTTP(response, request)
	return response
}

// run executes lines of the form "METHOD TARGET [BODY] => EXPECTED". A body that is only $NAME stands
// for {"schema":$NAME}. EXPECTED is "!CODE [part of the message]", "204", or JSON, of whose objects
// only the given members are compared. A null stands for an absent member. The line "restart"
// compacts and replays the log.
func (r fixture) run(script string) {
	r.t.Helper()
	for line := range strings.Lines(script) {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || strings.HasPrefix(line, "#"):
		case line == "restart":
			r.Log.Compact()
			r.Log.Restart()
		default:
			if err := r.runLine(line); err != nil {
				r.t.Fatalf("%s\n%v", line, err)
			}
		}
	}
}

func expand(text string) string {
	for _, long := range []bool{true, false} {
		for name, schema := range schemas() {
			if long == (len(name) > 1) {
				text = strings.ReplaceAll(text, "$"+name, strconv.Quote(schema))
			}
		}
	}
	return text
}

func (r fixture) runLine(line string) error {
	request, expected, _ := strings.Cut(line, " => ")
	parts := append(strings.SplitN(request, " ", 3), "")
	if strings.HasPrefix(parts[2], "$") {
		parts[2] = `{"schema":` + parts[2] + "}"
	}
	response := r.send(parts[0], parts[1], expand(parts[2]))
	mismatch := fmt.Errorf("got %d %s", response.Code, response.Body)
	if expected == "204" {
		if response.Code != http.StatusNoContent {
			return mismatch
		}
		return nil
	}
	status, message := "200", ""
	if refusal, ok := strings.CutPrefix(expected, "!"); ok {
		refusal, message, _ = strings.Cut(refusal, " ")
		status, expected = refusal[:3], `{"error_code":`+refusal+"}"
	}
	var got, want any
	if err := json.Unmarshal([]byte(expand(expected)), &want); err != nil {
		return err
	}
	if json.Unmarshal(response.Body.Bytes(), &got) != nil || strconv.Itoa(response.Code) != status ||
		!contains(got, want) || !strings.Contains(response.Body.String(), message) {
		return mismatch
	}
	return nil
}

func contains(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, member := range want {
			ok = ok && contains(object[name], member)
		}
		return ok
	case []any:
		list, ok := got.([]any)
		ok = ok && len(list) == len(want)
		for i := range want {
			ok = ok && contains(list[i], want[i])
		}
		return ok
	}
	return reflect.DeepEqual(got, want)
}

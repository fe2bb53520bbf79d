package rest_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry"
	"kaas/registry/rest"
	"kaas/registry/state"
)

const typeV1 = "application/vnd.schemaregistry.v1+json"

func TestContentTypes(t *testing.T) {
	r := newRegistry(t)
	for contentType, want := range map[string]int{
		typeV1: 200, "application/vnd.schemaregistry+json": 200, "Application/JSON; charset=utf-8": 200,
		"application/octet-stream": 200, "": 200,
		"text/plain": 415, "application/x-www-form-urlencoded": 415, "multipart/form-data; boundary=x": 415,
	} {
		if got := r.send("POST", "/subjects/s/versions", "\ufeff"+expand(`{"schema":$A}`), "Content-Type", contentType); got.Code != want {
			t.Errorf("%q: %d %s", contentType, got.Code, got.Body)
		}
	}
	for accept, want := range map[string]string{
		"": typeV1, "*/*": typeV1, "text/html": typeV1, "text/html, application/json;q=0.9": "application/json",
		typeV1 + ", application/json": typeV1, "application/vnd.schemaregistry+json": "application/vnd.schemaregistry+json",
	} {
		for _, path := range []string{"/subjects", "/schemas/ids/1", "/schemas/ids/1/schema", "/schemas/ids/2", "/none"} {
			header := r.send("GET", path, "", "Accept", accept).Header()
			if header.Get("Content-Type") != want || header.Get("X-Content-Type-Options") != "nosniff" {
				t.Errorf("%s with Accept %q: %v", path, accept, header)
			}
		}
	}
}

func TestMarkupStaysText(t *testing.T) {
	r := newRegistry(t)
	r.run(`POST /subjects/%3Cb%3E/versions {"schema":"{\"type\":\"int\",\"note\":\"<b>\"}"} => {"subject":"<b>"}`)
	for _, path := range []string{"/subjects", "/schemas", "/schemas/ids/1", "/subjects/%3Ci%3E/versions"} {
		if body := r.send("GET", path, "").Body.String(); strings.Contains(body, "<") || !strings.Contains(body, `\u003c`) {
			t.Errorf("%s: %s", path, body)
		}
	}
}

func TestIdentifyComesBeforeEveryRoute(t *testing.T) {
	r := newRegistry(t)
	r.Handler = rest.New(rest.Options{Service: r.Service, Identify: func(w http.ResponseWriter, _ *http.Request) (registry.Caller, bool) {
		rest.WriteError(w, 40101, "Log in.")
		return registry.Caller{}, false
	}})
	r.run(`
		GET / => !40101
		GET /none => !40101
		POST /subjects/s/versions $A => !40101
	`)
}

func TestOversizedRequests(t *testing.T) {
	share := budget.NewShare("schemas", 64<<20)
	r := fixture{memregistry.New(registry.Options{Memory: share}), t}
	padded := func(size int) string {
		return `{"schema":` + strconv.Quote(`{"type":"int","pad":"`+strings.Repeat("x", size)+`"}`) + "}"
	}
	rules := `{"domainRules":[` + strings.Repeat("{},", limits.RegistryContractBytes) + `{}]}`
	for _, c := range []struct {
		method, path, body string
		want               int
	}{
		{"POST", "/subjects/s/versions", padded(limits.RegistrySchemaBytes), state.CodeTooLarge},
		{"POST", "/subjects/s/versions", padded(limits.RegistryRequestBytes), state.CodeTooLarge},
		{"POST", "/subjects/s/versions", `{"schema":"\"int\"","ruleSet":` + rules + "}", state.CodeTooLarge},
		{"PUT", "/config", `{"defaultRuleSet":` + rules + "}", state.CodeTooLarge},
		{"POST", "/subjects/s/versions", `{"x":` + strings.Repeat("[", 100_000), http.StatusBadRequest},
		{"POST", "/subjects/" + strings.Repeat("s", limits.RegistrySubjectBytes+1) + "/versions", padded(1), state.CodeInvalidSubject},
		{"POST", "/subjects/s/versions", padded(100_000), 0},
	} {
		// The second reader hides the length, as a chunked body does.
		for _, body := range []io.Reader{strings.NewReader(c.body), io.MultiReader(strings.NewReader(c.body))} {
			response := httptest.NewRecorder()
			r.Handler.ServeHTTP(response, httptest.NewRequest(c.method, c.path, body))
			var answer struct {
				Code int `json:"error_code"`
			}
			if err := json.Unmarshal(response.Body.Bytes(), &answer); err != nil || answer.Code != c.want {
				t.Errorf("%.60s: %.300s", c.body, response.Body)
			}
		}
	}
	if kept := share.UsedBytes() - r.Log.Image().Bytes(); kept != 0 {
		t.Errorf("requests have kept %d bytes", kept)
	}
}

func TestLossRoutes(t *testing.T) {
	r := newRegistry(t)
	r.Log.Append(state.Record{Key: []byte(`{"keytype":"SCHEMA","subject":"s","version":1}`), Value: []byte("?")})
	r.run(`
		POST /subjects/s/versions $A => !50001 POST /v1/kaas/losses/accept
		GET /v1/kaas/losses => [{"offset":0}]
		POST /v1/kaas/losses/accept => 204
		restart
		GET /v1/kaas/losses => []
		POST /subjects/s/versions $A => {"id":10001}
	`)
}

// Confluent 3279, Karapace 1319.
func TestEqualProtobufIsFoundAndKeepsItsMaps(t *testing.T) {
	r := newRegistry(t)
	r.run(`
		POST /subjects/p/versions {"schemaType":"PROTOBUF","schema":$Proto} => {"id":1,"schema":$Proto}
		restart
		POST /subjects/p/versions {"schemaType":"PROTOBUF","schema":$Comment} => {"id":1,"version":1}
		POST /subjects/q/versions {"schemaType":"PROTOBUF","schema":$Comment} => {"id":1}
	`)
	var answer struct{ Schema string }
	testutil.Must(t, json.Unmarshal(r.send("GET", "/schemas/ids/1?format=serialized", "").Body.Bytes(), &answer))
	if strings.Contains(answer.Schema, "message") {
		t.Fatalf("the serialized form is %q", answer.Schema)
	}
	serialized := fmt.Sprintf(`{"schemaType":"PROTOBUF","schema":%q`, answer.Schema)
	r.run(`
		POST /subjects/p ` + serialized + `} => {"id":1,"schema":$Proto}
		POST /subjects/r/versions ` + serialized + `} => {"id":1}
		POST /subjects/:.c:p/versions ` + serialized + `} => {"id":1}
		PUT /mode/i {"mode":"IMPORT"} => {}
		POST /subjects/i/versions ` + serialized + `,"id":1} => {"id":1,"schema":$Proto}
	`)
	if text := r.send("GET", "/subjects/:.c:p/versions/1/schema", "").Body.String(); !strings.Contains(text, "map<") {
		t.Errorf("the descriptor is printed as %s", text)
	}
}

// Redpanda 31667, Confluent 3779.
func TestBooleanAndRecursiveSchemasGetAnAnswer(t *testing.T) {
	body := func(schema string) string { return fmt.Sprintf(`{"schemaType":"JSON","schema":%q}`, schema) }
	newRegistry(t).run(`
		POST /subjects/b/versions ` + body(`{"properties":{"a":true}}`) + ` => {"version":1}
		POST /subjects/b/versions ` + body(`{"properties":{"a":false}}`) + ` => !409
		POST /subjects/r/versions ` + body(`{"properties":{"next":{"$ref":"#"}}}`) + ` => {"version":1}
		POST /subjects/r/versions ` + body(`{"title":"t","properties":{"next":{"$ref":"#"}}}`) + ` => {"version":2}
	`)
}

// Apicurio 9264.
func TestAReferenceIsNeverFetched(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		fmt.Fprint(w, "{}")
	}))
	defer server.Close()
	schema := fmt.Sprintf(`{"$ref":"%s/other.json"}`, server.URL)
	newRegistry(t).run(fmt.Sprintf(`POST /subjects/s/versions {"schemaType":"JSON","schema":%q} => !42201`, schema))
	if requests.Load() > 0 {
		t.Error("the URL was fetched")
	}
}

func TestFranzGo(t *testing.T) {
	server := httptest.NewServer(newRegistry(t).Handler)
	defer server.Close()
	client, err := sr.NewClient(sr.URLs(server.URL))
	testutil.Must(t, err)
	ctx := t.Context()
	schema := sr.Schema{Schema: schemas()["A"], SchemaRuleSet: &sr.SchemaRuleSet{DomainRules: []sr.SchemaRule{
		{Name: "r", Type: "CEL", Kind: sr.SchemaRuleKindCondition, Mode: sr.SchemaRuleModeWrite},
	}}}
	created, err := client.CreateSchema(ctx, "a/b", schema)
	testutil.Must(t, err)
	inContext, err := client.CreateSchema(ctx, ":.c:a/b", schema)
	testutil.Must(t, err)
	byGUID, err := client.SchemaByGUID(ctx, created.GUID)
	testutil.Must(t, err)
	ids, err := client.SchemaIDsByGUID(ctx, inContext.GUID)
	testutil.Must(t, err)
	if byGUID.Schema.Schema != schema.Schema || fmt.Sprint(ids) != "[{. 1} {.c 1}]" {
		t.Errorf("the GUID has %+v and the ids %v", byGUID, ids)
	}
	testutil.Must(t, client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, "a/b")[0].Err)
	verdict, err := client.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), "a/b", -2, sr.Schema{Schema: schemas()["Breaks"]})
	if err != nil || verdict.Is || len(verdict.Messages) == 0 {
		t.Errorf("the verdict is %+v, %v", verdict, err)
	}
	if reset := client.ResetCompatibility(ctx, "a/b")[0]; reset.Err != nil || reset.Level != sr.CompatFull {
		t.Errorf("the reset returned %+v", reset)
	}
	testutil.Must(t, client.DeleteSchema(ctx, ":.c:a/b", -1, sr.SoftDelete))
	testutil.Must(t, client.DeleteSchema(ctx, ":.c:a/b", -1, sr.HardDelete))
	testutil.Must(t, client.DeleteContext(ctx, ".c"))
}

func FuzzRequests(f *testing.F) {
	f.Add("POST", "/subjects/s/versions?normalize=true", expand(`{"schema":$B,"version":2,"metadata":{"tags":{"a":["b"]}}}`))
	f.Add("POST", "/contexts/c/subjects/u/versions", expand(`{"schema":$Uses,"references":[{"name":"R","subject":":.:s","version":-1}]}`))
	f.Add("POST", "/subjects/i/versions", `{"schema":"\"int\"","id":5,"version":3,"ruleSet":{"domainRules":[{"name":"a","type":"b"}]}}`)
	f.Add("PUT", "/config/:.c:s", `{"compatibility":"FULL","alias":"a","defaultMetadata":{"properties":{"a":1}}}`)
	f.Add("PUT", "/mode/s?force=true", `{"mode":"IMPORT"}`)
	f.Add("DELETE", "/subjects/s/versions/latest", "")
	f.Add("DELETE", "/contexts/.c", "")
	f.Add("GET", "/schemas/ids/1/versions?subject=:.c:s&offset=1&limit=1", "")
	f.Fuzz(func(t *testing.T, method, target, body string) {
		request, err := http.NewRequest(method, "http://localhost"+target, strings.NewReader(body))
		if err != nil {
			return
		}
		r := newRegistry(t)
		r.run("POST /subjects/s/versions $A => {}\n" + `PUT /mode/i {"mode":"IMPORT"} => {}`)
		response := httptest.NewRecorder()
		r.Handler.ServeHTTP(response, request)
		if response.Code >= 500 || response.Code != http.StatusNoContent && !json.Valid(response.Body.Bytes()) {
			t.Errorf("got %d %s", response.Code, response.Body)
		}
	})
}

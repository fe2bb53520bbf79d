package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/testkit/testutil"
)

func TestSchemaFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, c := range []struct{ name, content, schemaType, want string }{
		{"a.avsc", "\"int\"\n", "", `AVRO "\"int\"\n"`},
		{"bom.AVSC", "\ufeff\"int\"\r\n", "", `AVRO "\"int\"\n"`},
		{"utf16.proto", "\xff\xfea\x00\r\x00\n\x00b\x00", "", `PROTOBUF "a\nb"`},
		{"mac.proto", "// a\rb", "", `PROTOBUF "// a\nb"`},
		{"a.json", `{"$schema":""}`, "", "JSON"},
		{"a.schema.json", `{}`, "", "JSON"},
		{"b.json", `{"type":"record"}`, "", "add --type avro or --type json"},
		{"b.json", `{"type":"record"}`, "avro", "AVRO"},
		{"a.txt", "{}", "", "add --type"},
		{"a.txt", "{}", "xml", "--type must be"},
		{"latin.avsc", "\"M\xfcller\"", "", "latin.avsc: it is not UTF-8"},
		{"empty.avsc", "\ufeff\r\n", "", "empty.avsc: it is empty"},
	} {
		path := filepath.Join(dir, c.name)
		testutil.Must(t, os.WriteFile(path, []byte(c.content), 0o600))
		read, err := Registration{File: path, Type: c.schemaType}.Read(nil)
		got := fmt.Sprintf("%v %q", read.Type, read.Schema)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: %s", c.name, got)
		}
	}
}

func TestReferenceFlag(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]sr.SchemaReference{
		"a.proto=a":        {Name: "a.proto", Subject: "a"},
		"a.proto=a:latest": {Name: "a.proto", Subject: "a"},
		"a=:.team:b:12":    {Name: "a", Subject: ":.team:b", Version: 12},
		"a=:.team:b":       {Name: "a", Subject: ":.team:b"},
		"a":                {}, "=b": {}, "a=": {}, "a=b:0": {}, "a=:1": {},
	} {
		got, err := parseReference(text)
		if (err != nil) != (want.Name == "") || err == nil && got != want {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
}

func TestSchemaTextCannotSteerATerminal(t *testing.T) {
	t.Parallel()
	if got, want := escapeLines("a {\r\n\t// \x1b[2J\r\u202e\n}"), "a {\n\t// \\x1b[2J\\r\\u202e\n}"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// against runs a command with a registry whose answers are scripted.
func against(t *testing.T, answer http.HandlerFunc, command func(context.Context, *SchemaSession) error) string {
	server := httptest.NewServer(answer)
	defer server.Close()
	var out strings.Builder
	o := Options{Bootstrap: "unused:1", Overrides: []string{"schema.registry.url=" + server.URL}, Timeout: time.Minute, Out: &out, Err: &out}
	if err := RunSchemas(t.Context(), o, command); err != nil {
		out.WriteString(err.Error())
	}
	return out.String()
}

func TestRegistrationWaitsForALeaderAndADeletionIsSentOnce(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	leaderless := func(w http.ResponseWriter, r *http.Request) {
		switch {
		case requests.Add(1) <= 2:
			w.WriteHeader(http.StatusInternalServerError)
			fmt.Fprint(w, `{"error_code":50004,"message":"No leader."}`)
		case strings.HasSuffix(r.URL.Path, "/versions"): // an older registry tells only the id
			fmt.Fprint(w, `{"id":7}`)
		default:
			fmt.Fprint(w, `{"id":7,"version":3}`)
		}
	}
	got := against(t, leaderless, func(ctx context.Context, s *SchemaSession) error {
		return s.DeleteSchemas(ctx, []string{"a"}, SchemaDeletion{})
	})
	got += "|" + against(t, leaderless, func(ctx context.Context, s *SchemaSession) error {
		return s.RegisterSchema(ctx, Registration{Subject: "a"}, sr.Schema{Schema: `"int"`})
	})
	if want := "subject a: No leader (50004)|subject a has the schema as version 3, with id 7\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAnotherServersPageIsNeitherQuotedNorASuccess(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusOK, http.StatusFound, http.StatusNotFound, http.StatusBadGateway} {
		page := func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, "<html>secret")
		}
		got := against(t, page, func(ctx context.Context, s *SchemaSession) error {
			return s.DeleteSchemas(ctx, []string{"a"}, SchemaDeletion{IfExists: true})
		})
		if !strings.HasSuffix(got, "check schema.registry.url") || strings.Contains(got, "secret") {
			t.Errorf("status %d: %s", status, got)
		}
	}
}

func TestSecondDeletionNamesTheFlag(t *testing.T) {
	t.Parallel()
	deleted := func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `{"error_code":40404,"message":"Add permanent=true to remove it."}`)
	}
	got := against(t, deleted, func(ctx context.Context, s *SchemaSession) error {
		return s.DeleteSchemas(ctx, []string{"a"}, SchemaDeletion{})
	})
	if want := "subject a: it is soft-deleted already (40404); --permanent removes it"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

package registry_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"kaas/auth"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry"
	"kaas/registry/format"
	"kaas/registry/state"
)

// rightsInName allows what a principal's name lists, such as "DESCRIBE:orders WRITE:orders".
type rightsInName struct{ denials []auth.Denial }

func (*rightsInName) Authorize(principal, _ string, op auth.Operation, _ auth.ResourceType, name string) bool {
	return slices.Contains(strings.Fields(principal), op.String()+":"+name)
}

func (*rightsInName) AuthorizeByResourceType(string, string, auth.Operation, auth.ResourceType) bool {
	return false
}

func (a *rightsInName) Denied(d auth.Denial) { a.denials = append(a.denials, d) }

func with(rights ...string) registry.Caller {
	return registry.Caller{Principal: strings.Join(rights, " ")}
}

const (
	fixedSchema  = `{"type":"fixed","name":"F","size":1}`
	alterCluster = "ALTER_CONFIGS:" + auth.ClusterName
)

// guarded returns a registry with id 1 in orders-value, and id 2 in secret-value and :.c:secret.
func guarded(t *testing.T) (*registry.Service, *rightsInName, *[]registry.Change) {
	authorizer, changes := &rightsInName{}, new([]registry.Change)
	s := memregistry.New(registry.Options{
		Authorizer: authorizer, Audit: func(c registry.Change) { *changes = append(*changes, c) },
	}).Service
	register(t, s, "orders-value", `"int"`)
	register(t, s, "secret-value", fixedSchema)
	register(t, s, ":.c:secret", fixedSchema)
	*changes = nil
	return s, authorizer, changes
}

func TestEachOperationNeedsItsRights(t *testing.T) {
	ctx := t.Context()
	const subject = "orders-value"
	referring := request("orders-key", `["F"]`)
	referring.Content.References = []state.Reference{{Name: "F", Subject: "secret-value", Version: 1}}
	ruled := request(subject, `"int"`)
	ruled.Content.RuleSet = &state.RuleSet{DomainRules: []state.Rule{{Name: "r", Type: "CEL"}}}
	type operation = func(*registry.Service, registry.Caller) int
	cases := []struct {
		rights string
		run    operation
	}{
		{"DESCRIBE:orders", func(s *registry.Service, c registry.Caller) int {
			return code(s.Versions(ctx, c, subject, registry.Live))
		}},
		{"DESCRIBE:orders", func(s *registry.Service, c registry.Caller) int { return code(s.Version(ctx, c, subject, 1, false)) }},
		{"DESCRIBE:secret", func(s *registry.Service, c registry.Caller) int {
			return code(s.Version(ctx, c, ":.c:secret", 1, false))
		}},
		{"DESCRIBE:orders", func(s *registry.Service, c registry.Caller) int { return code(s.ReferencedBy(ctx, c, subject, 1)) }},
		{"DESCRIBE:orders", func(s *registry.Service, c registry.Caller) int { return code(s.Config(ctx, c, subject, true)) }},
		{"DESCRIBE:orders", func(s *registry.Service, c registry.Caller) int { return code(s.Mode(ctx, c, subject, true)) }},
		{"DESCRIBE:orders", func(s *registry.Service, c registry.Caller) int {
			return code(s.Lookup(ctx, c, request(subject, `"int"`), false))
		}},
		{"DESCRIBE:orders DESCRIBE:secret", func(s *registry.Service, c registry.Caller) int {
			return code(s.Check(ctx, c, referring, registry.AllVersions))
		}},
		{"DESCRIBE:" + auth.ClusterName, func(s *registry.Service, c registry.Caller) int { return code(s.Losses(ctx, c)) }},
		{"WRITE:orders", func(s *registry.Service, c registry.Caller) int {
			return code(s.Register(ctx, c, request(subject, `"long"`)))
		}},
		{"WRITE:com.R", func(s *registry.Service, c registry.Caller) int {
			return code(s.Register(ctx, c, request("com.R", `"long"`)))
		}},
		{"WRITE:orders DESCRIBE:secret", func(s *registry.Service, c registry.Caller) int { return code(s.Register(ctx, c, referring)) }},
		{"WRITE:orders ALTER_CONFIGS:orders", func(s *registry.Service, c registry.Caller) int { return code(s.Register(ctx, c, ruled)) }},
		{"WRITE:orders", func(s *registry.Service, c registry.Caller) int {
			expect(t, 0, code(s.Register(ctx, trusted, ruled)))
			return code(s.Register(ctx, c, request(subject, `"long"`)))
		}},
		{"WRITE:orders " + alterCluster, func(s *registry.Service, c registry.Caller) int {
			testutil.Must(t, s.SetMode(ctx, trusted, "", "IMPORT", true))
			return code(s.Register(ctx, c, registry.Request{Subject: subject, ID: new(int32(9)), Content: state.Content{Text: `"long"`}}))
		}},
		{"DESCRIBE:alias DESCRIBE:secret", func(s *registry.Service, c registry.Caller) int {
			testutil.Must(t, s.SetConfig(ctx, trusted, "alias", state.Patch{"alias": json.RawMessage(`"secret-value"`)}))
			return code(s.Version(ctx, c, "alias", 1, false))
		}},
		{"DELETE:orders", func(s *registry.Service, c registry.Caller) int { return code(s.DeleteSubject(ctx, c, subject, false)) }},
		{"DELETE:orders", func(s *registry.Service, c registry.Caller) int {
			return code(s.DeleteVersion(ctx, c, subject, 1, false))
		}},
		{"ALTER_CONFIGS:orders", func(s *registry.Service, c registry.Caller) int {
			return code(0, s.SetConfig(ctx, c, subject, level("NONE")))
		}},
		{"ALTER_CONFIGS:orders", func(s *registry.Service, c registry.Caller) int {
			return code(0, s.SetMode(ctx, c, subject, "READONLY", false))
		}},
		{"ALTER_CONFIGS:orders " + alterCluster, func(s *registry.Service, c registry.Caller) int {
			return code(0, s.SetMode(ctx, c, subject, "import", true))
		}},
		{alterCluster, func(s *registry.Service, c registry.Caller) int {
			return code(0, s.SetConfig(ctx, c, ":.c:", level("NONE")))
		}},
		{alterCluster, func(s *registry.Service, c registry.Caller) int { return code(s.DeleteConfig(ctx, c, "")) }},
		{alterCluster, func(s *registry.Service, c registry.Caller) int { return code(s.DeleteMode(ctx, c, "")) }},
		{alterCluster, func(s *registry.Service, c registry.Caller) int { return code(0, s.DeleteContext(ctx, c, "empty")) }},
		{alterCluster, func(s *registry.Service, c registry.Caller) int { return code(0, s.AcceptLosses(ctx, c)) }},
	}
	for i, c := range cases {
		s, authorizer, _ := guarded(t)
		rights := strings.Fields(c.rights)
		for lacking, right := range rights {
			authorizer.denials = nil
			got := c.run(s, with(slices.Delete(slices.Clone(rights), lacking, lacking+1)...))
			if got != state.CodeDenied || len(authorizer.denials) == 0 ||
				authorizer.denials[0].Operation.String()+":"+authorizer.denials[0].Name != right {
				t.Errorf("case %d without %s: %d, with the denials %v", i, right, got, authorizer.denials)
			}
		}
		if got := c.run(s, with(rights...)); got != 0 {
			t.Errorf("case %d with %s: %d", i, c.rights, got)
		}
	}
}

func TestHiddenSchemasLookLikeMissingOnes(t *testing.T) {
	s, authorizer, _ := guarded(t)
	ctx, caller := t.Context(), with("DESCRIBE:orders", "WRITE:orders")
	secret, err := s.SchemaByID(ctx, trusted, 2, "")
	testutil.Must(t, err)
	guid := secret.Schema.GUID.String()

	subjects, err := s.Subjects(ctx, caller, registry.AnyContext, registry.WithDeleted)
	testutil.Must(t, err)
	schemas, err := s.Schemas(ctx, caller, registry.AnyContext, registry.WithDeleted, false)
	testutil.Must(t, err)
	contexts, err := s.Contexts(ctx, caller)
	testutil.Must(t, err)
	listed := fmt.Sprint(slices.Collect(subjects), len(slices.Collect(schemas)), slices.Collect(contexts))
	if listed != "[orders-value] 1 [.]" || len(authorizer.denials) > 0 {
		t.Errorf("listed %s, with the denials %v", listed, authorizer.denials)
	}

	referring := request("orders-key", `["F"]`)
	referring.Content.References = []state.Reference{{Name: "F", Subject: "secret-value", Version: 1}}
	answers := func() (all []string) {
		note := func(_ any, err error) { all = append(all, fmt.Sprint(code(0, err), err)) }
		note(s.SchemaByID(ctx, caller, 2, ""))
		note(s.SchemaByID(ctx, caller, 2, "secret-value"))
		note(s.SchemaByID(ctx, caller, 1, ":.c:"))
		note(s.UsesOfID(ctx, caller, 2, "", registry.WithDeleted))
		note(s.SchemaByGUID(ctx, caller, guid))
		note(s.IDsOfGUID(ctx, caller, guid))
		note(s.Versions(ctx, caller, "secret-value", registry.Live))
		note(s.LatestWithMetadata(ctx, caller, "secret-value", nil, false))
		note(s.DeleteSubject(ctx, caller, "secret-value", true))
		note(s.Register(ctx, caller, referring))
		return all
	}
	whileHidden := answers()
	expect(t, len(whileHidden), len(authorizer.denials))
	for _, subject := range []string{"secret-value", ":.c:secret"} {
		expect(t, 0, code(s.DeleteSubject(ctx, trusted, subject, false)))
		expect(t, 0, code(s.DeleteSubject(ctx, trusted, subject, true)))
	}
	if whileMissing := answers(); !slices.Equal(whileHidden, whileMissing) {
		t.Errorf("hidden:\n%q\nmissing:\n%q", whileHidden, whileMissing)
	}
}

func TestOneVisibleSubjectIsEnoughForAnID(t *testing.T) {
	s, _, _ := guarded(t)
	register(t, s, "a-value", `"int"`)
	caller := with("DESCRIBE:orders")
	version, err := s.SchemaByID(t.Context(), caller, 1, "a-value")
	if err != nil || version.Subject != "orders-value" {
		t.Errorf("got %v, %v", version, err)
	}
	uses, err := s.UsesOfID(t.Context(), caller, 1, "", registry.Live)
	testutil.Must(t, err)
	expect(t, 1, len(slices.Collect(uses)))
}

func TestAListByAliasNeedsBothNames(t *testing.T) {
	s, _, _ := guarded(t)
	testutil.Must(t, s.SetConfig(t.Context(), trusted, "alias", state.Patch{"alias": json.RawMessage(`"secret-value"`)}))
	for rights, want := range map[string]int{"DESCRIBE:alias": 0, "DESCRIBE:secret": 0, "DESCRIBE:alias DESCRIBE:secret": 1} {
		response := s.NewResponse()
		versions, aliases, err := response.SchemasWithAliases(t.Context(), with(rights), "alias", registry.Live, false)
		testutil.Must(t, err)
		expect(t, want, len(slices.Collect(versions)))
		expect(t, want, len(aliases))
		response.Close()
	}
}

func TestARecursiveDeletionOfModesNeedsTheRightOnEachSubject(t *testing.T) {
	s, _, _ := guarded(t)
	ctx := t.Context()
	for _, subject := range []string{"orders-value", "secret-value"} {
		testutil.Must(t, s.SetMode(ctx, trusted, subject, "READONLY", false))
	}
	expect(t, state.CodeDenied, code(s.DeleteModes(ctx, with("ALTER_CONFIGS:orders"), "")))
	expect(t, 0, code(s.Mode(ctx, trusted, "orders-value", false)))
	expect(t, 0, code(s.DeleteModes(ctx, with(alterCluster, "ALTER_CONFIGS:orders"), "")))
	expect(t, state.CodeNoMode, code(s.Mode(ctx, trusted, "orders-value", false)))
	expect(t, 0, code(s.Mode(ctx, trusted, "secret-value", false)))
}

func TestAFormatDoesNotRevealAHiddenReference(t *testing.T) {
	s, _, _ := guarded(t)
	referring := request("orders-key", `["F"]`)
	referring.Content.References = []state.Reference{{Name: "F", Subject: "secret-value", Version: 1}}
	registration, err := s.Register(t.Context(), trusted, referring)
	testutil.Must(t, err)
	response := s.NewResponse()
	defer response.Close()
	expect(t, state.CodeDenied, code(response.Formatted(t.Context(), with("DESCRIBE:orders"), registration.Schema, "resolved")))
}

func TestChangesAreAudited(t *testing.T) {
	s, _, changes := guarded(t)
	ctx, caller := t.Context(), with("WRITE:orders", "DELETE:orders", "ALTER_CONFIGS:orders")
	for _, text := range []string{`"int"`, `"long"`, `"string"`} {
		code(s.Register(ctx, caller, request("orders-value", text)))
	}
	code(0, s.SetConfig(ctx, caller, "orders-value", level("none")))
	code(0, s.SetMode(ctx, caller, "", "READONLY", false))
	code(s.DeleteVersion(ctx, caller, "orders-value", state.Latest, false))
	code(s.DeleteSubject(ctx, caller, "orders-value", true))
	var got []string
	for _, c := range *changes {
		if c.Caller != caller {
			t.Errorf("the caller is %v", c.Caller)
		}
		got = append(got, fmt.Sprintf("%s %s/%d/%d %s %d", c.Action, c.Subject, c.Version, c.ID, c.Detail, code(0, c.Err)))
	}
	want := []string{
		"RegisterSchema orders-value/2/3  0",
		"RegisterSchema orders-value/0/0  409",
		"SetSchemaConfig orders-value/0/0 NONE 0",
		"SetSchemaMode /0/0 READONLY 40301",
		"DeleteSchemaVersion orders-value/2/3  0",
		"DeleteSubject orders-value/0/0 permanent 40405",
	}
	if !slices.Equal(got, want) {
		t.Errorf("audited:\n%s", strings.Join(got, "\n"))
	}
}

func TestAnEqualSchemaDoesNotRevealAHiddenText(t *testing.T) {
	const plain, commented = `syntax = "proto3"; message M {}`, "// secret\nsyntax = \"proto3\"; message M {}"
	proto := func(subject, text string) registry.Request {
		return registry.Request{Subject: subject, Content: state.Content{Type: format.Protobuf, Text: text}}
	}
	for name, c := range map[string]struct {
		rights, text string
		imports      bool
		code         int
		sharesID     bool
	}{
		"hidden":            {rights: "WRITE:orders", text: plain},
		"hidden, same text": {rights: "WRITE:orders", text: commented, sharesID: true},
		"visible":           {rights: "WRITE:orders DESCRIBE:hidden", text: plain, sharesID: true},
		"hidden import": {
			rights: "WRITE:orders " + alterCluster, text: plain, imports: true, code: state.CodeNotPermitted,
		},
		"visible import": {
			rights: "WRITE:orders DESCRIBE:hidden " + alterCluster, text: plain, imports: true, sharesID: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, _, _ := guarded(t)
			hidden, err := s.Register(t.Context(), trusted, proto("hidden-value", commented))
			testutil.Must(t, err)
			r := proto("orders-key", c.text)
			if c.imports {
				testutil.Must(t, s.SetMode(t.Context(), trusted, r.Subject, "IMPORT", false))
				r.ID = &hidden.Schema.ID
			}
			got, err := s.Register(t.Context(), with(c.rights), r)
			expect(t, c.code, code(got, err))
			if err != nil {
				return
			}
			sameID, text := got.Schema.ID == hidden.Schema.ID, got.Schema.Text()
			if sameID != c.sharesID || strings.Contains(text, "secret") != c.sharesID {
				t.Errorf("got id %d with %q; the hidden id is %d", got.Schema.ID, text, hidden.Schema.ID)
			}
		})
	}
}

package meta_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/kube/crd"
	"kaas/meta"
)

const root = ".."

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	testutil.Must(t, err)
	return string(content)
}

// declaredKinds returns the constants of the type meta.Kind.
func declaredKinds(t *testing.T) (declared []meta.Kind) {
	t.Helper()
	paths, err := filepath.Glob(root + "/meta/*.go")
	testutil.Must(t, err)
	constant := regexp.MustCompile(`\bKind\w+ +Kind = "(\w+)"`)
	for _, path := range paths {
		for _, match := range constant.FindAllStringSubmatch(read(t, path), -1) {
			declared = append(declared, meta.Kind(match[1]))
		}
	}
	return declared
}

// chartVerbs returns the verbs that one template of rbac.yaml grants, by resource. Each template
// has the broker's rules before its else, and the operator's after it.
func chartVerbs(t *testing.T, template string) (broker, operator map[string][]string) {
	t.Helper()
	text := read(t, root+"/deploy/helm/kaas/templates/rbac.yaml")
	_, text, _ = strings.Cut(text, `{{- define "`+template+`" -}}`)
	text, _, _ = strings.Cut(text, "\n{{- end -}}")
	rule := regexp.MustCompile(`apiGroups: \[kaas.io\]\n +resources: \[(.*)\]\n +verbs: \[(.*)\]`)
	verbs := func(rules string) map[string][]string {
		granted := map[string][]string{}
		for _, match := range rule.FindAllStringSubmatch(rules, -1) {
			for resource := range strings.SplitSeq(match[1], ", ") {
				granted[resource] = append(granted[resource], strings.Split(match[2], ", ")...)
			}
		}
		return granted
	}
	ofBroker, ofOperator, _ := strings.Cut(text, "{{- else -}}")
	return verbs(ofBroker), verbs(ofOperator)
}

// This test names each place that a new kind still lacks, and that the compiler cannot see.
func TestEveryKindIsComplete(t *testing.T) {
	t.Parallel()
	declared := declaredKinds(t)
	for _, name := range meta.AllKinds() {
		if !slices.Contains(declared, name) {
			t.Errorf("%s is no constant of package meta", name)
		}
	}
	docs := read(t, root+"/docs/resources.md")
	for _, name := range declared {
		kind := meta.KindInfoOf(name)
		if name == meta.KindSecret {
			continue
		}
		if kind.Name == "" {
			t.Errorf("%s needs a row in meta/kinds.go", name)
			continue
		}
		if meta.ManifestFields(name) == nil {
			t.Errorf("%s needs its fields in meta/fields.go", name)
		}
		if crd.SchemaOf(name) == nil {
			t.Errorf("%s needs a description in kube/crd/kinds.go", name)
		}
		if !regexp.MustCompile(`(?m)^#+ .*\b` + string(name) + `\b`).MatchString(docs) {
			t.Errorf("%s needs a section in docs/resources.md", name)
		}
		checkRoles(t, kind)
	}
}

func checkRoles(t *testing.T, kind meta.KindInfo) {
	t.Helper()
	template := "kaas.ownRules"
	if kind.Scope == meta.WatchedNamespaces {
		template = "kaas.sharedRules"
	}
	broker, operator := chartVerbs(t, template)
	need := func(who string, granted []string, verbs ...string) {
		for _, verb := range verbs {
			if !slices.Contains(granted, verb) {
				t.Errorf("%s in rbac.yaml must let the %s %s %s", template, who, verb, kind.Plural)
			}
		}
	}
	need("broker", broker[kind.Plural], "get", "list", "watch", "create") // a restore creates
	need("operator", operator[kind.Plural], "list", "watch")
	status := kind.Plural + "/status"
	if !slices.Contains(slices.Concat(broker[status], operator[status]), "patch") {
		t.Errorf("%s in rbac.yaml must let the reconciler patch %s", template, status)
	}
}

func TestPartsAreThoseOfTheManifest(t *testing.T) {
	t.Parallel()
	for _, name := range meta.AllKinds() {
		object := meta.NewObject(name)
		testutil.Must(t, json.Unmarshal([]byte(`{"metadata": {"name": "a"}, "spec": {"unresolved": ["x"]},
			"status": {"observedGeneration": 7, "conditions": [{"type": "Ready", "reason": "R"}]}}`), object))
		parts := meta.PartsOf(object)
		if object.ResourceKind() != name || *parts.Kind != name || *parts.APIVersion != meta.APIVersion {
			t.Errorf("a new %s is %+v", name, object)
		}
		spec, err := json.Marshal(parts.Spec)
		testutil.Must(t, err)
		if string(spec) != `{"unresolved":["x"]}` || len(*parts.Unresolved) != 1 {
			t.Errorf("the spec of a %s is %s", name, spec)
		}
		if parts.KafkaName != nil {
			*parts.KafkaName = "Other"
			if object.KafkaName() != "Other" {
				t.Errorf("a %s has the name %s in Kafka", name, object.KafkaName())
			}
		}
		other := meta.NewObject(name)
		meta.ShareStatus(other, object)
		meta.ClearStatus(object)
		if *meta.PartsOf(other).ObservedGeneration != 7 || meta.ReadyCondition(other).Reason != "R" {
			t.Errorf("the shared status of a %s is %+v", name, other)
		}
		if *parts.ObservedGeneration != 0 || meta.ReadyCondition(object) != nil {
			t.Errorf("the cleared status of a %s is %+v", name, object)
		}
	}
}

func TestKindsOutsideTheTable(t *testing.T) {
	t.Parallel()
	secret := meta.NewObject(meta.KindSecret)
	meta.ClearStatus(secret)
	if secret.ResourceKind() != meta.KindSecret || meta.PartsOf(secret) != (meta.Parts{}) || meta.ReadyCondition(secret) != nil {
		t.Errorf("a Secret has parts: %+v", meta.PartsOf(secret))
	}
	if object := meta.NewObject(crd.KindCluster); object != nil {
		t.Errorf("a store would keep %+v", object)
	}
}

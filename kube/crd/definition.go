package crd

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"kaas/meta"
)

// definition is an apiextensions.k8s.io/v1 CustomResourceDefinition.
type definition struct {
	APIVersion string         `json:"apiVersion"`
	Kind       string         `json:"kind"`
	Metadata   map[string]any `json:"metadata"`
	Spec       definitionSpec `json:"spec"`
}

type definitionSpec struct {
	Group    string    `json:"group"`
	Scope    string    `json:"scope"`
	Names    names     `json:"names"`
	Versions []version `json:"versions"`
}

type names struct {
	Kind       string   `json:"kind"`
	ListKind   string   `json:"listKind"`
	Plural     string   `json:"plural"`
	Singular   string   `json:"singular"`
	ShortNames []string `json:"shortNames"`
	Categories []string `json:"categories"`
}

type version struct {
	Name         string         `json:"name"`
	Served       bool           `json:"served"`
	Storage      bool           `json:"storage"`
	Subresources map[string]any `json:"subresources"`
	Columns      []column       `json:"additionalPrinterColumns"`
	Schema       struct {
		Root *Schema `json:"openAPIV3Schema"`
	} `json:"schema"`
}

type column struct {
	Name        string `json:"name"`
	Type        string `json:"type"`
	Description string `json:"description,omitempty"`
	JSONPath    string `json:"jsonPath"`
	Priority    int    `json:"priority,omitempty"` // 1: kubectl get -o wide only
}

// resourceKind is one kind of kaas.io.
type resourceKind struct {
	kind         meta.Kind
	short        string
	doc          string
	readyDoc     string // describes the column READY; empty: it is about the spec
	rules        fieldRules
	validations  []Rule   // over the whole resource
	columns      []column // behind NAME, before READY and AGE
	specRequired []string
}

const generated = "# Written by make generate from the Go types; do not edit.\n"

// Files are the definitions, by their path in the repository.
func Files() map[string][]byte {
	files := map[string][]byte{}
	for i := range described {
		text, err := yaml.Marshal(described[i].definition())
		if err != nil {
			panic(fmt.Sprintf("BUG: %s: %v", described[i].kind, err))
		}
		group, _, _ := strings.Cut(meta.APIVersion, "/")
		files["deploy/crds/"+group+"_"+Plural(described[i].kind)+".yaml"] = bytes.Join([][]byte{[]byte(generated), text}, nil)
	}
	return files
}

// Stream returns all definitions as YAML documents, in the order of their file names.
func Stream() []byte {
	var stream []byte
	files := Files()
	for _, path := range slices.Sorted(maps.Keys(files)) {
		stream = append(append(stream, "---\n"...), files[path]...)
	}
	return stream
}

// Plural returns the name of a kind in API paths and RBAC rules, or "" for a kind of another group.
func Plural(kind meta.Kind) string {
	if kind == KindCluster {
		return "kafkaclusters"
	}
	return meta.KindInfoOf(kind).Plural
}

func goType(kind meta.Kind) reflect.Type {
	if kind == KindCluster {
		return reflect.TypeFor[KafkaCluster]()
	}
	return reflect.TypeOf(meta.NewObject(kind)).Elem()
}

// SchemaOf is the schema of a kind, for the reference and for tests.
func SchemaOf(kind meta.Kind) *Schema {
	for i := range described {
		if described[i].kind == kind {
			return described[i].schema()
		}
	}
	return nil
}

func (k *resourceKind) schema() *Schema {
	r := &reflector{k.rules, map[string]bool{}}
	t := goType(k.kind)
	root := &Schema{Type: "object", Description: k.doc, Validations: k.validations, Properties: map[string]*Schema{
		"apiVersion": {Type: "string"}, "kind": {Type: "string"}, "metadata": {Type: "object"},
	}}
	for name, doc := range map[string]string{"Spec": "The desired state.", "Status": "The observed state, written by kaas."} {
		field, ok := t.FieldByName(name)
		if !ok {
			panic(fmt.Sprintf("BUG: %s has no %s", t, name))
		}
		part := strings.ToLower(name)
		root.Properties[part] = r.structSchema(field.Type, part)
		root.Properties[part].Description = doc
	}
	root.Properties["spec"].Required = k.specRequired
	if unused := r.unused(); len(unused) > 0 {
		panic(fmt.Sprintf("BUG: %s has no field %s", k.kind, unused))
	}
	return root
}

func (k *resourceKind) definition() *definition {
	group, name, _ := strings.Cut(meta.APIVersion, "/")
	v := version{Name: name, Served: true, Storage: true, Subresources: map[string]any{"status": map[string]any{}}}
	v.Columns = append(append(v.Columns, k.columns...),
		column{Name: "Ready", Type: "string", JSONPath: `.status.conditions[?(@.type=="Ready")].status`, Description: cmp.Or(k.readyDoc, "Whether the spec is in effect.")},
		column{Name: "Reason", Type: "string", JSONPath: `.status.conditions[?(@.type=="Ready")].reason`, Priority: 1},
		column{Name: "Message", Type: "string", JSONPath: `.status.conditions[?(@.type=="Ready")].message`, Priority: 1},
		column{Name: "Age", Type: "date", JSONPath: ".metadata.creationTimestamp"})
	v.Schema.Root = k.schema()
	return &definition{
		APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition",
		Metadata: map[string]any{"name": Plural(k.kind) + "." + group},
		Spec: definitionSpec{
			Group: group, Scope: "Namespaced", Versions: []version{v},
			Names: names{
				Kind: string(k.kind), ListKind: string(k.kind) + "List", Plural: Plural(k.kind),
				Singular: strings.ToLower(string(k.kind)), ShortNames: []string{k.short}, Categories: []string{"kaas"},
			},
		},
	}
}

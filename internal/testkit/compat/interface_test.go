//go:build compat

package compat

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"kaas/admin"
	"kaas/broker"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/obs"
)

// listingName is the file with the interface of the newest release, which has passed this test
// against those before it. To withdraw an item, delete its line and add a step to docs/upgrade.md.
const listingName = "interface.txt"

func TestInterfaceOnlyGrows(t *testing.T) {
	t.Parallel()
	current := listInterface(t, root, program(t, "KAAS_BIN"))
	counts := map[string]int{}
	for _, file := range storedListings(t) {
		for line := range strings.Lines(string(value(os.ReadFile(file))(t))) {
			item := strings.TrimSpace(line)
			counts[strings.Fields(item)[0]]++
			if !current.items[item] {
				t.Errorf("released and now missing: %s", item)
			}
		}
	}
	kinds := "command flag key metric route field api target go scenario comparison"
	for kind := range strings.FieldsSeq(kinds) {
		if counts[kind] == 0 {
			t.Errorf("no %s was found in the release", kind)
		}
	}
	t.Log(counts)
}

func storedListings(t *testing.T) []string {
	return value(filepath.Glob(filepath.Join("testdata", "*", listingName)))(t)
}

func TestWriteReleasedInterface(t *testing.T) {
	binary := releaseToWrite(t)
	changed := run(t, root, "git", "diff", "--name-only", *release, "--",
		"admin", "broker", "meta/config", "obs", ":!*_test.go")
	if changed != "" {
		t.Fatalf("keys, metrics and API versions come from the working tree, so run this in a "+
			"checkout of %s and copy its test data. These files differ:\n%s", *release, changed)
	}
	l := listInterface(t, checkoutOf(t, *release), binary)
	l.keepShownTargets()
	for _, file := range storedListings(t) {
		testutil.Must(t, os.Remove(file))
	}
	dir, text := filepath.Join("testdata", *release), strings.Join(slices.Sorted(maps.Keys(l.items)), "\n")
	testutil.Must(t, os.MkdirAll(dir, 0o755))
	testutil.Must(t, os.WriteFile(filepath.Join(dir, listingName), []byte(text+"\n"), 0o644))
}

// listing is the interface of the source in dir and its binary. An item begins with its kind.
type listing struct {
	t           *testing.T
	dir, binary string
	items       map[string]bool
}

func listInterface(t *testing.T, dir, binary string) listing {
	l := listing{t, dir, binary, map[string]bool{}}
	l.keys()
	l.metrics()
	l.apiVersions()
	l.commands(nil)
	l.benchmarks()
	l.routes()
	l.resourceFields()
	l.makeTargets()
	l.goNames()
	return l
}

func (l listing) add(words ...any) {
	l.items[strings.TrimSpace(fmt.Sprintln(words...))] = true
}

// eachFile calls visit with the content of the files below l.dir whose relative path matches.
func (l listing) eachFile(pattern string, visit func(path string, content []byte)) {
	tree, matches := os.DirFS(l.dir), regexp.MustCompile(pattern).MatchString
	testutil.Must(l.t, fs.WalkDir(tree, ".", func(path string, _ fs.DirEntry, err error) error {
		if err == nil && matches(path) && !strings.HasSuffix(path, "_test.go") {
			visit(path, value(fs.ReadFile(tree, path))(l.t))
		}
		return err
	}))
}

func (l listing) keys() {
	for scope, keys := range map[string][]*config.Key{
		"topic": config.TopicKeys(), "broker": slices.Concat(config.BrokerKeys(), config.LegacyKeys()),
		"group": config.GroupKeys.Keys(), "client-metrics": config.ClientMetricsKeys.Keys(),
	} {
		for _, key := range keys {
			l.add("key", scope, key.Name)
		}
	}
}

func (l listing) metrics() {
	for _, family := range obs.Families {
		l.add("metric", family.Name, family.Kind)
		for _, label := range family.Labels {
			l.add("metric", family.Name, "label", label)
		}
	}
}

func (l listing) apiVersions() {
	for _, api := range slices.Concat((&broker.Broker{}).APIs(), (&admin.Admin{}).APIs()) {
		for version := api.MinVersion; version <= api.MaxVersion; version++ {
			l.add("api", api.Key, "version", version)
		}
	}
}

// commands adds a command, its flags and its subcommands, as shell completion names them.
func (l listing) commands(path []string) {
	name := strings.Join(append([]string{"kaas"}, path...), " ")
	l.add("command", name)
	// Subcommands come from the completion of help. That of a command's own arguments may ask a broker.
	for _, words := range [][]string{slices.Concat(path, []string{"-"}), slices.Concat([]string{"help"}, path, []string{""})} {
		for word := range strings.FieldsSeq(run(l.t, ".", l.binary, append([]string{"__completeNoDesc"}, words...)...)) {
			switch {
			case word[0] == ':' || word == "help":
			case word[0] == '-':
				l.add("flag", name, word)
			case word == "completion" || len(path) > 2: // no commands of kaas, but values of arguments
			default:
				l.commands(append(slices.Clone(path), word))
			}
		}
	}
}

var groupsInHelp = regexp.MustCompile(`--rows .* the groups (.+) and ([\w-]+);`)

// benchmarks adds the names that ROWS takes in make bench and in make bench-compare.
func (l listing) benchmarks() {
	bench := func(arguments string) string {
		return run(l.t, ".", l.binary, strings.Fields("bench "+arguments)...)
	}
	for line := range strings.Lines(bench("--list")) {
		l.add("scenario", strings.Fields(line)[0])
	}
	groups := groupsInHelp.FindStringSubmatch(bench("--help")) // --list leaves them out
	if groups == nil {
		l.t.Fatal("the help of --rows names no groups")
	}
	for _, group := range append(strings.Split(groups[1], ", "), groups[2]) {
		l.add("scenario", group)
	}
	for line := range strings.Lines(bench("compare --list")) {
		l.add("comparison", line)
	}
	for line := range strings.Lines(bench("compare --tls --list")) {
		l.add("comparison --tls", line)
	}
}

var routePattern = regexp.MustCompile(`\.Handle(?:Func)?\("([A-Z]+ /[^"]*)"`)

// routes adds the patterns that the source registers with a ServeMux.
func (l listing) routes() {
	l.eachFile(`\.go$`, func(_ string, source []byte) {
		for _, match := range routePattern.FindAllSubmatch(source, -1) {
			l.add("route", string(match[1]))
		}
	})
}

type schema struct {
	Type       string
	Enum       []any
	Properties map[string]schema
	Items      *schema
}

func (l listing) fields(path string, s schema) {
	l.add("field", path, s.Type)
	for _, value := range s.Enum {
		l.add("field", path, "value", value)
	}
	for name, property := range s.Properties {
		l.fields(path+"."+name, property)
	}
	if s.Items != nil {
		l.fields(path+"[]", *s.Items)
	}
}

func (l listing) resourceFields() {
	l.eachFile(`^deploy/crds/[^/]+\.yaml$`, func(_ string, text []byte) {
		var definition struct {
			Spec struct {
				Names    struct{ Kind string }
				Versions []struct {
					Name   string
					Schema struct{ OpenAPIV3Schema schema }
				}
			}
		}
		testutil.Must(l.t, yaml.Unmarshal(text, &definition))
		for _, version := range definition.Spec.Versions {
			l.fields(version.Name+"/"+definition.Spec.Names.Kind, version.Schema.OpenAPIV3Schema)
		}
	})
}

var (
	// Make also prints the names that it has only looked for, each after a comment.
	makeRule    = regexp.MustCompile(`(?m)^(# Not a target:\n)?([a-z][a-z0-9-]*):(?: |$)`)
	shownTarget = regexp.MustCompile("(?m)(?:^ *|`|&& )make ([a-z][a-z0-9-]*)")
)

func (l listing) makeTargets() {
	database := run(l.t, l.dir, "make", "--print-data-base", "--dry-run", "FORCE")
	for _, match := range makeRule.FindAllStringSubmatch(database, -1) {
		if match[1] == "" {
			l.add("target", match[2])
		}
	}
}

// keepShownTargets removes the make targets that no user doc shows, since they are not promised.
func (l listing) keepShownTargets() {
	shown := map[string]bool{}
	l.eachFile(`^(README|docs/.+)\.md$`, func(path string, text []byte) {
		if !strings.HasPrefix(path, "docs/dev/") {
			for _, match := range shownTarget.FindAllSubmatch(text, -1) {
				shown[string(match[1])] = true
			}
		}
	})
	maps.DeleteFunc(l.items, func(item string, _ bool) bool {
		target, isTarget := strings.CutPrefix(item, "target ")
		return isTarget && !shown[target]
	})
}

// goNames adds the exported declarations of kaastest. It reads only syntax, because types would
// need all that the package imports.
func (l listing) goNames() {
	l.eachFile(`^kaastest/[^/]+\.go$`, func(path string, source []byte) {
		file := value(parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution))(l.t)
		ast.FileExports(file)
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				l.goFunc(node)
			case *ast.TypeSpec:
				l.goType(node)
			case *ast.ValueSpec:
				for _, name := range node.Names {
					l.add("go value", name.Name, typeText(node.Type))
				}
			default:
				return true
			}
			return false
		})
	})
}

func (l listing) goFunc(f *ast.FuncDecl) {
	if f.Recv == nil {
		l.add("go func", f.Name.Name, typeText(f.Type))
		return
	}
	if receiver := typeText(f.Recv.List[0].Type); ast.IsExported(strings.TrimPrefix(receiver, "*")) {
		l.add("go method", receiver, f.Name.Name, typeText(f.Type))
	}
}

// goType gives each field of a struct a line, because a struct may grow.
func (l listing) goType(spec *ast.TypeSpec) {
	fields, isStruct := spec.Type.(*ast.StructType)
	if !isStruct {
		l.add("go type", spec.Name.Name, typeText(spec.Type))
		return
	}
	l.add("go type", spec.Name.Name, "struct")
	for _, field := range fields.Fields.List {
		if field.Names == nil {
			l.add("go field", spec.Name.Name, typeText(field.Type))
		}
		for _, name := range field.Names {
			l.add("go field", spec.Name.Name, name.Name, typeText(field.Type))
		}
	}
}

// typeText has "_" for the names of parameters and of private types, which may change.
func typeText(typ ast.Expr) string {
	if typ == nil {
		return ""
	}
	ast.Inspect(typ, func(node ast.Node) bool {
		name, isName := node.(*ast.Ident)
		if isName && !name.IsExported() && types.Universe.Lookup(name.Name) == nil {
			name.Name = "_"
		}
		_, isImported := node.(*ast.SelectorExpr)
		return !isImported
	})
	return types.ExprString(typ)
}

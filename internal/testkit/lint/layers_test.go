package lint

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// layers are the top-level folders of the product. Each imports only itself and those after it.
var layers = []string{
	"cmd", "bench", "server", "console", "admin", "broker", "mirror", "archive", "cluster", "kube",
	"registry", "coord", "auth", "meta", "logstore", "codec", "netio", "obs", "internal",
}

// layerOf returns the place of a package in layers, or -1.
func layerOf(pkg string) int {
	return slices.IndexFunc(layers, func(folder string) bool { return dirs(folder)(pkg) })
}

// upwardImports returns the imports that break the order of layers. Test helpers are exempt.
func upwardImports(graph importGraph) []string {
	var found []string
	for _, pkg := range slices.Sorted(maps.Keys(graph)) {
		for _, path := range graph[pkg] {
			if module(path) && !testkit(pkg) && !testkit(path) && layerOf(path) < layerOf(pkg) {
				found = append(found, pkg+" -> "+path)
			}
		}
	}
	return found
}

// rule forbids the packages in from to import those in to. Test files are exempt.
type rule struct {
	why      string
	from, to group
	// indirect also forbids reaching to through other packages of this module.
	indirect bool
	// refuses is an example: a package and an import that breaks the rule.
	refuses [2]string
}

// rules are what the order of layers cannot say.
var rules = []rule{
	{
		why:  "state machines do no I/O, so that simulations can run them from a seed",
		from: stateMachines,
		to: union(
			trees("os", "net", "syscall", "golang.org/x/sys"),
			dirs("internal/vfs"),
			module.without(stateMachines, base, dirs("obs", "codec/batch", "meta", "logstore/index")),
		),
		refuses: [2]string{"kaas/coord/group", "os"},
	},
	{
		why:     "a schema's text cannot make the registry fetch a URL or read a file",
		from:    dirs("registry/format", "registry/check", "registry/state"),
		to:      union(trees("os", "net/http", "syscall"), dirs("internal/vfs")),
		refuses: [2]string{"kaas/registry/format/avro", "net/http"},
	},
	{
		why:      "the data path keeps serving when the control plane, Kubernetes or a bucket is down",
		from:     dataPath,
		to:       dirs("admin", "kube", "console", "mirror", "registry", "archive"),
		indirect: true,
		refuses:  [2]string{"kaas/broker/describe", "kaas/kube/client"},
	},
	{
		why: "what judges a broker from outside shares no broker code, so it cannot share a bug",
		from: union(drivers, dirs("internal/testkit/testutil", "internal/testkit/kubeenv",
			"internal/testkit/s3env", "internal/testkit/harness")),
		to:      product.without(base, dirs("auth/clientconfig")),
		refuses: [2]string{"kaas/e2e/faults/history", "kaas/codec/batch"},
	},
	{
		why:      "test helpers are not linked into the product",
		from:     product,
		to:       union(testkit, dirs("e2e")),
		indirect: true,
		refuses:  [2]string{"kaas/cmd/kaas", "kaas/internal/testkit/testutil"},
	},
}

// importGraph maps each package of this module to what its files, other than tests, import.
type importGraph map[string][]string

func moduleImports(t *testing.T) importGraph {
	t.Helper()
	graph := importGraph{}
	for _, f := range sources(t) {
		pkg := "kaas/" + f.dir
		for _, spec := range f.ast.Imports {
			path := strings.Trim(spec.Path.Value, `"`)
			if !f.test && !slices.Contains(graph[pkg], path) {
				graph[pkg] = append(graph[pkg], path)
			}
		}
	}
	return graph
}

// violations returns the chains of imports that break the rule.
func (r rule) violations(graph importGraph) []string {
	var chains []string
	visited := map[string]bool{}
	var follow func(pkg, chain string)
	follow = func(pkg, chain string) {
		visited[pkg] = true
		for _, path := range graph[pkg] {
			switch {
			case r.to(path):
				chains = append(chains, chain+" -> "+path)
			case r.indirect && !r.from(path) && !visited[path]:
				follow(path, chain+" -> "+path)
			}
		}
	}
	for _, pkg := range slices.Sorted(maps.Keys(graph)) {
		if r.from(pkg) {
			follow(pkg, pkg)
		}
	}
	return chains
}

func TestLayers(t *testing.T) {
	t.Parallel()
	for _, dir := range packageDirs(t) {
		if pkg := "kaas/" + dir; layerOf(pkg) < 0 && !dirs(".", "e2e", "kaastest")(pkg) {
			t.Errorf("package %s belongs to no layer: move it below one of %v", dir, layers)
		}
	}
	graph := moduleImports(t)
	for _, found := range upwardImports(graph) {
		t.Errorf("the import %s goes up in the order %v", found, layers)
	}
	for _, r := range rules {
		for _, chain := range r.violations(graph) {
			t.Errorf("the import %s breaks a rule: %s", chain, r.why)
		}
	}
}

func TestUpwardImportsAreRefused(t *testing.T) {
	t.Parallel()
	got := upwardImports(importGraph{
		"kaas/logstore/segment": {"os", "kaas/codec/batch", "kaas/logstore/index", "kaas/meta"},
		"kaas/internal/vfs":     {"kaas/obs"},
	})
	want := []string{"kaas/internal/vfs -> kaas/obs", "kaas/logstore/segment -> kaas/meta"}
	if !slices.Equal(got, want) {
		t.Errorf("refused %q, want %q", got, want)
	}
}

func TestEachLayerRuleRefusesItsExample(t *testing.T) {
	t.Parallel()
	for _, r := range rules {
		pkg, path := r.refuses[0], r.refuses[1]
		got := r.violations(importGraph{pkg: {path}})
		if want := []string{pkg + " -> " + path}; !slices.Equal(got, want) {
			t.Errorf("%q refuses %q, want %q", r.why, got, want)
		}
		if !r.indirect {
			continue
		}
		const between = "kaas/bench/new"
		got = r.violations(importGraph{pkg: {between}, between: {path}})
		if want := []string{pkg + " -> " + between + " -> " + path}; !slices.Equal(got, want) {
			t.Errorf("%q refuses %q, want %q", r.why, got, want)
		}
	}
}

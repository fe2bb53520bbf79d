package lint

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// rule forbids the packages in from to import those in to. Test files are exempt.
type rule struct {
	why      string
	from, to group
	// indirect also forbids reaching to through other packages of this module.
	indirect bool
	// refuses is an example: a package and an import that breaks the rule.
	refuses [2]string
}

var rules = []rule{
	{
		why:     "internal/base depends on nothing above it, so that every package can use it",
		from:    base,
		to:      module.without(base),
		refuses: [2]string{"kaas/internal/base/new", "kaas/obs"},
	},
	{
		why:     "metrics, batches, sockets, quotas and policies know no request and no topic's state",
		from:    union(bottom, dirs("netio", "quota", "policy")),
		to:      module.without(bottom, dirs("netio/internal", "quota/internal", "policy/internal")),
		refuses: [2]string{"kaas/netio", "kaas/codec"},
	},
	{
		why:     "storage knows no request, resource or bucket, so offline tools can open logs with it",
		from:    storage,
		to:      module.without(storage, bottom),
		refuses: [2]string{"kaas/logstore/segment", "kaas/meta"},
	},
	{
		why:     "the parts of a partition get an Env, so that each can be read and used without a store",
		from:    dirs("internal/storage"),
		to:      func(path string) bool { return path == "kaas/logstore" },
		refuses: [2]string{"kaas/logstore/retention", "kaas/logstore"},
	},
	{
		why:  "state machines do no I/O, so that simulations can run them from a seed",
		from: stateMachines,
		to: union(
			trees("os", "net", "syscall", "golang.org/x/sys"),
			dirs("internal/vfs", "internal/vfs", "internal/vfs"),
			module.without(stateMachines, bottom, dirs("meta", "logstore/index")),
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
		why:  "the wire protocol, resource types and access control work without logs or sockets",
		from: dirs("codec", "meta", "auth", "internal/security"),
		to: module.without(bottom, dirs("codec", "meta", "auth", "internal/security",
			"meta/watch", "internal/objstore")),
		refuses: [2]string{"kaas/meta", "kaas/logstore"},
	},
	{
		why:  "the data path keeps serving when the control plane, Kubernetes or a bucket is down",
		from: union(components, dirs("broker")),
		to: union(
			dirs("admin", "kube", "internal/k8s", "console", "internal/mirror", "registry"),
			dirs("internal/archive").without(dirs("internal/objstore")),
		),
		indirect: true,
		refuses:  [2]string{"kaas/broker/describe", "kaas/kube/client"},
	},
	{
		why:      "admin handlers reach resources through meta, so they work with either store",
		from:     dirs("admin"),
		to:       dirs("kube", "internal/k8s"),
		indirect: true,
		refuses:  [2]string{"kaas/admin", "kaas/kube/filestore"},
	},
	{
		why:      "reconcilers run in a standalone broker and in the operator, which has no logs",
		from:     dirs("kube", "kube"),
		to:       union(storage, dirs("internal/k8s")),
		indirect: true,
		refuses:  [2]string{"kaas/kube", "kaas/logstore"},
	},
	{
		why:     "only server connects the broker's handlers to the other components",
		from:    product.without(dirs("broker", "server")),
		to:      dirs("broker"),
		refuses: [2]string{"kaas/admin", "kaas/broker"},
	},
	{
		why:     "only server connects the admin handlers to the other components",
		from:    product.without(dirs("admin", "server")),
		to:      dirs("admin"),
		refuses: [2]string{"kaas/kube", "kaas/admin"},
	},
	{
		why:     "only the programs assemble a server; components get what they need as arguments",
		from:    product.without(dirs("cmd", "server", "server/operator")),
		to:      dirs("server"),
		refuses: [2]string{"kaas/cmd/kaas/doctor", "kaas/server"},
	},
	{
		why:     "a running broker depends on no command and no load generator",
		from:    product.without(dirs("cmd", "internal/tools")),
		to:      dirs("internal/tools", "bench"),
		refuses: [2]string{"kaas/console", "kaas/cmd/kaas/cli"},
	},
	{
		why:      "the client commands use the Kafka protocol alone, so they work with any broker",
		from:     dirs("cmd/kaas/cli", "auth/clientconfig"),
		to:       union(storage, dirs("kube", "internal/k8s", "internal/cluster")),
		indirect: true,
		refuses:  [2]string{"kaas/cmd/kaas/cli", "kaas/logstore"},
	},
	{
		why: "what judges a broker from outside shares no broker code, so it cannot share a bug",
		from: union(drivers, dirs("internal/testkit/testutil", "internal/testkit/kubeenv",
			"internal/testkit/s3env", "internal/testkit/memregistry", "internal/testkit/harness")),
		to:      product.without(base, dirs("internal/flags", "auth/clientconfig")),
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

func checkLayers(t *testing.T, graph importGraph) {
	t.Helper()
	for _, r := range rules {
		for _, chain := range r.violations(graph) {
			t.Errorf("the import %s breaks a rule: %s", chain, r.why)
		}
	}
}

func TestLayers(t *testing.T) {
	t.Parallel()
	checkLayers(t, moduleImports(t))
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

func TestEveryPackageMayUseBase(t *testing.T) {
	t.Parallel()
	graph := importGraph{}
	for _, dir := range packageDirs(t) {
		graph["kaas/"+dir] = []string{"kaas/internal/base/new", "golang.org/x/sync/errgroup"}
	}
	checkLayers(t, graph)
	checkLibraries(t, graph)
}

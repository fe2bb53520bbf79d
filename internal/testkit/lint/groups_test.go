package lint

import (
	"slices"
	"strings"
	"testing"
)

// group is a set of packages, by import path.
type group func(path string) bool

// trees returns the packages at and below the given import paths.
func trees(roots ...string) group {
	return func(path string) bool {
		return slices.ContainsFunc(roots, func(root string) bool {
			return path == root || strings.HasPrefix(path, root+"/")
		})
	}
}

// dirs returns the packages in and below the given directories of this module.
func dirs(roots ...string) group {
	contains := trees(roots...)
	return func(path string) bool {
		dir, own := strings.CutPrefix(path, "kaas/")
		return own && contains(dir)
	}
}

func union(groups ...group) group {
	return func(path string) bool {
		return slices.ContainsFunc(groups, func(g group) bool { return g(path) })
	}
}

func (g group) without(others ...group) group {
	excluded := union(others...)
	return func(path string) bool { return g(path) && !excluded(path) }
}

var (
	module = trees("kaas")

	// logReaders are in internal/base but know the log's file formats, so they count as storage.
	logReaders = dirs("logstore/volume", "logstore/logfile",
		"logstore/remotelog")
	base    = dirs("internal/base", "internal/jsontree").without(logReaders)
	bottom  = union(base, dirs("obs", "codec/batch"))
	storage = union(dirs("logstore", "internal/storage"), logReaders)

	stateMachines = dirs("coord", "group", "txn", "internal/share", "logstore/producer")
	// components are what request handlers are built from.
	components = union(bottom, storage, stateMachines,
		dirs("netio", "codec", "meta", "auth", "quota", "policy", "internal/security"))

	testkit = dirs("internal/testkit", "coord/coordtest", "kube/kubetest", "kaastest")
	drivers = dirs("e2e", "bench", "cmd/kaas-bench")
	product = module.without(testkit, drivers)
)

// The layer rules name groups, so a package outside all groups would escape most of them.
func TestPackagesAreGrouped(t *testing.T) {
	t.Parallel()
	groups := []string{"archive", "base", "cluster", "k8s", "message", "mirror", "registry",
		"security", "server", "service", "share", "storage", "testkit", "tools"}
	topLevel := union(components, drivers, dirs(".", "admin", "broker", "cmd", "kube", "kaastest"))
	for _, dir := range packageDirs(t) {
		path := strings.Split(dir, "/")
		grouped := topLevel("kaas/" + dir)
		if path[0] == "internal" {
			grouped = dir == "server" || len(path) >= 3 && slices.Contains(groups, path[1])
		}
		if !grouped {
			t.Errorf("package %s belongs below one of internal/%v", dir, groups)
		}
	}
}

package lint

import (
	"slices"
	"strings"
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

	testkit = dirs("internal/testkit", "coord/coordtest", "kube/kubetest", "logstore/logtest", "kaastest")
	drivers = dirs("e2e", "bench", "cmd/kaas-bench")
	product = module.without(testkit, drivers)
	// base is what knows no subsystem.
	base = dirs("internal").without(testkit)

	stateMachines = dirs("coord", "logstore/producer").without(dirs("coord/shardlog"))
	dataPath      = union(base,
		dirs("broker", "coord", "auth", "meta", "logstore", "codec", "netio", "obs"))
)

// Package profiled lets a test suite reuse what make build has compiled. The Makefile names it
// beside the suite's packages.
//
// With -pgo, go test applies the profile to the named packages and to what they import. A package
// that only their test files import gets a copy with another key in the build cache. For an
// end-to-end suite that is every package, including the standard library. This package imports the
// large ones outside a test file, so they need no copy.
package profiled

import (
	_ "kaas/bench"
	_ "kaas/cmd/kaas/cli"
	_ "kaas/e2e/process"
	_ "kaas/internal/testkit/harness"
	_ "kaas/internal/testkit/kubeenv"
	_ "kaas/internal/testkit/s3env"
	_ "kaas/internal/testkit/testutil"
	_ "kaas/server"
	_ "kaas/server/operator"
)

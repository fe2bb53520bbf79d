//go:build pyroscope

package pyroscope

import (
	"net"
	"os"
	"testing"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
)

var must, eventually = process.Must, process.Eventually

// program is what a variable names that make sets.
func program(t *testing.T, variable string) string {
	t.Helper()
	path := os.Getenv(variable)
	if path == "" {
		t.Fatalf("%s must name a program; run the tests with `make pyroscope`", variable)
	}
	return path
}

func freePort(t *testing.T) string {
	t.Helper()
	_, port, err := net.SplitHostPort(harness.FreeAddress(t))
	must(t, err)
	return port
}

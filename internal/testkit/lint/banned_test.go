package lint

import (
	"slices"
	"strings"
	"testing"
)

// ban forbids a function of a package outside the directories in except.
type ban struct {
	pkg    string // import path
	calls  []string
	tests  bool     // in tests, too
	only   string   // a directory tree, or "" for all
	except []string // directory trees or files where it belongs
	why    string
}

var bans = []ban{
	{pkg: "fmt", calls: []string{"Print", "Printf", "Println"}, except: []string{"cmd", "bench", "e2e"},
		why: "rooms log with the slog.Logger that they are given"},
	{pkg: "os", calls: []string{"Exit"}, except: []string{"cmd", "bench", "e2e"},
		why: "only the program ends itself; rooms return errors or panic"},
	{pkg: "log", calls: []string{"Print", "Printf", "Println", "Fatal", "Fatalf", "Fatalln", "Panic", "Panicf", "Panicln"}, tests: true,
		why: "there is one logger, log/slog"},
	{pkg: "log/slog", calls: []string{"Info", "Warn", "Error", "Debug", "Log", "LogAttrs", "Default", "SetDefault"}, tests: true,
		why: "loggers are passed in; there is no global one"},
	{pkg: "kaas/logstore/partition", calls: []string{"ForTests"},
		why: "ForTests is for tests; change a log through a partition.Edit"},
	{pkg: "kaas/logstore", calls: []string{"ForTests"}, except: []string{"logstore/logtest"},
		why: "ForTests is for tests"},
	{pkg: "kaas/meta", calls: []string{"ResourceStore"}, only: "admin", except: []string{"admin/change"},
		why: "a handler changes a resource through change.Writer"},
	{pkg: "runtime", calls: []string{"GC"}, except: []string{"bench", "e2e", "cmd", "codec/guard.go",
		"server/memory.go", "internal/bufpool/huge.go", "internal/testkit/testutil"},
		why: "a full collection stalls the data path"},
}

func TestBannedCalls(t *testing.T) {
	t.Parallel()
	for _, f := range sources(t) {
		for _, b := range bans {
			forbidden := func(pkg, call string) bool { return b.forbids(f, pkg, call) }
			for _, place := range f.uses(f.ast, forbidden) {
				t.Errorf("%s: banned use of %s: %s", f.set.Position(place), b.pkg, b.why)
			}
		}
	}
}

func (b ban) forbids(f *sourceFile, pkg, call string) bool {
	if pkg != b.pkg || !slices.Contains(b.calls, call) {
		return false
	}
	if f.test && !b.tests || b.only != "" && !strings.HasPrefix(f.path, b.only+"/") {
		return false
	}
	for _, tree := range b.except {
		if f.path == tree || strings.HasPrefix(f.path, tree+"/") {
			return false
		}
	}
	return true
}

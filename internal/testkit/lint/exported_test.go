package lint

import (
	"archive/tar"
	"bytes"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// newNamesFile lists the exported names that no release has yet, each with its reason.
const newNamesFile = "internal/testkit/lint/new_names.txt"

// exportedNames returns what other modules can name in a file, as dir.Name or dir.Type.Member.
func exportedNames(dir string, file *ast.File) (names []string) {
	if file.Name.Name == "main" || slices.Contains(strings.Split(dir, "/"), "internal") {
		return nil
	}
	add := func(parts ...string) {
		if !slices.ContainsFunc(parts, func(name string) bool { return !ast.IsExported(name) }) {
			names = append(names, dir+"."+strings.Join(parts, "."))
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Recv == nil {
				add(n.Name.Name)
			} else {
				add(receiver(n), n.Name.Name)
			}
		case *ast.ValueSpec:
			for _, name := range n.Names {
				add(name.Name)
			}
		case *ast.TypeSpec:
			add(n.Name.Name)
			for _, member := range members(n.Type) {
				add(n.Name.Name, member)
			}
		default:
			return true
		}
		return false
	})
	return names
}

// members returns the names of the fields of a struct, or of the methods of an interface.
func members(e ast.Expr) (names []string) {
	var fields []*ast.Field
	switch e := e.(type) {
	case *ast.StructType:
		fields = e.Fields.List
	case *ast.InterfaceType:
		fields = e.Methods.List
	}
	for _, field := range fields {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
		if len(field.Names) == 0 {
			embedded := typeName(field.Type)
			names = append(names, embedded[strings.LastIndex(embedded, ".")+1:])
		}
	}
	return names
}

// releasedNames returns the exported names of the newest release, which has those of all others.
func releasedNames(t *testing.T) map[string]bool {
	t.Helper()
	entries, err := os.ReadDir("internal/testkit/compat/testdata")
	testutil.Must(t, err)
	args := []string{"rev-list", "-1", "--topo-order"}
	for _, entry := range entries {
		args = append(args, entry.Name())
	}
	newest, err := exec.Command("git", args...).Output()
	if err != nil {
		t.Skipf("this copy lacks the released commits (%v): run git fetch --unshallow", err)
	}
	archive, err := exec.Command("git", "archive", strings.TrimSpace(string(newest)), "--", "*.go").Output()
	testutil.Must(t, err)
	released := map[string]bool{}
	for files := tar.NewReader(bytes.NewReader(archive)); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return released
		}
		testutil.Must(t, err)
		if !strings.HasSuffix(header.Name, ".go") || strings.HasSuffix(header.Name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), header.Name, files, parser.SkipObjectResolution)
		testutil.Must(t, err)
		for _, name := range exportedNames(path.Dir(header.Name), file) {
			released[name] = true
		}
	}
}

// Once it is released, an exported name outside internal/ stays for good.
func TestNewExportedNamesHaveAReason(t *testing.T) {
	t.Parallel()
	current := map[string]bool{}
	for _, f := range sources(t) {
		if f.test {
			continue
		}
		for _, name := range exportedNames(f.dir, f.ast) {
			current[name] = true
		}
	}
	accepted := releasedNames(t)
	text, err := os.ReadFile(newNamesFile)
	testutil.Must(t, err)
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if len(words) == 1 {
			t.Errorf("%s gives no reason for %s", newNamesFile, words[0])
		}
		if !current[words[0]] {
			t.Errorf("%s lists %s, which does not exist", newNamesFile, words[0])
		}
		accepted[words[0]] = true
	}
	for _, name := range slices.Sorted(maps.Keys(current)) {
		if !accepted[name] {
			t.Errorf("%s is a new exported name: unexport it, move it below internal/, or list it in %s",
				name, newNamesFile)
		}
	}
}

func TestExportedNamesAreFound(t *testing.T) {
	t.Parallel()
	example := parsed(t, "a", `package a
		const C, c = 1, 2
		type T[K any] struct { F, f int; *sync.Mutex }
		type I interface{ M() }
		type hidden struct{ F int }
		func (*T[K]) Method() { var Local int }
		func (hidden) Method()
		func Function()`).ast
	want := []string{"a.C", "a.T", "a.T.F", "a.T.Mutex", "a.I", "a.I.M", "a.T.Method", "a.Function"}
	if got := exportedNames("a", example); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := exportedNames("a/internal/b", example); got != nil {
		t.Errorf("an internal package exports %v", got)
	}
}

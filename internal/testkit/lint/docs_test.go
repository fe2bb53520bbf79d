package lint

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// userDocuments are what a reader is sent to; they say only what is true now.
func userDocuments(t *testing.T) []string {
	t.Helper()
	inRoot(t)
	files := []string{"README.md", "CONTRIBUTING.md"}
	err := filepath.WalkDir("docs", func(path string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.HasSuffix(path, ".md") {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

var (
	namedTest = regexp.MustCompile(`\b(Test|Fuzz|Benchmark)[A-Z]\w+`)
	citedPage = regexp.MustCompile(`\bdocs/[\w/-]+\.md`)
)

func TestDocumentsNameOnlyTestsThatExist(t *testing.T) {
	t.Parallel()
	exists := map[string]bool{}
	for _, f := range sources(t) {
		for _, decl := range f.ast.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && f.test && fn.Recv == nil {
				exists[fn.Name.Name] = true
			}
		}
	}
	// go test passes when -run matches nothing, so a renamed test would silently leave CI.
	for _, path := range append(userDocuments(t), ".ci/run", ".ci/groups.txt") {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range namedTest.FindAllString(string(text), -1) {
			if !exists[name] {
				t.Errorf("%s names %s, and there is no such test", path, name)
			}
		}
	}
}

func TestSourceCitesOnlyPagesThatExist(t *testing.T) {
	t.Parallel()
	for _, f := range sources(t) {
		text, err := os.ReadFile(f.path)
		if err != nil {
			t.Fatal(err)
		}
		for _, page := range citedPage.FindAllString(string(text), -1) {
			if _, err := os.Stat(page); err != nil {
				t.Errorf("%s cites %s: %v", f.path, page, err)
			}
		}
	}
}

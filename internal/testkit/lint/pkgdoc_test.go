package lint

import "testing"

func TestEveryPackageHasADocument(t *testing.T) {
	t.Parallel()
	documented := map[string]bool{}
	for _, f := range sources(t) {
		if f.ast.Doc.Text() != "" {
			documented[f.dir] = true
		}
	}
	for _, dir := range packageDirs(t) {
		if !documented[dir] {
			t.Errorf("%s has no package comment", dir)
		}
	}
}

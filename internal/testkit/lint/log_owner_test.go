package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// maxPartitionHelpers keeps logstore.Partition a facade. A new procedure on a log belongs in a
// package below internal/storage, where it changes the log through a locallog.Edit.
const maxPartitionHelpers = 25

// parsed returns a file of the package in dir, for the examples that a check must refuse.
func parsed(t *testing.T, dir, text string) *sourceFile {
	t.Helper()
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, dir+"/example.go", text, 0)
	testutil.Must(t, err)
	return &sourceFile{path: dir + "/example.go", dir: dir, set: set, ast: file}
}

// typeName returns the name of a type without its pointer and its type arguments.
func typeName(e ast.Expr) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(e), "*"), "[")
	return name
}

func receiver(fn *ast.FuncDecl) string {
	if fn.Recv == nil {
		return ""
	}
	return typeName(fn.Recv.List[0].Type)
}

// partitionHelpers returns the unexported methods of Partition, the methods of types that wrap one,
// and the functions that take one first. locks are the fields of Partition from package sync.
func partitionHelpers(files []*sourceFile) (helpers, locks []string) {
	wrappers := map[string]bool{}
	var functions []*ast.FuncDecl
	for _, f := range files {
		if f.dir != "logstore" || f.test {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if fn, ok := n.(*ast.FuncDecl); ok {
				functions = append(functions, fn)
			}
			spec, ok := n.(*ast.TypeSpec)
			if !ok {
				return true
			}
			parts := []*ast.Field{{Type: spec.Type}}
			if s, ok := spec.Type.(*ast.StructType); ok {
				parts = s.Fields.List
			}
			for _, part := range parts {
				name := typeName(part.Type)
				wrappers[spec.Name.Name] = wrappers[spec.Name.Name] || name == "Partition"
				if spec.Name.Name == "Partition" && strings.HasPrefix(name, "sync.") {
					locks = append(locks, name)
				}
			}
			return true
		})
	}
	for _, fn := range functions {
		params := fn.Type.Params.List
		if receiver(fn) == "Partition" && !fn.Name.IsExported() || wrappers[receiver(fn)] ||
			len(params) > 0 && typeName(params[0].Type) == "Partition" {
			helpers = append(helpers, fn.Name.Name)
		}
	}
	return helpers, locks
}

func TestPartitionOnlyForwards(t *testing.T) {
	t.Parallel()
	helpers, locks := partitionHelpers(sources(t))
	t.Logf("%d helpers: %v", len(helpers), helpers)
	if len(helpers) == 0 || len(helpers) > maxPartitionHelpers {
		t.Errorf("Partition has %d helpers, and may have %d: move the procedure below internal/storage",
			len(helpers), maxPartitionHelpers)
	}
	if len(locks) > 0 {
		t.Errorf("Partition has %v, but locallog.Log owns the locks of a log", locks)
	}

	helpers, locks = partitionHelpers([]*sourceFile{parsed(t, "logstore", `package logstore
		type Partition struct{ mu sync.RWMutex }
		type view struct{ p *Partition }
		func (p *Partition) Exported()
		func (p *Partition) method()
		func (v view) Wrapped()
		func (s *Store) first(p *Partition)
		func second(n int, p *Partition)`)})
	if !slices.Equal(helpers, []string{"method", "Wrapped", "first"}) || len(locks) != 1 {
		t.Errorf("the example has the helpers %v and the locks %v", helpers, locks)
	}
}

// listChange matches what builds a segment list, or writes a field of locallog's segmentList.
var listChange = regexp.MustCompile(
	`^segment\.List$|\bsegments\.(publish|(list|active|sizeBytes)\.(Store|Swap|CompareAndSwap|Add))$`)

// listChangers returns the functions that change a segment list and are no methods of its owner.
func listChangers(files []*sourceFile) (names []string) {
	for _, f := range files {
		for _, decl := range f.ast.Decls {
			fn, ok := decl.(*ast.FuncDecl)
			if !ok || f.test || f.dir == "internal/storage/locallog" && receiver(fn) == "segmentList" {
				continue
			}
			ast.Inspect(fn, func(n ast.Node) bool {
				var used ast.Expr
				switch n := n.(type) {
				case *ast.CallExpr:
					used = n.Fun
				case *ast.CompositeLit:
					used = n.Type
				}
				if used != nil && listChange.MatchString(types.ExprString(used)) {
					names = append(names, f.dir+"."+fn.Name.Name)
				}
				return true
			})
		}
	}
	return names
}

func TestOneTypeChangesTheSegmentList(t *testing.T) {
	t.Parallel()
	for _, name := range listChangers(sources(t)) {
		t.Errorf("%s changes a segment list: use a method of locallog.Edit", name)
	}

	const dir = "internal/storage/locallog"
	got := listChangers([]*sourceFile{parsed(t, dir, `package locallog
		func (s *segmentList) owner() { s.list.Store(&segment.List{}) }
		func (l *Log) reads() { l.segments.active.Load() }
		func (l *Log) publishes() { l.segments.publish(nil, 0) }
		func (l *Log) counts() { l.segments.sizeBytes.Add(1) }
		func builds() { _ = segment.List{} }`)})
	if want := []string{dir + ".publishes", dir + ".counts", dir + ".builds"}; !slices.Equal(got, want) {
		t.Errorf("the example is changed by %v, want %v", got, want)
	}
}

package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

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

var (
	// listWrite matches what builds a segment list, writes to one, or writes a field of partition's
	// segmentList. Only the methods of that type may.
	listWrite = regexp.MustCompile(`^segment\.List$|(Segments\(\)|\blist)\.All\[.*\]$|^&\w+\.segments$|` +
		`\bsegments\.(publish|(list|active|sizeBytes)\.(Store|Swap|CompareAndSwap|Add))$`)
	// listEdit matches the calls of those methods, which only listEditors may make.
	listEdit    = regexp.MustCompile(`\bsegments\.(replace|add|dropPrefix|reset|closeIdle)$`)
	listEditors = regexp.MustCompile(`^(Edit|Locked)\.|^(Log\.roll|Log\.Close|State\.install)$`)
)

// listChanges returns the places that change a segment list without the right to.
func listChanges(files []*sourceFile) (places []token.Position) {
	for _, f := range files {
		inOwner := f.dir == "logstore/partition"
		for _, decl := range f.ast.Decls {
			fn, ok := decl.(*ast.FuncDecl)
			if !ok || f.test || inOwner && receiver(fn) == "segmentList" {
				continue
			}
			mayEdit := !inOwner || listEditors.MatchString(receiver(fn)+"."+fn.Name.Name)
			ast.Inspect(fn, func(n ast.Node) bool {
				var used ast.Expr
				switch n := n.(type) {
				case *ast.CallExpr:
					used = n.Fun
				case *ast.CompositeLit:
					used = n.Type
				case *ast.AssignStmt:
					used = n.Lhs[0]
				case *ast.UnaryExpr:
					used = n
				}
				if used == nil {
					return true
				}
				text := types.ExprString(used)
				if listWrite.MatchString(text) || listEdit.MatchString(text) && !mayEdit {
					places = append(places, f.set.Position(used.Pos()))
				}
				return true
			})
		}
	}
	return places
}

func TestOneTypeChangesTheSegmentList(t *testing.T) {
	t.Parallel()
	for _, place := range listChanges(sources(t)) {
		t.Errorf("%s changes a segment list: use a method of partition.Edit, or add one", place)
	}

	for text, refused := range map[string]bool{
		"func (s *segmentList) f() { s.list.Store(&segment.List{}) }": false,
		"func (e Edit) f() { e.log.segments.dropPrefix(1) }":          false,
		"func (l *Log) f() { g := l.segments.active.Load() }":         false,
		"func (l *Log) f() { l.segments.dropPrefix(1) }":              true,
		"func (e Edit) f() { e.log.segments.publish(nil, 0) }":        true,
		"func (l *Log) f() { l.segments.sizeBytes.Add(1) }":           true,
		"func (l *Log) f() { s := &l.segments }":                      true,
		"func (l *Log) f() { l.Segments().All[0] = nil }":             true,
		"func f() { _ = segment.List{} }":                             true,
	} {
		example := parsed(t, "logstore/partition", "package locallog\n"+text)
		if got := listChanges([]*sourceFile{example}); (len(got) > 0) != refused {
			t.Errorf("%s: refused at %v", text, got)
		}
	}
}

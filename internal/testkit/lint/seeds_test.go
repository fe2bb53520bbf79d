package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// mayBeUnseeded are the files whose random numbers must differ between runs.
var mayBeUnseeded = []string{
	"internal/testkit/testutil/seed.go", // KAAS_SEED=random
	"internal/testkit/s3env/server.go",  // a port
}

func isConstructor(pkg, member string) bool {
	return trees("math/rand")(pkg) && strings.HasPrefix(member, "New")
}

func isGlobalGenerator(pkg, member string) bool {
	switch pkg {
	case "math/rand", "math/rand/v2":
		types := []string{"Rand", "Source", "PCG", "ChaCha8", "Zipf"}
		return !isConstructor(pkg, member) && !slices.Contains(types, member)
	case "crypto/rand":
		return member == "Read" // keys use Reader, and unique names use Text
	}
	return pkg == "testing/quick"
}

func differsBetweenRuns(pkg, member string) bool {
	return pkg == "time" && member == "Now" || pkg == "os" && member == "Getpid"
}

// seedExpressions returns what a file passes to a generator's constructor or assigns to a seed.
// A seed is whatever has that word at the end of its name, or is passed to a constructor.
func seedExpressions(f *sourceFile) []ast.Expr {
	var found []ast.Expr
	passed := map[any]bool{} // the declarations of variables
	ast.Inspect(f.ast, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		function, ok := call.Fun.(*ast.SelectorExpr)
		if !ok || !strings.HasPrefix(function.Sel.Name, "New") || f.uses(function, isConstructor) == nil {
			return true
		}
		found = append(found, call)
		for inner := range ast.Preorder(call) {
			if name, ok := inner.(*ast.Ident); ok && name.Obj != nil {
				passed[name.Obj] = true
			}
		}
		return false
	})
	assign := func(target, value ast.Expr) {
		if field, ok := target.(*ast.SelectorExpr); ok {
			target = field.Sel
		}
		name, ok := target.(*ast.Ident)
		if ok && (passed[name.Obj] || strings.HasSuffix(strings.ToLower(name.Name), "seed")) {
			found = append(found, value)
		}
	}
	for n := range ast.Preorder(f.ast) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				assign(n.Lhs[i], value)
			}
		case *ast.ValueSpec:
			for i, value := range n.Values {
				assign(n.Names[i], value)
			}
		case *ast.KeyValueExpr:
			assign(n.Key, n.Value)
		}
	}
	return found
}

// unseeded returns the places where a file makes a random choice that cannot be repeated.
func unseeded(f *sourceFile) []token.Pos {
	places := f.uses(f.ast, isGlobalGenerator)
	for _, seed := range seedExpressions(f) {
		places = append(places, f.uses(seed, differsBetweenRuns)...)
	}
	return places
}

func TestRandomTestsCanBeRepeated(t *testing.T) {
	t.Parallel()
	helpers := union(testkit, dirs("e2e"))
	for _, f := range sources(t) {
		if !f.test && !helpers("kaas/"+f.dir) || slices.Contains(mayBeUnseeded, f.path) {
			continue
		}
		for _, place := range unseeded(f) {
			t.Errorf("%s: KAAS_SEED cannot repeat this; use testutil.Seed, Rand or Source", f.set.Position(place))
		}
	}
}

func TestUnseededRandomnessIsFound(t *testing.T) {
	t.Parallel()
	const header = `package p; import ("math/rand/v2"; old "math/rand"; secure "crypto/rand"; "os"; "time")`
	for code, want := range map[string]int{
		"rand.IntN(2)":                                1,
		"old.Perm(2)":                                 1,
		"secure.Read(value)":                          1,
		"clone(rand.IntN)":                            1,
		"seed := time.Now().UnixNano()":               1,
		"var firstSeed = os.Getpid()":                 1,
		"run(plan{seed: time.Now().Unix()})":          1,
		"old.New(old.NewSource(time.Now().Unix()))":   1,
		"n := time.Now().Unix(); old.NewSource(n)":    1,
		"rand.New(rand.NewPCG(seed, 1)).IntN(2)":      0,
		"var r *rand.Rand; name := time.Now().Unix()": 0,
		"rand := testutil.Rand(t); rand.IntN(2)":      0,
		"seed, start := testutil.Seed(t), time.Now()": 0,
	} {
		set := token.NewFileSet()
		parsed, err := parser.ParseFile(set, "p_test.go", header+"; func f() {"+code+"}", 0)
		testutil.Must(t, err)
		if got := len(unseeded(&sourceFile{set: set, ast: parsed})); got != want {
			t.Errorf("%s: %d findings, want %d", code, got, want)
		}
	}
}

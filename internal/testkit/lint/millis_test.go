package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

func TestMillisecondsSaturate(t *testing.T) {
	t.Parallel()
	exempt := regexp.MustCompile(`^(bench|e2e|tools|internal/testkit|internal/clock)/`)
	for _, f := range sources(t) {
		if f.test || exempt.MatchString(f.path) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			product, ok := n.(*ast.BinaryExpr)
			if !ok || product.Op != token.MUL {
				return true
			}
			x, y := types.ExprString(product.X), types.ExprString(product.Y)
			if (x == "time.Millisecond" || y == "time.Millisecond") && strings.Contains(x+y, "time.Duration(") {
				t.Errorf("%s: this can overflow; use millis.Duration", f.set.Position(n.Pos()))
			}
			return true
		})
	}
}

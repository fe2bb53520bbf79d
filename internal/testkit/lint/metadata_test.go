package lint

import (
	"go/ast"
	"maps"
	"slices"
	"strings"
	"testing"
)

// TestTestsAskNoMetadataAddress guards against the last step of the AWS SDK's credential chain, which asks a
// link-local address. A package whose tests name a bucket and can reach the SDK must switch that step off.
func TestTestsAskNoMetadataAddress(t *testing.T) {
	t.Parallel()
	linksSDK := map[string]bool{"archive/s3store": true}
	for grown := true; grown; {
		grown = false
		for _, f := range sources(t) {
			links := slices.ContainsFunc(slices.Collect(maps.Values(f.imports())), func(path string) bool { return linksSDK[strings.TrimPrefix(path, "kaas/")] })
			if !linksSDK[f.dir] && links {
				linksSDK[f.dir], grown = true, true
			}
		}
	}
	namesBucket, guarded := map[string]string{}, map[string]bool{}
	for _, f := range sources(t) {
		// The chart's tests only render manifests.
		runsBinary := f.dir != "e2e/chart" && (strings.HasPrefix(f.dir, "e2e") || strings.HasPrefix(f.dir, "bench") || f.dir == "internal/testkit/compat")
		if !linksSDK[f.dir] && !runsBinary || !f.test && !strings.HasPrefix(f.dir, "bench") {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BasicLit:
				if strings.Contains(n.Value, "s3://") {
					namesBucket[f.dir] = f.set.Position(n.Pos()).String()
				}
				guarded[f.dir] = guarded[f.dir] || strings.Contains(n.Value, "AWS_EC2_METADATA_DISABLED")
			case *ast.SelectorExpr:
				if name, ok := n.X.(*ast.Ident); ok && name.Name == "s3env" && slices.Contains([]string{"Environ", "Setenv", "Variables"}, n.Sel.Name) {
					guarded[f.dir] = true
				}
			}
			return true
		})
	}
	if namesBucket["e2e/objectstorage"] == "" {
		t.Error("the check finds no bucket in e2e/objectstorage")
	}
	for dir, position := range namesBucket {
		if !guarded[dir] {
			t.Errorf("%s names a bucket; take the environment from s3env, or set AWS_EC2_METADATA_DISABLED=true", position)
		}
	}
}

// TestAzureCredentialsAreExplicit keeps out the credentials of Azure's SDK that ask a metadata
// address. No variable switches that off, so tests are safe only if kaas has none of them.
func TestAzureCredentialsAreExplicit(t *testing.T) {
	t.Parallel()
	var used []string
	for _, f := range sources(t) {
		for node := range ast.Preorder(f.ast) {
			selector, ok := node.(*ast.SelectorExpr)
			if !ok || !strings.HasPrefix(selector.Sel.Name, "New") {
				continue
			}
			if name, ok := selector.X.(*ast.Ident); ok && strings.HasSuffix(f.imports()[name.Name], "/azidentity") {
				used = append(used, selector.Sel.Name)
			}
		}
	}
	if want := []string{"NewWorkloadIdentityCredential"}; !slices.Equal(used, want) {
		t.Errorf("kaas calls %v of azidentity, want %v", used, want)
	}
}

package arch

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"testing"
)

var usesDefaultClient = regexp.MustCompile(`^http\.(DefaultClient|Get|Head|Post|PostForm)$`)

// TestClientsCheckRedirects: a client that follows redirects in the default way sends secret headers to other hosts.
func TestClientsCheckRedirects(t *testing.T) {
	t.Parallel()
	checks := func(field ast.Expr) bool {
		pair, ok := field.(*ast.KeyValueExpr)
		return ok && types.ExprString(pair.Key) == "CheckRedirect"
	}
	for _, s := range sources(t) {
		if s.test || forTests(s.pkg) || within(s.pkg, "tests") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			unchecked := false
			switch n := n.(type) {
			case *ast.SelectorExpr:
				unchecked = usesDefaultClient.MatchString(types.ExprString(n))
			case *ast.CompositeLit:
				unchecked = n.Type != nil && types.ExprString(n.Type) == "http.Client" && !slices.ContainsFunc(n.Elts, checks)
			}
			if unchecked {
				t.Errorf("%s: the HTTP client needs a CheckRedirect of internal/redirect", s.set.Position(n.Pos()))
			}
			return true
		})
	}
}

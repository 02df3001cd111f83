package arch

import (
	"go/ast"
	"path"
	"regexp"
	"strings"
	"testing"
)

// releaseNumber matches a name with the number of a release, such as Keys04, as06 or Release03Rules.
var releaseNumber = regexp.MustCompile(`[A-Za-z]0[1-9]($|[A-Z_])`)

// TestNoReleaseNumbersInNames: only internal/feature knows which release had which feature. Other code names a stored
// format by what it does.
func TestNoReleaseNumbersInNames(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if s.test || forTests(s.pkg) || s.pkg == "internal/feature" {
			continue
		}
		if releaseNumber.MatchString(strings.TrimSuffix(path.Base(s.path), ".go")) {
			t.Errorf("%s is named after a release: name it by its job", s.path)
		}
		for n := range ast.Preorder(s.file) {
			if id, ok := n.(*ast.Ident); ok && releaseNumber.MatchString(id.Name) {
				t.Errorf("%s: %s is named after a release: name it by its job", s.set.Position(id.Pos()), id.Name)
			}
		}
	}
}

package arch

import (
	"go/ast"
	"regexp"
	"testing"
)

var sharedInterface = regexp.MustCompile(`(Topics|Documents|Clock)$`)

// TestSharedInterfaces: only log/bus declares the interfaces Topics, Documents and Clock. A package that needs further
// methods embeds one of them in an interface whose name says what it adds.
func TestSharedInterfaces(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if s.pkg == "log/bus" {
			continue
		}
		for n := range ast.Preorder(s.file) {
			declared, ok := n.(*ast.TypeSpec)
			if !ok || !sharedInterface.MatchString(declared.Name.Name) {
				continue
			}
			if _, ok := declared.Type.(*ast.InterfaceType); ok {
				t.Errorf("%s declares the interface %s: use the one in log/bus", s.path, declared.Name.Name)
			}
		}
	}
}

package protocodec

import (
	"embed"
	"errors"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
)

// builtin has the files that are built into the Confluent Schema Registry, except for those below google/protobuf/.
//
//go:embed builtin
var builtin embed.FS

// builtinText returns the text of a built-in file, which schemas may import without a reference.
func builtinText(name string) (text string, found bool) {
	b, err := builtin.ReadFile("builtin/" + name)
	return string(b), err == nil
}

// BuiltIn reports whether schemas may import a file without a reference.
func BuiltIn(name string) bool {
	_, found := builtinText(name)
	return found || isStandard(name)
}

// Imports returns the names of the files that a .proto file imports. If the text has errors, the list may be
// incomplete.
func Imports(text string) []string {
	if len(text) > MaxSchemaBytes || measure(mainFile, text) != nil {
		return nil
	}
	goOn := reporter.NewReporter(func(reporter.ErrorWithPos) error { return nil }, nil)
	file, err := parser.Parse(mainFile, strings.NewReader(text), reporter.NewHandler(goOn))
	if file == nil || err != nil && !errors.Is(err, reporter.ErrInvalidSource) {
		return nil
	}
	var names []string
	for _, d := range file.Decls {
		if i, ok := d.(*ast.ImportNode); ok && i.Name != nil {
			names = append(names, i.Name.AsString())
		}
	}
	return names
}

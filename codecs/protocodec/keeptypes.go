package protocodec

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
)

// TypedSchemaOf is like SchemaOf, and uses enums and the well-known types for times and decimals.
func TypedSchemaOf(name string, row *codecs.Type) (string, *codecs.MemberError) {
	return schemaOf(name, row, true)
}

// TypedSchemaAfter is like SchemaAfter, and gives new fields the types of TypedSchemaOf. An enum of the file gets the
// values that it lacks.
func TypedSchemaAfter(text string, before *Message, row *codecs.Type) (string, *codecs.MemberError) {
	return schemaAfter(text, before, row, true)
}

// TakesTyped is like Takes for every row, and also requires that an enum has all symbols of its values.
func (m *Message) TakesTyped(row *codecs.Type) *codecs.MemberError {
	f := fit{every: true, typed: true, seen: map[fitPair]bool{}}
	return f.message(m.root, row)
}

// CanKeep reports whether TypedSchemaOf has a well-known type or an enum for the values of t.
func CanKeep(t *codecs.Type) bool {
	d := deriver{typed: true, names: map[string]bool{}}
	return d.kept(t, "Kept") != ""
}

// kept returns the well-known type or the enum for the values of t, or "" if they get a plain type.
func (d *deriver) kept(t *codecs.Type, name string) string {
	if !d.typed {
		return ""
	}
	if t.Enum != nil {
		return d.enum(t.Enum, name)
	}
	known := WellKnownFor(t)
	if known == "" {
		return ""
	}
	if file := wellKnownTypes[known].file; !slices.Contains(d.imports, file) {
		d.imports = append(d.imports, file)
	}
	return d.scope + string(known)
}

// enum returns the name of an enum, and writes its definition if there is none yet. It returns "" if proto3 does not
// allow the symbols.
func (d *deriver) enum(e *codecs.Enum, name string) string {
	if known, found := d.enums[e]; found {
		return known
	}
	if d.enums == nil {
		d.enums = map[*codecs.Enum]string{}
	}
	name = d.freeName(name)
	symbols, values := enumValues(e, name)
	text, use := fmt.Sprintf("enum %s {\n  %s\n}\n", name, strings.Join(values, "\n  ")), name
	if slices.ContainsFunc(symbols, func(s string) bool { return d.names[s] || s == name }) {
		// Symbols are in the scope around their enum, so these need one of their own.
		text = fmt.Sprintf("message %s {\n  enum Enum {\n    %s\n  }\n}\n", name, strings.Join(values, "\n    "))
		use = name + ".Enum"
	}
	if !e.HasPlainSymbols() || !compiles(text) {
		d.enums[e] = ""
		return ""
	}
	for _, taken := range append(symbols, name) {
		d.names[taken] = true
	}
	d.enums[e], d.texts = use, append(d.texts, text)
	return use
}

// compiles reports whether a definition is valid in proto3, which for example refuses symbols that differ only in case.
// The limits of a schema bound its time.
func compiles(definition string) bool {
	_, err := ParseSchema(context.Background(), `syntax = "proto3";`+definition, nil)
	return err == nil
}

// enumValues returns the symbols of an enum and their declarations. In proto3 the first one must have the number 0.
func enumValues(e *codecs.Enum, name string) (symbols, values []string) {
	symbols = []string{strings.ToUpper(name) + "_UNSPECIFIED"}
	for i, symbol := range e.Symbols {
		number := int32(i)
		if e.Numbers != nil {
			number = e.Numbers[i]
		}
		if number == 0 {
			symbols[0] = symbol
			continue
		}
		symbols = append(symbols, symbol)
		values = append(values, fmt.Sprintf("%s = %d;", symbol, number))
	}
	return symbols, slices.Insert(values, 0, symbols[0]+" = 0;")
}

// importLines returns the statements for d.imports, followed by an empty line unless there are none.
func (d *deriver) importLines() string {
	if len(d.imports) == 0 {
		return ""
	}
	return `import "` + strings.Join(slices.Sorted(slices.Values(d.imports)), "\";\nimport \"") + "\";\n\n"
}

// addImports adds the imports that the file lacks, after its syntax.
func (e *evolver) addImports() {
	have := Imports(e.text)
	e.imports = slices.DeleteFunc(e.imports, func(file string) bool { return slices.Contains(have, file) })
	if len(e.imports) == 0 {
		return
	}
	at, lines := 0, e.importLines()
	if e.file.Syntax != nil {
		_, at = e.span(e.file.Syntax)
	} else if e.file.Edition != nil {
		_, at = e.span(e.file.Edition)
	}
	if at > 0 {
		lines = "\n\n" + strings.TrimSpace(lines)
	}
	e.replace(at, at, lines)
}

// widen adds the symbols of source that an enum lacks, with new numbers. It ignores the enums of other files.
func (e *evolver) widen(to *enum, d protoreflect.EnumDescriptor, source *codecs.Enum) {
	node := e.enumNode(d)
	if node == nil || e.seen[d.FullName()] || !source.HasPlainSymbols() {
		return
	}
	e.seen[d.FullName()] = true
	var last int32
	for number := range to.names {
		last = max(last, number)
	}
	var values []string
	for i, symbol := range source.Beyond(to.listed) {
		values = append(values, fmt.Sprintf("%s = %d;", symbol, int(last)+i+1))
		e.names[symbol] = true
	}
	e.add(node.CloseBrace, values)
}

func (e *evolver) enumNode(d protoreflect.EnumDescriptor) *ast.EnumNode {
	if d.ParentFile().Path() != mainFile {
		return nil
	}
	if body := e.bodies[d.Parent().FullName()]; body != nil {
		return findEnum(body.Decls, d.Name())
	}
	return findEnum(e.file.Decls, d.Name())
}

func findEnum[T ast.Node](declarations []T, name protoreflect.Name) *ast.EnumNode {
	for _, d := range declarations {
		if node, ok := ast.Node(d).(*ast.EnumNode); ok && node.Name.Val == string(name) {
			return node
		}
	}
	return nil
}

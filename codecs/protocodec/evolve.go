package protocodec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
)

// SchemaAfter returns the text of a new version of a schema, for rows of a type that do not match the message type
// before. text is the current version. The new version only differs where it has to: new members get new fields with
// numbers that have never been used, fields that may be null become optional, and fields that cannot hold the values
// get another type. See Message.Generated for the fields that the rows lack.
//
// The error says which member has an unknown type, or a type that Protobuf cannot represent.
func SchemaAfter(text string, before *Message, row *codecs.Type) (string, *codecs.MemberError) {
	return schemaAfter(text, before, row, false)
}

func schemaAfter(text string, before *Message, row *codecs.Type, typed bool) (string, *codecs.MemberError) {
	e := evolver{text: strings.TrimPrefix(text, "\ufeff"), bodies: map[protoreflect.FullName]*ast.MessageBody{},
		seen: map[protoreflect.FullName]bool{}}
	file := before.descriptor.ParentFile()
	e.names, e.typed, e.scope = namesIn(file), typed, "."
	if row.Fields == nil {
		return "", &codecs.MemberError{Reason: "its fields are not known", Unknown: true}
	}
	var err error
	if e.file, err = parser.Parse(mainFile, strings.NewReader(e.text), reporter.NewHandler(nil)); err != nil {
		return "", wrong("its schema cannot be read: %v", err)
	}
	for _, d := range e.file.Decls {
		if m, ok := d.(*ast.MessageNode); ok {
			e.find(file.FullName().Append(protoreflect.Name(m.Name.Val)), &m.MessageBody)
		}
	}
	if err := e.message(before.root, before.descriptor, row.Fields, string(before.descriptor.Name())); err != nil {
		return "", err
	}
	e.changeUnfilled(before, row)
	for _, definition := range e.texts {
		e.replace(len(e.text), len(e.text), "\n"+definition)
	}
	e.addImports()
	return e.edited(), nil
}

// evolver collects the changes of a schema's text.
type evolver struct {
	deriver // writes the new message types
	text    string
	file    *ast.FileNode
	bodies  map[protoreflect.FullName]*ast.MessageBody
	seen    map[protoreflect.FullName]bool // messages that have been changed
	edits   []edit
}

// edit replaces the text from one offset to another.
type edit struct {
	from, to int
	text     string
}

func (e *evolver) replace(from, to int, text string) { e.edits = append(e.edits, edit{from, to, text}) }

func (e *evolver) edited() string {
	slices.SortStableFunc(e.edits, func(a, b edit) int { return cmp.Compare(a.from, b.from) })
	var b strings.Builder
	at := 0
	for _, edit := range e.edits {
		b.WriteString(e.text[at:edit.from])
		b.WriteString(edit.text)
		at = edit.to
	}
	b.WriteString(e.text[at:])
	return b.String()
}

// span returns the position of a part of the text.
func (e *evolver) span(n ast.Node) (from, to int) {
	info := e.file.NodeInfo(n)
	from = info.Start().Offset
	return from, from + len(info.RawText())
}

// namesIn returns the names of the declarations in a file.
func namesIn(file protoreflect.FileDescriptor) map[string]bool {
	names := map[string]bool{}
	for i := range file.Messages().Len() {
		names[string(file.Messages().Get(i).Name())] = true
	}
	for i := range file.Enums().Len() {
		enum := file.Enums().Get(i)
		names[string(enum.Name())] = true
		for k := range enum.Values().Len() {
			names[string(enum.Values().Get(k).Name())] = true
		}
	}
	return names
}

// find adds the body of a message, and those of the messages in it, to e.bodies.
func (e *evolver) find(name protoreflect.FullName, body *ast.MessageBody) {
	e.bodies[name] = body
	for _, d := range body.Decls {
		switch d := d.(type) {
		case *ast.MessageNode:
			e.find(name.Append(protoreflect.Name(d.Name.Val)), &d.MessageBody)
		case *ast.GroupNode:
			e.find(name.Append(protoreflect.Name(d.Name.Val)), &d.MessageBody)
		}
	}
}

// message changes a message type so that it can hold objects with the given members. name is the prefix for the names
// of new types.
func (e *evolver) message(m *message, d protoreflect.MessageDescriptor, members []codecs.TypeField,
	name string) *codecs.MemberError {
	body := e.bodies[d.FullName()]
	switch {
	case body == nil:
		return wrong("the schema has %s there, which is defined in another schema", d.FullName())
	case e.seen[d.FullName()]:
		return nil // a recursive type, or one of several fields
	}
	e.seen[d.FullName()] = true
	numbers := numbersOf(d)
	added := map[string]bool{}
	var fields []string
	for _, member := range members {
		var err *codecs.MemberError
		if f := m.named(member.Name); f != nil {
			err = e.change(f, d.Fields().ByNumber(protoreflect.FieldNumber(f.number)), body, member, name)
		} else if added[jsonName(member.Name)] {
			err = wrong("it has the same JSON name in Protobuf as another field")
		} else {
			var field string
			field, err = e.field(member, name)
			if d.Syntax() == protoreflect.Proto2 && !strings.Contains(field, " ") {
				field = "optional " + field
			}
			fields = append(fields, fmt.Sprintf("%s %s = %d;", field, member.Name, numbers.take()))
			added[jsonName(member.Name)] = true
		}
		if err != nil {
			return err.Within(codecs.Step{Member: member.Name})
		}
	}
	e.add(body.CloseBrace, fields)
	e.free(body, members)
	return nil
}

// add adds declarations at the end of a message or an enum, on their own lines if its closing brace is on one.
func (e *evolver) add(closing ast.Node, fields []string) {
	brace, _ := e.span(closing)
	line := strings.LastIndexByte(e.text[:brace], '\n') + 1
	indent := e.text[line:brace]
	for _, field := range fields {
		if strings.TrimSpace(indent) == "" && line > 0 {
			e.replace(line, line, indent+"  "+field+"\n")
		} else {
			e.replace(brace, brace, field+" ")
		}
	}
}

// free removes the names of members from the reserved names of a message.
func (e *evolver) free(body *ast.MessageBody, members []codecs.TypeField) {
	for _, d := range body.Decls {
		reserved, ok := d.(*ast.ReservedNode)
		if !ok || len(reserved.Ranges) > 0 {
			continue
		}
		var names []ast.Node
		for _, n := range reserved.Names {
			names = append(names, n)
		}
		for _, n := range reserved.Identifiers {
			names = append(names, n)
		}
		var kept []string
		for _, n := range names {
			from, to := e.span(n)
			name := strings.Trim(e.text[from:to], `"'`)
			if !slices.ContainsFunc(members, func(m codecs.TypeField) bool { return m.Name == name }) {
				kept = append(kept, e.text[from:to])
			}
		}
		from, to := e.span(reserved)
		switch {
		case len(kept) == 0:
			e.replace(from, to, "")
		case len(kept) < len(names):
			e.replace(from, to, "reserved "+strings.Join(kept, ", ")+";")
		}
	}
}

// fits reports whether a field can hold all values of a type. With typed, the symbols of enums count too.
func (f *field) fits(t *codecs.Type, typed bool) bool {
	compare := fit{every: true, typed: typed, seen: map[fitPair]bool{}}
	return compare.field(f, t) == nil
}

// change changes a field so that it can hold all values of a member.
func (e *evolver) change(f *field, d protoreflect.FieldDescriptor, body *ast.MessageBody, member codecs.TypeField,
	name string) *codecs.MemberError {
	t := member.Type
	if f.fits(t, e.typed) || f.extension {
		return nil
	}
	inside, value, of := t, f, d
	if f.list && t.Items != nil {
		inside = t.Items
	} else if f.isMap && t.Values != nil {
		_, place := f.msg.entry()
		inside, value, of = t.Values, &f.msg.fields[place], d.MapValue()
	}
	if e.typed && value.enum != nil {
		e.widen(value.enum, of.Enum(), inside.Enum)
	}
	if value.isMessage() && value.msg.special == general && inside.Fields != nil {
		return e.message(value.msg, of.Message(), inside.Fields, name+"_"+member.Name)
	}
	i := slices.IndexFunc(body.Decls, func(d ast.MessageElement) bool {
		node, ok := d.(*ast.FieldNode)
		return ok && node.Name.Val == f.name
	})
	if i < 0 || f.isMap {
		return nil // a map or a field of a oneof, which cannot be changed
	}
	node := body.Decls[i].(*ast.FieldNode)
	if t.Kinds.Nullable() && !f.explicit && !f.list {
		from, _ := e.span(node)
		e.replace(from, from, "optional ")
		t = t.Without(codecs.Kinds(codecs.Null, codecs.Missing))
	}
	if f.fits(t, false) {
		return nil
	}
	if f.list {
		t = inside
	}
	text, err := e.one(t, name+"_"+member.Name)
	if t.Outgrown && f.kind == protoreflect.Sint32Kind {
		text = "sint64" // int64 has another encoding
	}
	if err == nil {
		from, to := e.span(node.FldType)
		e.replace(from, to, text)
	}
	return err
}

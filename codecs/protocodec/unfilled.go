package protocodec

import (
	"fmt"
	"slices"

	"github.com/bufbuild/protocompile/ast"
	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
)

// A field without presence is unfilled if rows have no member for it. Readers take it for a zero that no row has had.

// Generated returns a copy of m for a schema that has been derived from rows. A new version of such a schema drops its
// unfilled fields. Other schemas may have further writers, so their unfilled fields become optional where they can.
func (m *Message) Generated() *Message {
	generated := *m
	generated.generated = true
	return &generated
}

// Fills returns an error if rows of a type leave a field unfilled that SchemaAfter would change.
func (m *Message) Fills(row *codecs.Type) *codecs.MemberError {
	if fields := m.unfilled(row); len(fields) > 0 {
		return wrong("it lacks the field %q, in which readers would get the zero value", fields[0].Name())
	}
	return nil
}

func (m *Message) unfilled(row *codecs.Type) (fields []protoreflect.FieldDescriptor) {
	w := filling{filled: map[protoreflect.FullName]bool{}, seen: map[fitPair]bool{}}
	w.message(m.root, m.descriptor, row)
	for _, d := range w.messages {
		for i := range d.Fields().Len() {
			f := d.Fields().Get(i)
			canChange := m.generated || d.Syntax() == protoreflect.Proto3 && f.Cardinality() != protoreflect.Repeated
			if canChange && !f.HasPresence() && !w.filled[f.FullName()] && !w.filled[d.FullName()] &&
				d.ParentFile() == m.descriptor.ParentFile() {
				fields = append(fields, f)
			}
		}
	}
	return fields
}

// filling finds the fields for which rows have members. A message type may be used in several places.
type filling struct {
	messages []protoreflect.MessageDescriptor
	filled   map[protoreflect.FullName]bool // fields, and messages for objects whose members are unknown
	seen     map[fitPair]bool
}

func (w *filling) message(m *message, d protoreflect.MessageDescriptor, t *codecs.Type) {
	if t == nil || len(t.Fields) == 0 || m.special != general {
		w.filled[d.FullName()] = true
		return
	}
	if w.seen[fitPair{m, &t.Fields[0]}] {
		return
	}
	w.seen[fitPair{m, &t.Fields[0]}] = true
	if !slices.Contains(w.messages, d) {
		w.messages = append(w.messages, d)
	}
	for _, member := range t.Fields {
		f := m.named(member.Name)
		if f == nil || f.extension {
			continue
		}
		of, inside := d.Fields().ByNumber(protoreflect.FieldNumber(f.number)), member.Type
		w.filled[of.FullName()] = true
		if f.list {
			inside = inside.Items
		} else if f.isMap {
			_, place := f.msg.entry()
			f, of, inside = &f.msg.fields[place], of.MapValue(), inside.Values
		}
		if f.isMessage() {
			w.message(f.msg, of.Message(), inside)
		}
	}
}

// checkFilled returns an error if the sorted settings of an object leave a scalar field unfilled.
func (t *message) checkFilled(settings []setting) *codecs.MemberError {
	for rank, place := range t.ordered {
		for len(settings) > 0 && settings[0].rank() < rank {
			settings = settings[1:]
		}
		f := &t.fields[place]
		if !f.explicit && !f.list && !f.isMap && (len(settings) == 0 || settings[0].rank() != rank) {
			err := &codecs.MemberError{Reason: "missing where the schema has no presence", Unfilled: true}
			return err.Within(codecs.Step{Member: f.name})
		}
	}
	return nil
}

// changeUnfilled drops the unfilled fields of a message type, or makes them optional.
func (e *evolver) changeUnfilled(m *Message, row *codecs.Type) {
	for _, f := range m.unfilled(row) {
		body := e.bodies[f.Parent().FullName()]
		if body == nil {
			continue
		}
		for _, d := range body.Decls {
			node, isField := d.(ast.FieldDeclNode)
			if !isField || node.FieldName().(*ast.IdentNode).Val != string(f.Name()) {
				continue
			}
			from, to := e.span(d)
			if m.generated {
				e.replace(from, to, fmt.Sprintf("reserved %d;", f.Number()))
			} else {
				e.replace(from, from, "optional ")
			}
		}
	}
}

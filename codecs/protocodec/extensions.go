package protocodec

import (
	"cmp"

	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
)

// addExtensions appends the extensions of d to the fields of m. An extension has its short name if that is unique in
// the message, and otherwise its full name with underscores for dots.
func (b *builder) addExtensions(m *message, d protoreflect.MessageDescriptor) {
	if b.expansion == Plain || d.ExtensionRanges().Len() == 0 {
		return
	}
	extensions := b.declarations().extensions[d.FullName()]
	uses := map[string]int{}
	for name := range m.byJSONName {
		uses[name]++
	}
	for i := range m.fields {
		uses[m.fields[i].name]++
	}
	for _, x := range extensions {
		uses[string(x.Name())]++
	}
	for _, x := range extensions {
		f := b.field(x, false)
		f.extension = true
		f.text = nil // a message has only the extensions that are set
		if uses[f.name] > 1 {
			name := codecs.FieldName(string(x.FullName()))
			for uses[name] > 0 {
				name += "_"
			}
			uses[name]++
			f.rename(name)
		}
		m.byJSONName["["+string(x.FullName())+"]"] = len(m.fields)
		m.fields = append(m.fields, f)
		m.fill += 8
	}
}

func (f *field) rename(name string) {
	f.name = name
	f.key = append(codecs.AppendJSONString(nil, name), ':')
}

// skipInvalid handles the invalid value that begins at b[start]. It skips an extension like an unknown field, and
// returns the index after it. For other fields it completes the fault, and returns -1.
func (m *machine) skipInvalid(a *action, b []byte, start, depth int) int {
	if !a.field.extension {
		m.fault.field = cmp.Or(m.fault.field, a.field.name)
		return -1
	}
	wire, from := a.wire, start
	if wire == wireBytes || a.op == opPackedVarint || a.op == opPackedFixed {
		wire = wireBytes
		from, _ = span(b, start)
	}
	m.ignore(int32(from))
	return m.fault.skip(b, start, a.field.number, wire, depth)
}

// ignore clears the fault of the extension whose occurrence begins at from, and hides that occurrence from scan. A
// producer that does not know an extension cannot validate it, so it must not invalidate the record.
func (m *machine) ignore(from int32) {
	if m.ignored == nil {
		m.ignored = map[int32]bool{}
	}
	m.ignored[from] = true
	m.fault = fault{}
	m.lacking = false
	m.twice = true // the program may have set cells from it
}

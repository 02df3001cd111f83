package protocodec

import (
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

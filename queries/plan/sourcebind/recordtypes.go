package sourcebind

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
)

// typeName returns the full name of a format's Protobuf message or Avro record, "" if it has none. f may be nil.
func typeName(f codecs.Format) string {
	if named, ok := f.(interface{ TypeName() string }); ok {
		return named.TypeName()
	}
	return ""
}

// typeHint encodes a type name, which may be "", as an element of codecs.MessageHints.Named.
func typeHint(name string) codecs.Path { return codecs.RecordType.Concat(codecs.MemberPath(name)) }

// requiredType returns the record_type() that every reader of the topic of s filters for, or "" if there is none.
func (b *Binding) requiredType(s *topicSource) string {
	switch {
	case s.SQLTable != nil:
		return b.parsed.Statement.Tables.RequiredType(s.spec.SQLName)
	case b.Request != nil:
		return b.Request.Usage().RecordType
	}
	var names []string
	for _, stage := range b.parsed.AllStages() {
		filter, _ := stage.Steps["filter"].(*spec.Filter)
		for i := range stage.Sources {
			if from := &stage.Sources[i]; from.Topic == s.Topic && from.Message == "" {
				names = append(names, cmp.Or(typeRequiredBy(from.Filter), typeRequiredBy(filter)))
			}
		}
	}
	if names = slices.Compact(names); len(names) == 1 {
		return names[0]
	}
	return ""
}

func typeRequiredBy(f *spec.Filter) string {
	if f == nil {
		return ""
	}
	return expr.RequiredType(f.Expr)
}

// replacedMessage computes Source.replacedMessage. The format of s must have been resolved from q.
func (b *Binding) replacedMessage(s *topicSource, q codecs.FormatSpec) string {
	if q.Hints == nil || q.Message != "" || !strings.HasPrefix(s.FormatText(), codecs.FormatProtobuf) {
		return ""
	}
	pin, found := b.History.Pin(b.parsed.Name, s.Topic)
	if !found {
		return ""
	}
	q.Pin, q.Hints = pin, nil
	before, err := b.Formats.Source(b.ctx, q)
	if err != nil || typeName(before) == typeName(s.Format) {
		return ""
	}
	return typeName(before)
}

// SinkHints returns the hints for choosing the message of a sink whose rows have type row. If the query did not choose
// the record type of a source, that type becomes a hint only for a copy in Protobuf. An Avro sink gets no such hint,
// because its union can then take records of several types.
func (b *Binding) SinkHints(format codecs.FormatSpec, row *codecs.Type) *codecs.MessageHints {
	hints := b.hints(format.Topic)
	if hints == nil {
		return nil
	}
	hints.Named = func() (types []codecs.Path) {
		for _, index := range slices.Sorted(maps.Keys(b.sources)) {
			s := b.sources[index]
			name := b.requiredType(s)
			if s.Message != "" || name == "" && format.Name == codecs.FormatProtobuf &&
				(s.Protobuf().Inferred != "" || isCopy(row, s.Format)) {
				name = typeName(s.Format)
			}
			types = append(types, typeHint(name))
		}
		return types
	}
	return hints
}

// isCopy reports whether row has exactly the fields of the format, which may be nil.
func isCopy(row *codecs.Type, of codecs.Format) bool {
	if of == nil {
		return false
	}
	record, err := of.TypeAt(codecs.Path{})
	sameName := func(a, b codecs.TypeField) bool { return a.Name == b.Name }
	return err == nil && slices.EqualFunc(row.Fields, record.Fields, sameName)
}

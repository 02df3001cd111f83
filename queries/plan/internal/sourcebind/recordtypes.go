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

// typeHint encodes the name of a record type as a path, so that it can be passed along with the field paths in
// codecs.MessageHints.Named. name may be "".
func typeHint(name string) codecs.Path { return codecs.RecordType.Concat(codecs.MemberPath(name)) }

// requiredType returns the Protobuf message type or Avro record type that a record_type() filter selects from the topic
// of s. If the query reads the topic more than once, every read must select the same type. Otherwise the result is "".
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

// replacedMessage detects a change in the Protobuf message type inferred for input s. It returns the name of the type
// that the existing version of the query reads, or "" if the type is unchanged. s.Format must have been resolved from
// q.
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

// SinkHints returns hints for choosing which Protobuf message type or Avro record type a sink writes. row is the type
// of the output rows.
//
// The hints are the record types of the query's inputs. An explicitly selected type is always included. For a Protobuf
// sink, a type is also included if it was inferred, or if it has the same fields as the output rows. Avro sinks omit
// these implicit hints, so that a union schema can accept records of several types.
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

// isCopy reports whether row has the same field names as the records of the given format. It returns false if the
// format is nil.
func isCopy(row *codecs.Type, of codecs.Format) bool {
	if of == nil {
		return false
	}
	record, err := of.TypeAt(codecs.Path{})
	sameName := func(a, b codecs.TypeField) bool { return a.Name == b.Name }
	return err == nil && slices.EqualFunc(row.Fields, record.Fields, sameName)
}

// IgnoresRecordTypes reports whether the records of s have named types, and the query neither selects nor reads these.
func (s *Source) IgnoresRecordTypes() bool {
	isType := func(path codecs.Path) bool {
		if s.SQLTable != nil {
			c := s.SQLTable.ColumnAt(path)
			return c != nil && strings.Contains(c.Generated, "record_type(")
		}
		return path.Equal(codecs.RecordType)
	}
	return typeName(s.Format) != "" && !s.Debezium && s.Message == "" && !slices.ContainsFunc(s.Paths, isType)
}

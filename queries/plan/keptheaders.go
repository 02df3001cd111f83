package plan

import (
	"leat/codecs"
	"leat/operators"
	"leat/queries/expr"
	"leat/queries/sink"
	"leat/queries/sink/records"
)

// A topic sink can preserve the key and the headers of each row's source record. They travel through the stages as
// hidden columns that are not part of the tree.

// layOutKept adds the columns that the sinks preserve to the last stage, and to the stages that its rows come from.
func (s *stage) layOutKept(sinks []sink.Sink) {
	keep := func(header string, path codecs.Path) {
		s.kept = append(s.kept, operators.Kept{Header: header, Column: s.recordAttribute(path)})
	}
	for i := range sinks {
		to := &sinks[i]
		if to.KeptKey == sink.KeyInHeader {
			keep(operators.KeptKeyHeader, expr.KeyPath())
		}
		if to.KeepsHeaders {
			keep(operators.KeptHeadersHeader, expr.AllHeadersPath())
		} else if to.KeptKey == sink.KeyInHeader {
			keep(operators.KeptKeySchemaHeader, expr.HeaderPath(records.KeySchemaHeader))
		}
	}
}

// recordAttribute returns the column with an attribute of each row's source record, see relation.Node.RecordTopics.
func (s *stage) recordAttribute(path codecs.Path) int {
	from := s.sources[0]
	if from.inputs == nil {
		return s.columns.of(from.record.Field(path))
	}
	// This needs an ID of its own, because the column at path is missing if an input stage has "select".
	id := from.record.Field(codecs.MemberPath("(record)").Concat(path))
	if _, placed := from.columns.placed[id]; !placed {
		from.columns.placed[id] = from.take(path, func(_ int, o *stageOutput) int {
			return o.passColumn(o.recordAttribute(path))
		})
	}
	return s.columns.of(id)
}

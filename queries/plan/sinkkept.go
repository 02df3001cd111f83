package plan

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/operators"
	"leat/queries/expr"
	"leat/queries/plan/relation"
	"leat/queries/sink"
	"leat/queries/sink/records"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// A sink to a topic can keep the key and the headers of each row's record. They pass through the stages as columns that
// the tree does not have, so no row shows them.

// bindKeptKey resolves "key": "key()" in a sink to a topic. It returns false if the sink has another key.
func bindKeptKey(q *Query, semantics Semantics, s *sink.Sink, r *spec.Reader) bool {
	if !s.WritesRecords() || s.Keys == nil {
		return false
	}
	key := &s.Keys[0]
	if text := strings.TrimSpace(key.Expr); text != lower.RecordKey && text != "record_key()" {
		return false
	}
	if q.Flawed {
		return true
	}
	scan, identifies := q.Rows.IdentifiedByRecordKey()
	identifies = identifies && (q.Rows.Grouped || q.Rows.OverTables())
	// "group_by": ["key()"] makes a member of that name, which release 0.6 wrote as text.
	if slices.Contains(s.Members, key.Text) && (semantics.Records06 || !identifies || q.Outputs() != nil) {
		return false
	}
	topics, err := q.Rows.RecordTopics()
	const advice = "use members of the output row as the key"
	switch {
	case identifies:
		s.KeptKey = sink.KeyInIdentity
		if scan.Topic != "" {
			s.KeyTopics = []string{scan.Topic}
		}
	case err != nil:
		r.Invalid(key.At, "the sink cannot keep the key of the record, because %v: %s", err, advice)
	case q.Rows.Changes != relation.AppendOnly:
		r.Invalid(key.At, "the sink cannot keep the key of the record, because the rows change, and that key does not "+
			"identify them: %s", advice)
	default:
		s.KeptKey, s.KeyTopics = sink.KeyInHeader, topics
	}
	return true
}

func checkKeptHeaders(q *Query, s *sink.Sink, r *spec.Reader) {
	if !s.KeepsHeaders || q.Flawed {
		return
	}
	if _, err := q.Rows.RecordTopics(); err != nil {
		r.Invalid(q.Sink.Member("keep_headers"), "the sink cannot keep the headers of the record, because %v", err)
	}
}

// layOutKept adds the columns that the sink keeps to the last stage, and to the stages from which its rows come.
func (s *stage) layOutKept(sinks []sink.Sink) {
	keep := func(header string, path codecs.Path) {
		s.kept = append(s.kept, operators.Kept{Header: header, Column: s.recordPart(path)})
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

// recordPart returns the column with an attribute of the record of each row, see relation.Node.RecordTopics.
func (s *stage) recordPart(path codecs.Path) int {
	from := s.sources[0]
	if from.entries == nil {
		return s.columns.of(from.record.Field(path))
	}
	// The column at path itself is missing in the rows of an entry with "select".
	id := from.record.Field(codecs.MemberPath("(record)").Concat(path))
	if _, placed := from.columns.placed[id]; !placed {
		from.columns.placed[id] = from.take(path, func(_ int, o *stageOutput) int { return o.passColumn(o.recordPart(path)) })
	}
	return s.columns.of(id)
}

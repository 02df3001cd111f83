package sinkbind

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/internal/suggest"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// bindKeptKey resolves "key": "key()" in a topic sink, which preserves the key of the source record. It returns false
// if the sink has a different key.
func bindKeptKey(q *lower.Query, s *sink.Sink, r *spec.Reader) bool {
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
	// With "group_by": ["key()"], the output has a field named "key()", so the sink key is ambiguous. It means the source
	// record's key where that key identifies the row.
	if slices.Contains(s.Members, key.Text) && (!identifies || q.Outputs() != nil) {
		return false
	}
	topics, err := q.Rows.RecordTopics()
	const advice = "use fields of the output row as the key"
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

func checkKeptHeaders(q *lower.Query, s *sink.Sink, r *spec.Reader) {
	if !s.KeepsHeaders || q.Flawed {
		return
	}
	if _, err := q.Rows.RecordTopics(); err != nil {
		r.Invalid(q.Sink.Member("keep_headers"), "the sink cannot keep the headers of the record, because %v", err)
	}
}

// bindKey compiles the key of a sink against the output rows.
func bindKey(q *lower.Query, s *sink.Sink, r *spec.Reader) {
	row := &OutputScope{Members: s.Members}
	topics := q.Topics()
	if len(topics) == 1 {
		row.Zone = topics[0].Instants.Zone
	}
	if slices.ContainsFunc(topics, func(s *spec.Source) bool { return s.Envelope != "" }) {
		row.Zone = cmp.Or(row.Zone, time.UTC)
		row.Envelope = &expr.Changes{Zone: row.Zone}
	}
	for i := range s.Keys {
		key := &s.Keys[i]
		var e *expr.Expr
		var err error
		switch {
		case s.Columns && s.Members == nil:
			e, err = expr.Field(row, key.Path)
			if key.Expr != "" || !isTopLevelField(key.Path) {
				err = fmt.Errorf(`the key of a table must consist of top-level fields of the row, and %q is not one: give it `+
					`a name in "select"`, key.Text)
			}
		case s.Columns, slices.Contains(s.Members, key.Text):
			// Look up the key text as a literal field name, even if it is not a valid identifier.
			e, err = expr.Field(row, codecs.MemberPath(key.Text))
		case key.Expr != "":
			e, err = expr.Parse(key.Expr, row)
		default:
			e, err = expr.Field(row, key.Path)
		}
		if err != nil && strings.Contains(key.Expr, "key()") {
			err = fmt.Errorf(`the output row has no %s: give it a name in "select", and use that as the key; only a topic `+
				`can keep the whole key of a record, with "key": "key()"`, key.Text)
		}
		if err != nil {
			r.Invalid(key.At, "%v", err)
			continue // the key may stay incomplete, because an invalid query never runs
		}
		part := sink.KeyPart{Expr: e.Value(), Text: e.String()}
		for _, column := range e.Columns() {
			if steps := row.Paths[column].Steps(); len(steps) > 0 {
				part.Members = append(part.Members, steps[0].Member)
			}
		}
		s.Key = append(s.Key, part)
	}
	s.Paths = row.Paths
}

// isTopLevelField reports whether path names a field of the row itself, and not a nested one.
func isTopLevelField(path codecs.Path) bool {
	steps := path.Steps()
	return len(steps) == 1 && steps[0].Member != "" && steps[0] == codecs.Step{Member: steps[0].Member}
}

// OutputScope is the expr.Scope for expressions over the JSON of output rows. Sinks and views use it.
type OutputScope struct {
	expr.Fields
	Members []string // the names of the output fields; nil if they are unknown
}

// Field implements expr.Scope.
func (s *OutputScope) Field(path codecs.Path) (col int, t expr.Type, err error) {
	if steps := path.Steps(); s.Members != nil && len(steps) > 0 && !slices.Contains(s.Members, steps[0].Member) {
		return 0, t, fmt.Errorf("the output row has no field %q%s", steps[0].Member,
			suggest.OneOf(steps[0].Member, s.Members))
	}
	return s.Fields.Field(path)
}

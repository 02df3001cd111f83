package plan

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr/functions"
	"leat/queries/sink"
)

// Lack06 names a feature of the plan that release 0.6 does not have; "" if that release can run the plan.
func (p *Plan) Lack06() string {
	for i := range p.Sources {
		s := &p.Sources[i]
		if s.MaxDelay > 0 {
			return `"max_delay"`
		}
		if s.message != "" {
			return `"message"`
		}
		if slices.ContainsFunc(s.Paths, codecs.RecordType.Equal) {
			return "record_type()"
		}
		if s.sqlTable != nil && s.sqlTable.Lack06() != "" {
			return s.sqlTable.Lack06()
		}
		if s.decodesKeys() {
			return "decoded_key() or fields of key()"
		}
	}
	for _, q := range p.query.All {
		if q.Lack06 != "" {
			return q.Lack06
		}
	}
	for _, f := range functions.All() {
		if f.After06 && p.query.Calls(f.Name) {
			return f.Title()
		}
	}
	if p.query.Sink.Member("keep_types") != nil {
		return `"keep_types"`
	}
	if lack := p.keptLack06(); lack != "" {
		return lack
	}
	if slices.ContainsFunc(p.Sinks, func(s sink.Sink) bool { return s.Format.Message != "" }) {
		return `"message"`
	}
	// In SQL, and with groups, release 0.6 accepts "emit". Such a plan gets Semantics.Joins06.
	if slices.ContainsFunc(p.query.All, func(q *Query) bool { return q.EarlyPairs && !q.Changes }) {
		return `"emit": "changes" for joins`
	}
	return ""
}

// HasJoinsAfter06 reports whether the plan has a join of streams whose state release 0.6 cannot read, see
// Semantics.Joins06.
func (p *Plan) HasJoinsAfter06() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool {
		return s.join != nil && !s.rows.OverTables() && !s.names.Joins06
	})
}

// Records06 reports whether the plan was made with Semantics.Records06.
func (p *Plan) Records06() bool {
	return slices.ContainsFunc(p.stages, func(s *stage) bool { return s.names.Records06 })
}

// addsPairsTo06 reports whether an edit asks for pairs on arrival, which a stage with Semantics.Joins06 would ignore.
func addsPairsTo06(old, next *stage) bool {
	isEarly := func(j *joinStep) bool { return j.Early }
	return next.names.Joins06 && !next.rows.IsTable() && slices.ContainsFunc(next.joins(), isEarly) &&
		!slices.ContainsFunc(old.joins(), isEarly)
}

// keptLack06 is Lack06 for the parts of records that a sink keeps.
func (p *Plan) keptLack06() string {
	switch {
	case p.query.Sink == nil:
	case p.query.Sink.Member("keep_headers") != nil:
		return `"keep_headers"`
	case p.Sinks[0].KeptKey != sink.NoKeptKey:
		return `"key": "key()" for sinks`
	}
	return ""
}

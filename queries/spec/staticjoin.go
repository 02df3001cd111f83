package spec

import (
	"slices"

	"leat/dataflow"
	"leat/queries/relation"
)

// StaticAdvice says how to join a stream with a file.
const StaticAdvice = `to join all rows that the right topic has now, such as those of an uploaded file, give that ` +
	`side only "topic" and "until": "end"`

// allTimeMs is the longest distance between two event times.
const allTimeMs = 2 * dataflow.MaxEventTime

// isStatic reports whether the right side of a stream's join without a window is a bounded topic without event times.
// table is its member "table", or nil.
func (p *parser) isStatic(right *Source, table *Node) bool {
	return right.Topic != "" && right.EventTime == nil && table.Member("ttl") == nil && (right.UntilEnd || p.env.Limited)
}

// staticJoin makes each left row match the right rows whatever their times are. With "table", it matches the last one.
func (p *parser) staticJoin(join, table *Node, j *Join, right *Source) {
	if j.Type == relation.Right || j.Type == relation.Full {
		if p.env.Limited && table == nil {
			j.BeforeMs, j.AfterMs = allTimeMs, allTimeMs
			return
		}
		p.Invalid(join.Member("type"), `"type" cannot be %q here, because a match for a right row may always arrive `+
			`later: to get the rows that have no match so far, give both sides "table": {"insert_only": true}`, j.Type)
	}
	p.refuse(right.At, `for a side whose rows match at any time`, "max_out_of_orderness", "max_ahead", "idle_timeout")
	j.Static, j.BeforeMs = true, allTimeMs
	right.Static, right.UntilEnd = true, true
	if table == nil {
		return
	}
	t := p.table(table)
	if t == nil {
		return
	}
	j.Table, right.Versioned = true, true
	p.refuse(join, `with a table: each left row matches at most one row of the table`, "dedupe_once")
	if t.Key != nil && j.On != nil && !isJoinKey(t.Key, j) {
		p.Invalid(table, `the table has one row for each value of the right fields in "on", so "key" must name those `+
			`fields; remove "table" to get all matching rows`)
	}
}

// isJoinKey reports whether key has the right fields of "on", in any order.
func isJoinKey(key []Field, j *Join) bool {
	return len(key) == len(j.On) && !slices.ContainsFunc(j.On, func(pair [2]Field) bool {
		return !slices.ContainsFunc(key, func(f Field) bool { return f.Text == pair[1].Text })
	})
}

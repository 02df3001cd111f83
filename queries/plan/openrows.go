package plan

import (
	"math"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/windows"
	"leat/queries/relation"
)

// ClosesWindows reports whether the results of q belong to windows that the watermark closes.
func ClosesWindows(q *Query) bool { return q.Rows.Windowed && !q.Rows.OverTables() }

// ClosesWindows is the function ClosesWindows for the query of the plan.
func (p *Plan) ClosesWindows() bool { return ClosesWindows(p.query) }

// OldestOpen returns the start of the oldest window of q's results that is open at a watermark. It is math.MinInt64
// unless ClosesWindows holds. oldestSession may be nil; see checkpoint.Checkpoint.OldestSession.
func OldestOpen(q *Query, watermark dataflow.Time, oldestSession *int64) int64 {
	switch {
	case !ClosesWindows(q) || watermark == dataflow.MinTime:
		return math.MinInt64
	case watermark == dataflow.MaxTime:
		return math.MaxInt64
	}
	w := q.Groups()
	if w.SessionMs > 0 {
		start := int64(watermark.Minus(w.SessionMs))
		if oldestSession != nil {
			start = min(start, *oldestSession)
		}
		return start
	}
	every := max(w.TumblingMs, w.EveryMs)
	calendar := calendarOperator(w.Calendar, every)
	_, start := windows.TumblingWindow(calendar.At(watermark).Minus(max(w.TumblingMs, w.HoppingMs)), every)
	return int64(calendar.Begin(start))
}

// OldestOpen is the function OldestOpen for the query of the plan.
func (p *Plan) OldestOpen(watermark dataflow.Time, oldestSession *int64) int64 {
	return OldestOpen(p.query, watermark, oldestSession)
}

// HaveSameKey reports whether a client tells the results of two queries apart by the same fields.
func HaveSameKey(a, b *Query) bool { return slices.Equal(keyFields(a.Rows), keyFields(b.Rows)) }

// keyFields returns the name of each part of the key in the results. If a part is not among their members, the members
// that are computed from the key follow, with their expressions.
func keyFields(rows *relation.Node) (fields []string) {
	for _, part := range rows.Selected().Key {
		name := ""
		if rows.Members == nil || rows.WholePairs() {
			name = part.Name
		} else if at := slices.IndexFunc(rows.Members, func(m string) bool { return yields(rows, m, part) }); at >= 0 {
			name = rows.Members[at]
		}
		fields = append(fields, name)
	}
	if !slices.Contains(fields, "") || rows.Numbered() {
		return fields
	}
	for i, fixed := range rows.FixedMembers() {
		if e, _ := rows.Value(codecs.MemberPath(rows.Members[i])); fixed && len(e.Reads()) > 0 {
			fields = append(fields, rows.Members[i]+" = "+e.Tree.String())
		}
	}
	return fields
}

// yields reports whether a member of the results has the values of a column from before "select".
func yields(rows *relation.Node, member string, c relation.Column) bool {
	e, _ := rows.Value(codecs.MemberPath(member)) // each member has one
	if id, is := e.Column(); is {
		return rows.Canonical(id) == rows.Canonical(c.ID)
	}
	return e.Yields(c)
}

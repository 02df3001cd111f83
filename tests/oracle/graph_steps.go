package oracle

import (
	"maps"
	"slices"
)

// steps applies the steps of a stage, each to all rows at once. No step changes the list that it is given.
type steps struct {
	e       *graphEvaluation
	s       *Stage // nil in the source of a topic
	ofTable bool   // the rows are those of a table
}

// stage returns the rows of a stage whose inputs have been computed.
func (e *graphEvaluation) stage(s *Stage) flow {
	at := steps{e, s, s.inputShape() == changing}
	var inputs []flow
	for _, in := range s.Inputs {
		inputs = append(inputs, e.input(s, in))
	}
	f := inputs[0]
	switch {
	case s.Union:
		f = at.union(inputs)
	case s.Join != nil:
		f = at.joins(inputs)
	}
	if s.Lookups != nil {
		f.rows = at.lookUp(f.rows)
	}
	if s.Lag != nil {
		f.rows = at.lag(f)
	}
	f.rows = at.filter(f.rows, s.Filter)
	if s.Filter.usesNow() {
		f, at.ofTable = f.timeless(), true
	}
	if s.Distinct != nil {
		f.rows = at.distinct(f)
	}
	if s.Pattern != nil {
		f = at.pattern(f)
	}
	switch {
	case s.grouped():
		f = at.groups(f)
	case s.Window > 0:
		f = at.firstOfWindows(f)
	case s.Overs == nil:
		f.rows = at.output(f.rows)
	}
	if s.Overs != nil {
		f = at.overs(f)
	}
	if s.ranksAllRows() {
		f.rows = s.Ranking.first(inOrderOfTies(f.rows))
	}
	switch {
	case s.shape() == changing:
		return f.timeless()
	case s.shape() == ordered && (s != e.g.Root || s.inputShape() != partitioned):
		return f.merged()
	}
	return f
}

func (at steps) dead(r flowRow, operator string) {
	if at.ofTable {
		at.failing()
	} else {
		at.e.out.Dead = append(at.e.out.Dead, Letter{at.s, operator, r.place})
	}
}

// failing notes that the stage has some dead letter.
func (at steps) failing() {
	if out := at.e.out; at.s != nil && !slices.Contains(out.Failing, at.s) {
		out.Failing = append(out.Failing, at.s)
	}
}

func (at steps) late(r flowRow) {
	at.e.out.Late = append(at.e.out.Late, lateText(r.place, r.t, r.watermark))
}

// inTime returns the rows that are not below the watermark of their partition. The others are late.
func (at steps) inTime(all []flowRow) (rows []flowRow) {
	for _, r := range all {
		if r.t < r.watermark {
			at.late(r)
		} else {
			rows = append(rows, r)
		}
	}
	return rows
}

func (at steps) filter(all []flowRow, filter *Expr) (rows []flowRow) {
	if filter == nil {
		return all
	}
	for _, r := range all {
		fields := func(e *Expr) value {
			if e.Op == "now" {
				return ofInt(at.e.now)
			}
			return r.record.field(e)
		}
		if keep, err := filter.condition(fields); err != nil {
			at.dead(r, "filter")
		} else if keep.isTrue() {
			rows = append(rows, r)
		}
	}
	return rows
}

// computable returns the rows for which all expressions have a value. The others are dead letters of an operator.
func (at steps) computable(all []flowRow, exprs []*Expr, operator string) (rows []flowRow) {
	for _, r := range all {
		if _, _, ok := keysOf(exprs, r.record); ok {
			rows = append(rows, r)
		} else {
			at.dead(r, operator)
		}
	}
	return rows
}

func (at steps) lookUp(all []flowRow) (rows []flowRow) {
	values := &evaluation{q: &at.s.Query, c: &Case{Held: graphValues}}
	for _, r := range all {
		record, keep, err := values.lookedUp(r.record)
		r.record = record
		if err != nil {
			at.dead(r, "lookup")
		} else if keep {
			rows = append(rows, r)
		}
	}
	return rows
}

// awaited returns the time below which "lag" and "distinct" have decided on all rows. They take those of an ordered
// stream at once, also a match of a pattern that lies exactly on the watermark.
func (at steps) awaited(f flow) int64 {
	if at.s.inputShape() == ordered {
		return ended
	}
	return f.watermark
}

func (at steps) lag(f flow) []flowRow {
	history := &evaluation{q: &at.s.Query}
	rows := released(at.computable(at.inTime(f.rows), at.s.Lag.exprs(), "lag"), at.awaited(f))
	for i, r := range rows {
		turn, _ := history.follow(r.record, r.t)
		record := turn()
		record.in.raw = []byte(at.s.wholeRow(record))
		rows[i].record = record
	}
	return rows
}

func (at steps) distinct(f flow) []flowRow {
	history := &evaluation{q: &at.s.Query}
	rows := released(at.computable(at.inTime(f.rows), at.s.Distinct.By, "distinct"), at.awaited(f))
	return slices.DeleteFunc(rows, func(r flowRow) bool {
		_, key, _ := keysOf(at.s.Distinct.By, r.record)
		return history.repeats(key, r.t)
	})
}

// output applies "select".
func (at steps) output(all []flowRow) (rows []flowRow) {
	leftRows := at.s.onlyFilters() && !at.s.Bare && !at.s.grouped()
	if at.s.Select == nil && !leftRows {
		return all
	}
	for _, r := range all {
		if at.s.Select == nil {
			r.record = r.record.member("left")
			rows = append(rows, r)
			continue
		}
		var names []string
		var values []value
		for _, m := range at.s.Select {
			if v, err := m.Expr.eval(r.record.field); err == nil {
				names, values = append(names, m.Name), append(values, v)
			}
		}
		if len(names) < len(at.s.Select) {
			at.dead(r, "select")
			continue
		}
		r.record = objectOf(names, values)
		rows = append(rows, r)
	}
	return rows
}

// groups returns the output rows of the windows that have closed or, if the stage is a table, of all windows.
func (at steps) groups(f flow) flow {
	q := &at.s.Query
	all := &evaluation{q: q, windows: map[int64]map[string]*group{}, sessions: map[string]*group{},
		out: &Outcome{Late: make([][]string, f.lanes)}}
	for _, r := range f.rows {
		_, _, ends, _ := q.windows(r.t, r.watermark, r.watermark != unmoved)
		if len(ends) == 0 && !all.isWithinSession(r.lane, r.record, r.t, r.watermark) {
			at.late(r)
			continue
		}
		all.windowed(r.lane, r.record, r.t, ends, 0, func(operator string) { at.dead(r, operator) })
	}
	all.sessionWindows()
	if at.ofTable && len(q.GroupBy) == 0 && len(all.windows) == 0 { // the row of an empty table
		all.windows[ended] = map[string]*group{"": {}}
	}
	grouped := flow{lanes: 1, watermark: f.watermark}
	for _, end := range slices.Sorted(maps.Keys(all.windows)) {
		if end > f.watermark && at.s.shape() != changing {
			break
		}
		rows := at.having(at.window(end, all.windows[end]))
		if at.s.Overs == nil {
			rows = at.output(rows)
		}
		if at.s.Ranking != nil && !at.s.ranksAllRows() {
			rows = at.s.Ranking.first(rows)
		}
		grouped.rows = append(grouped.rows, rows...)
	}
	return grouped
}

// window returns the rows of the groups of a window in the order of their keys.
func (at steps) window(end int64, groups map[string]*group) (rows []flowRow) {
	for _, g := range slices.SortedFunc(maps.Values(groups), func(a, b *group) int {
		return slices.CompareFunc(a.keys, b.keys, compare)
	}) {
		if g.replaced && at.s.shape() == changing {
			continue
		}
		var names []string
		var values []value
		for i, k := range at.s.GroupBy {
			names, values = append(names, k.Text), append(values, g.keys[i].common())
		}
		for i, a := range at.s.Aggregates {
			v, _ := a.fold(g.rows, i) // the numbers are too small to overflow
			names, values = append(names, a.Name), append(values, v)
		}
		if !at.s.Running {
			names, values = append(names, "window_start", "window_end"), append(values, ofInt(g.start), ofInt(end))
		}
		rows = append(rows, flowRow{record: objectOf(names, values), t: end - 1, group: g, watermark: unmoved})
	}
	return rows
}

func (at steps) having(rows []flowRow) []flowRow {
	if at.s.Having == nil {
		return rows
	}
	if !at.s.Having.usesNow() {
		rows = at.computable(rows, []*Expr{at.s.Having}, "aggregate")
	}
	return at.filter(rows, at.s.Having)
}

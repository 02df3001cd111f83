package oracle

import (
	"maps"
	"slices"
	"strings"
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
		for i, j := 1, s.Join; j != nil; i, j = i+1, j.Next {
			f = at.join(j, f, inputs[i])
		}
		members := s.joinedMembers()
		for i, r := range f.rows {
			f.rows[i].record = withMembers(r.record, members)
		}
	}
	if s.Lag != nil {
		f.rows = at.lag(f)
	}
	f.rows = at.filter(f.rows, s.Filter)
	if s.Distinct != nil {
		f.rows = at.distinct(f)
	}
	if s.Window > 0 {
		f = at.groups(f)
	} else {
		f.rows = at.output(f.rows)
	}
	if s.ranksAllRows() {
		f.rows = s.Ranking.first(f.rows)
	}
	if s.shape() == changing {
		f = f.merged()
		for i := range f.rows {
			f.rows[i].t = 0
		}
	}
	if s.shape() == ordered && (s != e.g.Root || s.inputShape() != partitioned) {
		return f.merged()
	}
	return f
}

func (at steps) dead(r flowRow, operator string) {
	if out := at.e.out; !at.ofTable {
		out.Dead = append(out.Dead, Letter{at.s, operator, r.place})
	} else if at.s != nil && !slices.Contains(out.Failing, at.s) {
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
		if keep, err := filter.condition(r.record.field); err != nil {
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

func (at steps) lag(f flow) []flowRow {
	history := &evaluation{q: &at.s.Query}
	rows := released(at.computable(at.inTime(f.rows), at.s.Lag.exprs(), "lag"), f.watermark)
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
	rows := released(at.computable(at.inTime(f.rows), at.s.Distinct.By, "distinct"), f.watermark)
	return slices.DeleteFunc(rows, func(r flowRow) bool {
		_, key, _ := keysOf(at.s.Distinct.By, r.record)
		return history.repeats(key, r.t)
	})
}

// output applies "select".
func (at steps) output(all []flowRow) (rows []flowRow) {
	if at.s.Select == nil {
		return all
	}
	for _, r := range all {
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

// join returns the joined rows that are final. All rows of tables have the time 0, so they are in range of each other.
func (at steps) join(j *Join, left, right flow) flow {
	var sides [2][]*sideRow
	for side, f := range []flow{left, right} {
		for n, r := range f.rows {
			row := &sideRow{offset: n, t: r.t, record: r.record}
			if late, _, _ := j.lateForJoin(side, r.t, r.watermark, true); late {
				at.late(r)
			} else if !j.compares(side, row) {
				at.dead(r, "join")
			} else {
				sides[side] = append(sides[side], row)
			}
		}
	}
	joined := flow{lanes: 1, watermark: min(left.watermark, right.watermark)}
	if j.Tables {
		joined.watermark = ended
	} else if joined.watermark != unmoved && joined.watermark != ended {
		joined.watermark = j.behind(joined.watermark)
	}
	pairs := j.pairs(sides)
	if at.e.out.Largest = max(at.e.out.Largest, len(pairs)); len(pairs) > maxStageRows {
		return joined // the generator makes the logs shorter
	}
	for _, pair := range pairs {
		if pair.t >= joined.watermark {
			break
		}
		if pair.left != nil && pair.right != nil {
			if _, err := j.fulfils(pair.left, pair.right); err != nil {
				at.dead(flowRow{}, "join")
				continue
			}
		}
		joined.rows = append(joined.rows, flowRow{record: j.record(pair), t: pair.t, watermark: unmoved})
	}
	return joined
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
		rows := at.output(at.having(at.window(end, all.windows[end])))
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
		rows = append(rows, flowRow{record: objectOf(names, values), t: end - 1, watermark: unmoved})
	}
	return rows
}

func (at steps) having(rows []flowRow) []flowRow {
	if at.s.Having == nil {
		return rows
	}
	return at.filter(at.computable(rows, []*Expr{at.s.Having}, "aggregate"), at.s.Having)
}

// first returns the first rows of each value of Per in order. Equal rows keep their order.
func (r *Ranking) first(all []flowRow) (rows []flowRow) {
	per := func(a, b flowRow) int {
		for _, name := range r.Per {
			if c := compare(a.record.member(name), b.record.member(name)); c != 0 {
				return c
			}
		}
		return 0
	}
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b flowRow) int {
		c := per(a, b)
		for i := 0; c == 0 && i < len(r.By); i++ {
			name, falling := strings.CutPrefix(r.By[i], "-")
			x, y := a.record.member(name), b.record.member(name)
			if c = compare(x, y); falling || x.none() || y.none() { // rows without a value come last
				c = -c
			}
		}
		return c
	})
	for i, row := range all {
		if i < r.N || per(row, all[i-r.N]) != 0 {
			rows = append(rows, row)
		}
	}
	return rows
}

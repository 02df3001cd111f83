// Package oracle computes the expected results of a query in the simplest way, however slow. It reads whole logs at
// once, keeps every row in memory, and has no batches, watermark handlers, panes, epochs or restarts. It shares no code
// with the engine: values, their order, expressions and aggregates are implemented a second time here. Tests compare it
// with the engine on random queries over random logs.
package oracle

import (
	"encoding/base64"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// Record is a record of a source partition. Its offset is its place in the log.
type Record struct {
	AppendMs int64
	Key      []byte
	Value    []byte // JSON
	Stored   []byte // the bytes stored in the log; nil = Value
	Deleted  bool   // before the query read it
}

func (r Record) stored() []byte {
	if r.Stored != nil {
		return r.Stored
	}
	return r.Value
}

// Outcome has all results of a query.
//
// A late row is the JSON of its late record. A dead row has its offset, the operator that refused it and its value in
// base64, separated by spaces. A failed grouped row has no offset, and its value is its JSON. Of a failed joined row
// there is only the operator.
type Outcome struct {
	Rows        []string   // results of a windowed query or a join, in order
	ByPartition [][]string // results of a stateless query by partition, in order
	Late, Dead  [][]string // by partition, in order of offsets
	Failed      []string   // grouped and joined rows that could not be emitted, in order
	Counts      Counts
	Unmatched   []string // of each join, see joinProgress.unmatched
	// Present has the current rows of open windows, for a query with "changes". PresentFailed is the number of further
	// rows that failed.
	Present       []string
	PresentFailed int
	// Groups has the grouped rows of Rows and Present, and those that failed, in order.
	Groups []GroupRow
}

// GroupRow is the row of a group in one window.
type GroupRow struct {
	Row  string // "" = it cannot be computed
	Open bool   // its window has not closed

	start *int64 // of the window; nil for a running group
	keys  []value
}

// Group identifies the group, in all its windows.
func (g GroupRow) Group() string { return arrayKey(g.keys) }

// Key identifies the row. It is the key of the member _key with which the results mark a change.
func (g GroupRow) Key() string {
	if g.start == nil {
		return g.Group()
	}
	return arrayKey(append([]value{ofInt(*g.start)}, g.keys...))
}

func arrayKey(list []value) string { return value{kind: array, in: &container{list: list}}.key() }

// Counts count rows. In = Used + Filtered + Late + DeadLettered.
type Counts struct {
	In           int64 `json:"in"`
	Used         int64 `json:"used"`
	Filtered     int64 `json:"filtered"`
	Late         int64 `json:"late"`
	DeadLettered int64 `json:"dead_lettered"`
	LateWindows  int64 `json:"late_windows"`
	Out          int64 `json:"out"`
	FailedPanes  int64 `json:"failed_panes"`
	Waiting      int64 `json:"waiting"` // rows in Used that steps have not decided on
}

// Mark is an idle marker: from Offset on, the watermark of Partition is at least Watermark. The oracle does not decide
// when a partition is idle; it uses the markers that the engine recorded.
type Mark struct {
	Partition, Offset int
	Watermark         int64
}

// Evaluate runs a query over the logs of all its source partitions. For an unbounded query, the result is that after
// all records of the logs have been processed.
func Evaluate(c *Case, marks ...Mark) *Outcome { return evaluate(c, marks, nil).out }

// evaluate is like Evaluate. past is nil unless the query has been changed while it ran.
func evaluate(c *Case, marks []Mark, past *History) *evaluation {
	q, n := c.Query, len(c.Logs)
	e := &evaluation{c: c, q: q, windows: map[int64]map[string]*group{}, sessions: map[string]*group{}, out: &Outcome{
		ByPartition: make([][]string, n), Late: make([][]string, n), Dead: make([][]string, n),
	}, past: past, entered: map[string]int{}}
	lowest, all := int64(math.MaxInt64), true // the lowest watermark, and whether all partitions have one
	for p, log := range c.Logs {
		start := q.Start
		_, _, number := c.place(p)
		if j := c.right(p); j != nil {
			start = j.Start
		}
		from := max(start.offset(number, log), c.Trimmed[p])
		own := slices.DeleteFunc(slices.Clone(marks), func(m Mark) bool { return m.Partition != p })
		w, moved := e.partition(p, log, from, own)
		lowest, all = min(lowest, w), all && moved
		if moved {
			e.reached = append(e.reached, Mark{p, len(log), w})
		}
	}
	if past != nil && past.ceiling != nil {
		lowest, all = *past.ceiling, *past.ceiling != unmoved
	}
	e.lowest = unmoved
	if all {
		e.lowest = lowest
	}
	if q.Join != nil {
		switch {
		case q.UntilEnd:
			e.joined(ended)
		case all:
			e.joined(lowest)
		default:
			e.joined(unmoved)
		}
		for j := q.Join; j != nil; j = j.Next {
			lowest = j.behind(lowest)
		}
	}
	switch {
	case q.Join != nil:
	case q.UntilEnd:
		e.release(e.following, nil)
		e.release(e.held, nil)
	case all:
		e.release(e.following, &lowest)
		e.release(e.held, &lowest)
	}
	e.use(q)
	e.sessionWindows()
	e.addEmptyTotal()
	for _, end := range slices.Sorted(maps.Keys(e.windows)) {
		if q.UntilEnd || all && q.instant(end) <= lowest {
			e.enter("window", end)
			e.close(end)
		} else if q.Changes {
			e.use(q)
			e.addPresent(end)
		}
	}
	return e
}

// addPresent adds the rows that the open window with an end has now.
func (e *evaluation) addPresent(end int64) {
	out := e.out
	e.out = &Outcome{}
	maps.DeleteFunc(e.windows[end], func(_ string, g *group) bool { return g.replaced })
	e.close(end)
	out.Present, out.PresentFailed = append(out.Present, e.out.Rows...), out.PresentFailed+len(e.out.Failed)
	for _, g := range e.out.Groups {
		g.Open = true
		out.Groups = append(out.Groups, g)
	}
	e.out = out
}

type evaluation struct {
	// aheadSince has, by partition, the append time from which on all rows have been too far ahead.
	aheadSince map[int]int64

	c       *Case
	sides   [3][]*sideRow // of a join
	lacks   []string      // the fields that the current joined row lacks
	q       *Query
	windows map[int64]map[string]*group // by end, by key
	// sessions has all rows of session windows by key.
	sessions  map[string]*group
	held      []heldRow          // rows that "distinct" has not decided on
	following []heldRow          // rows that wait for "lag"
	last      map[string]lagged  // the last row of each key of "lag"
	went      map[string][]int64 // event times of the rows that "distinct" has passed, by key
	out       *Outcome

	past    *History
	entered map[string]int // counts the calls of enter by their arguments
	reached []Mark         // the watermarks that the partitions have at their ends
	lowest  int64          // the watermark of all partitions, or unmoved
}

// group has the rows of one key in one window, by partition.
type group struct {
	keys  []value
	rows  [][]entry
	start int64 // of the window
	// replaced marks a session of a running group that is followed by a later session, so its rows are not the group's
	// current ones.
	replaced bool
}

// entry has the inputs of all aggregates from one row. pane has the ends of the last and of the first window that
// contain the row.
type entry struct {
	args, bys []value
	t         int64
	pane      [2]int64
	gap       int64    // gap of session windows; 0 = other windows
	of        *Query   // the spec whose aggregates args and bys belong to
	lacks     []string // see evaluation.unstoredFields
}

const lateRow = `{"topic":%s,"partition":%d,"offset":%d,"event_time":%d,"watermark":%d,"window_start":%d,"window_end":%d,"value_b64":"%s"}`

// partition processes the records of partition p and returns the watermark after the last one.
func (e *evaluation) partition(p int, log []Record, from int, marks []Mark) (w int64, moved bool) {
	var highest *int64
	counts, latest := &e.out.Counts, e.q
	for offset := from; offset < len(log); offset++ {
		r := log[offset]
		if r.Deleted {
			continue
		}
		e.enter("record", p, offset)
		stored := r.stored()
		counts.In++
		dead := e.rejects(p, offset, stored)
		record, ok := parseRecord(r.Value)
		if len(stored) == 0 || e.c.isTombstone(p, stored) {
			counts.Filtered++
			continue
		}
		if !ok {
			dead("decode")
			continue
		}
		if !e.keeps(e.where(p), record, dead) {
			continue
		}
		rows, ok := e.unnested(p, record)
		switch {
		case !ok:
			dead("unnest")
			continue
		case len(rows) == 0:
			counts.Filtered++
		}
		counts.In += int64(max(0, len(rows)-1))
		for element, record := range rows {
			if e.unnest(p) != nil {
				stored = []byte(record.member(e.unnest(p).As).json())
			}
			highest = e.row(p, offset, element, highest, marks, r.AppendMs, record, stored)
		}
	}
	e.use(latest)
	return e.watermark(p, highest, len(log), marks)
}

// keeps reports whether the filter holds for a row, and counts the row if not. A nil filter holds for all rows.
func (e *evaluation) keeps(filter *Expr, record value, dead func(string)) bool {
	if filter == nil {
		return true
	}
	keep, err := filter.condition(record.field)
	switch {
	case err != nil:
		dead("filter")
	case !keep.isTrue():
		e.out.Counts.Filtered++
	default:
		return true
	}
	return false
}

// row processes a row of partition p, and returns the highest event time so far.
func (e *evaluation) row(p, offset, element int, highest *int64, marks []Mark, appendMs int64, record value,
	stored []byte) *int64 {
	counts, dead := &e.out.Counts, e.rejects(p, offset, stored)
	t, ok := e.eventTime(p, record, appendMs)
	if !ok {
		dead("event_time")
		return highest
	}
	w, moved, highest := e.judgedBy(p, offset, highest, marks, t, appendMs)
	if moved && e.timeExpr(p) == nil { // no row is late by its append time
		t = max(t, w)
	}
	late := func(start, end int64) {
		_, topic, number := e.c.place(p)
		counts.Late++
		e.out.Late[p] = append(e.out.Late[p], fmt.Sprintf(lateRow, quote(topic), number, offset, t, w, start, end,
			base64.StdEncoding.EncodeToString(stored)))
	}
	if e.q.Join != nil {
		e.sideRow(p, offset, element, t, w, moved, record, late, dead)
		return highest
	}
	record, found, err := e.lookedUp(record)
	switch {
	case err != nil:
		dead("lookup")
		return highest
	case !found:
		counts.Filtered++
		return highest
	}
	at := heldRow{t: t, partition: p, offset: offset, element: element}
	if l := e.q.Lag; l != nil {
		if moved && t < w {
			late(t, t+l.Within)
			return highest
		}
		turn, ok := e.follow(record, t)
		if !ok {
			dead("lag")
			return highest
		}
		e.hold(&e.following, at, func() { e.inTime(at, turn(), dead) })
		return highest
	}
	if !e.keeps(e.q.Filter, record, dead) {
		return highest
	}
	if d := e.q.Distinct; d != nil {
		if moved && t < w {
			late(t, t+d.Within)
			return highest
		}
		e.judge(at, record, dead, func() { e.passed(at, record, dead) })
		return highest
	}
	if e.q.Window == 0 {
		e.stateless(p, record, dead)
		return highest
	}
	start, end, ends, missed := e.q.windows(t, w, moved)
	if len(ends) == 0 && !e.isWithinSession(p, record, t, w) {
		late(e.q.instant(start), e.q.instant(end))
		return highest
	}
	e.windowed(p, record, t, ends, missed, dead)
	return highest
}

// rejects returns a function that makes a record a dead letter of an operator.
func (e *evaluation) rejects(p, offset int, stored []byte) func(operator string) {
	return func(operator string) {
		e.out.Counts.DeadLettered++
		e.out.Dead[p] = append(e.out.Dead[p], fmt.Sprintf("%d %s %s", offset, operator,
			base64.StdEncoding.EncodeToString(stored)))
	}
}

// inTime processes a row that has waited for "lag", so that it is not late.
func (e *evaluation) inTime(at heldRow, record value, dead func(string)) {
	switch {
	case !e.keeps(e.q.Filter, record, dead):
	case e.q.Distinct != nil:
		e.judge(at, record, dead, func() { e.passed(at, record, dead) })
	default:
		e.passed(at, record, dead)
	}
}

// passed processes a row after all steps that it has waited for.
func (e *evaluation) passed(at heldRow, record value, dead func(string)) {
	if e.q.Window == 0 {
		e.stateless(at.partition, record, dead)
		return
	}
	_, _, ends, _ := e.q.windows(at.t, 0, false)
	e.windowed(at.partition, record, at.t, ends, 0, dead)
}

// where returns the filter of the source that partition p belongs to.
func (e *evaluation) where(p int) *Expr {
	if j := e.c.right(p); j != nil {
		return j.Where
	}
	return e.q.Where
}

// windows returns the ends of the open windows that contain t, from the last to the first, and the number of closed
// ones that it missed. start and end are the bounds of all these windows together. All times are those of the calendar.
func (q *Query) windows(t, w int64, moved bool) (start, end int64, ends []int64, missed int64) {
	if q.Session {
		if moved && t < w && q.Window != endless {
			return t, t + q.Window, nil, 0
		}
		return t, t + q.Window, []int64{t + q.Window}, 0
	}
	every := q.every()
	t, w = q.clock(t), q.clock(w)
	start = floor(t, every)
	end = start + q.Window
	for ; start+q.Window > t; start -= every {
		if e := start + q.Window; !moved || e > w {
			ends = append(ends, e)
		} else {
			missed++
		}
	}
	return start + every, end, ends, missed
}

// floor is the largest multiple of size that is not above t.
func floor(t, size int64) int64 {
	into := t % size
	if into < 0 {
		into += size
	}
	return t - into
}

func (v value) field(e *Expr) value {
	if v.in != nil && slices.Contains(v.in.lacks, e.Text) {
		return value{}
	}
	return v.at(e.Path)
}

func (e *evaluation) stateless(p int, record value, dead func(string)) {
	row := e.q.wholeRow(record)
	if e.q.Select != nil {
		var ok bool
		if row, ok = e.q.selected(record.field); !ok {
			dead("select")
			return
		}
	}
	e.out.Counts.Used++
	e.out.Counts.Out++
	e.out.ByPartition[p] = append(e.out.ByPartition[p], row)
}

// selected returns the output row as JSON, false if a member cannot be computed.
func (q *Query) selected(r row) (string, bool) {
	var parts []string
	for _, m := range q.Select {
		v, err := m.Expr.eval(r)
		if err != nil {
			return "", false
		}
		parts = append(parts, quote(m.Name)+":"+v.json())
	}
	return "{" + strings.Join(parts, ",") + "}", true
}

// keysOf evaluates the expressions of a key for a row. text is the same for equal keys; ok is false if an expression
// fails.
func keysOf(by []*Expr, record value) (keys []value, text string, ok bool) {
	var texts []string
	for _, k := range by {
		v, err := k.eval(record.field)
		if err != nil {
			return nil, "", false
		}
		keys = append(keys, v)
		texts = append(texts, v.key())
	}
	return keys, strings.Join(texts, ","), true
}

func (e *evaluation) windowed(p int, record value, t int64, ends []int64, missed int64, dead func(string)) {
	var args, bys []value
	keys, key, ok := keysOf(e.q.GroupBy, record)
	if !ok {
		dead("aggregate")
		return
	}
	for _, a := range e.q.Aggregates {
		v, by := ofBool(true), ofBool(true) // count() counts every row, so any value will do
		if a.Filter != nil {
			taken, err := a.Filter.condition(record.field)
			if err != nil {
				dead("aggregate")
				return
			}
			if !taken.isTrue() {
				args, bys = append(args, value{}), append(bys, value{})
				continue
			}
		}
		if a.Arg != nil {
			var err error
			if v, err = a.Arg.eval(record.field); err != nil || a.function().refuses(v) {
				dead("aggregate")
				return
			}
		}
		if a.By != nil {
			var err error
			if by, err = a.By.eval(record.field); err != nil || a.function().refuses(by) {
				dead("aggregate")
				return
			}
		}
		args, bys = append(args, v), append(bys, by)
	}
	e.out.Counts.Used++
	e.out.Counts.LateWindows += missed
	if e.q.Session {
		g := e.sessions[key]
		if g == nil {
			g = &group{keys: keys, rows: make([][]entry, len(e.out.Late))}
			e.sessions[key] = g
		}
		g.rows[p] = append(g.rows[p], entry{args: args, bys: bys, t: t, gap: e.q.Window, of: e.q, lacks: e.lacks})
		return
	}
	for _, end := range ends {
		if e.windows[end] == nil {
			e.windows[end] = map[string]*group{}
		}
		g := e.windows[end][key]
		if g == nil {
			g = &group{keys: keys, rows: make([][]entry, len(e.out.Late)), start: end - e.q.Window}
			e.windows[end][key] = g
		}
		pane := [2]int64{ends[0], ends[len(ends)-1]}
		g.rows[p] = append(g.rows[p], entry{args: args, bys: bys, t: t, pane: pane, of: e.q, lacks: e.lacks})
	}
}

// close emits the groups of a window in order of their keys.
func (e *evaluation) close(end int64) {
	groups := slices.SortedFunc(maps.Values(e.windows[end]), func(a, b *group) int {
		return slices.CompareFunc(a.keys, b.keys, compare)
	})
	var first []ranked
	defer func() {
		if e.q.Top != nil {
			e.q.Top.first(first)
		}
	}()
	for _, g := range groups {
		columns := map[string]value{}
		var names []string
		put := func(name string, v value) { names = append(names, name); columns[name] = v }
		for i, k := range e.q.GroupBy {
			put(k.Text, g.keys[i].common())
		}
		operator := ""
		for i, a := range e.q.Aggregates {
			v, ok := e.aggregate(g, i)
			if !ok {
				operator = "aggregate"
			}
			put(a.Name, v)
		}
		if !e.q.Running {
			put("window_start", ofInt(e.q.instant(g.start)))
			put("window_end", ofInt(e.q.instant(end)))
		}
		whole := Query{}
		for _, name := range names {
			whole.Select = append(whole.Select, Member{Name: name, Expr: &Expr{Op: "field", Text: name}})
		}
		grouped := func(f *Expr) value {
			if v, whole := columns[f.Text]; whole || len(f.Path) == 0 {
				return v
			}
			return columns[f.Path[0].Member].at(f.Path[1:])
		}
		row, _ := whole.selected(grouped)
		if operator == "" && e.q.Having != nil {
			keep, err := e.q.Having.condition(grouped)
			if err != nil {
				operator = "aggregate"
			} else if !keep.isTrue() {
				continue
			}
		}
		leave := func() { e.put(g, grouped, row, operator) }
		if operator == "" && e.q.Top != nil {
			place, ok := e.q.rank(grouped)
			place.put = leave
			if ok {
				first = append(first, place)
				continue
			}
			operator = "top"
		}
		leave()
	}
}

// put emits a grouped row, or records that it failed in operator.
func (e *evaluation) put(g *group, grouped row, row, operator string) {
	if operator == "" && e.q.Select != nil {
		if selected, ok := e.q.selected(grouped); ok {
			row = selected
		} else {
			operator = "select"
		}
	}
	isCurrent, keyed := !g.replaced || !e.q.Changes, GroupRow{keys: g.keys}
	switch {
	case operator != "":
		e.out.Counts.FailedPanes++
		e.out.Failed = append(e.out.Failed, operator+" "+base64.StdEncoding.EncodeToString([]byte(row)))
	case isCurrent:
		e.out.Counts.Out++
		e.out.Rows, keyed.Row = append(e.out.Rows, row), row
	}
	if !e.q.Running {
		keyed.start = new(e.q.instant(g.start))
	}
	if isCurrent {
		e.out.Groups = append(e.out.Groups, keyed)
	}
}

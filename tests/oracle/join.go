package oracle

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Join describes the join of a query and its right side. The left side is described by the query itself.
type Join struct {
	Type string // inner, left, right or full
	On   [][2]*Expr
	// Filter is an additional condition on both rows; nil = none. If it cannot be evaluated, the pair becomes a dead
	// letter.
	Filter *Expr
	// Window > 0 joins rows of the same tumbling window; else a right row is at most
	// Before ms before a left one and After ms after it.
	Window, Before, After int64
	Calendar              *Calendar // aligns the windows; nil = aligned with the epoch in UTC
	Once                  bool      // a left row matches at most one right row
	Table                 bool      // a left row matches only the latest right row in its range
	Tables                bool      // both sides are tables that change; all rows are in range
	// The following fields describe the right side.
	Topic      string
	Start      Start
	Where      *Expr
	Unnest     *Unnest
	EventTime  *Expr
	OutOfOrder int64
	// Next joins the joined rows to a third topic, whose rows are the field "third" of the result.
	Next *Join
}

func (j *Join) outer(side int) bool {
	return j.Type == "full" || j.Type == []string{"left", "right"}[side]
}

// sideRow is a used row of one side. Its keys are nil where one of them is null.
type sideRow struct {
	partition, offset int
	element           int // index in the array that is unnested
	t                 int64
	watermark         int64 // of its partition
	behind            bool  // it is before the watermark; if it is in a table, only left rows from there on see it
	keys              []value
	record            value
	of                *Query    // the spec that has stored the row of a topic
	pair              joinedRow // from which a joined row is made
}

func (r *sideRow) compare(other *sideRow) int {
	switch {
	case r == nil && other == nil:
		return 0
	case r == nil:
		return -1
	case other == nil:
		return 1
	}
	return cmp.Or(cmp.Compare(r.partition, other.partition), cmp.Compare(r.offset, other.offset),
		cmp.Compare(r.element, other.element))
}

// place identifies a row of a side, or the lack of one.
func (r *sideRow) place() [3]int {
	if r == nil {
		return [3]int{-1}
	}
	return [3]int{r.partition, r.offset, r.element}
}

// joinedRow is a pair of matching rows, or one row without a match.
type joinedRow struct {
	t           int64
	left, right *sideRow
}

// bounds returns the start and end of the window that contains t.
func (j *Join) bounds(t int64) (start, end int64) {
	if j.Calendar == nil {
		start = floor(t, j.Window)
		return start, start + j.Window
	}
	if b, known := j.Calendar.bounds[t]; known {
		return b[0], b[1]
	}
	q := Query{Window: j.Window, Calendar: j.Calendar}
	at := floor(q.clock(t), j.Window)
	start, end = q.instant(at), q.instant(at+j.Window)
	j.Calendar.bounds[t] = [2]int64{start, end}
	return start, end
}

// lateForJoin reports whether a row is late, and returns the window bounds for its late record.
func (j *Join) lateForJoin(side int, t, w int64, moved bool) (late bool, start, end int64) {
	switch {
	case j.Window > 0:
		start, end = j.bounds(t)
		return moved && end <= w, start, end
	case side == 0:
		return moved && t < w, t - j.Before, t + j.After
	}
	if j.Table { // a version is of use until it expires
		return moved && t < w && t+j.Before < w, t - j.After, t + j.Before
	}
	return moved && t < w, t - j.After, t + j.Before
}

func (j *Join) matches(l, r *sideRow) bool {
	if l.keys == nil || r.keys == nil || j.Table && r.behind && l.t < r.watermark {
		return false
	}
	for i := range l.keys {
		if compare(l.keys[i], r.keys[i]) != 0 {
			return false
		}
	}
	if j.Window > 0 {
		start, end := j.bounds(l.t)
		return r.t >= start && r.t < end
	}
	return r.t >= l.t-j.Before && r.t <= l.t+j.After
}

// fulfils reports whether the filter holds for a pair.
func (j *Join) fulfils(l, r *sideRow) (is bool, err error) {
	if j.Filter == nil {
		return true, nil
	}
	keep, err := j.Filter.condition(j.record(joinedRow{max(l.t, r.t), l, r}).field)
	return err != nil || keep.isTrue(), err
}

// record returns the joined row in the form that expressions use.
func (j *Join) record(row joinedRow) value {
	in := &container{names: []string{"left", "right"}, list: []value{{kind: null}, {kind: null}}}
	for side, r := range []*sideRow{row.left, row.right} {
		if r != nil {
			in.list[side] = r.record
		}
	}
	if j.Topic == thirdTopic {
		before, third := in.list[0], in.list[1]
		in = &container{names: []string{"left", "right", "third"}, list: []value{{kind: null}, {kind: null}, third}}
		if before.kind == object {
			copy(in.list, before.in.list[:2])
			names := before.in.names[2:]
			if j.Window == 0 {
				in.names, in.list = append(in.names, names...), append(in.list, before.in.list[2:]...)
			}
		}
	}
	if j.Window > 0 {
		start, end := j.bounds(row.t)
		in.names = append(in.names, "window_end", "window_start")
		in.list = append(in.list, ofInt(end), ofInt(start))
	}
	return value{kind: object, in: in}
}

// pairs returns all joined rows in order. It compares every left row with every right row.
func (j *Join) pairs(rows [2][]*sideRow) (all []joinedRow) {
	matched := map[*sideRow]bool{}
	for _, l := range rows[0] {
		var partners []*sideRow
		for _, r := range rows[1] {
			if !j.matches(l, r) {
				continue
			}
			if is, _ := j.fulfils(l, r); is || j.Table {
				partners = append(partners, r)
			}
		}
		slices.SortFunc(partners, func(a, b *sideRow) int { return cmp.Or(cmp.Compare(a.t, b.t), a.compare(b)) })
		if j.Once && len(partners) > 1 {
			partners = partners[:1]
		}
		if j.Table && len(partners) > 1 {
			partners = partners[len(partners)-1:]
		}
		if j.Table && len(partners) > 0 {
			if is, _ := j.fulfils(l, partners[0]); !is {
				partners = nil
			}
		}
		for _, r := range partners {
			all = append(all, joinedRow{max(l.t, r.t), l, r})
			matched[l], matched[r] = true, true
		}
	}
	for side, list := range rows {
		for _, r := range list {
			if matched[r] || !j.outer(side) {
				continue
			}
			alone := joinedRow{t: r.t, left: r}
			if side == 1 {
				alone.left, alone.right = nil, r
			}
			all = append(all, alone)
		}
	}
	slices.SortFunc(all, func(a, b joinedRow) int {
		return cmp.Or(cmp.Compare(a.t, b.t), a.left.compare(b.left), a.right.compare(b.right))
	})
	return all
}

// behind returns the watermark of the join's output when that of its input is w.
func (j *Join) behind(w int64) int64 {
	if j.Window > 0 {
		start, _ := j.bounds(w)
		return start
	}
	hold := int64(0)
	if j.outer(0) {
		hold = j.After
	}
	if j.outer(1) {
		hold = max(hold, j.Before)
	}
	return w - hold
}

// joined emits the rows that the joins have written, or adds them to windows. w is the watermark of the topics.
func (e *evaluation) joined(w int64) {
	rows := e.sides[0]
	for side, j := 1, e.q.Join; j != nil; side, j = side+1, j.Next {
		sides, progress := [2][]*sideRow{rows, e.sides[side]}, j.progress(w, e.q.pairsOnArrival(j))
		pairs := j.pairs(sides)
		w, e.out.Unmatched = progress.out, append(e.out.Unmatched, progress.unmatched(sides, pairs))
		var joined []*sideRow
		for n, row := range pairs {
			if !progress.hasWritten(row) {
				continue
			}
			both := row.left != nil && row.right != nil
			next := &sideRow{offset: n, t: row.t, record: j.record(row), pair: row}
			failed := false
			if both {
				_, err := j.fulfils(row.left, row.right)
				failed = err != nil
			}
			if j.Next != nil && !failed {
				failed = !j.Next.compares(0, next)
			}
			if failed {
				e.out.Counts.FailedPanes++
				e.out.Failed = append(e.out.Failed, "join")
				continue
			}
			joined = append(joined, next)
		}
		rows = joined
	}
	for _, row := range rows {
		e.enter("joined row", row.pair.left.place(), row.pair.right.place())
		e.lacks = e.unstoredFields(row.pair)
		row.record.in.lacks = e.lacks
		e.joinedRow(row.record, row.t)
	}
}

// compares computes the join keys of a row of one side. It returns false if one of them fails.
func (j *Join) compares(side int, row *sideRow) bool {
	row.keys = []value{}
	null := false
	for _, pair := range j.On {
		v, err := pair[side].eval(row.record.field)
		if err != nil {
			return false
		}
		null = null || v.none()
		row.keys = append(row.keys, v)
	}
	if null {
		row.keys = nil
	}
	return true
}

var sideNames = []string{"left", "right"}

func (e *evaluation) joinedRow(record value, t int64) {
	q := e.q
	failed := func(operator string) {
		e.out.Counts.FailedPanes++
		e.out.Failed = append(e.out.Failed, operator)
	}
	record, found, err := e.lookedUp(record)
	switch {
	case err != nil:
		failed("lookup")
		return
	case !found:
		return
	}
	if q.Lag != nil {
		turn, ok := e.follow(record, t)
		if !ok {
			failed("lag")
			return
		}
		record = turn()
	}
	if q.Filter != nil {
		keep, err := q.Filter.condition(record.field)
		if err != nil {
			failed("filter")
			return
		}
		if !keep.isTrue() {
			return
		}
	}
	if q.Distinct != nil {
		_, key, ok := keysOf(q.Distinct.By, record)
		if !ok {
			failed("distinct")
			return
		}
		if e.repeats(key, t) {
			return
		}
	}
	if q.Window > 0 {
		_, _, ends, _ := q.windows(t, 0, false)
		used := e.out.Counts.Used
		e.windowed(0, record, t, ends, 0, failed)
		e.out.Counts.Used = used // the rows of both sides have been counted already
		return
	}
	whole := q.wholeJoined()
	text, ok := whole.selected(record.field)
	if !ok {
		failed("select")
		return
	}
	e.out.Counts.Out++
	e.out.Rows = append(e.out.Rows, text)
}

// wholeJoined returns the query with a "select" of whole joined rows, if it has none.
func (q *Query) wholeJoined() *Query {
	if q.Select != nil {
		return q
	}
	members := []string{"left", "right"}
	if q.Join.Next != nil {
		members = append(members, "third")
	}
	if q.Join.Window > 0 || q.Join.Next != nil && q.Join.Next.Window > 0 {
		members = append(members, "window_start", "window_end")
	}
	whole := *q
	for _, name := range append(members, q.added()...) {
		whole.Select = append(whole.Select, Member{name, field(name)})
	}
	return &whole
}

// sideRow processes a row of one side: it is late, a dead letter, or kept for the join.
func (e *evaluation) sideRow(p, offset, element int, t, w int64, moved bool, record value, late func(start, end int64),
	dead func(string)) {
	side, _, partition := e.c.place(p)
	j := e.q.Join
	if side == 2 {
		j = j.Next
	}
	if is, start, end := j.lateForJoin(min(side, 1), t, w, moved); is {
		late(start, end)
		return
	}
	row := &sideRow{partition: partition, offset: offset, element: element, t: t, record: record, of: e.q}
	row.behind, row.watermark = moved && t < w, w
	if !j.compares(min(side, 1), row) {
		dead("join")
		return
	}
	e.out.Counts.Used++
	e.sides[side] = append(e.sides[side], row)
}

// place returns the side, topic and partition number of log p of a case. The logs of the right side follow those of the
// left.
func (c *Case) place(p int) (side int, topic string, partition int) {
	third := len(c.Logs) - c.Third
	switch {
	case c.Topics != nil:
		return 0, c.Topics[p], p - slices.Index(c.Topics, c.Topics[p])
	case c.Query.Join == nil || p < c.Left:
		return 0, c.Query.Topic, p
	case p < third:
		return 1, c.Query.Join.Topic, p - c.Left
	}
	return 2, thirdTopic, p - third
}

// thirdTopic is the topic that joined rows are joined to.
const thirdTopic = "third"

// right returns the join that has log p on its right side, nil for the left side of the first join and for queries
// without a join.
func (c *Case) right(p int) *Join {
	switch side, _, _ := c.place(p); side {
	case 1:
		return c.Query.Join
	case 2:
		return c.Query.Join.Next
	}
	return nil
}

// isTombstone reports whether a record is the JSON value null in the table of a join. That is a deletion, not a record
// that cannot be decoded. It deletes nothing here, because the records of these cases have no key that names a row.
func (c *Case) isTombstone(p int, record []byte) bool {
	j := c.right(p)
	return j != nil && j.Table && string(record) == "null"
}

// partitionOf is the reverse of place.
func (c *Case) partitionOf(topic string, partition int) int {
	if c.Topics != nil {
		return slices.Index(c.Topics, topic) + partition
	}
	switch topic {
	case c.Query.Topic:
		return partition
	case thirdTopic:
		return len(c.Logs) - c.Third + partition
	}
	return c.Left + partition
}

// sourceJSON returns the JSON of one source of the spec.
func (q *Query) sourceJSON(topic string, start Start, until bool, where *Expr, unnest *Unnest, eventTime *Expr,
	outOfOrder, idle int64) string {
	source := []string{`"topic":` + quote(topic)}
	switch start.Kind {
	case "latest":
		source = append(source, `"start":"latest"`)
	case "offset":
		source = append(source, fmt.Sprintf(`"start":{"offset":%s}`, offsetsJSON(start.Offsets)))
	case "timestamp":
		at := time.UnixMilli(start.Timestamp).UTC().Format(time.RFC3339Nano) // a small number would be in seconds
		source = append(source, fmt.Sprintf(`"start":{"timestamp":%q}`, at))
	}
	if until {
		source = append(source, `"until":"end"`)
	}
	if where != nil {
		source = append(source, `"filter":`+quote(where.String()))
	}
	if unnest != nil {
		source = append(source, unnest.json())
	}
	if eventTime != nil {
		source = append(source, `"event_time":`+quote(eventTime.operand())+q.timeMembers())
	}
	if q.MaxDelay && eventTime != nil {
		source = append(source, `"max_delay":`+duration(outOfOrder))
	} else if outOfOrder > 0 || eventTime != nil && !q.Defaults {
		source = append(source, `"max_out_of_orderness":`+duration(outOfOrder))
	}
	if idle > 0 {
		source = append(source, `"idle_timeout":`+duration(idle))
	}
	return "{" + strings.Join(source, ",") + "}"
}

func (q *Query) joinJSON(left string) string {
	right := func(j *Join) string {
		return q.sourceJSON(j.Topic, j.Start, q.UntilEnd, j.Where, j.Unnest, j.EventTime, j.OutOfOrder, q.Idle)
	}
	return q.joinsJSON(left, right)
}

// joinsJSON returns the field "join". right returns the JSON of the right source of a join.
func (q *Query) joinsJSON(left string, right func(*Join) string) string {
	first := q.Join.json(q, `"left":`+left, right(q.Join))
	if q.Join.Next == nil {
		return `"join":` + first
	}
	return `"join":[` + first + "," + q.Join.Next.json(q, `"as":"third"`, right(q.Join.Next)) + "]"
}

// json returns the JSON of the join with one more member and a right source.
func (j *Join) json(q *Query, member, right string) string {
	var on []string
	for _, pair := range j.On {
		on = append(on, "["+quote(pair[0].operand())+","+quote(pair[1].operand())+"]")
	}
	window := fmt.Sprintf(`{"before":%s,"after":%s}`, duration(j.Before), duration(j.After))
	switch {
	case j.Window > 0:
		w := Query{Window: j.Window, Calendar: j.Calendar}
		window = `{"tumbling":` + w.length(j.Window) + j.Calendar.json() + "}"
	case j.Before == j.After:
		window = `{"within":` + duration(j.Before) + "}"
	}
	parts := []string{`"type":` + quote(j.Type)}
	if on != nil {
		parts = append(parts, `"on":[`+strings.Join(on, ",")+"]")
	}
	switch {
	case j.Tables:
	case j.Table:
		right = strings.TrimSuffix(right, "}") + `,"table":{"ttl":` + duration(j.Before) + "}}"
	default:
		parts = append(parts, `"window":`+window)
	}
	parts = append(parts, member, `"right":`+right)
	if j.Filter != nil {
		parts = append(parts, `"filter":`+quote(j.Filter.String()))
	}
	if j.Once {
		parts = append(parts, `"dedupe_once":true`)
	}
	if q.Lateness > 0 && j == q.Join {
		parts = append(parts, `"allowed_lateness":`+duration(q.Lateness))
	}
	return "{" + strings.Join(parts, ",") + "}"
}

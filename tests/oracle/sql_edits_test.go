package oracle

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// TestEditsOfSQL adds, removes, renames and reorders the aggregates of statements, and changes their HAVING. No change
// may be refused, and all values are compared with a model. Meanwhile nodes are killed and state spills.
func TestEditsOfSQL(t *testing.T) {
	t.Parallel()
	var tally editTally
	forms := editedForms()
	cases := eachSeedInBubble(t, uint64(testenv.Count(12, defaultCases/4)), func(t *testing.T, seed uint64) error {
		node := startBubbleNode(t, &Case{Seed: seed, Query: &Query{}}, &tally)
		defer node.close()
		r := newSQLEditRun(seed, forms[seed%uint64(len(forms))], node)
		err := r.begin()
		for err == nil && !r.isOver() {
			err = r.change()
		}
		tally.add(r.form.name)
		tally.add(r.methods...)
		return r.explain(err)
	})
	want := []string{"kills", "state on disk", killedInDifference, keptState, exactEdit, replacement}
	for _, f := range forms {
		want = append(want, f.name)
	}
	tally.check(t, cases, want)
}

// editedForm is a kind of statement with groups.
type editedForm struct {
	name                       string
	isTotal, joins, hasWindows bool
	limit                      int // 0 = none
}

func editedForms() []editedForm {
	return []editedForm{
		{name: "running groups"},
		{name: "a total", isTotal: true},
		{name: "a limit", limit: 3},
		{name: "windows", hasWindows: true},
		{name: "groups of a join", joins: true},
		{name: "a total of a join", isTotal: true, joins: true},
	}
}

// editedCall is an aggregate of a statement. Its numbers are rounds of records.
type editedCall struct {
	fn, field, name string
	since           int // the first round that it has got
	fieldSince      int // the first round from which a join has stored the field without a break
}

// editedRow is a record, or a pair of records.
type editedRow struct {
	key    string
	t      int64
	round  int            // in which it reaches the groups
	values map[string]int // by field, such as "a.v"
	stored map[string]int // by field, the round of its record
}

// sqlEditRun feeds and edits one statement. Its first aggregate is always count(*) AS n.
type sqlEditRun struct {
	random *generator
	form   editedForm
	node   queryNode
	name   string

	keys, perRound int
	spanMs         int64  // of a window, and the reach of a join
	limits         string // members of the spec

	calls  []editedCall
	least  int // HAVING wants more rows than this; -1 = there is none
	sides  [2][]editedRow
	ends   []int64  // by round, the watermark after it
	closed []string // the rows of the windows that have closed
	steps  []string // what has been done

	methods []string // the kinds of the changes so far
}

func newSQLEditRun(seed uint64, form editedForm, node queryNode) *sqlEditRun {
	return &sqlEditRun{
		random: newGenerator(seed, 76, leaves{}), form: form, node: node, name: fmt.Sprint("s", seed),
		keys: 6, perRound: 14, spanMs: 9, limits: `"max_disk_bytes":"1GiB"`, least: -1,
	}
}

func (r *sqlEditRun) isOver() bool { return len(r.ends) == editRounds }

func (r *sqlEditRun) explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w\n%s", err, strings.Join(r.steps, "\n"))
}

func (r *sqlEditRun) tables() []string {
	if r.form.joins {
		return []string{"a", "b"}
	}
	return []string{"a"}
}

func (r *sqlEditRun) begin() error {
	for _, table := range r.tables() {
		if err := r.node.createTopic(r.name+table, 1); err != nil {
			return err
		}
	}
	r.editStatement()
	if err := r.node.create(r.spec()); err != nil {
		return err
	}
	return errors.Join(r.feed(), r.compare())
}

func (r *sqlEditRun) change() error {
	r.editStatement()
	if err := r.put(changeCall{state: pick(r.random, "keep", "")}); err != nil {
		return err
	}
	if err := r.compare(); err != nil {
		return fmt.Errorf("after the edit: %w", err)
	}
	return errors.Join(r.feed(), r.compare())
}

// editStatement draws the next calls and HAVING. avg has its own field, because it would continue a sum and a count.
func (r *sqlEditRun) editStatement() {
	g, round, before := r.random, len(r.ends), r.calls
	r.calls = slices.DeleteFunc(slices.Clone(before), func(editedCall) bool { return g.chance(0.3) })
	for range g.IntN(3) {
		c := editedCall{fn: pick(g, "sum", "count", "min", "max", "avg"), since: round, fieldSince: round}
		c.field = pick(g, r.tables()...) + pick(g, ".v", ".w")
		if c.fn == "avg" {
			c.field = c.field[:2] + "x"
		}
		if at := slices.IndexFunc(before, func(b editedCall) bool { return b.field == c.field }); at >= 0 {
			c.fieldSince = before[at].fieldSince
		}
		isSame := func(other editedCall) bool { return other.fn == c.fn && other.field == c.field }
		if !slices.ContainsFunc(slices.Concat(before, r.calls), isSame) {
			r.calls = append(r.calls, c)
		}
	}
	g.Shuffle(len(r.calls), func(i, j int) { r.calls[i], r.calls[j] = r.calls[j], r.calls[i] })
	for i := range r.calls {
		if c := &r.calls[i]; c.name == "" || g.chance(0.3) {
			c.name = fmt.Sprintf("c%d_%d", round, i)
		}
	}
	if !r.form.isTotal && g.chance(0.6) {
		r.least = pick(g, -1, -1, 1, 2, 4)
	}
}

func (r *sqlEditRun) statement() string {
	list, from, rest := "count(*) AS n", "a", ""
	for _, c := range r.calls {
		call := c.fn + "(" + c.field + ")"
		if c.fn == "avg" {
			call = "(" + call + " * 100)::int"
		}
		list += ", " + call + " AS " + c.name
	}
	if !r.form.isTotal {
		list, rest = "a.k, "+list, " GROUP BY a.k"
	}
	if r.form.joins {
		from = fmt.Sprintf("a JOIN b ON a.k = b.k AND b.t BETWEEN a.t - %d AND a.t + %[1]d", r.spanMs)
	} else if r.form.hasWindows {
		from, rest = fmt.Sprintf("tumble(a, t, '%dms') AS a", r.spanMs), rest+", window_start"
	}
	if r.least >= 0 {
		rest += fmt.Sprint(" HAVING count(*) > ", r.least)
	}
	if r.form.limit > 0 {
		rest += fmt.Sprint(" ORDER BY n DESC, a.k LIMIT ", r.form.limit)
	}
	return "SELECT " + list + " FROM " + from + rest
}

// put sends the statement. Unless the call says that it applies from now on, its new aggregates get all rows.
func (r *sqlEditRun) put(call changeCall) error {
	method, err := r.node.change(r.name, call, r.spec())
	r.steps = append(r.steps, fmt.Sprintf("%v: %s, %v", call, method, err))
	switch {
	case err != nil || method == unchanged:
	case call.state == "keep":
		r.methods = append(r.methods, keptState)
	case method == byReplace:
		r.methods = append(r.methods, replacement)
		for i := range r.calls {
			r.calls[i].since, r.calls[i].fieldSince = 0, 0
		}
	case slices.ContainsFunc(r.calls, func(c editedCall) bool { return c.since == len(r.ends) }):
		return errors.New("the node has chosen an edit for a new aggregate")
	default:
		r.methods = append(r.methods, exactEdit)
	}
	return err
}

func (r *sqlEditRun) spec() []byte {
	var tables []string
	for _, table := range r.tables() {
		tables = append(tables, fmt.Sprintf(`%q:{"topic":%q,"event_time":"t",`+
			`"columns":{"t":"bigint","k":"text","v":"int","w":"int","x":"int"}}`, table, r.name+table))
	}
	spec := fmt.Sprintf(`{"name":%q,"sql":%q,"tables":{%s},%s}`, r.name, r.statement(), strings.Join(tables, ","),
		r.limits)
	r.steps = append(r.steps, r.statement())
	return []byte(spec)
}

// feed appends the records of the next round, one for each millisecond and table.
func (r *sqlEditRun) feed() error {
	g, round := r.random, len(r.ends)
	first := int64(round * r.perRound)
	r.ends = append(r.ends, first+int64(r.perRound)-1)
	for side, table := range r.tables() {
		var records []Record
		for t := first; t <= r.ends[round]; t++ {
			row := editedRow{fmt.Sprint("k", g.IntN(r.keys)), t, round, map[string]int{}, map[string]int{}}
			text := fmt.Sprintf(`{"t":%d,"k":%q`, t, row.key)
			for _, field := range []string{"v", "w", "x"} {
				v := 1 + g.IntN(99)
				row.values[table+"."+field], row.stored[table+"."+field] = v, round
				text += fmt.Sprintf(",%q:%d", field, v)
			}
			r.sides[side], records = append(r.sides[side], row), append(records, Record{Value: []byte(text + "}")})
		}
		if err := r.node.produce(r.name+table, 0, records); err != nil {
			return err
		}
	}
	for end := r.spanMs; r.form.hasWindows && end <= r.ends[round]; end += r.spanMs {
		if end >= first {
			r.closed = append(r.closed, r.grouped(r.sides[0][end-r.spanMs:end])...)
		}
	}
	return nil
}

// pairs returns the joined rows that the watermark has released.
func (r *sqlEditRun) pairs() (list []editedRow) {
	right := map[string][]editedRow{}
	for _, b := range r.sides[1] {
		right[b.key] = append(right[b.key], b)
	}
	for _, a := range r.sides[0] {
		for _, b := range right[a.key] {
			pair := editedRow{key: a.key, t: max(a.t, b.t), values: maps.Clone(a.values), stored: maps.Clone(a.stored)}
			maps.Copy(pair.values, b.values)
			maps.Copy(pair.stored, b.stored)
			pair.round = slices.IndexFunc(r.ends, func(watermark int64) bool { return watermark > pair.t })
			if pair.round >= 0 && pair.t-min(a.t, b.t) <= r.spanMs {
				list = append(list, pair)
			}
		}
	}
	return list
}

// grouped returns the rows of the present statement for some input.
func (r *sqlEditRun) grouped(rows []editedRow) (list []string) {
	groups := map[string][]editedRow{"": rows}
	if !r.form.isTotal {
		clear(groups)
		for _, row := range rows {
			groups[row.key] = append(groups[row.key], row)
		}
	}
	keys := slices.SortedFunc(maps.Keys(groups), func(a, b string) int {
		return cmp.Or(len(groups[b])-len(groups[a]), cmp.Compare(a, b))
	})
	for _, key := range keys {
		if len(groups[key]) <= r.least || r.form.limit > 0 && len(list) == r.form.limit {
			break
		}
		text := fmt.Sprint(`"n":`, len(groups[key]))
		if !r.form.isTotal {
			text = `"k":` + quote(key) + "," + text
		}
		for _, c := range r.calls {
			text += "," + quote(c.name) + ":" + c.over(groups[key], r.form.hasWindows)
		}
		list = append(list, "{"+text+"}")
	}
	return list
}

// over returns the value of the call for the rows of a group, as JSON.
func (c editedCall) over(rows []editedRow, isWindow bool) string {
	var values []int
	sum := 0
	for _, row := range rows {
		if row.round < c.since && isWindow {
			return "null"
		}
		if row.round >= c.since && row.stored[c.field] >= c.fieldSince {
			values, sum = append(values, row.values[c.field]), sum+row.values[c.field]
		}
	}
	n := len(values)
	if n == 0 && c.fn != "count" {
		return "null"
	}
	switch c.fn {
	case "sum":
		n = sum
	case "min":
		n = slices.Min(values)
	case "max":
		n = slices.Max(values)
	case "avg":
		n = (200*sum + n) / (2 * n)
	}
	return strconv.Itoa(n)
}

// compare waits until the query has read and released all that it can, and has the rows of the model.
func (r *sqlEditRun) compare() error {
	want := r.closed
	if r.form.joins {
		want = r.grouped(r.pairs())
	} else if !r.form.hasWindows {
		want = r.grouped(r.sides[0])
	}
	return r.node.await(func() error {
		s, err := r.node.status(r.name)
		if records := int64(len(r.sides[0]) + len(r.sides[1])); err == nil && s.in != records {
			err = fmt.Errorf("the query has read %d of %d records", s.in, records)
		}
		if err = cmp.Or(err, r.node.hasReleased(r.name, r.ends[len(r.ends)-1])); err != nil {
			return err
		}
		return r.compareRows(want)
	})
}

// compareRows compares the results of windows. Of other groups, it compares the view and the last result of each key.
func (r *sqlEditRun) compareRows(want []string) error {
	results, err := r.node.results(r.name)
	if err != nil || r.form.hasWindows {
		return cmp.Or(err, sameSet("result", want, rowsOf(results)))
	}
	view, err := r.node.view(r.name)
	if _, hasKeys := r.node.(*bubbleNode); hasKeys && err == nil {
		err = sameSet("last result", want, lastRows(results))
	}
	return cmp.Or(err, sameSet("row", want, view))
}

package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/joins"
	"leat/operators/tablejoin"
	"leat/queries/expr"
	"leat/queries/sample"
	"leat/queries/spec"
)

// join has the joins of a query with resolved names. The rows after each join have the same columns. The columns of a
// source that is joined later are blank.
type join struct {
	steps   []*joinStep
	columns []joinColumn
}

// joinStep is one join. Its left side is the first source, or the output of the previous join.
type joinStep struct {
	all      *join
	spec     *spec.Join
	number   int             // from 0
	keys     [2][]int        // by side: columns of its batches
	pairs    [][2]*expr.Expr // the values of the keys, for their types
	warned   []bool          // by pair of keys: a warning says that they are never equal
	computed []computed      // computed columns of the left side, if that is the output of a join
	filter   *expr.Expr      // condition on pairs; nil = every pair
}

// joinColumn is a column of the joined rows: a field of a source, a bound of the window, or a column added by an
// operator.
type joinColumn struct {
	path   codecs.Path // as expressions write it
	side   int         // index of the source, or boundOfWindow or added if it belongs to none
	column int         // column in the batches of the side
	hidden bool        // the side is the right one of a semi or an anti join, so only that join has its values
}

// The sides of columns that belong to no source.
const (
	boundOfWindow = -1
	added         = -2 // by an operator after the join
)

// joinKind joins the rows of several sources.
var joinKind = kind{bind: func(b *binder, _ any) {
	for i, j := 0, b.spec.Join; j != nil; i, j = i+1, j.Next {
		step := &joinStep{all: b.bound.join, spec: j, number: i}
		b.bound.join.steps = append(b.bound.join.steps, step)
		b.bound.steps = append(b.bound.steps, step)
		for _, pair := range j.On {
			b.joinPair(step, pair)
		}
		if j.Filter != nil {
			step.filter = b.condition(j.Filter, b.pairsOf(i), "a filter")
		}
	}
}}

// joinPair adds a pair in "on" to the keys of a join.
func (b *binder) joinPair(j *joinStep, pair [2]spec.Field) {
	to, lists := [2]*addedColumns{b.added}, [2]*[]computed{&j.computed}
	var columns [2]int
	var values [2]*expr.Expr
	for side := range pair {
		rows := expr.Scope(b.joinedRows(j.number + 1))
		if source := j.number + side; j.number == 0 || side == joins.Right {
			s := &b.bound.sources[source]
			rows, to[side], lists[side] = b.scopes[source], &s.added, &s.computed
		}
		columns[side], values[side] = b.field(&pair[side], rows, to[side], lists[side])
		values[side] = cmp.Or(values[side], expr.Column(0, pair[side].Text, expr.KindAny))
	}
	keys, areTimes := expr.JoinKeys(values)
	for side, key := range keys {
		if key != values[side] {
			columns[side] = convertColumn(columns[side], key, &pair[side], to[side], lists[side])
		}
		j.keys[side] = append(j.keys[side], columns[side])
	}
	j.pairs = append(j.pairs, keys)
	never := sample.NeverEqual(j.declaredKinds(len(j.pairs) - 1)) // warnKeys says so
	j.warned = append(j.warned, never || !areTimes && b.warnUnlikeKeys(keys[joins.Left], keys[joins.Right]))
}

// sideText returns the name, for messages, of a field of a side or of an expression over its rows.
func sideText(side, text string, isExpr bool) string {
	if isExpr {
		return text + " of " + side
	}
	return side + "." + text
}

func (j *joinStep) build(b *building) error {
	b.last = b.Graph.Add("join", j.title(b.stage), j.operator(b), b.last, b.ends[j.number+1])
	if b.stage.Tables {
		b.Endless = append(b.Endless, b.last)
	}
	b.behind = 0
	return nil
}

func (j *joinStep) text(p *stage) []string {
	text := j.title(p)
	if !p.Tables {
		text += ", closed " + p.closeText()
	}
	return []string{text}
}

// behind returns column k in the output of join i. A join sets the columns of source i+1 and the bounds of its own
// windows, and the first join also the columns of source 0. It copies the columns that earlier joins have set, and
// leaves the others blank.
func (c *joinColumn) behind(i, k int, tumbling bool) joins.Column {
	whole := c.side >= 0 && len(c.path.Steps()) == 1
	switch {
	case c.side == added || c.side > i+1 || c.hidden && c.side <= i:
		return joins.Column{Kind: joins.Blank}
	case c.side == i+1:
		return joins.Column{Side: joins.Right, Column: c.column, Whole: whole}
	case c.side == 0 && i == 0:
		return joins.Column{Side: joins.Left, Column: c.column, Whole: whole}
	case c.side == boundOfWindow && tumbling && c.path.String() == windowStart:
		return joins.Column{Kind: joins.WindowStart}
	case c.side == boundOfWindow && tumbling:
		return joins.Column{Kind: joins.WindowEnd}
	case i == 0:
		return joins.Column{Kind: joins.Blank}
	}
	return joins.Column{Side: joins.Left, Column: k, Whole: whole}
}

// id returns the ID of the step that makes the join.
func (j *joinStep) id() string {
	if j.number == 0 {
		return "join"
	}
	return "join_" + j.label()
}

// label tells a further join from the others. Semi and anti joins need no names of their own.
func (j *joinStep) label() string {
	if slices.ContainsFunc(j.all.steps[1:j.number], func(other *joinStep) bool { return other.spec.As == j.spec.As }) {
		return fmt.Sprintf("%s#%d", j.spec.As, j.number+1)
	}
	return j.spec.As
}

// outer returns, by side, whether the join keeps rows without a match beside its pairs.
func (j *joinStep) outer() [2]bool {
	kind := j.spec.Type
	return [2]bool{kind == "left" || kind == "full", kind == "right" || kind == "full"}
}

// operator returns the operator of the join.
func (j *joinStep) operator(b *building) dataflow.Operator {
	p, partitions, q, i := b.stage, b.lanes, j.spec, j.number
	c := joins.Config{Names: p.bound.ungroupedColumns(), Outer: j.outer()}
	c.Existence = map[string]joins.Existence{"semi": joins.Semi, "anti": joins.Anti}[q.Type]
	setsBounds := q.TumblingMs > 0 && (!q.Filters() || p.bound.Spec.FiltersLeft())
	for k, column := range arranged(b.layout, 0, j.all.columns) {
		if column.side >= 0 {
			column.column = p.bound.sources[column.side].layout.at(column.column)
		}
		c.Columns = append(c.Columns, column.behind(i, k, setsBounds))
	}
	if j.filter != nil {
		c.Condition = b.layout.expr(j.filter).Filter()
	}
	for side := range c.Computed {
		rows, list := b.layout, b.layout.computed(j.computed)
		if i == 0 || side == joins.Right {
			rows, list = p.bound.sources[i+side].layout, p.Sources[i+side].computed(false)
		}
		if c.Keys[side] = rows.all(j.keys[side]); list != nil {
			c.Computed[side] = operators.NewCompute(list)
		}
	}
	if p.Tables {
		var tables [2]tablejoin.Table
		if tables[joins.Right] = b.tableOf(i + 1); i == 0 {
			tables[joins.Left] = b.tableOf(0)
		}
		return tablejoin.New(c, tables)
	}
	alone := [2]bool{c.Outer[joins.Left] || q.Filters(), c.Outer[joins.Right]}
	c.Reach = joins.Interval(q.BeforeMs, q.AfterMs, alone, q.Once)
	if q.TumblingMs > 0 {
		c.Reach = joins.Windows(calendarOperator(q.Calendar, q.TumblingMs), q.TumblingMs)
	}
	left, right := partitions[i].Partitions, partitions[i+1].Partitions
	c.Once, c.Table, c.Behind, c.RightBehind = q.Once, q.Table, i > 0 || left.Count == 0, right.Count == 0
	if c.Behind {
		left, c.First = Partitions{Count: 1, Began: 1}, b.firstLane(i+1)
	}
	if c.RightBehind {
		right = Partitions{Count: 1, Began: 1}
	}
	if c.Edits = b.edits[i+1]; c.Edits != nil {
		c.Edits.Times = b.Times[c.Edits.Versions.First]
	}
	c.Partitions, c.Began = [2]int{left.Count, right.Count}, [2]int{left.Began, right.Began}
	return joins.New(c)
}

// tableOf returns the table of a source, or nil if it is a stage, or if a later step of the source does more than to
// filter its rows.
func (b *building) tableOf(source int) tablejoin.Table {
	for _, s := range b.stage.bound.sources[source].steps {
		switch s.(type) {
		case *filter, *pushedFilter:
		default:
			return nil
		}
	}
	if t := b.tables[source]; t != nil {
		return t
	}
	return nil
}

// keysOf returns the columns of a source that are compared with those of others.
func (j *join) keysOf(source int) []int { return j.steps[max(0, source-1)].keys[min(1, source)] }

// names returns the names of the columns of the joined rows, by ID.
func (j *join) names() (names []string) {
	for k := range j.columns {
		names = append(names, pathText(j.columns[k].path))
	}
	return names
}

// keyText returns the path or the expression that is compared on a side.
func (j *joinStep) keyText(p *stage, side, key int) (text string, isExpr bool) {
	column := j.keys[side][key]
	if j.number == 0 || side == joins.Right {
		return p.Sources[j.number+side].columnText(p.bound.sources[j.number+side].layout.at(column))
	}
	for _, c := range j.computed {
		if c.column == column {
			return c.expr.String(), true
		}
	}
	return pathText(j.all.columns[column].path), false
}

func (j *joinStep) nodes(p *stage) []planNode {
	q, left := j.spec, p.sourceID(0)
	if j.number > 0 {
		left = j.all.steps[j.number-1].id()
	}
	on := make([][2]string, len(j.keys[0]))
	for k := range on {
		for side := range on[k] {
			on[k][side], _ = j.keyText(p, side, k)
		}
	}
	detail := map[string]any{"type": q.Type, "on": on, "fields": p.bound.ungroupedColumns()}
	if !p.Tables {
		detail["dedupe_once"], detail["allowed_lateness_ms"] = q.Once, p.Sources[0].AllowedLateness
	}
	if j.filter != nil {
		detail["filter"] = j.filter.String()
	}
	switch {
	case p.Tables:
	case q.Calendar != nil:
		calendarDetail(q.Calendar, detail)
	case q.TumblingMs > 0:
		detail["tumbling_ms"] = q.TumblingMs
	case q.Table:
		detail["table_ttl_ms"] = q.BeforeMs
	default:
		detail["before_ms"], detail["after_ms"] = q.BeforeMs, q.AfterMs
	}
	return []planNode{{ID: j.id(), Kind: "join", Text: j.title(p), Detail: detail,
		Inputs: []string{left, p.sourceID(j.number + 1)}}}
}

// title describes the join.
func (j *joinStep) title(p *stage) string {
	var on []string
	for k := range j.keys[0] {
		left, isExpr := j.keyText(p, joins.Left, k)
		if j.number == 0 {
			left = sideText("left", left, isExpr)
		}
		right, isExpr := j.keyText(p, joins.Right, k)
		on = append(on, left+" = "+sideText(j.spec.As, right, isExpr))
	}
	q := j.spec
	text := q.Type + " join on " + strings.Join(on, " and ")
	if q.Unkeyed {
		text = q.Type + " join with a single row"
	}
	if j.filter != nil {
		text += " and " + j.filter.String()
	}
	switch {
	case p.Tables:
	case q.Calendar != nil:
		text += ", " + calendarText(q.Calendar)
	case q.TumblingMs > 0:
		text += ", tumbling " + spec.FormatDuration(q.TumblingMs)
	case q.Table:
		text += ", the latest right row up to " + spec.FormatDuration(q.BeforeMs) + " before left"
	case q.BeforeMs == q.AfterMs:
		text += ", within " + spec.FormatDuration(q.BeforeMs)
	default:
		text += fmt.Sprintf(", right from %s before to %s after left", spec.FormatDuration(q.BeforeMs),
			spec.FormatDuration(q.AfterMs))
	}
	if q.Once {
		text += ", each left row once"
	}
	return text
}

package plan

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/hashjoin"
	"leat/operators/joins"
	"leat/operators/tablejoin"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/statecompat"
	"leat/queries/relation"
	"leat/queries/spec"
)

// join holds all joins of a stage. The rows after each join have the same columns, and those of sources that are joined
// later are blank.
type join struct {
	steps   []*joinStep
	columns []joinColumn
	rows    *columns         // numbers the columns
	row     *statecompat.Row // nil unless edits have changed the columns
}

// joinStep is one join. Its left side is the first source, or the output of the previous join.
type joinStep struct {
	relation.Join
	all      *join
	as       string     // the name of the right side
	number   int        // from 0
	keys     [2][]int   // for each side, its key columns
	computed []computed // computed columns of the left side, if that is the output of a join
	filter   *expr.Expr // condition on pairs; nil = every pair

	onArrival bool // see Plan.chooseArrival
}

// joinColumn is a column of the joined rows: a field of a source, a bound of the window, or a column added by an
// operator.
type joinColumn struct {
	path   codecs.Path // the path by which expressions refer to it
	side   int         // index of the source, or boundOfWindow or added if it belongs to none
	column int         // column in the batches of the side
	hidden bool        // it belongs to the right side of a semi or anti join, so later steps cannot read it

	// unused is set for a column that only keeps a cell of the stored rows. For mark, see statecompat.Cell.
	unused, mark bool
}

// name returns the name of the column for users.
func (c *joinColumn) name() string {
	if c.unused {
		return "(unused)"
	}
	return expr.PathText(c.path)
}

// The sides of columns that belong to no source.
const (
	boundOfWindow = -1
	added         = -2 // added by an operator after the join
)

// beginJoins switches the stage's columns to those of the joined rows. joins and sources are the nodes from the tree.
func (s *stage) beginJoins(joins, sources []*relation.Node) {
	all := &join{}
	add := func(c joinColumn) int {
		all.columns = append(all.columns, c)
		return len(all.columns) - 1
	}
	s.join = all
	s.columns = newColumns(s.columns.failure, func(path codecs.Path, _ string) int {
		return add(joinColumn{path: path, side: added})
	})
	all.rows = s.columns
	s.columns.other = func(id relation.ColumnID) int {
		side, within := relation.SourceOf(sources, id)
		c := joinColumn{path: codecs.MemberPath("left").Concat(within), side: side}
		c.column = s.sources[side].columns.of(id)
		if side > 0 {
			j := joins[side-1]
			c.path, c.hidden = codecs.MemberPath(rightName(j)).Concat(within), j.Op.(relation.Join).Type.Filters()
		}
		return add(c)
	}
	for _, j := range joins {
		if bounds := j.Op.(relation.Join).Bounds; bounds != nil {
			for _, c := range []relation.Column{bounds.Start, bounds.End} {
				s.columns.decoded[c.ID] = func(codecs.Path) int { return add(joinColumn{path: c.Path, side: boundOfWindow}) }
			}
		}
	}
}

func rightName(join *relation.Node) string { return join.Inputs[1].Op.(relation.Alias).Name }

func (s *stage) layOutJoin(op relation.Join, n *relation.Node) {
	j := &joinStep{Join: op, all: s.join, as: rightName(n), number: len(s.join.steps)}
	left, right := s.sources[0], s.sources[j.number+1]
	rows, lists := [2]*columns{left.columns, right.columns}, [2]*[]computed{&left.computed, &right.computed}
	if j.number > 0 {
		rows[joins.Left], lists[joins.Left] = s.columns, &j.computed
	}
	for _, pair := range op.On {
		var columns [2]int
		var values [2]*expr.Expr
		for side := range pair {
			columns[side], values[side] = rows[side].operand(pair[side], lists[side])
		}
		keys, _ := expr.JoinKeys(values)
		for side, key := range keys {
			if key != values[side] {
				columns[side] = rows[side].convert(columns[side], key, pair[side].Name, lists[side])
			}
			j.keys[side] = append(j.keys[side], columns[side])
		}
	}
	j.filter = s.columns.expr(op.Condition)
	s.join.steps, s.steps = append(s.join.steps, j), append(s.steps, j)
}

// joins returns the joins of a stage, which may have none.
func (s *stage) joins() []*joinStep {
	if s.join == nil {
		return nil
	}
	return s.join.steps
}

// filtersLeft reports whether all joins are semi or anti joins.
func (j *join) filtersLeft() bool {
	return !slices.ContainsFunc(j.steps, func(s *joinStep) bool { return !s.Type.Filters() })
}

func (j *joinStep) build(b *builder) error {
	b.last = b.Graph.Add("join", j.title(b.stage), j.operator(b), b.last, b.ends[j.number+1])
	if b.stage.rows.OverTables() {
		b.Endless = append(b.Endless, b.last)
	}
	b.laneCount = 0
	return nil
}

func (j *joinStep) text(s *stage) []string {
	text := j.title(s)
	if !s.rows.OverTables() {
		text += ", closed " + s.closeText()
	}
	return []string{text}
}

// afterJoin says where join i gets the values of c, which is its output column k. A join fills the columns of source
// i+1 and the bounds of its own window, and the first join also those of source 0. It copies the columns that earlier
// joins have filled, and leaves the others blank.
func (c *joinColumn) afterJoin(i, k int, tumbling bool) joins.Column {
	whole := c.side >= 0 && len(c.path.Steps()) == 1
	switch {
	case c.side == added || c.side > i+1 || c.hidden && c.side <= i:
		return joins.Column{Kind: joins.Blank}
	case c.side == i+1:
		return joins.Column{Side: joins.Right, Column: c.column, Whole: whole}
	case c.side == 0 && i == 0:
		return joins.Column{Side: joins.Left, Column: c.column, Whole: whole}
	case c.side == boundOfWindow && tumbling && c.path.String() == relation.WindowStart:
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

// label returns a name that distinguishes this join from the other later joins. It appends a number if needed, because
// semi and anti joins may share a name.
func (j *joinStep) label() string {
	if slices.ContainsFunc(j.all.steps[1:j.number], func(other *joinStep) bool { return other.as == j.as }) {
		return fmt.Sprintf("%s#%d", j.as, j.number+1)
	}
	return j.as
}

// operator returns the operator of the join.
func (j *joinStep) operator(b *builder) dataflow.Operator {
	p, partitions, i := b.stage, b.lanes, j.number
	c := joins.Config{Names: p.ungroupedColumns(), Outer: j.Type.Outer()}
	c.Existence = map[relation.JoinType]joins.Existence{relation.Semi: joins.Semi, relation.Anti: joins.Anti}[j.Type]
	for k, column := range byPosition(b.layout, 0, j.all.columns) {
		if column.side >= 0 {
			column.column = p.sources[column.side].layout.at(column.column)
		}
		after := column.afterJoin(i, k, j.Bounds != nil)
		after.Added, after.Mark = j.all.row != nil && k >= len(j.all.row.First), column.mark
		c.Columns = append(c.Columns, after)
	}
	if j.filter != nil {
		filter := b.layout.expr(j.filter)
		c.Condition = filter.Filter()
		if j.Type.Filters() {
			c.Comparison = comparisonOf(filter, c.Columns)
		}
	}
	for side := range c.Computed {
		rows, list := b.layout, b.layout.computed(j.computed)
		if i == 0 || side == joins.Right {
			rows, list = p.sources[i+side].layout, p.sources[i+side].computedForJoin()
		}
		c.Keys[side] = rows.all(j.keys[side])
		if len(list) > 0 {
			c.Computed[side] = operators.NewCompute(list)
		}
	}
	if p.rows.OverTables() && b.plan.once {
		return hashjoin.New(c)
	} else if p.rows.OverTables() {
		var tables [2]tablejoin.Table
		tables[joins.Right] = b.tableOf(i + 1)
		if i == 0 {
			tables[joins.Left] = b.tableOf(0)
		}
		return tablejoin.New(c, tables)
	}
	alone := [2]bool{c.Outer[joins.Left] || j.Type.Filters(), c.Outer[joins.Right]}
	c.Reach = joins.Interval(j.BeforeMs, j.AfterMs, alone, j.Once)
	if j.TumblingMs > 0 {
		c.Reach = joins.Windows(calendarOperator(j.Calendar, j.TumblingMs), j.TumblingMs)
	}
	c.OnArrival = j.onArrival && b.plan.PairsOnArrival
	c.Unordered = !c.OnArrival && j.needsNoOrder(b.stage)
	c.Counts = !p.names.Choices.OrderedJoins && !b.plan.once
	left, right := partitions[i].Partitions, partitions[i+1].Partitions
	c.Once, c.Table, c.Behind, c.RightBehind = j.Once, j.Table, i > 0 || left.Count == 0, right.Count == 0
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
	op := joins.New(c)
	if c.Table {
		b.TemporalJoins = append(b.TemporalJoins, op)
	}
	if op.HasIndex() {
		b.IndexedJoins = append(b.IndexedJoins, op)
	}
	return op
}

// comparisonOf splits a join filter that compares the left side with the right side. It returns nil for other filters.
func comparisonOf(filter *expr.Expr, columns []joins.Column) *joins.Comparison {
	return (*joins.Comparison)(filter.Sides(func(column int) int {
		if columns[column].Kind != joins.Cell {
			return -1
		}
		return columns[column].Side
	}))
}

// tableOf returns the table operator of a source. It returns nil if the source reads a stage, or has a step other than
// a filter.
func (b *builder) tableOf(source int) tablejoin.Table {
	for _, s := range b.stage.sources[source].steps {
		switch s.(type) {
		case *filter, *earlyFilter:
		default:
			return nil
		}
	}
	if t := b.tables[source]; t != nil {
		return t
	}
	return nil
}

// keysOf returns the columns that a source contributes to its join key.
func (j *join) keysOf(source int) []int { return j.steps[max(0, source-1)].keys[min(1, source)] }

// names returns the names of the columns of the joined rows, by their numbers.
func (j *join) names() (names []string) {
	for k := range j.columns {
		names = append(names, j.columns[k].name())
	}
	return names
}

// keyText returns the path or the expression that is compared on a side.
func (j *joinStep) keyText(s *stage, side, key int) (text string, isExpr bool) {
	column := j.keys[side][key]
	if j.number == 0 || side == joins.Right {
		return s.Sources[j.number+side].columnText(s.sources[j.number+side].layout.at(column))
	}
	for _, c := range j.computed {
		if c.column == column {
			return c.expr.String(), true
		}
	}
	return expr.PathText(j.all.columns[column].path), false
}

func (j *joinStep) nodes(s *stage) []explain.Node {
	left := s.sourceID(0)
	if j.number > 0 {
		left = j.all.steps[j.number-1].id()
	}
	on := make([][2]string, len(j.keys[0]))
	for k := range on {
		for side := range on[k] {
			on[k][side], _ = j.keyText(s, side, k)
		}
	}
	detail := map[string]any{"type": string(j.Type), "on": on, "fields": s.ungroupedColumns()}
	if !s.rows.OverTables() {
		detail["dedupe_once"], detail["allowed_lateness_ms"] = j.Once, s.Sources[0].AllowedLateness
	}
	if j.filter != nil {
		detail["filter"] = j.filter.String()
	}
	switch {
	case s.rows.OverTables():
	case j.Calendar != nil:
		calendarDetail(j.Calendar, detail)
	case j.TumblingMs > 0:
		detail["tumbling_ms"] = j.TumblingMs
	case j.Static:
		detail["static"] = true
	case j.Table:
		detail["table_ttl_ms"] = j.BeforeMs
	default:
		detail["before_ms"], detail["after_ms"] = j.BeforeMs, j.AfterMs
	}
	return []explain.Node{{ID: j.id(), Kind: "join", Text: j.title(s), Detail: detail,
		Inputs: []string{left, s.sourceID(j.number + 1)}}}
}

// title describes the join.
func (j *joinStep) title(s *stage) string {
	var on []string
	for k := range j.keys[0] {
		left, isExpr := j.keyText(s, joins.Left, k)
		if j.number == 0 {
			left = relation.SideText("left", left, isExpr)
		}
		right, isExpr := j.keyText(s, joins.Right, k)
		on = append(on, left+" = "+relation.SideText(j.as, right, isExpr))
	}
	text := string(j.Type) + " join on " + strings.Join(on, " and ")
	if j.Unkeyed {
		text = string(j.Type) + " join with a single row"
	}
	if j.filter != nil {
		text += " and " + j.filter.String()
	}
	switch {
	case s.rows.OverTables():
	case j.Calendar != nil:
		text += ", " + calendarText(j.Calendar)
	case j.TumblingMs > 0:
		text += ", tumbling " + spec.FormatDuration(j.TumblingMs)
	case j.Static && j.Table:
		text += ", the last right row"
	case j.Static:
		text += ", right rows of any time"
	case j.Table:
		text += ", the latest right row up to " + spec.FormatDuration(j.BeforeMs) + " before left"
	case j.BeforeMs == j.AfterMs:
		text += ", within " + spec.FormatDuration(j.BeforeMs)
	default:
		text += fmt.Sprintf(", right from %s before to %s after left", spec.FormatDuration(j.BeforeMs),
			spec.FormatDuration(j.AfterMs))
	}
	if j.Once {
		text += ", each left row once"
	}
	if j.onArrival {
		text += ", pairs on arrival"
	}
	return text
}

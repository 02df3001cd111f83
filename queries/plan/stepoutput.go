package plan

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/stages"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/statecompat"
	"leat/queries/relation"
)

// stepRows is the ID of the last step of a stage that other stages read.
const stepRows = "rows"

// stageOutput is the step that passes the rows of a stage to the stages that read it. It has only the columns that
// these readers use. So a stage without "select" or groups decodes and stores only those fields.
type stageOutput struct {
	*stage
	passed   []int           // for each output column, the stage's column that it passes on
	computed []derivedColumn // the columns that the stage computes for its readers
	named    map[string]int  // the columns in computed, by a description of their value

	row         *statecompat.Row // nil unless edits have changed the columns, see sourceStep.placeInput
	evenIfEmpty bool             // the one group of the stage has a row before it has any input
}

// derivedColumn is a column that a stage computes for its readers. It holds either a single value or a whole row.
type derivedColumn struct {
	column  int
	name    string        // the field name, for messages
	value   *expr.Expr    // nil = missing; for a whole row, the record to which members are added
	members []outputField // set only for a whole row
}

// newStageOutput returns the output step of a stage. It computes all fields of "select", even unused ones, so that
// whether a row fails does not depend on the readers.
func newStageOutput(s *stage) *stageOutput {
	o := &stageOutput{stage: s, named: map[string]int{}}
	for _, m := range s.selects {
		o.compute(codecs.MemberPath(m.Name).String(), derivedColumn{name: m.Name, value: m.Expr})
	}
	return o
}

// compute returns the stage's column with the values of d. what describes the value, and equal descriptions share a
// column.
func (o *stageOutput) compute(what string, d derivedColumn) int {
	if d.value != nil && d.members == nil {
		if column, is := d.value.IsField(); is {
			return column
		}
	}
	if column, known := o.named[what]; known {
		return column
	}
	d.column = o.columns.add(codecs.MemberPath(d.name), "output "+what)
	o.named[what], o.computed = d.column, append(o.computed, d)
	return d.column
}

// pass is like compute, but returns the output column.
func (o *stageOutput) pass(what string, d derivedColumn) int { return o.passColumn(o.compute(what, d)) }

// passColumn adds one of the stage's columns to the output if needed, and returns the output column.
func (o *stageOutput) passColumn(column int) int {
	at := slices.Index(o.passed, column)
	if at < 0 {
		at, o.passed = len(o.passed), append(o.passed, column)
	}
	return at
}

// column returns the output column for the field that a reader accesses at path.
func (o *stageOutput) column(path codecs.Path, from relation.Origin) int {
	switch from.Kind {
	case relation.FromKey:
		if id, is := from.Value.Column(); is {
			return o.passColumn(o.columns.of(id))
		}
		return o.passColumn(o.key[from.Index])
	case relation.FromNumber:
		number := expr.Literal(codecs.IntValue(int64(from.Index)))
		return o.pass("number "+number.String(), derivedColumn{name: relation.UnionEntry, value: number})
	case relation.FromRow:
		return o.pass("row", o.wholeRow())
	case relation.FromNothing:
		return o.missing()
	case relation.FromError:
		return o.absentField(path)
	}
	what, name := path.String(), expr.PathText(path)
	if from.Cast != codecs.NoLogical {
		name += " as " + from.Cast.String()
		what = name
	}
	return o.pass(what, derivedColumn{name: name, value: o.columns.expr(from.Value)})
}

// missing returns the output column that has no value in any row.
func (o *stageOutput) missing() int { return o.pass("missing", derivedColumn{name: "(missing)"}) }

// absentField returns the output column for a field that the stage cannot have. If the stage passes on the rows of
// other stages, those get such a column too. Nothing reads it there, but stored rows include it.
func (o *stageOutput) absentField(path codecs.Path) int {
	record, within := o.rows.Resolve(path).Split()
	for _, from := range o.sources {
		for i := 0; from.record == record && i < len(from.inputs); i++ {
			from.inputs[i].output.absentField(within)
		}
	}
	return o.missing()
}

// wholeRow returns the column definition that assembles a whole output row.
func (o *stageOutput) wholeRow() derivedColumn {
	if o.rows.Members != nil {
		return derivedColumn{name: "(row)", members: o.members(o.rows.Members)}
	}
	record := expr.Column(o.record(), "the row", expr.KindOther)
	return derivedColumn{name: "(row)", value: record, members: o.members(o.rows.Added())}
}

// storedNames returns a name for each output column. A name stays the same as long as the column's meaning does. The
// top-N rows of a stream are stored without names, so there only the position counts. If an edit puts another field at
// a position, old rows keep the values from the old spec.
func (o *stageOutput) storedNames() (names []string) {
	before, l := o.groupedNames(), layout{}
	if before == nil {
		before, l = o.ungroupedColumns(), o.layout
	}
	for _, column := range o.passed {
		if i := slices.IndexFunc(o.computed, func(d derivedColumn) bool { return d.column == column }); i >= 0 {
			names = append(names, o.computed[i].name)
		} else if o.rows.RanksStream() {
			names = append(names, fmt.Sprint("column ", l.at(column)))
		} else {
			names = append(names, before[l.at(column)])
		}
	}
	return names
}

// operator compiles the column for operators.NewCompute.
func (d *derivedColumn) operator(l layout) operators.Computed {
	var value dataflow.Expr = stages.Missing{}
	if d.value != nil {
		value = stages.Member{Name: d.name, Expr: l.value(d.value)}
	}
	if d.members == nil {
		return operators.Computed{Column: l.at(d.column), Expr: value}
	}
	whole := stages.Object{Members: l.members(d.members)}
	if d.value != nil {
		whole.Record = value
	}
	return operators.Computed{Column: l.at(d.column), Expr: whole}
}

// produced is the output of a stage that has been added to the graph.
type produced struct {
	node    int
	columns []int // for each output column, its position in the batches
	lanes   lanes
}

func (o *stageOutput) build(b *builder) error {
	var computed []operators.Computed
	for i := range o.computed {
		computed = append(computed, o.computed[i].operator(b.layout))
	}
	out := produced{columns: b.layout.all(o.passed)}
	upserts := o.rows.IsTable() && (o.groups != nil || o.ranked != nil) // the rows have upsert operations
	if upserts && b.emitsKeysOnce() {
		b.add("select", "the final rows", &stages.Final{})
	} else if upserts {
		keys := b.layout.all(o.key)
		out.columns = b.latest("select", stages.LatestConfig{Keys: keys, Columns: out.columns, Computed: computed})
		out.node = b.last
		b.produced[o.stage] = out
		return nil
	}
	b.add("select", b.stage.selectText(), operators.NewCompute(computed))
	switch {
	case o.rows.Order == relation.Partitioned:
		out.lanes = b.lanes[0]
	case o.rows.IsTable():
	case o.windowEnd >= 0:
		b.add("select", "with the times of their windows", stages.NewOrdered(b.layout.at(o.windowEnd)))
	default:
		b.add("select", "in order", stages.NewOrdered(stages.OwnTimes))
	}
	out.node = b.last
	b.produced[o.stage] = out
	return nil
}

// latest adds the operator that keeps the newest row of each key, and returns the positions of its output columns.
func (b *builder) latest(name string, c stages.LatestConfig) (places []int) {
	b.add(name, "the newest row of each key", stages.NewLatest(c))
	b.Endless = append(b.Endless, b.last)
	for i := range c.Columns {
		places = append(places, i)
	}
	b.holdUntilEnd(places, c.Names)
	return places
}

func (o *stageOutput) nodes(s *stage) []explain.Node {
	rows := explain.Node{ID: stepRows, Kind: "stage", Text: "stage " + o.Name + ": " + o.title(),
		Detail: map[string]any{"stage": o.Name, "table": o.rows.IsTable()}}
	return append(s.selectNodes(), rows)
}

func (o *stageOutput) text(s *stage) []string {
	return append([]string{"pass on " + o.title()}, s.selectLines()...)
}

// title says what kind of rows the readers get.
func (o *stageOutput) title() string {
	var key []string
	for _, f := range o.rows.Key {
		key = append(key, f.Name)
	}
	text := "a stream"
	if o.rows.IsTable() && key == nil {
		text = "a table of one row"
	} else if o.rows.IsTable() {
		text = "a table by " + strings.Join(key, ", ")
	}
	return text
}

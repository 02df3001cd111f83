package plan

import (
	"strings"

	"leat/operators"
	"leat/operators/stages"
	"leat/queries/relation"
)

// stepRows is the ID of the last step of a stage that others read.
const stepRows = "rows"

// stageOutput is the step that passes the rows of a stage to its readers.
type stageOutput struct {
	*bound
	*stageRows
}

// produced is the output of a stage in a graph.
type produced struct {
	node    int
	columns []int // of its batches, by output column
	lanes   lanes
}

func (o *stageOutput) build(b *building) error {
	var computed []operators.Computed
	for i := range o.stageRows.computed {
		computed = append(computed, o.stageRows.computed[i].operator(b.layout))
	}
	q, out := o.Spec, produced{columns: b.layout.all(o.columns)}
	if q.Rows.IsTable() && (o.grouped || q.Top != nil) { // the rows have upsert operations
		keys := b.layout.all(o.keyColumns())
		out.columns = b.latest("select", stages.LatestConfig{Keys: keys, Columns: out.columns, Computed: computed})
		out.node = b.last
		b.produced[o.bound] = out
		return nil
	}
	b.add("select", b.stage.selectText(), operators.NewCompute(computed))
	switch {
	case q.Rows.Order == relation.Partitioned:
		out.lanes = b.lanes[0]
	case o.windowEnd() >= 0:
		b.add("select", "with the times of their windows", stages.NewOrdered(b.layout.at(o.windowEnd())))
	case !q.Rows.IsTable():
		b.add("select", "in order", stages.NewOrdered(stages.OwnTimes))
	}
	out.node = b.last
	b.produced[o.bound] = out
	return nil
}

// latest adds the operator that keeps the newest row of each key, and returns the places of its columns.
func (b *building) latest(name string, c stages.LatestConfig) (places []int) {
	b.add(name, "the newest row of each key", stages.NewLatest(c))
	b.Endless = append(b.Endless, b.last)
	for i := range c.Columns {
		places = append(places, i)
	}
	return places
}

func (o *stageOutput) nodes(s *stage) []planNode {
	rows := planNode{ID: stepRows, Kind: "stage", Text: "stage " + o.Spec.Name + ": " + o.title(),
		Detail: map[string]any{"stage": o.Spec.Name, "table": o.Spec.Rows.IsTable()}}
	return append(s.selectNodes(), rows)
}

func (o *stageOutput) text(s *stage) []string {
	return append([]string{"pass on " + o.title()}, s.selectLines()...)
}

// title says what kind of rows the readers get.
func (o *stageOutput) title() string {
	q := o.Spec
	var key []string
	for _, f := range q.Rows.Key {
		key = append(key, f.Name)
	}
	text := "a stream"
	if q.Rows.IsTable() && key == nil {
		text = "a table of one row"
	} else if q.Rows.IsTable() {
		text = "a table by " + strings.Join(key, ", ")
	}
	return text
}

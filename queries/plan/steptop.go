package plan

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/stages"
	"leat/operators/top"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/relation"
	"leat/queries/spec"
)

// topStep is the step of a relation.TopN.
type topStep struct {
	*stage
	relation.TopN
	windows *relation.Window // set if ungrouped rows are ranked per window
	by, per []*expr.Expr
	added   []int // the columns that the operator fills: the window bounds, or the key of a stream's rows
}

// beginRanking allocates the columns that the top-N operator fills in a stream's rows, so that "select" can read them.
func (s *stage) beginRanking(op relation.TopN) {
	w, _ := relation.Find[relation.Windows](s.rows)
	r := &topStep{stage: s, TopN: op, windows: w.Window}
	s.ranked, s.storesRows = r, s.storesRows || w.Window != nil || op.TTLMs > 0
	switch {
	case w.Window != nil:
		r.added = []int{s.columns.define(w.Start, w.Start.Name), s.columns.define(w.End, w.End.Name)}
		s.windowEnd = r.added[1]
	case s.rows.RanksStream():
		for _, c := range s.rows.Key {
			r.added = append(r.added, s.columns.add(codecs.MemberPath("key "+c.Name), "key "+c.Name))
		}
		s.key = r.added
	}
}

// layOutOrder resolves the sort and partition expressions against the rows before "select".
func (r *topStep) layOutOrder() {
	for _, c := range r.By {
		r.by = append(r.by, rank(r.value(c.Path, r.At), c.ByTime))
	}
	for _, c := range r.Per {
		r.per = append(r.per, r.value(c.Path, r.At).Key())
	}
}

// rank returns the expression by which rows are sorted in place of e.
func rank(e *expr.Expr, byTime bool) *expr.Expr {
	if byTime {
		return e.Rank().TimeRank()
	}
	return e.Rank()
}

// rankedWindow returns the window within which the stage ranks ungrouped rows, or nil if it does not do that.
func (s *stage) rankedWindow() *relation.Window {
	if s.ranked == nil {
		return nil
	}
	return s.ranked.windows
}

// title describes the ranking.
func (r *topStep) title() string {
	var by, per []string
	for i, f := range r.By {
		by = append(by, quoteName(f.Name))
		if f.Descending {
			by[i] = "-" + by[i]
		}
		if f.NullsFirst {
			by[i] += " (nulls first)"
		}
	}
	for _, f := range r.Per {
		per = append(per, quoteName(f.Name))
	}
	text := fmt.Sprint("the first ", r.N)
	if r.Offset > 0 {
		text += fmt.Sprint(" after ", r.Offset)
	}
	if r.Ties {
		text += " with ties"
	}
	if by != nil {
		text += " by " + strings.Join(by, ", ")
	}
	if per != nil {
		text += " per " + strings.Join(per, ", ")
	}
	if r.windows != nil {
		text += " of each window " + windowText(r.windows)
	} else if r.TTLMs > 0 {
		text += ", each until it has no row for " + spec.FormatDuration(r.TTLMs)
	}
	return text
}

// extent returns the limit, the offset and the handling of ties.
func (r *topStep) extent() *top.Config { return &top.Config{N: r.N, Offset: r.Offset, Ties: r.Ties} }

func (r *topStep) build(b *builder) error {
	added := b.layout.all(r.added)
	c := *r.extent()
	if g := r.groups; g != nil {
		c.Keys = len(g.keys)
		if p := r.places(); p != nil {
			c.Places = &top.Places{Of: p.Aggregates, Count: len(p.List), Bounds: len(g.names) - c.Keys - len(g.aggregates)}
		}
	}
	for i, e := range r.by {
		c.By = append(c.By, top.Order{
			Expr: b.layout.value(e), Descending: r.By[i].Descending, NullsFirst: r.By[i].NullsFirst,
		})
	}
	for _, e := range r.per {
		c.Per = append(c.Per, b.layout.value(e))
	}
	var op dataflow.Operator
	endless := true
	switch {
	case r.windows != nil:
		op, endless = r.buildWindows(b, c), false
	case r.rows.RanksStream():
		if r.TTLMs > 0 && b.laneCount > 0 {
			b.add("top", "in the order of event times", stages.NewMerge(r.ungroupedColumns()[:added[0]]))
		}
		op = top.NewStream(top.StreamConfig{Config: c, Identity: added, TTLMs: r.TTLMs, Names: r.ungroupedColumns()})
	case r.rows.IsTable() || !c.IsPlain():
		rows := top.Rows{Sessions: r.Window != nil && r.Window.SessionMs > 0, Windowed: r.Window.Fixed()}
		// Pruning stores the top rows twice, so it is used only for small limits.
		rows.Unchanging = b.emitsKeysOnce() && !rows.Windowed && r.N <= maxPruned && r.Offset <= maxPruned
		rows.Identity, rows.OnlyFinal = b.layout.all(r.key), !r.rows.IsTable()
		if !r.rows.Grouped {
			rows.Names = r.ungroupedColumns()
		}
		op, endless = top.NewTable(c, rows, r.specText()), !rows.Windowed
	default:
		op, endless = top.New(c), false
	}
	b.add("top", r.title(), op)
	if endless {
		b.Endless = append(b.Endless, b.last)
	}
	return nil
}

// specText returns a text that changes whenever an edit may change the ranks or the output rows.
func (r *topStep) specText() string {
	text := r.title() + ": " + r.selectText()
	if r.places() != nil || r.output != nil && r.output.row != nil {
		text += fmt.Sprint(" in ", r.outputHash())
	}
	return text
}

// buildWindows assigns the rows of a stream to windows, and returns the operator that ranks them.
func (r *topStep) buildWindows(b *builder, ranking top.Config) *top.Windows {
	start, end := r.added[0], r.added[1]
	c := top.WindowsConfig{Config: ranking, Start: b.layout.at(start), End: b.layout.at(end), Names: r.ungroupedColumns()}
	c.SizeMs, c.EveryMs = sizeAndSlide(r.windows)
	c.Calendar = b.assignWindows(r.windows)
	readsBounds := func(e *expr.Expr) bool {
		return slices.Contains(e.Columns(), start) || slices.Contains(e.Columns(), end)
	}
	c.ReadsBounds = slices.ContainsFunc(slices.Concat(r.by, r.per), readsBounds)
	for i, e := range r.per {
		if !readsBounds(e) {
			c.Fixed = append(c.Fixed, c.Per[i])
		}
	}
	return top.NewWindows(c)
}

func (r *topStep) nodes(*stage) []explain.Node {
	return []explain.Node{{ID: "top", Kind: "top", Text: r.title()}}
}

func (r *topStep) text(s *stage) []string {
	if r.output == nil && s.Window != nil {
		return nil // see stage.emitText
	}
	return []string{"keep " + r.title()}
}

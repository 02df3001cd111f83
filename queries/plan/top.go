package plan

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/suggest"
	"leat/operators/stages"
	"leat/operators/top"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// topKind keeps the first rows. They are ranked by members of the output row, so its names are resolved after those in
// "select". Its operator comes before that of "select", which then makes output rows only of these rows.
var topKind = kind{
	Step: spec.Step{
		Member: spec.Member{
			Name: "top", About: "the [first rows](windows.md#the-first-rows)",
			Value: `{ "by": "-${1}", "n": ${2:10} }`,
			Inside: []spec.Member{
				{Name: "by", About: "member of the output row, or a list; - the greatest first", Value: `"-${}"`,
					Offers: []string{"@order"}},
				{Name: "n", About: "how many rows", Value: `${1:10}`},
				{Name: "per", About: "the first rows of each of these", Value: `["${}"]`, Offers: []string{"@outputs"}},
			},
		},
	},
	bind: func(b *binder, _ any) {
		t, r := b.spec.Top, b.bound.ranked
		unbounded := b.spec.Window == nil && (b.spec.Aggregate != nil || b.spec.GroupBy != nil) // that has been reported
		if t == nil || unbounded {
			return
		}
		for i := range t.By {
			r.by = append(r.by, b.rankedMember(&t.By[i].Field).Rank())
		}
		for i := range t.Per {
			r.per = append(r.per, b.rankedMember(&t.Per[i]).Key())
		}
		b.bound.steps = slices.Insert(b.bound.steps, len(b.bound.steps)-1, step(r))
	},
	keeps: func(old, next *stage) bool {
		before, after := old.bound.Spec.Top, next.bound.Spec.Top
		if before == nil || after == nil || old.dropsRows() {
			return false
		}
		// The first rows of a stream are stored with their ranks, and are never ranked again.
		return !old.bound.Spec.Rows.RanksStream() || ranksAlike(old.bound.ranked, next.bound.ranked)
	},
}

// topColumnsKind adds the columns that "top" sets in the rows of a stream, so that "select" can read them.
var topColumnsKind = kind{bind: func(b *binder, _ any) {
	t := b.spec.Top
	if t == nil {
		return
	}
	r := &rankedRows{bound: b.bound}
	b.bound.ranked, b.bound.storesRows = r, b.bound.storesRows || t.Window != nil || t.TTLMs > 0
	add := func(name string) int {
		r.added = append(r.added, b.added.next(memberPath(name), name))
		return r.added[len(r.added)-1]
	}
	switch {
	case t.Window != nil:
		for _, name := range []string{windowStart, windowEnd} {
			b.addMember(name, add(name), expr.KindInt, expr.InstantType())
		}
	case b.spec.Rows.RanksStream():
		for _, f := range b.spec.Rows.Key {
			b.bound.identity = append(b.bound.identity, add("key "+f.Name))
		}
	}
}}

// dropsRows reports whether the state lacks the rows of open windows that were not among the first, so that they cannot
// be ranked in another way.
func (p *stage) dropsRows() bool { return p.bound.Spec.RankedWindow() != nil }

// rankedMember resolves an element of "by" or "per". The result is nil after a problem.
func (b *binder) rankedMember(f *spec.Field) *expr.Expr {
	if b.spec.Select != nil || b.spec.Window != nil {
		e := b.bound.member(f.Text)
		if members := b.spec.Rows.Members; e == nil && !b.spec.Flawed && !slices.Contains(members, f.Text) {
			b.Invalid(f.At, "%q is not a member of the output rows, which have %s%s", f.Text, strings.Join(members, ", "),
				suggest.DidYouMean(f.Text, members))
		}
		return e
	}
	if len(f.Path.Steps()) == 0 {
		b.Invalid(f.At, `%q is not the path of a field: give the expression a name in "select", and write that here`, f.Text)
		return nil
	}
	e, err := expr.Field(b.rows, f.Path)
	if err != nil {
		b.Invalid(f.At, "%v", err)
	}
	return e
}

// rankedRows is the step of "top".
type rankedRows struct {
	*bound
	by, per []*expr.Expr
	added   []int // columns that the operator sets: the bounds of the window, or bound.identity of the rows of a stream
}

// title describes the ranking.
func (r *rankedRows) title() string {
	q := r.Spec.Top
	var by, per []string
	for i, f := range q.By {
		if by = append(by, memberText(f.Text)); f.Descending {
			by[i] = "-" + by[i]
		}
	}
	for _, f := range q.Per {
		per = append(per, memberText(f.Text))
	}
	text := fmt.Sprintf("the first %d by %s", q.N, strings.Join(by, ", "))
	if per != nil {
		text += " per " + strings.Join(per, ", ")
	}
	if q.Window != nil {
		text += " of each window " + windowText(q.Window)
	} else if q.TTLMs > 0 {
		text += ", each until it has no row for " + spec.FormatDuration(q.TTLMs)
	}
	return text
}

func (r *rankedRows) build(b *building) error {
	q, added := r.Spec, b.layout.all(r.added)
	c := top.Config{N: q.Top.N, Keys: len(r.keys)}
	for i, e := range r.by {
		c.By = append(c.By, top.Order{Expr: b.layout.value(e), Descending: q.Top.By[i].Descending})
	}
	for _, e := range r.per {
		c.Per = append(c.Per, b.layout.value(e))
	}
	var op dataflow.Operator
	endless := true
	switch {
	case q.Top.Window != nil:
		op, endless = r.buildWindows(b, c), false
	case q.Rows.RanksStream():
		if q.Top.TTLMs > 0 && b.behind > 0 {
			b.add("top", "in the order of event times", stages.NewMerge(r.ungroupedColumns()[:added[0]]))
		}
		op = top.NewStream(top.StreamConfig{Config: c, Identity: added, TTLMs: q.Top.TTLMs, Names: r.ungroupedColumns()})
	case q.Rows.IsTable():
		rows := top.Rows{Sessions: q.spans(relation.Sessions), Windowed: q.spans(relation.FixedWindows)}
		if rows.Identity = b.layout.all(r.keyColumns()); !q.Rows.Grouped {
			rows.Names = r.ungroupedColumns()
		}
		op, endless = top.NewTable(c, rows, r.title()+": "+b.stage.selectText()), !rows.Windowed
	default:
		op, endless = top.New(c), false
	}
	if b.add("top", r.title(), op); endless {
		b.Endless = append(b.Endless, b.last)
	}
	return nil
}

// buildWindows assigns the rows of a stream to windows, and returns the operator that ranks them.
func (r *rankedRows) buildWindows(b *building, ranking top.Config) *top.Windows {
	start, end := r.added[0], r.added[1]
	c := top.WindowsConfig{Config: ranking, Start: b.layout.at(start), End: b.layout.at(end), Names: r.ungroupedColumns()}
	c.SizeMs, c.EveryMs = lengths(r.Spec.Top.Window)
	c.Calendar = b.assignWindows(r.Spec.Top.Window)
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

// ranksAlike reports whether two steps compare rows in the same way, within the same rankings. A member counts as the
// same if it keeps its name or its expression.
func ranksAlike(old, next *rankedRows) bool {
	before, after := old.Spec.Top, next.Spec.Top
	if len(before.By) != len(after.By) || len(before.Per) != len(after.Per) {
		return false
	}
	for i, f := range before.By {
		if f.Descending != after.By[i].Descending || f.Text != after.By[i].Text && old.by[i].String() != next.by[i].String() {
			return false
		}
	}
	for i, f := range before.Per {
		if f.Text != after.Per[i].Text && old.per[i].String() != next.per[i].String() {
			return false
		}
	}
	return true
}

// computesAlike reports whether the first rows of a stream that an old stage has stored have the fields from which the
// next one computes its members. That matters only for rows that have not been emitted yet.
func computesAlike(old, next *bound) bool {
	if !next.Spec.Rows.RanksStream() {
		return true
	}
	before, after := old.ungroupedColumns(), next.ungroupedColumns()
	differs := func(column int) bool { return column >= len(before) || before[column] != after[column] }
	return !slices.ContainsFunc(next.output.computed, func(d derived) bool {
		return d.value != nil && slices.ContainsFunc(next.layout.all(d.value.Columns()), differs)
	})
}

func (r *rankedRows) nodes(*stage) []planNode {
	return []planNode{{ID: "top", Kind: "top", Text: r.title()}}
}

func (r *rankedRows) text(p *stage) []string {
	if r.output == nil && p.Window != nil {
		return nil // see stage.emitText
	}
	return []string{"keep " + r.title()}
}

// member returns a member of the output row, or a field below one, as an expression over the row before "select". It
// returns nil if there is no such member.
func (b *bound) member(name string) *expr.Expr {
	if e := b.outputMember(name); e != nil {
		return e
	}
	path, err := codecs.ParsePath(name)
	if err != nil || len(path.Steps()) < 2 {
		return nil
	}
	steps := path.Steps()
	e := b.outputMember(steps[0].Member)
	if e == nil || e.Kinds().Excludes(expr.KindOther) {
		return nil
	}
	return e.Part(codecs.NewPath(steps[1:]...))
}

func (b *bound) outputMember(name string) *expr.Expr {
	if b.Spec.Select == nil && b.Spec.Window != nil {
		return b.groups.value(name)
	}
	for _, s := range b.selects {
		if s.Name == name {
			return s.Expr
		}
	}
	return nil
}

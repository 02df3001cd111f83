package plan

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/suggest"
	"leat/operators/top"
	"leat/queries/expr"
	"leat/queries/spec"
)

// Top keeps the first rows of each window.
type Top struct {
	top.Config
	Text string
}

// topKind keeps the first rows of each window. They are ranked by members of the output row, so its names are resolved
// after those in "select". Its operator comes before that of "select", which then makes output rows only of these rows.
var topKind = kind{
	Step: spec.Step{
		Member: spec.Member{
			Name: "top", About: "the [first rows](windows.md#the-first-rows) of each window",
			Value: `{ "by": "-${1}", "n": ${2:10} }`,
			Inside: []spec.Member{
				{Name: "by", About: "member of the output row, - the greatest first", Value: `"-${}"`, Offers: []string{"@order"}},
				{Name: "n", About: "how many rows", Value: `${1:10}`},
				{Name: "per", About: "the first rows of each of these", Value: `["${}"]`, Offers: []string{"@outputs"}},
			},
		},
		Read: func(r *spec.Reader, q *spec.Query, n *spec.Node) any { return readTop(r, q, n) },
	},
	bind: func(b *binder, read any) {
		t, _ := read.(*topRows)
		if t == nil || b.spec.Window == nil {
			return
		}
		b.bound.steps = slices.Insert(b.bound.steps, len(b.bound.steps)-1, step(&rankedRows{b.bound, t}))
		for i, name := range append([]string{t.by}, t.per...) {
			if _, ok := b.bound.member(name); ok || b.spec.Flawed {
				continue
			}
			at := t.at.Member("by")
			if i > 0 {
				at = t.at.Member("per")
			}
			members := OutputMembers(b.spec)
			b.Invalid(at, "%q is not a member of the output rows, which have %s%s", name, strings.Join(members, ", "),
				suggest.DidYouMean(name, members))
		}
	},
	keeps: func(old, next *Plan) bool { return old.last().Top != nil && next.last().Top != nil },
}

// topRows is the member "top".
type topRows struct {
	by         string // a member of the output rows
	descending bool
	n          int
	per        []string // members: the first n rows of each combination of their values
	at         *spec.Node
}

// maxTop bounds topRows.n.
const maxTop = 10_000

// readTop reads {"by", "n", "per"}.
func readTop(r *spec.Reader, q *spec.Query, n *spec.Node) *topRows {
	const form = `"top" is an object like {"by": "-total", "n": 10}`
	if !r.Object(n, form, "by", "n", "per") {
		return nil
	}
	t := &topRows{at: n}
	by, count, per := n.Member("by"), n.Member("n"), n.Member("per")
	if by == nil || count == nil {
		r.Invalid(n, `%s: "by" is a member of the output rows, with - the greatest first, and "n" how many rows to keep`, form)
		return t
	}
	if text, ok := r.Text(by); ok {
		t.by, t.descending = strings.CutPrefix(text, "-")
		if name, found := strings.CutSuffix(strings.ToLower(text), " desc"); found {
			r.Invalid(by, `the greatest first is written "-%s"`, text[:len(name)])
		}
	}
	if t.n = int(count.Value.Int()); count.Kind != codecs.Int || count.Value.Int() < 1 || count.Value.Int() > maxTop {
		r.Invalid(count, `"n" is an integer from 1 to %d`, maxTop)
	}
	switch {
	case per == nil:
	case per.Kind == codecs.String:
		t.per = []string{per.Value.Str}
	case per.Kind != codecs.Array:
		r.Invalid(per, `"per" is a list of members of the output rows, like ["country"]`)
	default:
		for _, m := range per.Children {
			if text, ok := r.Text(m); ok {
				t.per = append(t.per, text)
			}
		}
	}
	checkTop(r, q, n)
	return t
}

// checkTop checks that the query has windows that end together.
func checkTop(r *spec.Reader, q *spec.Query, n *spec.Node) {
	switch w := q.Window; {
	case q.Tables() && w == nil:
		r.Invalid(n, `"top" goes with "aggregate": it keeps the first groups. The rows of a table in order are at `+
			`GET /queries/NAME/view?order=-total`)
	case q.Tables():
	case q.At.Member("window") == nil && (w == nil || w.Running):
		r.Invalid(n, `"top" has no meaning without "window": it keeps the first rows of each. The latest rows of all groups `+
			`in order are at GET /queries/NAME/view?order=-total`)
	case w != nil && w.SessionMs > 0:
		r.Invalid(n, `"top" goes with tumbling and hopping windows: sessions have no common end`)
	case q.Changes:
		r.Invalid(n, `"top" gives the rows of windows that have closed, and no changes; leave "top" out and read the present `+
			`ones in order at GET /queries/NAME/view?order=-total`)
	}
}

// rankedRows is the step of "top".
type rankedRows struct {
	*bound
	top *topRows
}

func (r *rankedRows) settle(func(int) int) {} // it reads grouped rows

func (r *rankedRows) compile(p *stage) {
	q := r.top
	t := &Top{Config: top.Config{N: q.n, Keys: len(r.keys)}}
	value, _ := r.member(q.by)
	t.By = []top.Order{{Expr: value, Descending: q.descending}}
	by := memberText(q.by)
	if q.descending {
		by = "-" + by
	}
	t.Text = fmt.Sprintf("the first %d by %s", q.n, by)
	var per []string
	for _, name := range q.per {
		value, _ := r.member(name)
		t.Per, per = append(t.Per, value), append(per, memberText(name))
	}
	if per != nil {
		t.Text += " per " + strings.Join(per, ", ")
	}
	p.Top = t
}

func (r *rankedRows) build(b *building) error {
	if b.stage.Tables {
		var rows top.Rows
		for column := range r.keys {
			rows.Identity = append(rows.Identity, column)
		}
		b.add("top", b.stage.Top.Text, top.NewTable(b.stage.Top.Config, rows, b.stage.Top.Text+": "+b.stage.selectText()))
		b.Endless = append(b.Endless, b.last)
		return nil
	}
	b.add("top", b.stage.Top.Text, top.New(b.stage.Top.Config))
	return nil
}

func (r *rankedRows) nodes(p *stage) []planNode {
	return []planNode{{ID: "top", Kind: "top", Text: p.Top.Text}}
}

func (r *rankedRows) text(*stage) []string { return nil } // see stage.emitText

// member returns a member of the output row, or a field below one, as an expression over the grouped row.
func (b *bound) member(name string) (value dataflow.Expr, ok bool) {
	if e := b.outputMember(name); e != nil {
		return e.Value(), true
	}
	path, err := codecs.ParsePath(name)
	if err != nil || len(path.Steps()) < 2 {
		return nil, false
	}
	steps := path.Steps()
	e := b.outputMember(steps[0].Member)
	if e == nil || e.Kinds().Excludes(expr.KindOther) {
		return nil, false
	}
	return e.Part(codecs.NewPath(steps[1:]...)).Value(), true
}

func (b *bound) outputMember(name string) *expr.Expr {
	if b.Spec.Select == nil && b.Spec.Window != nil {
		if col, kinds, ok := (&groupedScope{bound: b}).member(name); ok {
			return expr.Column(col, name, kinds)
		}
		return nil
	}
	for _, s := range b.selects {
		if s.Name == name {
			return s.Expr
		}
	}
	return nil
}

package spec

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/suggest"
	"leat/queries/expr"
	"leat/queries/relation"
)

var (
	windowKinds      = []string{"tumbling", "hopping", "every", "session", "time_zone", "offset", "allowed_lateness"}
	windowKindsLater = []string{"within", "before", "after"}
)

func (p *parser) groupBy(n *Node) {
	if n == nil {
		return
	}
	if n.Kind != codecs.Array || len(n.Children) == 0 {
		p.Invalid(n, `"group_by" must be a list of field paths like ["origin"] and of named expressions like `+
			`[{"day": "date(dep)"}]; leave it out for one group`)
		return
	}
	if len(n.Children) > MaxGroupBy {
		p.Invalid(n, `"group_by" has more than %d fields`, MaxGroupBy)
		return
	}
	for _, e := range n.Children {
		if e.Kind == codecs.Object {
			p.namedKey(e)
		} else if field, ok := p.FieldOrExpr(e); ok {
			p.spec.GroupBy = append(p.spec.GroupBy, field)
		}
	}
}

// namedKey reads {"name": "expression"}, an element of "group_by".
func (p *parser) namedKey(n *Node) {
	if len(n.Children) != 1 {
		p.Invalid(n, `a named expression must be an object with one field, like {"day": "date(dep)"}`)
		return
	}
	m := n.Children[0]
	if text, ok := p.Text(m); ok {
		p.spec.GroupBy = append(p.spec.GroupBy, Field{Text: m.Name, Expr: text, At: m})
	}
}

func (p *parser) aggregates(n *Node) {
	if n == nil {
		return
	}
	if n.Kind != codecs.Object && n.Kind != codecs.Array || len(n.Children) == 0 {
		p.Invalid(n, `"aggregate" must be an object like {"flights": "count()"} or a list of {"fn", "field", "as"}`)
		return
	}
	if len(n.Children) > MaxAggregates {
		p.Invalid(n, `"aggregate" has more than %d fields`, MaxAggregates)
		return
	}
	for _, m := range n.Children {
		if n.Kind == codecs.Object {
			if text, ok := p.Text(m); ok {
				p.spec.Aggregate = append(p.spec.Aggregate, Aggregate{Name: m.Name, Expr: text, At: m})
			}
			continue
		}
		if a, ok := p.listedAggregate(m); ok {
			p.spec.Aggregate = append(p.spec.Aggregate, a)
		}
	}
}

// listedAggregate reads one {"fn", "field", "as", "filter"}, with the second argument if the function takes one. Where
// it takes a field path, an expression is possible too.
func (p *Reader) listedAggregate(n *Node) (a Aggregate, ok bool) {
	before, seconds := p.found, expr.SecondArgumentNames()
	a, _ = p.aggregateOf(n, append(seconds, "filter"))
	a.Filter = p.Filter(n.Member("filter"))
	fn := expr.AggregateFunction(a.Fn)
	takesSecond := fn != nil && fn.Second != nil
	for _, m := range n.given() {
		if a.Fn != "" && (!takesSecond || m.Name != fn.Second.Name) && slices.Contains(seconds, m.Name) {
			p.Invalid(m, "%s takes no %q", a.Fn, m.Name)
		}
	}
	if !takesSecond || n.Kind != codecs.Object {
		return a, p.found == before
	}
	second := fn.Second
	switch m := n.Member(second.Name); {
	case m == nil:
		p.Invalid(n, `field %q is missing: %s`, second.Name, fn.SecondMeaning())
	case !second.IsExpr():
		var fits bool
		a.Constant = m.Value
		if a.Param, a.Separator, fits = second.Constant(m.Value); !fits {
			p.Invalid(m, "%s", fn.SecondMeaning())
		}
	default:
		a.By = p.operand(m)
	}
	return a, p.found == before
}

// PathAggregate reads an aggregate of a one-shot query. Its arguments are paths or numbers.
func (p *Reader) PathAggregate(n *Node) (a Aggregate, ok bool) {
	a, ok = p.listedAggregate(n)
	if text := (&expr.Aggregate{Fn: a.Fn, Param: a.Param, Constant: a.Constant}).Mistake(); ok && text != "" {
		p.Invalid(n, "%s", text)
	}
	for _, x := range []*Field{a.Arg, a.By} {
		if ok && x != nil && x.Expr != "" {
			_, ok = p.Field(x.At) // Field reports the problem with the path
		}
	}
	return a, ok
}

// operand reads a field path. Any other text is an expression, which package lower parses.
func (p *Reader) operand(n *Node) *Field {
	text, ok := p.Text(n)
	if !ok {
		return nil
	}
	path, err := codecs.ParsePath(text)
	switch {
	case err == nil:
		return &Field{Text: fieldName(text, path), Path: path, At: n}
	case strings.TrimSpace(text) == "":
		p.Invalid(n, "%v", err)
		return nil
	}
	return &Field{Text: text, Expr: text, At: n}
}

// aggregateOf reads {"fn", "field", "as"}. The caller reads the members in extra.
func (p *Reader) aggregateOf(n *Node, extra []string) (a Aggregate, ok bool) {
	if n.Kind != codecs.Object {
		p.Invalid(n, `an aggregate must be an object like {"fn": "avg", "field": "dep_delay", "as": "avg_delay"}, not %s`,
			Article(n.Kind))
		return a, false
	}
	before := p.found
	p.members(n, append([]string{"fn", "field", "as"}, extra...), nil)
	a.At = n
	switch fn := n.Member("fn"); {
	case fn == nil:
		p.Invalid(n, `field "fn" is missing: %s`, QuotedList(expr.AggregateNames()))
	default:
		var isText bool
		if a.Fn, isText = p.Text(fn); isText {
			if small := strings.ToLower(a.Fn); expr.AggregateFunction(small) != nil {
				a.Fn = small
			}
			p.AggregateName(fn, a.Fn)
		}
	}
	a.Name = a.Fn
	function := expr.AggregateFunction(a.Fn)
	countsRows := function != nil && function.CountsRows
	if m := n.Member("field"); m != nil && (!countsRows || m.Value.Str != "*") {
		if a.Arg = p.operand(m); a.Arg != nil {
			a.Name += "_" + a.Arg.Text
		}
	} else if function != nil && !countsRows {
		p.Invalid(n, `"field" is missing: the argument of %s`, a.Fn)
	}
	if m := n.Member("as"); m != nil {
		a.Name, _ = p.Text(m)
	}
	return a, p.found == before
}

// AggregateName checks the name of an aggregate function at node n.
func (r *Reporter) AggregateName(n *Node, fn string) bool {
	if expr.AggregateFunction(fn) != nil {
		return true
	}
	if instead := expr.AggregateElsewhere(fn); instead != "" {
		r.Invalid(n, "unknown aggregate %q; write %s", fn, instead)
	} else if expr.IsFunction(fn) {
		r.Invalid(n, `%s() is a function and not an aggregate: call it in "select" with the name of an aggregate, or in `+
			`the argument of an aggregate`, fn)
	} else {
		r.Invalid(n, "unknown aggregate %q%s", fn, suggest.OneOf(fn, expr.AggregateNames()))
	}
	return false
}

func (p *parser) window(n *Node) {
	if n == nil {
		return
	}
	const form = `"window" must be an object like {"tumbling": "1h"}`
	if n.Kind != codecs.Object || len(n.given()) == 0 {
		p.Invalid(n, form)
		return
	}
	p.members(n, windowKinds, windowKindsLater)
	tumbling, hopping, every, session := n.Member("tumbling"), n.Member("hopping"), n.Member("every"),
		n.Member("session")
	calendar := p.calendar(n, p.spec.Sources)
	switch {
	case session != nil && (tumbling != nil || hopping != nil || every != nil):
		p.Invalid(n, `a window must be one of {"session": GAP}, {"tumbling": D} or {"hopping": D, "every": D}`)
	case session != nil && calendar != nil:
		p.Invalid(n, `"time_zone" and "offset" apply only to tumbling and hopping windows: a session begins with its `+
			`first row`)
	case session != nil:
		p.session(session)
	case tumbling != nil && (hopping != nil || every != nil):
		p.Invalid(n, `a window must be either {"tumbling": D} or {"hopping": D, "every": D}`)
	case tumbling != nil:
		p.spec.Window = &relation.Window{TumblingMs: p.windowLength(tumbling, calendar), Calendar: calendar}
	case hopping != nil && every != nil:
		p.hopping(hopping, every, calendar)
	case hopping != nil:
		p.Invalid(n, `"hopping" without "every": say how far apart the windows begin, for example {"hopping": "1h", `+
			`"every": "5m"}`)
	case every != nil:
		p.Invalid(n, `"every" without "hopping": say how long the windows are, for example {"hopping": "1h", `+
			`"every": "5m"}`)
	case !slices.ContainsFunc(n.given(), func(m *Node) bool {
		return m.Name != "allowed_lateness" && m.Name != "time_zone" && m.Name != "offset"
	}):
		p.Invalid(n, form)
	}
	if m := n.Member("allowed_lateness"); m != nil {
		if p.at.lateness != nil {
			p.Invalid(m, `"allowed_lateness" is given twice, inside and outside "window": remove one`)
			return
		}
		p.spec.AllowedLateness = p.lateness(m)
	}
}

// session reads the gap of session windows.
func (p *parser) session(n *Node) {
	w := &relation.Window{SessionMs: p.length(n)}
	p.spec.Window = w
	if w.SessionMs > dataflow.MaxEventTime {
		p.Invalid(n, "a session gap can be at most %s", FormatDuration(dataflow.MaxEventTime))
	}
}

// length reads a duration of at least 1 ms.
func (p *Reader) length(n *Node) int64 {
	return p.positive(n, fmt.Sprintf("%q must be at least 1ms", n.Name))
}

// maxOverlap is the maximum number of windows that contain a row.
const maxOverlap = 10_000

func (p *parser) hopping(hopping, every *Node, calendar *relation.Calendar) {
	before := p.found
	w := &relation.Window{
		HoppingMs: p.windowLength(hopping, calendar), EveryMs: p.windowLength(every, calendar), Calendar: calendar,
	}
	p.spec.Window = w
	switch {
	case p.found > before:
	case inMonths(hopping) != inMonths(every):
		p.Invalid(every, `either both "hopping" and "every" must be in months, or neither`)
	case w.EveryMs > w.HoppingMs:
		p.Invalid(every, `windows of %s every %s leave gaps: "every" must not be longer than "hopping"`, lengthText(hopping),
			lengthText(every))
	case w.HoppingMs > dataflow.MaxEventTime:
		p.Invalid(hopping, "a hopping window can be at most %s long", FormatDuration(dataflow.MaxEventTime))
	case (w.HoppingMs-1)/w.EveryMs >= maxOverlap:
		p.Invalid(every, `each row would be in more than %d windows: make "every" longer or "hopping" shorter`, maxOverlap)
	}
}

// having reads the condition on grouped rows, in the forms of a filter.
func (p *parser) having(n *Node) {
	switch {
	case n == nil:
	case n.Kind == codecs.String && strings.TrimSpace(n.Value.Str) != "":
		p.spec.Having = &Filter{At: n, Expr: n.Value.Str}
	case n.Kind == codecs.Array && len(n.Children) > 0:
		p.spec.Having = &Filter{At: n, Conditions: p.conditions(n), Expr: expressionOf(n)}
	default:
		p.Invalid(n, `"having" must be an expression like "flights > 10" or a list of conditions like `+
			`[{"field":"flights","op":"gt","value":10}]`)
	}
}

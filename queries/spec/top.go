package spec

import (
	"cmp"
	"slices"
	"strings"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/expr"
	"leat/queries/relation"
)

// Top is the field "top". Its fields name members of the output rows, or fields below these. Their Path is empty if
// the text is neither a path nor a member of "select".
type Top struct {
	By  []Ranked
	N   int
	Per []Field // the first N rows of each combination of their values
	// Offset and Ties are those of relation.TopN.
	Offset int
	Ties   bool
	// Window and TTLMs are "window" and "ttl" if the rows are not grouped.
	Window *relation.Window
	TTLMs  int64

	At *Node
}

// Ranked is an element of "by".
type Ranked struct {
	Field
	Descending bool
}

// maxTop bounds Top.N.
const maxTop = 10_000

// RankedWindow returns the windows of which the query keeps the first rows without grouping them; nil if it does not.
func (q *Query) RankedWindow() *relation.Window {
	if q.Top == nil {
		return nil
	}
	return q.Top.Window
}

// top reads {"by", "n", "per", "offset", "ties"}. The members about groups and "select" have been read.
func (p *parser) top(n *Node) {
	const form = `"top" must be an object like {"by": "-total", "n": 10}`
	if n == nil {
		return
	}
	s, t := p.spec, &Top{At: n}
	s.Top = t
	if !p.at.grouped() {
		t.Window, s.Window = s.Window, nil
		t.TTLMs = p.at.ttlMs
	}
	if !p.Object(n, form, "by", "n", "per", "offset", "ties") {
		return
	}
	by, count := n.Member("by"), n.Member("n")
	if by == nil || count == nil {
		p.Invalid(n, `%s: "by" is a field of the output rows (with a leading - for descending order), and "n" is the `+
			`number of rows to keep`, form)
		return
	}
	p.topBy(by)
	t.N = int(count.Value.Int())
	if count.Kind != codecs.Int || count.Value.Int() < 1 || count.Value.Int() > maxTop {
		p.Invalid(count, `"n" must be an integer from 1 to %d`, maxTop)
	}
	p.topPer(n.Member("per"))
	offset, ties := n.Member("offset"), n.Member("ties")
	t.Ties = p.Flag(ties)
	if offset != nil {
		if t.Offset = int(offset.Value.Int()); offset.Kind != codecs.Int || t.Offset < 0 {
			p.Invalid(offset, `"offset" must be a non-negative integer, the number of rows to skip`)
		}
	}
	if (t.Offset > 0 || t.Ties) && !p.at.grouped() && !s.overTables() && !s.readsUnknown() {
		p.Invalid(cmp.Or(offset, ties), `"offset" and "ties" apply only to groups and tables: group the rows of the `+
			`stream, or add "table" to the source`)
	}
}

func (p *parser) topBy(n *Node) {
	list := []*Node{n}
	if n.Kind == codecs.Array {
		list = n.Children
		if len(list) == 0 || len(list) > MaxGroupBy {
			p.Invalid(n, `"by" must be a field of the output rows, or a list of 1 to %d, like ["-total", "name"]`, MaxGroupBy)
			return
		}
	}
	for _, m := range list {
		text, ok := p.Text(m)
		if !ok {
			continue
		}
		p.refuseDesc(m)
		name, descending := strings.CutPrefix(text, "-")
		p.spec.Top.By = append(p.spec.Top.By, Ranked{p.outputField(name, m), descending})
	}
}

// refuseDesc reports an element of "by" that is written as in SQL.
func (p *Reader) refuseDesc(n *Node) (refused bool) {
	text := n.Value.Str
	end := max(0, len(text)-len(" desc"))
	if refused = strings.EqualFold(text[end:], " desc"); refused {
		p.Invalid(n, `for descending order, write "-%s"`, text[:end])
	}
	return refused
}

func (p *parser) topPer(n *Node) {
	t := p.spec.Top
	switch {
	case n == nil:
	case n.Kind == codecs.String:
		t.Per = []Field{p.outputField(n.Value.Str, n)}
	case n.Kind != codecs.Array:
		p.Invalid(n, `"per" must be a list of fields of the output rows, like ["country"]`)
	default:
		for _, m := range n.Children {
			if text, ok := p.Text(m); ok {
				t.Per = append(t.Per, p.outputField(text, m))
			}
		}
	}
}

// outputField returns the field of the output rows with a name. Package lower reports unknown ones.
func (p *parser) outputField(name string, n *Node) Field {
	f := Field{Text: name, Path: codecs.MemberPath(name), At: n}
	if !slices.ContainsFunc(p.spec.Select, func(s Select) bool { return s.Name == name }) {
		f.Path, _ = expr.ParsePath(name)
	}
	return f
}

// rankedRows checks that "top" fits the rows that it ranks, and sets what follows from it. It comes after "emit" and
// the steps have been read.
func (p *parser) rankedRows() {
	s, at, t := p.spec, &p.at, p.spec.Top
	if t == nil {
		return
	}
	w := s.Window
	emit := at.root.Member("emit")
	switch {
	case s.overTables(), w.Fixed(), at.grouped() && w == nil: // the last has been reported
	case at.window != nil && w == nil:
		p.rankedWindows(emit)
	case emit != nil && emit.Value.Str == "final":
		p.Invalid(emit, `the top rows change until the stream ends, so they are never final: remove "emit", or rank `+
			`the rows of tumbling or hopping windows`)
	default:
		s.Changes = true
		p.boundRankings()
	}
}

// rankedWindows checks the windows of rows that are not grouped.
func (p *parser) rankedWindows(emit *Node) {
	s := p.spec
	switch w := s.Top.Window; {
	case w != nil && w.SessionMs > 0:
		p.Invalid(p.at.window, `session windows need groups: add "group_by" or "aggregate" to rank the sessions, or rank `+
			`these rows in windows like {"tumbling": "1h"}`)
	case s.Changes:
		p.Invalid(emit, `without groups, the top rows of a window are written when it closes: remove "emit", or remove `+
			`"window" to get the top rows so far`)
	}
	s.Changes = false
}

const addLimit = `add "max_disk_bytes", at which the query fails, or "max_state_bytes", above which it continues on ` +
	`disk`

// boundRankings checks that something limits the state for the first rows of a stream, of sessions or of running
// groups.
func (p *parser) boundRankings() {
	t, w := p.spec.Top, p.spec.Window
	switch {
	case t.TTLMs > 0 && t.Per == nil && t.N > 0:
		p.Invalid(p.at.ttl, `"ttl" has no meaning without "per" in "top": the query keeps only the first %d rows`, t.N)
	case p.limited() || t.TTLMs > 0 || p.spec.readsUnknown():
	case p.spec.Running():
		p.warnings = append(p.warnings, `"top" ranks the last row of every group, also after its "ttl", so the state `+
			`grows with the number of groups: `+addLimit)
	case t.Per != nil && w == nil:
		p.Add(t.At.Member("per"), fault.Unprocessable, codeUnboundedState, `"per" without "window": state would grow `+
			`without bound: %s`, p.spec.orTable(`add "window", for example {"tumbling":"1h"}, or "ttl"; to keep the rows `+
			`of every key, `+addLimit))
	case t.Per != nil:
		p.Add(t.At.Member("per"), fault.Unprocessable, codeUnboundedState, `"per" keeps the first sessions of every key, `+
			`so state would grow without bound: %s`, addLimit)
	case t.Ties && w != nil:
		p.Add(t.At.Member("ties"), fault.Unprocessable, codeUnboundedState, `with "ties" the query keeps every session, `+
			`so state would grow without bound: %s`, addLimit)
	}
}

// splitAtTop makes an implicit stage of a query whose first rows change and are not identified by a group and its
// window, as the results of other queries with changes are. The query itself then passes on the table of that stage.
func (g *graph) splitAtTop() {
	q := g.root
	if q.Top == nil || !q.Changes || len(q.Sources) == 0 || q.Window != nil && q.Window.SessionMs == 0 {
		return
	}
	ranked := *q
	ranked.Name, ranked.Implicit = g.unusedName("ranked"), true
	ranked.Sink, ranked.Late, ranked.OnError = nil, nil, nil
	ranked.ChangesEveryMs, ranked.MaxStateBytes, ranked.MaxDiskBytes = 0, 0, 0
	g.stages = append(g.stages, &ranked)

	at := q.Top.At
	q.Sources = []Source{{From: []*Query{&ranked}, Table: &Table{At: at}, At: at}}
	q.Join, q.Steps, q.Namespaces, q.Added, q.AllowedLateness = nil, nil, nil, nil, 0
	q.GroupBy, q.Aggregate, q.Window, q.Having, q.Select, q.Wildcard, q.Top = nil, nil, nil, nil, nil, nil, nil
}

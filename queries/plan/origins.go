package plan

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/plan/statecompat"
)

// Two plans of an edited query give the same value different names and numbers, and SQL generates names that depend on
// the other columns. So an edit identifies a value by its origin: a field of a topic, a key or a place of some groups,
// or an expression over these.

// origin describes where the values of a column or an expression come from.
type origin struct {
	id      string // the same in two plans of a query if the values mean the same
	sinceMs int64  // the time of the last edit that has added an aggregate on which it depends; 0 if there is none
	// marks has the positions of the marks of the added fields of the stage's join that it reads, see statecompat.Cell.
	marks []int
	// gap identifies the edits since which it is null for some windows, or for the rows that waited in the join of an
	// earlier stage. It stays set, because a plan cannot know when the last of them has passed.
	gap string
	// hidesGap means that it turns a null that gap or marks stand for into another value.
	hidesGap bool
	// firstEdit and lastEdit are 1 + the lowest and the highest Place.Edit of its running aggregates; 0 if it has none.
	firstEdit, lastEdit int
	// flagged means that it depends on a field for which tracer.flags holds.
	flagged bool
}

// gaps identifies the edits that make the value null for some rows. It is "" if there are none.
func (o origin) gaps() string {
	if o.marks == nil {
		return o.gap
	}
	return fmt.Sprint(o.gap, o.marks)
}

// passedOn returns the origin that a value has for later stages and for readers.
func (o origin) passedOn() origin {
	o.gap, o.marks = o.gaps(), nil
	return o
}

// combine returns the origin of a value that is computed from others, in a way that text identifies.
func combine(text string, inputs ...origin) (o origin) {
	for _, in := range inputs {
		text += fmt.Sprintf(" %q", in.id)
		o.sinceMs, o.marks = max(o.sinceMs, in.sinceMs), append(o.marks, in.marks...)
		o.gap, o.hidesGap, o.flagged = o.gap+in.gap, o.hidesGap || in.hidesGap, o.flagged || in.flagged
		if in.lastEdit > 0 {
			o.firstEdit, o.lastEdit = min(cmp.Or(o.firstEdit, in.firstEdit), in.firstEdit), max(o.lastEdit, in.lastEdit)
		}
	}
	o.id = digest(text)
	if o.gap != "" {
		o.gap = digest(o.gap)
	}
	return o
}

// digest shortens a text that could double with each stage.
func digest(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// tracer finds the origins of the columns of a plan.
type tracer struct {
	places Places // those of a stage must be set before its columns are traced
	passed map[*stage][]origin
	flags  func(source int, field codecs.Path) bool // source is an index of Plan.Sources; may be nil

	passes  map[*stage][]origin // see passedBy
	writers Writers
	tracers map[string]*tracer // of writers, by name; they all share this map
}

func newTracer(places Places) *tracer {
	return &tracer{places: places, passed: map[*stage][]origin{}, passes: map[*stage][]origin{}}
}

// tracer returns a tracer for a plan that has its places.
func (p *Plan) tracer() *tracer { return newTracer(p.Places()) }

// tracerOver returns a tracer that follows the columns of p into the queries that it reads.
func (p *Plan) tracerOver(writers Writers) *tracer {
	t := p.tracer()
	t.writers, t.tracers = writers, map[string]*tracer{}
	return t
}

// writerOf returns the tracer and the last stage of the query that a source reads, or nil if t does not know it.
func (t *tracer) writerOf(from *sourceStep) (*tracer, *stage) {
	if from.topic == nil || from.topic.Writer == nil || t.writers[from.topic.Writer.Name] == nil {
		return nil, nil
	}
	name := from.topic.Writer.Name
	if t.tracers[name] == nil {
		t.tracers[name] = t.writers[name].tracer()
		t.tracers[name].writers, t.tracers[name].tracers = t.writers, t.tracers
	}
	return t.tracers[name], t.writers[name].last()
}

// result returns the origin of a value in the results of s, the last stage.
func (t *tracer) result(s *stage, at codecs.Path) origin {
	names, list := t.fields(s)
	steps := at.Steps()
	switch {
	case len(steps) == 0:
		return origin{id: "row"}
	case !slices.Contains(names, steps[0].Member): // a field of a whole record, or a hidden one
		return origin{id: "field " + at.String()}
	}
	o := list[slices.Index(names, steps[0].Member)].passedOn()
	if len(steps) > 1 {
		o = combine(codecs.NewPath(steps[1:]...).String(), o)
	}
	return o
}

// scope is a kind of rows that expressions read.
type scope struct {
	column func(number int) origin
	names  []string // of the columns, if these say nothing about the values
}

// wordPattern matches the strings, names and function names in the text of an expression.
var wordPattern = regexp.MustCompile(`'[^']*'|"(?:[^"\\]|\\.)*"|\w+\(?`)

// of returns the origin of an expression, which may be nil.
func (in scope) of(e *expr.Expr) origin {
	if e == nil {
		return origin{}
	}
	if column, is := e.IsField(); is {
		return in.column(column)
	}
	var inputs []origin
	e.WithColumns(func(column int) int {
		inputs = append(inputs, in.column(column))
		return column
	})
	o := combine(wordPattern.ReplaceAllStringFunc(e.String(), func(word string) string {
		if slices.Contains(in.names, word) {
			return "?"
		}
		return word
	}), inputs...)
	if o.gaps() != "" {
		isWhole := func(in origin) bool { return in.gaps() == "" }
		mayChooseOther := slices.ContainsFunc(inputs, isWhole) && choicePattern.MatchString(e.String())
		o.hidesGap = o.hidesGap || mayChooseOther || !isNullForNulls(e)
	}
	return o
}

// choicePattern matches the operations whose result may be one operand if another is null.
var choicePattern = regexp.MustCompile(`\?|(?i)\b(coalesce|case|greatest|least)\b`)

// isNullForNulls reports whether e is null if all of its columns are.
func isNullForNulls(e *expr.Expr) bool {
	b := &dataflow.Batch{Rows: 1}
	b.Columns.Reset(1, 1)
	b.Columns.Cols[0].Set(0, codecs.NullValue())
	v, err := e.WithColumns(func(int) int { return 0 }).Value().Eval(b, 0)
	return err == nil && v.IsNull()
}

// all returns the origin of a list of expressions.
func (in scope) all(list ...*expr.Expr) origin {
	var inputs []origin
	for _, e := range list {
		inputs = append(inputs, in.of(e))
	}
	return combine("", inputs...)
}

// source returns the scope of the rows of a source.
func (t *tracer) source(from *sourceStep) scope {
	return scope{column: func(n int) origin {
		switch c := from.computedAt(n); {
		case c != nil:
			return t.source(from).of(c.expr)
		case n >= expr.MetaBase:
			return origin{id: "meta " + expr.MetaText(from.fields.Meta[n-expr.MetaBase])}
		case n >= addedBase:
			return origin{id: from.added[n-addedBase]}
		}
		if writer, last := t.writerOf(from); writer != nil {
			return writer.result(last, from.fields.Paths[n])
		}
		field := origin{id: "field " + from.fields.Paths[n].String()}
		field.flagged = t.flags != nil && from.topic != nil && t.flags(from.index, from.fields.Paths[n])
		var inputs []origin
		for k, input := range from.inputs {
			o := t.output(input)[from.inputColumns[n][k]]
			if !input.Implicit {
				o.sinceMs = 0
			}
			inputs = append(inputs, o)
		}
		switch len(inputs) {
		case 0:
			return field
		case 1:
			return inputs[0]
		}
		return combine("union", inputs...)
	}}
}

// ungrouped returns the scope of the rows of a stage after its joins.
func (t *tracer) ungrouped(s *stage) scope {
	if s.join == nil {
		return t.source(s.sources[0])
	}
	return scope{column: func(n int) origin {
		c := &s.join.columns[n]
		if c.side < 0 || c.unused {
			return origin{id: c.name()}
		}
		o := t.source(s.sources[c.side]).column(c.column)
		o.id = fmt.Sprint("side ", c.side, " ", o.id)
		row := t.places.of(s).Join
		if row == nil || s.rows.OverTables() || row.Position(n) < 0 {
			return o
		}
		if mark := row.MarkOf(row.Position(n)); mark >= 0 {
			o.marks = []int{mark}
		}
		return o
	}}
}

// selected returns the scope of the rows that the select of a stage reads.
func (t *tracer) selected(s *stage) scope {
	rows := t.unextended(s)
	if s.extension == nil {
		return rows
	}
	return scope{names: rows.names, column: func(n int) origin {
		if at := slices.IndexFunc(s.extension.members, func(m derivedColumn) bool { return m.column == n }); at >= 0 {
			return rows.of(s.extension.members[at].value)
		}
		return rows.column(n)
	}}
}

// unextended is like selected, without the fields that a select with a wildcard adds.
func (t *tracer) unextended(s *stage) scope {
	g := s.groups
	if s.pattern != nil {
		return scope{column: func(n int) origin { return origin{id: "match " + s.pattern.names[n]} }}
	}
	if g == nil {
		return t.ungrouped(s)
	}
	return scope{names: g.names, column: func(n int) origin {
		switch i := n - len(g.keys); {
		case i < 0:
			return origin{id: fmt.Sprint(s.placesName(), " key ", n)}
		case i < len(g.aggregates):
			return t.aggregate(s, i)
		default:
			return origin{id: fmt.Sprint(s.placesName(), " bound ", i-len(g.aggregates))}
		}
	}}
}

// arguments returns the origin of all that an aggregate of a stage reads.
func (t *tracer) arguments(s *stage, a *expr.Aggregate) origin {
	return combine(a.Separator, t.ungrouped(s).all(a.Arg, a.By, a.Filter))
}

// aggregate returns the origin of the aggregate with an index.
func (t *tracer) aggregate(s *stage, i int) origin {
	at, place := i, statecompat.Place{}
	if p := t.places.of(s); i < len(p.Aggregates) {
		at, place = p.Aggregates[i], p.List[p.Aggregates[i]]
	}
	o := origin{
		id:      fmt.Sprint(s.placesName(), " place ", at),
		sinceMs: max(place.AddedMs, t.arguments(s, &s.groups.aggregates[i]).sinceMs),
	}
	switch {
	case s.rows.OverTables():
	case s.Window.Running:
		o.firstEdit, o.lastEdit = place.Edit+1, place.Edit+1
	case place.Edit > 0:
		o.gap = o.id
	}
	return o
}

// output returns the origins of the columns that a stage passes on.
func (t *tracer) output(s *stage) []origin {
	if list, known := t.passed[s]; known {
		return list
	}
	var list []origin
	rows := t.selected(s)
	for _, column := range s.output.passed {
		var o origin
		at := slices.IndexFunc(s.output.computed, func(d derivedColumn) bool { return d.column == column })
		if at < 0 {
			o = rows.column(column)
		} else if d := s.output.computed[at]; d.members == nil && d.value != nil {
			o = rows.of(d.value)
		} else { // a whole row keeps its meaning if it gets other fields
			o = origin{id: d.name}
		}
		list = append(list, o.passedOn())
	}
	t.passed[s] = list
	return list
}

// fields returns the names and the origins of the output fields of a stage. Of whole records, it has only the added
// fields.
func (t *tracer) fields(s *stage) (names []string, list []origin) {
	if s.selects == nil && s.groupedNames() != nil {
		return t.groupedFields(s)
	}
	rows := t.selected(s)
	for _, f := range slices.Concat(s.selects, s.with) {
		names, list = append(names, f.Name), append(list, rows.of(f.Expr))
	}
	return names, list
}

// groupedFields is like fields for the grouped rows or the matches of a stage.
func (t *tracer) groupedFields(s *stage) (names []string, list []origin) {
	names, rows := s.groupedNames(), t.selected(s)
	for i := range names {
		list = append(list, rows.column(i))
	}
	return names, list
}

// outputID identifies the output fields of a stage.
func (t *tracer) outputID(s *stage) string {
	names, list := t.fields(s)
	return combine(fmt.Sprintf("%q", names), list...).id
}

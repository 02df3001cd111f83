package lower

import (
	"slices"

	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// groupKind aggregates the rows of groups and windows, or adds the windows in which "top" ranks rows.
var groupKind = kind{lower: func(b *binder, _ any) {
	q := b.stage
	op := relation.Aggregate{Window: q.Window, Bounds: relation.NewBounds(), Early: q.Changes}
	row := &names{Reporter: b.Reporter, taken: map[string]string{}}
	if !q.Running() {
		row.taken[relation.WindowStart], row.taken[relation.WindowEnd] = "the window's start", "the window's end"
	}
	for i := range q.GroupBy {
		op.Keys = append(op.Keys, b.groupKey(&q.GroupBy[i], op.Keys))
		row.take(q.GroupBy[i].At, q.GroupBy[i].Text, `a "group_by" field`)
	}
	for i := range q.Aggregate {
		a, s := &q.Aggregate[i], b.scope(b.rows)
		row.take(a.At, a.Name, "an aggregate")
		call := relation.Call{Column: relation.NewColumn(a.Name), Function: b.aggregate(a, s, b.rows.OverTables())}
		call.Function.Name, call.Scope = a.Name, s.Expr(nil, a.At)
		call.Nullable = !q.Running() && b.isAdded(i)
		op.Calls = append(op.Calls, call)
	}
	if w := q.RankedWindow(); w != nil {
		b.apply(relation.Windows{Window: w, Bounds: op.Bounds})
	}
	if q.Window == nil {
		return
	}
	b.apply(op)
	if q.Having != nil {
		b.apply(relation.Filter{Condition: b.condition(b.rows, q.Having, "having")})
	}
}}

// isAdded is Options.Added for an aggregate of the current stage.
func (b *binder) isAdded(aggregate int) bool {
	name := b.stage.Name
	if b.stage.Query == b.root {
		name = ""
	}
	return b.Added != nil && b.Added(name, aggregate)
}

// names reports members of a row that have the same name.
type names struct {
	*spec.Reporter
	taken map[string]string // member → what uses it
}

func (s *names) take(n *spec.Node, name, what string) {
	switch owner := s.taken[name]; {
	case name == "":
		s.Invalid(n, "%s has an empty name", what)
	case owner == what:
		s.Invalid(n, "two output fields are named %q, and each is %s: rename one", name, what)
	case owner != "":
		s.Invalid(n, "two output fields are named %q (%s and %s): rename one", name, owner, what)
	default:
		s.taken[name] = what
	}
}

// groupKey binds a member of "group_by".
func (b *binder) groupKey(f *spec.Field, earlier []relation.Output) relation.Output {
	key := b.field(b.rows, f)
	b.noteSpellings(f.At, false, key.Expr)
	if f.Expr == "" && len(f.Path.Steps()) > 0 {
		key.Path = f.Path
	}
	id, isColumn := key.Expr.Column()
	// Stored queries that read stages have been accepted without this check.
	if !isColumn || slices.ContainsFunc(b.stage.Inputs, func(in *Input) bool { return in.fields == nil }) {
		return key
	}
	for _, k := range earlier {
		if other, is := k.Expr.Column(); is && other == id && id != (relation.ColumnID{}) && k.Name != f.Text {
			b.Invalid(f.At, "%q and %q are the same field", k.Name, f.Text)
		}
	}
	return key
}

// aggregate binds an aggregate. All of its expressions use one scope. retracts says whether rows may leave it.
func (b *binder) aggregate(a *spec.Aggregate, s expr.Scope, retracts bool) expr.Aggregate {
	bound, ok := b.arguments(a, s)
	if !ok {
		return bound
	}
	b.noteArrayCalls(b.rows, a.At, bound.Arg, true)
	b.noteArrayCalls(b.rows, a.At, bound.By, true)
	bound.AdaptToChanges()
	bound.ByTime = b.sorts(a.At, bound.Ordered())
	if err := bound.Check(); err != nil {
		b.Invalid(a.At, "%v", err)
	}
	f := expr.AggregateFunction(bound.Fn)
	if retracts && f != nil && !f.FollowsTables() {
		b.Invalid(a.At, `%s cannot be used on a table, whose rows change: write %s`, bound.Fn, f.Instead)
	}
	if f != nil && f.Groups && bound.Arg != nil {
		if _, isField := bound.Arg.IsField(); isField {
			read, _ := b.rows.Read(bound.Arg.Field()) // the argument has read it without an error
			b.noteSpellings(a.At, false, read)
		}
	}
	if text := bound.Mistake(); text != "" {
		b.mistake(spec.Mistake{At: a.At, Text: text, Stops: true})
	}
	b.stage.QuotesPercent = b.stage.QuotesPercent || bound.HasQuotedPercent()
	return bound
}

// arguments parses the expressions of an aggregate in either form. ok is false after a problem.
func (b *binder) arguments(a *spec.Aggregate, s expr.Scope) (bound expr.Aggregate, ok bool) {
	if a.Fn == "" {
		bound, err := expr.ParseAggregate(a.Expr, s)
		b.noteAmbiguities(b.rows, expr.Ambiguities(a.Expr, bound.Arg))
		if err != nil {
			b.Invalid(a.At, "%v", err)
			return expr.Aggregate{Fn: bound.Fn}, false
		}
		b.examine(b.rows, a.At, bound.Arg)
		b.examine(b.rows, a.At, bound.By)
		return bound, b.AggregateName(a.At, bound.Fn)
	}
	bound = expr.Aggregate{Fn: a.Fn, Param: a.Param, Separator: a.Separator, Constant: a.Constant}
	if a.Filter != nil {
		bound.Filter = b.parseCondition(b.rows, s, a.Filter, "a filter")
	}
	if a.Arg == nil {
		return bound, true
	}
	if bound.Arg = b.operand(a.Arg, s); bound.Arg == nil || a.By == nil {
		return bound, bound.Arg != nil
	}
	bound.By = b.operand(a.By, s)
	return bound, bound.By != nil
}

// operand parses an argument of an aggregate in the list form. The result is nil after a problem.
func (b *binder) operand(o *spec.Field, s expr.Scope) *expr.Expr {
	if o.Expr != "" {
		return b.parse(b.rows, s, o.At, o.Expr)
	}
	e, err := expr.Field(s, o.Path)
	if err != nil {
		b.Invalid(o.At, "%v", err)
	}
	return e
}

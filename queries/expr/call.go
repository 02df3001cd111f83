package expr

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/expr-lang/expr/ast"

	"leat/codecs"
	"leat/internal/suggest"
	"leat/queries/expr/functions"
)

// callOf converts a call, also one of has, which takes a path instead of a value.
func (w *walker) callOf(n ast.Node) *Expr {
	if _, ok := w.steps(n, 0); ok {
		return w.field(n, opField)
	}
	name, args, ok := calledFunction(n)
	if !ok {
		return w.fail(n, "methods are not available in expressions%s", methodInstead(n))
	}
	f := functions.Named(name)
	if f == nil {
		return w.fail(n, "%s() is not available%s", name, functionHint(name, w.scope.IsOfPattern()))
	}
	switch name {
	case "has":
		return w.has(n, args)
	case header:
		return w.fail(n, `header() takes the name of a header as a literal string, like header("trace")`)
	case "coalesce", "nullif":
		return w.null(n, name, args)
	case "duration":
		return w.duration(n, args)
	case "now":
		return w.misplacedNow(n, args)
	}
	if name == "try" && (len(args) == 1 || len(args) == 2) {
		e := &Expr{op: opTry, args: []*Expr{w.walk(args[0]), literal(codecs.NullValue())}}
		if len(args) == 2 {
			e.args[1] = w.walk(args[1])
		}
		return w.operation(n, e)
	}
	if _, ok := f.Eval.(functions.Each); ok {
		return w.each(n, f, args)
	}
	if err := f.CheckCount(len(args)); err != nil {
		hint := ""
		if len(args) == 1 {
			hint = aggregateHint(name, w.scope.IsOfPattern()) + w.extremeHint(name, args[0])
		}
		return w.fail(n, "%v%s", err, hint)
	}
	return w.call(n, f, args)
}

// extremeHint says how to get the min or max of an array, if the only argument of that function is known to be one.
func (w *walker) extremeHint(name string, arg ast.Node) string {
	if name != "min" && name != "max" || w.walk(arg).Type().Items == nil {
		return ""
	}
	return "; for an array, write reduce(filter(list, # != nil), " + name + "(#acc, #))"
}

// call converts a call of a function that takes values, also [x, y] and {name: x}.
func (w *walker) call(n ast.Node, f *functions.Function, args []ast.Node) *Expr {
	e := &Expr{op: opCall, call: f}
	for i, a := range args {
		e.args = append(e.args, w.argument(f, i, a))
	}
	if w.failure != nil {
		return e
	}
	if len(args) == 1 && f.Arg(0).IsBinary {
		e.args[0] = e.args[0].restoreBytes()
	}
	if prepare, ok := f.Eval.(functions.Prepare); ok {
		return w.prepare(n, args, e, prepare)
	}
	return w.operation(n, e)
}

// prepare converts a call of a function that takes literals.
func (w *walker) prepare(n ast.Node, args []ast.Node, e *Expr, prepare functions.Prepare) *Expr {
	call := functions.Call{Args: make([]codecs.Value, len(args)), Rules: w.scope.Zones(),
		Warn:   func(text string) { e.warnings = append(e.warnings, text) },
		Refuse: func(text string) { e.mistakes = append(e.mistakes, text) }}
	for i, a := range e.args {
		switch takes := e.call.Arg(i); {
		case takes.Literal == "":
			call.Zone = zoneOf(args[i], w.scope)
		case a.op != opLiteral || functions.KindOf(a.value.Kind)&takes.Kinds == 0:
			return w.fail(args[i], "%s", takes.Literal)
		default:
			call.Args[i] = a.value
		}
	}
	var err error
	if e.prepared, err = prepare(call); err != nil {
		at := 1
		if of := (*functions.ArgError)(nil); errors.As(err, &of) {
			at = of.Arg
		}
		return w.fail(args[at], "%v", err)
	}
	return w.operation(n, e)
}

// has converts has(path).
func (w *walker) has(n ast.Node, args []ast.Node) *Expr {
	if len(args) != 1 {
		return w.fail(n, "has() takes one field path")
	}
	if text, quoted := args[0].(*ast.StringNode); quoted {
		return w.fail(args[0], "has() takes the path of a field, without quotes: has(%s)", text.Value)
	}
	return w.field(args[0], opHas)
}

// null converts coalesce and nullif to operators.
func (w *walker) null(n ast.Node, name string, args []ast.Node) *Expr {
	if len(args) < 2 || name == "nullif" && len(args) > 2 {
		return w.fail(n, "%s() takes %s, like %[1]s(a, b)", name,
			map[string]string{"coalesce": "two arguments or more", "nullif": "two arguments"}[name])
	}
	last := w.walk(args[len(args)-1])
	for i := len(args) - 2; i >= 0 && w.failure == nil; i-- {
		a, err := w.walk(args[i]), error(nil)
		if w.failure != nil {
			break
		}
		e := &Expr{op: opCoalesce, args: []*Expr{a, last}}
		if name == "nullif" {
			// The first argument occurs twice. It is walked twice too, so that its parts count twice towards maxNodes.
			result, equal := w.walk(args[i]), (*Expr)(nil)
			if equal, err = compareValues(opEq, a, last); err == nil {
				e = &Expr{op: opIf, args: []*Expr{equal, literal(codecs.NullValue()), result}}
			}
		}
		if err == nil {
			e, err = newOperation(e)
		}
		last = w.made(n, e, err)
	}
	return last
}

// functionHint returns the reason why a function is not available, or what to write instead.
func functionHint(name string, ofPattern bool) string {
	if slices.Contains(aggregateNames, name) {
		return " here: it is an aggregate and belongs in " + AggregatePlace(ofPattern)
	}
	switch name {
	case "getdate", "sysdate", "curdate", "today":
		return `: a filter can compare now() with a time of the row, and append_time() is when a record was stored`
	case "random", "rand", "uuid":
		return ": results must depend only on the records"
	}
	for _, word := range []string{name, strings.ToLower(name)} {
		if instead := insteadOf(word); instead != "" {
			return "; write " + instead
		}
	}
	return suggest.DidYouMean(name, functions.Names())
}

// insteadOf returns the equivalent of a function of another language, "" if there is none.
func insteadOf(name string) string {
	return cmp.Or(functions.Instead(name), suggest.Instead(replacements, name))
}

// replacements are the equivalents of functions of other languages that are no functions here.
var replacements = [][2]string{
	{"left", "s[:3]"},
	{"right", "s[-3:]"},
	{"date_part extract datepart", "hour(t)"},
	{"datediff date_diff timestampdiff timestamp_diff", "(epoch_ms(b) - epoch_ms(a)) / 86400000"},
	{"date_add dateadd timestampadd adddate", `epoch_ms(t) + duration("1d")`},
	{"timezone convert_tz at_timezone from_utc_timestamp to_timezone", `rfc3339(t, "Europe/Berlin")`},
	{"iif iff if", "condition ? a : b"},
	{"cast try_cast convert", "int(x), float(x), decimal(x) or string(x)"},
	{"split_index split_part", `split(s, ",")[0]`},
	{"array_contains", "x in list"},
	{"array_max", "sort(list)[-1]"},
	{"unnest explode", `"unnest": {"path": "items", "as": "item"} beside "select", and item here`},
	{"none", "not any(list, .price > 10)"},
	{"extractjsonfield json_value json_extract json_extract_scalar get_json_object",
		"the path of the field, like a.b[0], or fromJSON(s).a.b[0] for JSON in a text"},
	{"isnull", "a == nil"},
	{"hasprefix starts_with", `s startsWith "a"`},
	{"hassuffix ends_with", `s endsWith "a"`},
	{"regexp_like regexp_matches regexp_match", `s matches "^a"`},
	{"lag previous", `"lag": {"by": ["id"], "values": {"previous": "x"}, "within": "1d"} beside "select", and previous here`},
	{"row_number rank dense_rank percent_rank cume_dist ntile lead nth_value",
		`it in "over": {"by": "at", "values": {"n": "row_number()"}} beside "select", and n here`},
	{"log", "ln(x) or log10(x)"},
	{"mod", "a % b"},
	{"pi", "radians(180)"},
	{"pow power", "a ** b"},
}

// rootNames collects the first steps of all paths in an expression.
type rootNames struct{ steps []codecs.Step }

// Visit implements ast.Visitor.
func (r *rootNames) Visit(n *ast.Node) {
	switch n := (*n).(type) {
	case *ast.IdentifierNode:
		r.steps = append(r.steps, codecs.Step{Member: n.Value})
	case *ast.PointerNode:
		r.steps = append(r.steps, elementStep)
	case *ast.CallNode: // its callee has been visited too
		if callee, ok := n.Callee.(*ast.IdentifierNode); ok {
			at := slices.Index(r.steps, codecs.Step{Member: callee.Value})
			r.steps = slices.Delete(r.steps, at, at+1)
		}
	}
}

// zoneOf returns the zone of the texts in an expression; nil if its fields have different ones.
func zoneOf(n ast.Node, in Scope) *time.Location {
	var names rootNames
	ast.Walk(&n, &names)
	if len(names.steps) == 0 {
		return in.Type(codecs.Path{}).Zone
	}
	zone := in.Type(codecs.NewPath(names.steps[0])).Zone
	for _, step := range names.steps[1:] {
		if other := in.Type(codecs.NewPath(step)).Zone; zone == nil || other == nil || other.String() != zone.String() {
			return nil
		}
	}
	return zone
}

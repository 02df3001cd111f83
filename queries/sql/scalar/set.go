package scalar

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/sql/internal/jsonb"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Set is a call of a function that returns rows: one for each element of Array, or else Count rows. Null gives none.
type Set struct {
	Array, Count *Expr
	Element      sqltype.Type
	Names        []string // of the columns; "" = the alias of the call
	// Columns computes a row from the cell of its element, which has the type Element, and from its number, which is a
	// bigint from 1. The results may also read the arguments of the call.
	Columns func(element, ordinal *Expr) []*Expr
}

// expansion is the evaluator of the functions that return rows. Only CallSet applies it.
type expansion func(call *Expr) (*Set, error)

func (expansion) isEvaluator() {}

// setFunctions is not a variable, because some of them refer to the table of the other functions.
func setFunctions() []function {
	return []function{
		{name: "generate_series", takes: "T T T?", gives: "T", each: "int4 int8 numeric", eval: expansion(series),
			doc: "The values from a start to an end, with a step."},
		{name: "generate_series", takes: "T T interval", gives: "T", each: timestamps, eval: expansion(series)},
		{name: "unnest", takes: "any...", gives: "anyelement", eval: expansion(unnest),
			doc: "The elements of an array. Several arrays give a column each."},
		{name: "generate_subscripts", takes: "anyarray int4", gives: "int4", eval: expansion(subscripts),
			doc: "The indexes of a dimension."},
		{name: ExpandArray, takes: "anyarray", gives: "anyelement", eval: expansion(expandedArray), internal: true},
		{name: "pg_partition_ancestors", takes: "text | oid", gives: "regclass", eval: expansion(noRows), internal: true},
		{name: "pg_get_keywords", gives: "text", eval: expansion(keywordSet), internal: true},
		{name: "string_to_table", takes: "text text text?", gives: "text", eval: unnesting("string_to_array"),
			doc: "The parts of a text between separators."},
		{name: "regexp_split_to_table", takes: "text text text?", gives: "text", eval: unnesting("regexp_split_to_array")},
		{name: "regexp_matches", takes: "text text text?", gives: "text[]", eval: expansion(matchSet),
			doc: "The groups of the first match, or of each with the flag `g`."},
		{name: "jsonb_array_elements", takes: "jsonb", gives: "jsonb", eval: expansion(jsonbElements),
			doc: "The elements of an array, in the column `value`."},
		{name: "jsonb_array_elements_text", takes: "jsonb", gives: "text", eval: expansion(jsonbElements)},
		{name: "jsonb_each", takes: "jsonb", gives: "jsonb", eval: expansion(jsonbMembers),
			doc: "The fields of an object, in the columns `key` and `value`, or only their names."},
		{name: "jsonb_each_text jsonb_object_keys", takes: "jsonb", gives: "text", eval: expansion(jsonbMembers)},
	}
}

func setSignatures(name string) (list []*signature) {
	for _, f := range setFunctions() {
		if slices.Contains(strings.Fields(f.name), name) {
			list = append(list, f.signatures()...)
		}
	}
	return list
}

// IsSet reports whether a function returns rows.
func IsSet(name string) bool { return setSignatures(name) != nil }

// CallSet applies a function that returns rows.
func CallSet(name string, args ...*Expr) (*Set, error) {
	candidates := setSignatures(name)
	call, err := resolve(name, candidates, args)
	if err != nil {
		return nil, explained(err, name, candidates)
	}
	return call.fn.eval.(expansion)(call)
}

// elementSet returns the rows for an array of one dimension.
func elementSet(array *Expr) *Set {
	return &Set{Array: array, Element: array.Type.Element(), Names: []string{""},
		Columns: func(element, _ *Expr) []*Expr { return []*Expr{Decode(element, nil)} }}
}

// countedSet returns the rows whose value follows from their number.
func countedSet(count *Expr, value func(ordinal *Expr) *Expr) *Set {
	return &Set{Count: count, Element: sqltype.Of(sqltype.Int8), Names: []string{""},
		Columns: func(_, ordinal *Expr) []*Expr { return []*Expr{value(ordinal)} }}
}

func unnesting(function string) expansion {
	return func(call *Expr) (*Set, error) {
		array, err := Call(function, call.Args...)
		if err != nil {
			return nil, err
		}
		return elementSet(array), nil
	}
}

func subscripts(call *Expr) (*Set, error) {
	count, err := Call("array_length", call.Args...)
	return countedSet(count, func(ordinal *Expr) *Expr {
		if call.Args[0].Type.Vector {
			ordinal = shifted(ordinal, -1)
		}
		return relabeled(ordinal, call.Type)
	}), err
}

func unnest(call *Expr) (*Set, error) {
	for _, a := range call.Args {
		if !a.Type.Array {
			return nil, sqlstate.Errorf(sqlstate.UndefinedFunction, "function unnest(%s) does not exist", a.Type).
				WithHint("It takes arrays. For an array in jsonb, use jsonb_array_elements.")
		}
	}
	if len(call.Args) > 1 { // in FROM, the binder makes a call for each array
		return nil, sqlstate.Errorf(sqlstate.UndefinedFunction, "unnest takes several arrays only in FROM").
			WithHint("Call it once for each array.")
	}
	return elementSet(flattened(call.Args[0])), nil
}

// jsonbSet returns the rows for an array of jsonb that is computed from the argument of a call.
func jsonbSet(call *Expr, array evaluator, names []string, column func(element *Expr, i int) *Expr) *Set {
	t := sqltype.Of(sqltype.JSONB)
	f := function{name: call.Name, eval: array, work: partsWork}
	return &Set{Array: newCall(f, t.ArrayOf(), call.Args...), Element: t, Names: names,
		Columns: func(element, _ *Expr) (columns []*Expr) {
			for i := range names {
				columns = append(columns, column(element, i))
			}
			return columns
		}}
}

// tuples returns an array with an array for each row of some width.
func tuples(cells []codecs.Value, width int) codecs.Value {
	return sqltype.Of(sqltype.JSONB).Pack(sqltype.Array{Lengths: []int{len(cells) / width, width}, Elements: cells})
}

// ofTuple converts a cell of such a row from jsonb to a type.
func ofTuple(tuple *Expr, i int, t sqltype.Type, convert func(codecs.Value) codecs.Value) *Expr {
	cell := binary(func(v, at codecs.Value) (codecs.Value, error) { return convert(jsonb.Element(v, at.Int())), nil })
	return newCall(function{name: "column", eval: cell, work: scanWork, safe: true}, t, tuple, Int(int64(i)))
}

func jsonbElements(call *Expr) (*Set, error) {
	array := unary(func(v codecs.Value) (codecs.Value, error) { return v, requireKind(call.Name, v, codecs.Array) })
	value := infallible(func(v codecs.Value) codecs.Value { return jsonbOrText(jsonb.FromPart(v), call.Type) })
	return jsonbSet(call, array, []string{"value"}, func(element *Expr, _ int) *Expr {
		return newCall(function{name: "element", eval: value, nulls: true, safe: true, hidden: true}, call.Type, element)
	}), nil
}

func jsonbMembers(call *Expr) (*Set, error) {
	names := []string{"key", "value"}
	if call.Name == "jsonb_object_keys" {
		names = []string{""}
	}
	array := unary(func(v codecs.Value) (codecs.Value, error) {
		var cells []codecs.Value
		for _, member := range jsonb.Parts(v) {
			cells = append(cells, []codecs.Value{codecs.StringValue(member.Name), member.Value}[:len(names)]...)
		}
		return tuples(cells, len(names)), requireKind(call.Name, v, codecs.Object)
	})
	return jsonbSet(call, array, names, func(tuple *Expr, i int) *Expr {
		t := [...]sqltype.Type{sqltype.Of(sqltype.Text), call.Type}[i]
		return ofTuple(tuple, i, t, func(v codecs.Value) codecs.Value { return jsonbOrText(v, t) })
	}), nil
}

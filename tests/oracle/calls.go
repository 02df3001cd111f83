package oracle

import (
	"encoding/base64"
	"encoding/hex"
	"math"
	"math/big"
	"slices"
	"strings"
	"unicode"
)

// scalar evaluates a function of expressions a second time, simply.
type scalar struct {
	name   string
	params string // see checkArguments
	nulls  bool   // it is called with nulls too; otherwise they make the result null
	eval   func(args []value) (value, error)
}

// scalars are the functions that generator.called tries. The results of most are no numbers.
var scalars = []scalar{
	{name: "sign", params: "n", eval: func(args []value) (value, error) {
		return ofInt(int64(args[0].exact().Sign())), nil
	}},
	{name: "sqrt", params: "n", eval: floats(math.Sqrt)},
	{name: "ln", params: "n", eval: floats(math.Log)},
	{name: "cos", params: "n", eval: floats(math.Cos)},
	{name: "radians", params: "n", eval: floats(func(x float64) float64 { return x * (math.Pi / 180) })},
	{name: "reverse", params: "l", eval: func(args []value) (value, error) {
		if args[0].kind == array {
			elements := slices.Clone(args[0].in.list)
			slices.Reverse(elements)
			return arrayOf(elements), nil
		}
		runes := []rune(args[0].s)
		slices.Reverse(runes)
		return ofText(string(runes)), nil
	}},
	{name: "words", params: "s", eval: func(args []value) (value, error) {
		parts := []value{}
		for _, word := range strings.Fields(args[0].s) {
			parts = append(parts, ofText(word))
		}
		return arrayOf(parts), nil
	}},
	{name: "initcap", params: "s", eval: func(args []value) (value, error) { return ofText(initcap(args[0].s)), nil }},
	{name: "toJSON", params: "x", eval: func(args []value) (value, error) { return ofText(args[0].json()), nil }},
	{name: "fromJSON", params: "s", eval: func(args []value) (value, error) {
		v, ok := parseRecord([]byte(`{"v":` + args[0].s + "}"))
		if !ok || len(v.in.names) != 1 {
			return value{}, errType
		}
		return v.member("v"), nil
	}},
	{name: "toBase64", params: "s", eval: func(args []value) (value, error) {
		return ofText(base64.StdEncoding.EncodeToString([]byte(args[0].s))), nil
	}},
	{name: "toHex", params: "s", eval: func(args []value) (value, error) {
		return ofText(hex.EncodeToString([]byte(args[0].s))), nil
	}},
	{name: "array", params: "xx", nulls: true, eval: func(args []value) (value, error) { return arrayOf(args), nil }},
	{name: "concat", params: "aa", eval: func(args []value) (value, error) {
		return arrayOf(slices.Concat(args[0].in.list, args[1].in.list)), nil
	}},
	{name: "uniq", params: "a", eval: func(args []value) (value, error) {
		kept := []value{}
		for _, v := range args[0].in.list {
			if !slices.ContainsFunc(kept, func(k value) bool { return compare(k, v) == 0 }) {
				kept = append(kept, v)
			}
		}
		return arrayOf(kept), nil
	}},
	{name: "sort", params: "a", eval: func(args []value) (value, error) {
		list := slices.Clone(args[0].in.list)
		slices.SortStableFunc(list, compare)
		return arrayOf(list), nil
	}},
	{name: "join", params: "as", eval: func(args []value) (value, error) {
		var texts []string
		for _, v := range args[0].in.list {
			switch {
			case v.kind == text:
				texts = append(texts, v.s)
			case !v.none():
				texts = append(texts, v.json())
			}
		}
		return ofText(strings.Join(texts, args[1].s)), nil
	}},
	{name: "get", params: "ai", eval: func(args []value) (value, error) {
		list, i := args[0].in.list, args[1].i
		if i < 0 {
			i += int64(len(list))
		}
		if i < 0 || i >= int64(len(list)) {
			return value{kind: null}, nil
		}
		return list[i], nil
	}},
	{name: "keys", params: "o", eval: func(args []value) (value, error) {
		names := []value{}
		for _, name := range args[0].order() {
			names = append(names, ofText(name))
		}
		return arrayOf(names), nil
	}},
	{name: "merge", params: "oo", eval: func(args []value) (value, error) {
		members := map[string]value{}
		var order []string
		for _, o := range args {
			for _, name := range o.order() {
				if _, known := members[name]; !known {
					order = append(order, name)
				}
				members[name] = o.member(name)
			}
		}
		for i, name := range order {
			order[i] = quote(name) + ":" + members[name].json()
		}
		return parse([]byte("{" + strings.Join(order, ",") + "}")), nil
	}},
}

func floats(f func(float64) float64) func(args []value) (value, error) {
	return func(args []value) (value, error) { return finite(f(args[0].float())) }
}

func initcap(s string) string {
	var b strings.Builder
	before := ' '
	for _, r := range s {
		if !unicode.IsSpace(before) {
			b.WriteRune(unicode.ToLower(r))
		} else {
			b.WriteRune(unicode.ToUpper(r))
		}
		before = r
	}
	return b.String()
}

// order returns the names of an object's members in the order of the text.
func (v value) order() []string {
	s := scanner{text: v.in.raw, at: 1}
	var names []string
	for c := s.next(); c != '}'; c = s.next() {
		if c == ',' {
			s.at++
			s.next()
		}
		if name := s.string(); !slices.Contains(names, name) {
			names = append(names, name)
		}
		s.next()
		s.at++ // the colon
		s.value(-maxDepth)
	}
	return names
}

func scalarNamed(name string) *scalar {
	for i := range scalars {
		if scalars[i].name == name {
			return &scalars[i]
		}
	}
	return nil
}

// call checks the kinds of the arguments and evaluates the function.
func (f *scalar) call(args []value) (value, error) {
	hasNull, err := checkArguments(f.params, args)
	switch {
	case err != nil:
		return value{}, err
	case hasNull && !f.nulls:
		return value{kind: null}, nil
	}
	return f.eval(args)
}

// called returns a call of a random function whose result is converted to text.
func (g *generator) called(depth int) *Expr {
	f := scalars[g.IntN(len(scalars))]
	var args []*Expr
	for _, kind := range []byte(f.params) {
		switch kind {
		case 'n':
			args = append(args, g.number(depth))
		case 's', 'l':
			args = append(args, g.text(depth))
		case 'i':
			args = append(args, lit(ofInt(g.Int64N(5)-2)))
		case 'a':
			args = append(args, op("array", g.anything(depth), g.anything(depth)))
		case 'o':
			args = append(args, op("fromJSON", lit(ofText(pick(g, `{"a":1,"b":[2.0]}`, `{"b":null, "c":"x"}`, "{}", "[ ]")))))
		default:
			args = append(args, g.anything(depth))
		}
	}
	e := op(f.name, args...)
	if g.chance(0.1) {
		e = op("try", e, g.textLiteral())
	}
	return op("string", e)
}

// roundTo rounds half away from zero to a power of ten: digits is negative.
func roundTo(v value, digits int64) (value, error) {
	unit := new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(-digits), nil))
	exact, _ := v.digits()
	units := new(big.Rat).Quo(exact, unit)
	rounded, _ := new(big.Rat).SetString(units.FloatString(0))
	rounded.Mul(rounded, unit)
	switch {
	case v.whole():
		return integers("+", rounded.Num(), new(big.Int))
	case v.kind == decimal:
		return ofDecimal(rounded, 0)
	}
	f, _ := rounded.Float64()
	return ofFloat(f), nil
}

// element returns an expression for a field of the current element in any, all, map and sum, or for the element itself
// if there are no steps.
func element(steps ...any) *Expr {
	e := field(append([]any{"#"}, steps...)...)
	e.Text = "#"
	if len(steps) > 0 {
		e.Text = "." + field(steps...).Text
	}
	return e
}

// accumulated is the result of reduce so far.
func accumulated() *Expr { return &Expr{Op: "field", Path: []Step{{Member: "#acc"}}, Text: "#acc"} }

// each applies a function of an array, the first of Args. The second is evaluated for each element.
func (e *Expr) each(r row) (value, error) {
	list, err := e.Args[0].eval(r)
	switch {
	case err != nil || list.none():
		return value{kind: null}, err
	case list.kind != array:
		return value{}, errType
	}
	result := ofBool(e.Op == "all")
	total, parts, kept := ofInt(0), []value{}, []value{}
	for i, at := range list.in.list {
		if e.Op == "reduce" && i == 0 {
			total = at
			continue
		}
		v, err := e.Args[1].eval(func(f *Expr) value {
			switch {
			case len(f.Path) > 0 && f.Path[0].Member == "#":
				return at.at(f.Path[1:])
			case len(f.Path) > 0 && f.Path[0].Member == "#acc":
				return total
			}
			return r(f)
		})
		logic := e.Op == "any" || e.Op == "all"
		switch {
		case err == nil && e.Op == "reduce":
			total = v
		case err == nil && e.Op == "filter" && !v.none() && v.kind != boolean:
			return value{}, errType
		case err == nil && e.Op == "filter" && v.isTrue():
			kept = append(kept, at)
		case err != nil:
			return value{}, err
		case logic && !v.none() && v.kind != boolean, e.Op == "sum" && !v.none() && !v.number():
			return value{}, errType
		case logic && v.none():
			result = value{kind: null}
		case logic && v.b == (e.Op == "any"):
			return v, nil
		case e.Op == "sum" && !v.none():
			if total, err = arithmetic("+", total, v); err != nil {
				return value{}, err
			}
		}
		parts = append(parts, v)
	}
	switch e.Op {
	case "filter":
		return arrayOf(kept), nil
	case "sortBy":
		return arrayOf(sortBy(list.in.list, parts)), nil
	case "reduce":
		if len(list.in.list) == 0 {
			return value{kind: null}, nil
		}
		return total, nil
	case "sum":
		return total, nil
	case "map":
		return arrayOf(parts), nil
	}
	return result, nil
}

// sortBy orders elements by their keys, and keeps the order of those with equal ones.
func sortBy(list, keys []value) (sorted []value) {
	places := make([]int, len(list))
	for i := range places {
		places[i] = i
	}
	slices.SortStableFunc(places, func(a, b int) int { return compare(keys[a], keys[b]) })
	for _, i := range places {
		sorted = append(sorted, list[i])
	}
	return sorted
}

func arrayOf(elements []value) value {
	parts := make([]string, len(elements))
	for i, v := range elements {
		parts[i] = v.json()
	}
	return parse([]byte("[" + strings.Join(parts, ",") + "]"))
}

// within evaluates "x in list".
func within(x, list value) (value, error) {
	if !list.none() && list.kind != array {
		return value{}, errType
	}
	for i := 0; !list.none() && i < len(list.in.list); i++ {
		if compare(list.in.list[i], x) == 0 {
			return ofBool(true), nil
		}
	}
	return ofBool(false), nil
}

// addArrays adds expressions over the given arrays to the leaves.
func (g *generator) addArrays(arrays ...*Expr) {
	around := g.leaf
	g.leaf.numbers = append([]*Expr{element(), element("x"), element("x")}, around.numbers...)
	g.leaf.texts = append([]*Expr{element("k"), element()}, around.texts...)
	g.leaf.all = append(append(g.leaf.numbers[:3:3], g.leaf.texts[:2]...), around.all...)
	for range 2 {
		list := arrays[g.IntN(len(arrays))]
		around.bools = append(around.bools, op(pick(g, "any", "all"), list, g.condition(1)),
			op("within", g.anything(0), list))
		around.numbers = append(around.numbers, op("sum", list, g.number(1)), op("len", list))
		around.texts = append(around.texts, op("string", op("map", list, g.anything(1))),
			op("string", op("filter", list, g.condition(1))), op("string", op("sortBy", list, g.anything(1))),
			op("string", op("reduce", list, op(pick(g, "+", "max", "??"), accumulated(), element()))))
	}
	g.leaf = around
}

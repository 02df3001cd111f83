package oracle

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// function evaluates an aggregate function a second time, simply.
type function struct {
	name    string
	numbers bool    // a row becomes a dead letter if a value is not a number
	only    kind    // likewise if it has another kind; missing = any
	nulls   bool    // rows without a value count too
	second  string  // member for the second argument in the list form: "by", "p", "k" or "separator"; "" = none
	params  []int64 // values of "k", or of "p" in thousandths, to try
	empty   string  // the result without values, as JSON; "" = null
	// fold returns the result over at least one value, a missing value if it does not exist.
	fold func(in input) value
}

// input has the values of a group.
type input struct {
	parts []part // by partition and pane
	all   []cell // of all parts
	param int64
	// decimals says that the argument is always a decimal, see inKeys.
	decimals bool
}

var functions = []function{
	{name: "count", empty: "0", fold: func(in input) value { return ofInt(int64(len(in.all))) }},
	{name: "sum", numbers: true, fold: func(in input) value { return sum(in.all, false) }},
	{name: "avg", numbers: true, fold: func(in input) value { return sum(in.all, true) }},
	{name: "min", fold: func(in input) value {
		return foremost(in.all, func(a, b cell) bool { return compare(a.v, b.v) < 0 })
	}},
	{name: "max", fold: func(in input) value {
		return foremost(in.all, func(a, b cell) bool { return compare(a.v, b.v) > 0 })
	}},
	{name: "stddev", numbers: true, fold: func(in input) value { return stddev(in.parts, len(in.all)) }},
	{name: "first", fold: func(in input) value { return inTime(in.all)[0].v }},
	{name: "last", fold: func(in input) value { return inTime(in.all)[len(in.all)-1].v }},
	{name: "min_by", second: "by", fold: func(in input) value {
		return foremost(inTime(in.all), func(a, b cell) bool { return compare(a.by, b.by) < 0 })
	}},
	{name: "max_by", second: "by", fold: func(in input) value {
		return foremost(inTime(in.all), func(a, b cell) bool { return compare(a.by, b.by) > 0 })
	}},
	{name: "count_distinct", empty: "0", fold: func(in input) value { return ofInt(int64(len(tally(in.all)))) }},
	{name: "approx_count_distinct", empty: "0", fold: func(in input) value { return ofInt(estimate(in.all)) }},
	{name: "percentile", numbers: true, second: "p", params: []int64{0, 50_000, 99_900, 100_000, 12_345, 1},
		fold: func(in input) value { return atRank(in.all, in.param) }},
	{name: "approx_percentile", numbers: true, second: "p", params: []int64{0, 50_000, 99_900, 100_000, 12_345, 1},
		fold: func(in input) value { return coarse(atRank(in.all, in.param).float()) }},
	{name: "top_k", second: "k", params: []int64{1, 2, 3, 1000}, empty: "[]", fold: func(in input) value {
		counts := tally(in.all)
		var texts []string
		for _, key := range byFrequency(counts)[:min(len(counts), int(in.param))] {
			text := key
			if in.decimals {
				at := slices.IndexFunc(in.all, func(c cell) bool { return c.v.key() == key })
				text = in.all[at].v.common().decimals().json()
			}
			texts = append(texts, fmt.Sprintf(`{"value":%s,"count":%d}`, text, counts[key]))
		}
		return list(texts)
	}},
	{name: "collect", empty: "[]", fold: func(in input) value {
		var texts []string
		for _, c := range inTime(in.all) {
			texts = append(texts, c.v.json())
		}
		return list(texts)
	}},
	{name: "first_value", nulls: true, fold: func(in input) value { return orNull(inTime(in.all)[0].v) }},
	{name: "last_value", nulls: true, fold: func(in input) value { return orNull(inTime(in.all)[len(in.all)-1].v) }},
	{name: "max_k", second: "k", params: []int64{1, 2, 10, 1000}, empty: "[]", fold: func(in input) value {
		return list(inOrder(in.all, func(a, b value) int { return compare(b, a) })[:min(len(in.all), int(in.param))])
	}},
	{name: "min_k", second: "k", params: []int64{1, 2, 10, 1000}, empty: "[]", fold: func(in input) value {
		return list(inOrder(in.all, compare)[:min(len(in.all), int(in.param))])
	}},
	{name: "collect_set", empty: "[]", fold: func(in input) value {
		return list(slices.Compact(inOrder(in.all, compare)))
	}},
	{name: "corr", numbers: true, second: "by", fold: func(in input) value { return correlation(in.parts) }},
	{name: "mode", fold: func(in input) value { return parse([]byte(byFrequency(tally(in.all))[0])) }},
	{name: "percentile_cont", numbers: true, second: "p", params: []int64{0, 50_000, 99_900, 100_000, 12_345, 1},
		fold: interpolated},
	{name: "string_agg", only: text, second: "separator", fold: func(in input) value { return separated(inTime(in.all)) }},
	{name: "bool_and", only: boolean, fold: combining(func(a, b value) value { return ofBool(a.b && b.b) })},
	{name: "bool_or", only: boolean, fold: combining(func(a, b value) value { return ofBool(a.b || b.b) })},
	{name: "bit_and", numbers: true, only: integer, fold: combining(func(a, b value) value { return ofInt(a.i & b.i) })},
	{name: "bit_or", numbers: true, only: integer, fold: combining(func(a, b value) value { return ofInt(a.i | b.i) })},
	{name: "bit_xor", numbers: true, only: integer, fold: combining(func(a, b value) value { return ofInt(a.i ^ b.i) })},
}

// refuses reports whether an argument makes its row a dead letter.
func (f *function) refuses(v value) bool {
	return !v.none() && (f.numbers && !v.number() || f.only != missing && v.common().kind != f.only)
}

func combining(combine func(a, b value) value) func(input) value {
	return func(in input) value {
		total := in.all[0].v.common()
		for _, c := range in.all[1:] {
			total = combine(total, c.v.common())
		}
		return total
	}
}

const separator = "; "

func separated(all []cell) value {
	var texts []string
	for _, c := range all {
		texts = append(texts, c.v.s)
	}
	return ofText(strings.Join(texts, separator))
}

func interpolated(in input) value {
	var sorted []float64
	for _, c := range in.all {
		sorted = append(sorted, c.v.common().float())
	}
	slices.Sort(sorted)
	position := int64(len(sorted)-1) * in.param
	low, high, share := sorted[position/100_000], sorted[(position+99_999)/100_000], float64(position%100_000)/100_000
	if math.IsInf(high-low, 0) {
		return ofFloat(float64(low*(1-share)) + float64(high*share))
	}
	return ofFloat(low + float64(share*(high-low)))
}

func orNull(v value) value {
	if v.none() {
		return value{kind: null}
	}
	return v
}

// inOrder returns the keys of all values, sorted.
func inOrder(all []cell, order func(a, b value) int) (keys []string) {
	values := make([]value, len(all))
	for i, c := range all {
		values[i] = c.v
	}
	slices.SortFunc(values, order)
	for _, v := range values {
		keys = append(keys, v.key())
	}
	return keys
}

func list(elements []string) value { return parse([]byte("[" + strings.Join(elements, ",") + "]")) }

func (a *Aggregate) function() *function {
	return &functions[slices.IndexFunc(functions, func(f function) bool { return f.name == a.Fn })]
}

// addAggregates adds calls of any functions to queries with groups. It has its own sequence of random numbers, so that
// the rest of a case does not depend on it.
func addAggregates(c *Case) {
	q := c.Query
	if len(q.Aggregates) == 0 {
		return
	}
	g := newGenerator(c.Seed, 9, q.leaves())
	for i := range g.IntN(5) {
		f := functions[g.IntN(len(functions))]
		a := Aggregate{Name: fmt.Sprint("more", i), Fn: f.name, Arg: g.leafFor(f.name)}
		switch f.second {
		case "", "separator":
		case "by":
			a.By = g.leafFor(f.name)
		default:
			a.Param = pick(g, f.params...)
		}
		q.Aggregates = append(q.Aggregates, a)
		if q.Select != nil {
			q.Select = append(q.Select, Member{a.Name, &Expr{Op: "field", Text: a.Name}})
		}
	}
}

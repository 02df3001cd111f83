package oracle

import (
	"cmp"
	"maps"
	"math"
	"math/big"
	"slices"
)

// cell is the input of one aggregate from one row.
type cell struct {
	v, by value
	t     int64
}

// fold computes aggregate i over the rows of a group, which are given by partition. It returns null and false if a
// result with floats is not finite.
func (a *Aggregate) fold(rows [][]entry, i int) (value, bool) {
	f := a.function()
	var parts []part // by partition and pane
	var all []cell
	for _, partition := range rows {
		for _, p := range panes(partition, func(p *part, e entry) {
			if !e.bys[i].none() && (f.nulls || !e.args[i].none()) { // JSON has no NaN and no infinities to exclude
				p.cells = append(p.cells, cell{e.args[i], e.bys[i], e.t})
			}
		}) {
			parts = append(parts, p)
			all = append(all, p.all()...)
		}
	}
	if len(all) == 0 && f.empty != "" {
		return parse([]byte(f.empty)), true
	}
	if len(all) == 0 {
		return value{kind: null}, true
	}
	if a.OfTable {
		slices.SortFunc(all, func(x, y cell) int { return compare(x.v, y.v) })
	}
	fold := f.fold
	if of := ofTables[a.Fn]; a.OfTable && of != nil {
		fold = func(in input) value { return of(in.all) }
	}
	if v := fold(input{parts, all, a.Param, a.Arg.isDecimal()}); v.kind != missing {
		if a.OfTable && slices.Contains(inKeysOfTables, a.Fn) && a.Fn != "collect" {
			v = v.common()
		}
		if a.Arg.isDecimal() && (slices.Contains(inKeys, a.Fn) || a.OfTable && slices.Contains(inKeysOfTables, a.Fn)) {
			v = v.decimals()
		}
		return v, true
	}
	return value{kind: null}, false
}

// These functions return values in the form of group keys. With an argument that is always a decimal, the numbers among
// them become decimals again.
var (
	inKeys         = []string{"percentile", "mode", "collect_set", "min_k", "max_k"}
	inKeysOfTables = []string{"min", "max", "min_by", "max_by", "collect"}
)

// isDecimal reports whether each number that an expression results in is a decimal.
func (e *Expr) isDecimal() bool {
	if e == nil {
		return false
	}
	switch e.Op {
	case "decimal":
		return true
	case "abs", "ceil", "floor", "round", "neg":
		return e.Args[0].isDecimal()
	case "+", "-", "*", "/", "%":
		return e.Args[0].isDecimal() || e.Args[1].isDecimal()
	case "min", "max", "??":
		return e.Args[0].isDecimal() && e.Args[1].isDecimal()
	case "?:":
		return e.Args[1].isDecimal() && e.Args[2].isDecimal()
	}
	return false
}

// decimals returns a number, or an array of numbers, as decimals.
func (v value) decimals() value {
	switch {
	case v.number():
		exact, scale := v.digits()
		v, err := ofDecimal(exact, scale)
		must(err)
		return v
	case v.kind == array:
		elements := slices.Clone(v.in.list)
		for i := range elements {
			elements[i] = elements[i].decimals()
		}
		return arrayOf(elements)
	}
	return v
}

// inTime returns the cells ordered by event time, and those with the same time by partition and offset.
func inTime(all []cell) []cell {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b cell) int { return cmp.Compare(a.t, b.t) })
	return all
}

// foremost returns the first of the cells that none precedes.
func foremost(all []cell, precedes func(a, b cell) bool) value {
	best := all[0]
	for _, c := range all {
		if precedes(c, best) {
			best = c
		}
	}
	return best.v
}

// tally returns how often each distinct value occurs, by its key.
func tally(all []cell) map[string]int {
	counts := map[string]int{}
	for _, c := range all {
		counts[c.v.key()]++
	}
	return counts
}

// byFrequency returns the keys of the distinct values, the most frequent first, and of equally frequent ones the
// smallest.
func byFrequency(counts map[string]int) []string {
	return slices.SortedFunc(maps.Keys(counts), func(x, y string) int {
		return cmp.Or(counts[y]-counts[x], compare(parse([]byte(x)), parse([]byte(y))))
	})
}

// atRank returns the percentile: the smallest value such that at least param of every 100 000 values are not above it.
func atRank(all []cell, param int64) value {
	all = slices.Clone(all)
	slices.SortFunc(all, func(x, y cell) int { return compare(x.v, y.v) })
	for i, c := range all {
		if int64(i+1)*100_000 >= param*int64(len(all)) {
			return c.v.common()
		}
	}
	panic("no rank")
}

// coarse rounds a number to 8 significant bits, halves away from zero.
func coarse(x float64) value {
	fraction, exponent := math.Frexp(x)
	return ofFloat(math.Ldexp(math.Round(fraction*256), exponent-8)).common()
}

// stddev is exact if all values are integers. Otherwise it adds the floats of each part one by one, and then combines
// all integers, as one part, with the other parts one by one.
func stddev(parts []part, n int) value {
	if n < 2 {
		return value{kind: null}
	}
	var integers []*big.Rat
	var moments [][3]float64 // number, mean, squared distances
	for _, p := range parts {
		for _, c := range p.all() {
			if c.v.whole() {
				integers = append(integers, c.v.exact())
			}
		}
		if m := p.moments(); m[0] > 0 {
			moments = append(moments, m)
		}
	}
	mean, squares := new(big.Rat), new(big.Rat)
	count := big.NewRat(max(1, int64(len(integers))), 1)
	for _, x := range integers {
		mean.Add(mean, x)
	}
	mean.Quo(mean, count)
	for _, x := range integers {
		d := new(big.Rat).Sub(x, mean)
		squares.Add(squares, d.Mul(d, d))
	}
	var variance float64
	if len(moments) == 0 {
		variance, _ = squares.Quo(squares, big.NewRat(int64(n-1), 1)).Float64()
	} else {
		if len(integers) > 0 {
			m, _ := mean.Float64()
			s, _ := squares.Float64()
			moments = slices.Insert(moments, 0, [3]float64{float64(len(integers)), m, s})
		}
		total := joinMoments(moments)
		variance = total[2] / float64(n-1)
	}
	v, err := finite(variance)
	if err != nil {
		return value{}
	}
	return ofFloat(math.Sqrt(v.f))
}

// moments returns the count, the mean and the sum of squared distances from the mean of the floats of a part.
func (p part) moments() [3]float64 {
	var list [][3]float64
	for _, j := range p.joined {
		if m := j.moments(); m[0] > 0 {
			list = append(list, m)
		}
	}
	m := joinMoments(list)
	for _, c := range p.cells {
		x := c.v.float()
		if !c.v.whole() {
			m[0]++
			d := x - m[1]
			m[1] += d / m[0]
			m[2] += float64(d * (x - m[1]))
		}
	}
	return m
}

func joinMoments(list [][3]float64) (total [3]float64) {
	for i, m := range list {
		if i == 0 {
			total = m
			continue
		}
		sum, d := total[0]+m[0], m[1]-total[1]
		total[1] += float64(d * float64(m[0]/sum))
		total[2] = total[2] + m[2] + float64(float64(d*d)*float64(float64(total[0]*m[0])/sum))
		total[0] = sum
	}
	return total
}

// sum adds all numbers exactly, and rounds the total once if there is a float among them.
func sum(all []cell, average bool) value {
	exact, scale, decimals, floats, negativeZeros := new(big.Rat), 0, false, false, 0
	for _, c := range all {
		if c.v.kind == float {
			floats = true
			exact.Add(exact, new(big.Rat).SetFloat64(c.v.f))
			if c.v.f == 0 && math.Signbit(c.v.f) {
				negativeZeros++
			}
			continue
		}
		r, behind := c.v.digits()
		exact.Add(exact, r)
		scale, decimals = max(scale, behind), decimals || c.v.kind == decimal
	}
	n := len(all)
	var v value
	var err error
	switch {
	case floats || average && !decimals:
		total, _ := exact.Float64()
		if negativeZeros == n {
			total = math.Copysign(0, -1)
		}
		if average {
			total /= float64(n)
		}
		v, err = finite(total)
	case average:
		v, err = quotient(exact, big.NewRat(int64(n), 1), scale)
	case decimals:
		v, err = ofDecimal(exact, scale)
	default:
		var fits bool
		if v, fits = ofWhole(exact.Num()); !fits {
			v, err = ofDecimal(exact, 0)
		}
	}
	if err != nil {
		return value{}
	}
	return v
}

// correlation adds the rows of each part one by one, and then combines the parts one by one.
func correlation(parts []part) value {
	var list []related
	for _, p := range parts {
		list = append(list, p.related())
	}
	r := relate(list)
	if r.squares[0] == 0 || r.squares[1] == 0 {
		return value{kind: null}
	}
	v, err := finite(r.products / math.Sqrt(r.squares[0]) / math.Sqrt(r.squares[1]))
	if err != nil || math.IsInf(r.squares[0]+r.squares[1], 0) {
		return value{}
	}
	return ofFloat(max(-1, min(1, v.f)))
}

// related has the number of rows, and the means of two values with the sums of their squared distances and of the
// products of their distances.
type related struct {
	n, products    float64
	means, squares [2]float64
}

func (p part) related() related {
	var list []related
	for _, j := range p.joined {
		list = append(list, j.related())
	}
	r := relate(list)
	for _, c := range p.cells {
		var before, after [2]float64
		r.n++
		for i, x := range [2]float64{c.v.float(), c.by.float()} {
			before[i] = x - r.means[i]
			r.means[i] += before[i] / r.n
			after[i] = x - r.means[i]
			r.squares[i] += float64(before[i] * after[i])
		}
		r.products += float64(before[0] * after[1])
	}
	return r
}

func relate(list []related) (total related) {
	for _, r := range list {
		if total.n == 0 || r.n == 0 {
			if total.n == 0 {
				total = r
			}
			continue
		}
		n := total.n + r.n
		var apart [2]float64
		for i := range apart {
			apart[i] = r.means[i] - total.means[i]
			total.means[i] += float64(apart[i] * float64(r.n/n))
			square := float64(apart[i] * apart[i])
			total.squares[i] = total.squares[i] + r.squares[i] + float64(square*float64(float64(total.n*r.n)/n))
		}
		product := float64(apart[0] * apart[1])
		total.products = total.products + r.products + float64(product*float64(float64(total.n*r.n)/n))
		total.n = n
	}
	return total
}

// ofTables has the functions whose results over a table differ from those over a stream: its rows have no order.
var ofTables = map[string]func(all []cell) value{
	"collect": func(all []cell) value { // not from the text of an array, in which a decimal would be read as a float
		var elements []value
		for _, c := range all {
			elements = append(elements, c.v.common())
		}
		return arrayOf(elements)
	},
	"string_agg":            separated,
	"approx_count_distinct": func(all []cell) value { return ofInt(int64(len(tally(all)))) },
	"stddev": func(all []cell) value {
		if len(all) < 2 {
			return value{kind: null}
		}
		pairs := int64(len(all)) * int64(len(all)-1)
		return root(new(big.Rat).Quo(spread(all, cell.first, cell.first), big.NewRat(pairs, 1)), 1)
	},
	"corr": func(all []cell) value {
		both := spread(all, cell.first, cell.second)
		square := spread(all, cell.first, cell.first)
		square.Mul(square, spread(all, cell.second, cell.second))
		if square.Sign() == 0 {
			return value{kind: null}
		}
		return root(square.Quo(new(big.Rat).Mul(both, both), square), both.Sign())
	},
}

func (c cell) first() *big.Rat  { return exactOrFloat(c.v) }
func (c cell) second() *big.Rat { return exactOrFloat(c.by) }

func exactOrFloat(v value) *big.Rat {
	if v.whole() {
		return v.exact()
	}
	return new(big.Rat).SetFloat64(v.float())
}

// spread returns n times the sum of the products of the distances of x and y from their means.
func spread(all []cell, x, y func(cell) *big.Rat) *big.Rat {
	n, sumX, sumY, products := big.NewRat(int64(len(all)), 1), new(big.Rat), new(big.Rat), new(big.Rat)
	for _, c := range all {
		sumX.Add(sumX, x(c))
		sumY.Add(sumY, y(c))
		products.Add(products, new(big.Rat).Mul(x(c), y(c)))
	}
	return products.Sub(products.Mul(products, n), sumX.Mul(sumX, sumY))
}

// root returns the root of a square, which is rounded before, with a sign.
func root(square *big.Rat, sign int) value {
	f, _ := square.Float64()
	if math.IsInf(f, 0) {
		return value{}
	}
	return ofFloat(float64(sign) * math.Sqrt(f))
}

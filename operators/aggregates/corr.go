package aggregates

import (
	"math"

	"leat/codecs"
)

var correlation = Function{
	Name: "corr", Second: &Second{Name: "by", Meaning: "what %s relates the value to"},
	Doc:     "Pearson's correlation of x and y, from -1 to 1; null where x or y is always the same",
	Numbers: true, rounds: true, Type: aFloat, words: correlations{}, ofTables: exactTotals{by: true},
}

// corr has the words
//
//	n, mean and squares of x, mean and squares of y, products
//
// where squares are the sum of the squared distances from the mean, and products that of the products of both
// distances. Numbers are converted to floats and added one by one in log order, as in stddev.go. Partials are merged in
// the order of the partitions. Products are rounded before they are added, so that no processor fuses the two.
type correlations struct{}

// related are the words of a correlation.
type related struct {
	x, y     moments
	products float64
	isNaN    bool // a value was not finite
}

func relatedOf(w []uint64) related {
	f, n := math.Float64frombits, float64(w[0])
	return related{moments{n, f(w[1]), f(w[2])}, moments{n, f(w[3]), f(w[4])}, f(w[5]), w[1] == notAMean}
}

func (r *related) put(w []uint64) {
	w[0] = uint64(r.x.n)
	for i, f := range [5]float64{r.x.mean, r.x.squares, r.y.mean, r.y.squares, r.products} {
		w[1+i] = math.Float64bits(f)
	}
	if r.isNaN {
		w[1] = notAMean
	}
}

func (r related) merge(o related) related {
	switch {
	case r.x.n == 0:
		return o
	case o.x.n == 0:
		return r
	}
	d := float64((o.x.mean - r.x.mean) * (o.y.mean - r.y.mean))
	return related{
		r.x.merge(o.x), r.y.merge(o.y),
		r.products + o.products + float64(d*float64(float64(r.x.n*o.x.n)/(r.x.n+o.x.n))), r.isNaN || o.isNaN,
	}
}

func (correlations) layout() (n int, places []int) { return 6, nil }

func (correlations) add(_ *Groups, w []uint64, in *operand) {
	r, x, y := relatedOf(w), in.v.AsFloat(), in.by.AsFloat()
	d := x - r.x.mean
	r.x.add(x)
	r.y.add(y)
	r.products += float64(d * (y - r.y.mean))
	r.isNaN = r.isNaN || !in.v.IsFinite() || !in.by.IsFinite()
	r.put(w)
}

func (correlations) join(_ *Groups, w []uint64, _ *Groups, other []uint64) {
	total := relatedOf(w).merge(relatedOf(other))
	total.put(w)
}

func (correlations) result(a *accumulator, parts []Partial) (codecs.Value, error) {
	var total related
	for _, part := range parts {
		total = total.merge(relatedOf(part.words(a)))
	}
	if total.x.n < 2 || total.x.squares == 0 || total.y.squares == 0 {
		return codecs.NullValue(), nil
	}
	if total.isNaN {
		return codecs.FloatValue(math.NaN()), nil
	}
	r := total.products / math.Sqrt(total.x.squares) / math.Sqrt(total.y.squares)
	if math.IsNaN(r) || math.IsInf(total.x.squares+total.y.squares, 0) {
		return codecs.NullValue(), a.overflow("float")
	}
	return codecs.FloatValue(max(-1, min(1, r))), nil
}

func (correlations) append(dst []byte, _ *Groups, w []uint64) []byte { return appendUint64s(dst, w) }

func (correlations) restore(r *reader, _ *Groups, w []uint64) {
	for i := range w {
		w[i] = r.Word()
	}
}

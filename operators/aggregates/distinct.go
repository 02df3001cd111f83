package aggregates

import "leat/codecs"

var countDistinct = Function{
	Name: "count_distinct", Doc: "the number of different values", InAnyOrder: true, Groups: true, Type: anInteger,
	bag: distincts{}, counted: &countedDistinct,
}

// countedDistinct is the number of different values of a table.
var countedDistinct = tallies{arranged: onlyCounted, of: func(_ *accumulator, r *reading) codecs.Value {
	return codecs.IntValue(int64(r.total.live()))
}}

var approxCountDistinct = Function{
	Name: "approx_count_distinct",
	Doc: "the number of different values by HyperLogLog: standard error 0.81 %, at most 16 KiB a group and " +
		"partition",
	AnyLength: true, InAnyOrder: true, Groups: true, Type: anInteger, bag: sketches{}, counted: &countedDistinct,
}

// sketches has the values in a sketch, see sketch.go.
type sketches struct{}

func (sketches) add(_ *accumulator, p *Groups, b *bag, in *operand) {
	p.scratch = codecs.AppendKey(p.scratch[:0], in.v)
	b.sketchOf().add(codecs.KeyHash(p.scratch))
}

func (b *bag) sketchOf() *sketch {
	if b.sketch == nil {
		b.sketch = newSketch()
	}
	return b.sketch
}

func (sketches) join(_ *accumulator, b, from *bag) {
	if from.sketch != nil {
		b.sketchOf().merge(from.sketch)
	}
}

func (sketches) result(a *accumulator, parts []Partial) codecs.Value {
	var room [32]*sketch
	all := room[:0]
	for _, part := range parts {
		if s := part.bag(a).sketch; s != nil {
			all = append(all, s)
		}
	}
	switch {
	case len(all) == 0:
		return codecs.IntValue(0)
	case len(all) == 1:
		return codecs.IntValue(all[0].estimate())
	case a.ranks == nil:
		a.ranks = new([registers]byte)
	}
	return codecs.IntValue(estimateOfAll(all, a.ranks))
}

func (sketches) append(dst []byte, b *bag) []byte {
	if b.sketch == nil {
		return append(dst, 0)
	}
	return b.sketch.append(dst)
}

func (sketches) restore(_ *accumulator, r *reader, b *bag) {
	b.sketch = &sketch{}
	r.sketch(b.sketch)
}

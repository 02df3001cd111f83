package scalar

import (
	"math"
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/sql/sqltype"
)

// The aggregates of the engine order values by codecs.Compare, skip nulls, and may return an equal value in another
// notation. Where that is not enough, they get a tuple: Bytes that sort by some keys, and that carry values unchanged.
//
// A tuple begins with the canonical key of Bytes that contain all sort keys. At most two values follow. Each has a byte
// for its Kind, the canonical key of its Num if the kind has one, and the canonical key of its Str.
// A sort key is 00 or FF for null. Otherwise it is the canonical key of the rank and 00, inverted if it is descending.
//
// Tuples are stored in the state of queries, so their format must not change.

// tupleOf returns the expression for a tuple. Unless it keeps nulls, it is null if a key or a value is.
func tupleOf(keys []SortKey, keepsNulls bool, values ...*Expr) *Expr {
	name, args := "tuple", make([]*Expr, len(keys))
	if keepsNulls {
		name = "tuple_with_nulls"
	}
	for i, k := range keys {
		name, args[i] = name+k.suffix(), Rank(k.Expr)
	}
	encode := func(_ *dataflow.Batch, list []codecs.Value) (codecs.Value, error) {
		var order []byte
		for i, k := range keys {
			order = k.append(order, list[i])
		}
		text := codecs.AppendKey(make([]byte, 0, 64), codecs.BytesValue(string(order)))
		for _, v := range list[len(keys):] {
			text = appendCarried(text, v)
		}
		return codecs.BytesValue(string(text)), nil
	}
	for _, v := range values {
		args = append(args, FromKey(v))
	}
	return newCall(function{name: name, eval: many(encode), nulls: keepsNulls, safe: true}, sqltype.Of(sqltype.Bytea),
		args...)
}

// ascendingKeys returns the sort keys for some expressions.
func ascendingKeys(list ...*Expr) (keys []SortKey) {
	for _, e := range list {
		keys = append(keys, SortKey{Expr: e})
	}
	return keys
}

// TupleParts returns the sort keys and the carried values of a tuple. ok is false for any other expression, and
// for nil.
func (e *Expr) TupleParts() (keys, values []*Expr, ok bool) {
	if e == nil || e.Op != OpCall || !strings.HasPrefix(e.Name, "tuple") {
		return nil, nil, false
	}
	n := strings.Count(e.Name, "_asc") + strings.Count(e.Name, "_desc")
	return e.Args[:n], e.Args[n:], true
}

func (k SortKey) suffix() string {
	text := "_asc"
	if k.Descending {
		text = "_desc"
	}
	if k.NullsFirst {
		text += "_nulls_first"
	}
	return text
}

func (k SortKey) append(dst []byte, rank codecs.Value) []byte {
	switch {
	case rank.IsNull() && k.NullsFirst:
		return append(dst, 0)
	case rank.IsNull():
		return append(dst, math.MaxUint8)
	}
	from := len(dst)
	dst = append(codecs.AppendKey(dst, rank), 0) // one key can be the beginning of another
	for i := from; k.Descending && i < len(dst); i++ {
		dst[i] = ^dst[i]
	}
	return dst
}

func carriesNum(k codecs.Kind) bool { return codecs.Bool <= k && k <= codecs.Float || k == codecs.Uint }

func appendCarried(dst []byte, v codecs.Value) []byte {
	v = v.WithoutDetail() // equal values must have equal tuples
	dst = append(dst, byte(max(v.Kind, codecs.Null)))
	if carriesNum(v.Kind) {
		dst = codecs.AppendKey(dst, codecs.IntValue(v.Int()))
	}
	return codecs.AppendKey(dst, codecs.BytesValue(v.Str))
}

// tuple is a decoded tuple.
type tuple struct {
	order  string
	values [2]codecs.Value
}

// readTuple decodes what tupleOf has written.
func readTuple(v codecs.Value) (t tuple) {
	rest := []byte(v.Str)
	t.order = cutKey(&rest).Str
	for i := 0; i < len(t.values) && len(rest) > 0; i++ {
		v := &t.values[i]
		v.Kind, rest = codecs.Kind(rest[0]), rest[1:]
		if carriesNum(v.Kind) {
			v.Num = cutKey(&rest).Num
		}
		v.Str = cutKey(&rest).Str
	}
	return t
}

// cutKey removes a valid canonical key from the beginning of some bytes, and returns its value.
func cutKey(src *[]byte) (v codecs.Value) {
	v, *src, _ = codecs.DecodeKey(*src)
	return v
}

// carriedBy returns the first value of a tuple.
func carriedBy(e *Expr, t sqltype.Type) *Expr {
	return standIn("value of", e, infallible(func(v codecs.Value) codecs.Value { return readTuple(v).values[0] }), t)
}

// overTuples returns an expression that combines the tuples of a group in their order, and is null if there are none.
// With DISTINCT, it takes one of those whose sort keys are equal.
func (g *aggregation) overTuples(name string, e *Expr, t sqltype.Type,
	combine func([]tuple) (codecs.Value, error)) *Expr {
	p, distinct := Part{Fn: "collect", Arg: e, Type: e.Type.ArrayOf(), Empty: codecs.ArrayValue("[]")}, g.Distinct
	if distinct {
		p.Fn, name = "collect_set", name+"_distinct"
	}
	eval := func(b *dataflow.Batch, args []codecs.Value) (codecs.Value, error) {
		const tupleBytes = 80                    // without its texts
		n := 1 + strings.Count(args[0].Str, ",") // base64 has no commas
		memory := len(args[0].Str) + n*tupleBytes
		if err := b.Reserve(memory); err != nil {
			return codecs.NullValue(), err
		}
		defer b.Release(memory)
		list := make([]tuple, 0, n)
		for _, cell := range args[0].Parts() {
			list = append(list, readTuple(p.Type.FromCell(cell)))
		}
		if len(list) == 0 {
			return codecs.NullValue(), nil
		}
		slices.SortStableFunc(list, func(x, y tuple) int { return strings.Compare(x.order, y.order) })
		if distinct {
			list = slices.CompactFunc(list, func(x, y tuple) bool { return x.order == y.order })
		}
		return combine(list)
	}
	return newCall(function{name: name, eval: many(eval)}, t, g.part(p))
}

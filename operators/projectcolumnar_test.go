package operators

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
)

// costlyColumn is a computed member that takes most of the work of a row, and fails for a bool.
type costlyColumn int

func (c costlyColumn) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	v := b.Columns.Cols[c].Value(row)
	if v.Kind == codecs.Bool {
		return v, errors.New("a bool")
	}
	return v, b.Spend(dataflow.MaxRowWork / 2)
}

// TestColumnarEncoder: a large batch gives the same rows, withdrawals and dead letters as each of its rows alone.
func TestColumnarEncoder(t *testing.T) {
	t.Parallel()
	nested := func(depth int) codecs.Value {
		return codecs.ArrayValue(strings.Repeat("[", depth) + strings.Repeat("]", depth))
	}
	usual := []codecs.Value{
		{}, codecs.IntValue(-3), codecs.IntValue(1700000000123), codecs.FloatValue(0.5), codecs.StringValue("ab"),
		codecs.StringValue("ä\n"), codecs.BytesValue("b"), codecs.IntValue(5).WithDetail(codecs.NanosDetail(7)),
		codecs.StringValue("c").WithDetail(codecs.Unset),
	}
	rare := []codecs.Value{
		codecs.BoolValue(true), codecs.ObjectValue(`{"a": 1}`), nested(MaxRowDepth - 1), nested(MaxRowDepth),
		codecs.StringValue(strings.Repeat("x", maxColumnarRowBytes)), codecs.StringValue(strings.Repeat("x", MaxRowBytes)),
	}
	p := NewProject([]Member{{"a", costlyColumn(0)}, {"b", dataflow.Column(1)}, {"c", costlyColumn(2)}}, 0)
	p.Withdraw([]bool{false, true, false})
	for seed := range testenv.Seeds(t, 100) {
		random := rand.New(rand.NewPCG(seed, 1))
		p.details = seed%2 == 0
		b := &dataflow.Batch{Source: -1, Rows: 5 * columnarRows, Final: true}
		b.Columns.Reset(b.Rows, 3)
		for row := range b.Rows {
			for c := range b.Columns.Cols {
				b.Columns.Cols[c].Set(row, usual[random.IntN(len(usual))])
			}
			b.UpsertOps = append(b.UpsertOps, []dataflow.UpsertOp{dataflow.Upsert, dataflow.Replace}[random.IntN(2)])
			if random.IntN(3) > 0 {
				b.Selected = append(b.Selected, int32(row))
			}
		}
		if n := len(newColumnarEncoder(p).encode(b, b.Selected)); n != columnarRows {
			t.Fatalf("seed %d: the encoder has taken %d of the usual rows", seed, n)
		}
		b.Columns.Cols[random.IntN(3)].Set(random.IntN(b.Rows), rare[random.IntN(len(rare))])
		b.UpsertOps[random.IntN(b.Rows)] = []dataflow.UpsertOp{dataflow.Upsert, dataflow.Withdraw, dataflow.OnlyTry}[seed%3]
		var together, alone projection
		together.begin(maxProjected)
		alone.begin(maxProjected)
		err := together.encode(p, b)
		for b.Selected = range slices.Chunk(b.Selected, 1) {
			err = errors.Join(err, alone.encode(p, b))
		}
		if err != nil || !bytes.Equal(together.text, alone.text) || !slices.Equal(together.ends, alone.ends) ||
			!slices.Equal(together.dead, alone.dead) {
			t.Fatalf("seed %d: the rows differ; error %v, dead letters %v and %v", seed, err, together.dead, alone.dead)
		}
	}
}

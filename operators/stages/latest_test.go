package stages

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
	"leat/operators"
	"leat/operators/internal/operatortest"
	"leat/operators/internal/statetest"
)

// lastColumn is an Emitter that lists the last column of each row, with a minus sign for a retraction.
type lastColumn struct {
	operatortest.Collector
	full bool
}

func (c *lastColumn) Emit(b *dataflow.Batch) error {
	if c.full {
		return dataflow.ErrFull
	}
	if err := c.Collector.Emit(b); err != nil {
		return err
	}
	for _, row := range b.Selected {
		v := b.Columns.Cols[len(b.Columns.Cols)-1].Value(int(row)).Int()
		if b.Retracted != nil && b.Retracted[row] {
			v = -v
		}
		c.Rows = append(c.Rows, fmt.Sprint(v))
	}
	return nil
}

// upsert is the row of a group.
type upsert struct {
	op         dataflow.UpsertOp
	key, value int64
}

func upserts(rows []upsert) *dataflow.Batch {
	b := &dataflow.Batch{Source: -1, Rows: len(rows)}
	b.Columns.Reset(len(rows), 2)
	for i, r := range rows {
		b.Columns.Cols[0].Set(i, codecs.IntValue(r.key))
		b.Columns.Cols[1].Set(i, codecs.IntValue(r.value))
		b.Selected, b.UpsertOps = append(b.Selected, int32(i)), append(b.UpsertOps, r.op)
	}
	return b
}

// notZero is the value of an upsert. It fails for 0.
type notZero struct{}

func (notZero) Eval(b *dataflow.Batch, row int) (v codecs.Value, err error) {
	if v = b.Columns.Cols[1].Value(row); v.Int() == 0 {
		err = errors.New("zero")
	}
	return v, err
}

// TestLatest: each batch is refused once, and the state may be evicted or restored before it comes again.
func TestLatest(t *testing.T) {
	t.Parallel()
	const put, withdraw = dataflow.Upsert, dataflow.Withdraw
	random := testenv.Rand(t)
	r := statetest.New(t, func() *Latest {
		return NewLatest(LatestConfig{Keys: []int{0}, Columns: []int{0, 2}, Computed: []operators.Computed{{Column: 2, Expr: notZero{}}}})
	})
	for _, c := range []struct {
		rows []upsert
		want string
		dead int
	}{
		{[]upsert{{put, 1, 10}, {put, 2, 20}}, "10 20", 0},
		{[]upsert{{put, 1, 10}, {dataflow.Replace, 2, 21}}, "-20 21", 0},
		{[]upsert{{dataflow.OnlyTry, 1, 11}, {withdraw, 3, 30}, {withdraw, 2, 99}}, "-21", 0},
		{[]upsert{{put, 1, 11}, {withdraw, 1, 11}, {put, 1, 12}, {put, 2, 22}}, "-10 11 -11 12 22", 0},
		{[]upsert{{put, 1, 0}, {withdraw, 2, 0}}, "-12 -22", 1},
	} {
		out, before := &lastColumn{full: true}, r.Bytes()
		if err := r.Op.Process(0, upserts(c.rows), out); !errors.Is(err, dataflow.ErrFull) || r.Bytes() != before {
			t.Fatalf("%v was refused: error %v, %d bytes of state after %d", c.rows, err, r.Bytes(), before)
		}
		r.Disturb(random)
		out.full = false
		if err := r.Op.Process(0, upserts(c.rows), out); err != nil || strings.Join(out.Rows, " ") != c.want || len(out.Reasons) != c.dead {
			t.Fatalf("%v: rows %v and dead letters %q, want %s; error %v", c.rows, out.Rows, out.Reasons, c.want, err)
		}
	}
	if r.Bytes() != 0 {
		t.Errorf("%d bytes of state without rows", r.Bytes())
	}
}

package operators

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/crew"
	"leat/operators/internal/operatortest"
)

// padded is the third column repeated as often as the fourth says. It fails for a negative number.
type padded struct{}

func (padded) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	n := int(b.Columns.Cols[3].Value(row).Int())
	if err := b.Spend(dataflow.MaxRowWork / 2); n < 0 || err != nil {
		return codecs.Value{}, errors.New("no padding")
	}
	return codecs.StringValue(strings.Repeat(b.Columns.Cols[2].Value(row).Str, n)), nil
}

// transcript is an Emitter that describes all that it gets.
type transcript struct {
	operatortest.Collector
	lines []string
}

func (t *transcript) Emit(b *dataflow.Batch) error {
	if t.Room > 0 && b.Rows > t.Room {
		return dataflow.ErrFull
	}
	for _, row := range b.Selected {
		t.lines = append(t.lines, fmt.Sprintf("%.80s %d %x", b.Values[row], len(b.Values[row]), b.Keys[row]))
	}
	t.lines = append(t.lines, fmt.Sprint(b.Source, b.Rows, b.Times))
	return nil
}

func (t *transcript) Dead(_ *dataflow.Batch, row int, reason string) {
	t.lines = append(t.lines, fmt.Sprint(row, reason))
}

// groupedBatch has the columns start, key, text and padding.
func groupedBatch(r *rand.Rand, table bool, long int) *dataflow.Batch {
	b := &dataflow.Batch{Source: -1, Rows: r.IntN(80), Final: r.IntN(4) == 0}
	b.Columns.Reset(b.Rows, 4)
	for row := range b.Rows {
		padding := r.IntN(4) - 1
		if row < long {
			padding = MaxRowBytes * 7 / 8
		}
		for c, v := range []codecs.Value{codecs.IntValue(r.Int64N(2)), codecs.IntValue(r.Int64N(20)),
			codecs.StringValue("x"), codecs.IntValue(int64(padding))} {
			b.Columns.Cols[c].Set(row, v)
		}
		if r.IntN(8) > 0 {
			b.Selected = append(b.Selected, int32(row))
		}
		if table {
			b.Retracted = append(b.Retracted, r.IntN(3) == 0)
		} else {
			b.UpsertOps = append(b.UpsertOps, dataflow.UpsertOp(r.IntN(4)))
		}
	}
	return b
}

func TestProjectGivesTheSameRowsForAnyNumberOfWorkers(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"final rows", "changes", "table"} {
		var want []string
		for _, workers := range []int{1, 2, 7} {
			p := NewProject([]Member{{"k", dataflow.Column(1)}, {"text", padded{}}}, 0)
			p.KeyBy(0, 1)
			p.Withdraw([]bool{true, false})
			switch kind {
			case "final rows":
				p.Stamp(Stamping{End: 0})
			case "changes":
				p.OnlyChanged(&RowHashes{})
				p.KeepHashes()
			default:
				p.WithdrawFirst()
			}
			if workers > 1 {
				p.Divide(crew.New(crew.Config{Size: workers}))
			}
			r, out := rand.New(rand.NewPCG(1, 2)), &transcript{}
			for i := range 60 {
				b := groupedBatch(r, kind == "table", map[int]int{20: 3, 40: 20}[i])
				out.Room = r.IntN(2) * 20
				err := p.Process(0, b, out)
				out.lines = append(out.lines, fmt.Sprint(err, b.UpsertOps))
			}
			if workers == 1 {
				want = out.lines
			} else if !slices.Equal(out.lines, want) {
				t.Errorf("%s: %d workers give other results than one", kind, workers)
			}
		}
	}
}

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
	"leat/operators/internal/operatortest"
)

// windowRow is a row of a group in a window. A text of "" cannot be computed.
type windowRow struct {
	start, group int64
	text         string
	op           dataflow.UpsertOp
}

type nonEmpty struct{}

func (nonEmpty) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	if v := b.Columns.Cols[2].Value(row); v.Str != "" {
		return v, nil
	}
	return codecs.Value{}, errors.New("no text")
}

// writtenRows is an Emitter that keeps the texts of the rows.
type writtenRows struct {
	operatortest.Collector
	full  bool
	texts []string
}

func (w *writtenRows) Emit(b *dataflow.Batch) error {
	if w.full {
		return dataflow.ErrFull
	}
	for _, row := range b.Selected {
		w.texts = append(w.texts, string(b.Values[row]))
	}
	return nil
}

func (*writtenRows) Dead(*dataflow.Batch, int, string) {}

func projectOfWindows(h *RowHashes) *Project {
	p := NewProject([]Member{{"start", dataflow.Column(0)}, {"group", dataflow.Column(1)}, {"text", nonEmpty{}}}, 0)
	p.KeyBy(0, 1)
	p.Withdraw([]bool{true, true, false})
	p.OnlyChanged(h)
	p.KeepHashes()
	return p
}

// offer passes rows to p, first without room for them, and returns the rows that it writes.
func offer(t *testing.T, p *Project, final bool, rows ...windowRow) []string {
	t.Helper()
	out := &writtenRows{}
	for _, out.full = range []bool{true, false} {
		b := &dataflow.Batch{Source: -1, Rows: len(rows), Final: final}
		b.Columns.Reset(b.Rows, 3)
		for i, r := range rows {
			b.Columns.Cols[0].Set(i, codecs.IntValue(r.start))
			b.Columns.Cols[1].Set(i, codecs.IntValue(r.group))
			b.Columns.Cols[2].Set(i, codecs.StringValue(r.text))
			b.Selected, b.UpsertOps = append(b.Selected, int32(i)), append(b.UpsertOps, r.op)
		}
		if err := p.Process(0, b, out); errors.Is(err, dataflow.ErrFull) != out.full {
			t.Fatal(err)
		}
	}
	return out.texts
}

// lastRowsModel is what lastRows does within one job.
type lastRowsModel struct {
	texts  map[[2]int64]string // by start and group
	starts map[int64]int64     // by group: of the row that was written last, until that is final
}

func (m *lastRowsModel) write(r windowRow, final bool) []string {
	key, withdrawn := [2]int64{r.start, r.group}, r.op == dataflow.Withdraw
	last, open := m.starts[r.group]
	written := withdrawn || m.texts[key] != r.text || !open || last < r.start
	m.texts[key] = r.text
	if written {
		m.starts[r.group] = r.start
	}
	if final || withdrawn {
		delete(m.texts, key)
		if written || last == r.start {
			delete(m.starts, r.group)
		}
	}
	head := fmt.Sprintf(`{"start":%d,"group":%d,"text":`, r.start, r.group)
	switch {
	case withdrawn:
		return []string{head + `null,"withdrawn":true}`}
	case written:
		return []string{fmt.Sprintf("%s%q}", head, r.text)}
	}
	return nil
}

// TestLastRows: the same rows are written whether or not the hashes are saved, and from when. None is saved too early,
// and none is left once all rows are final.
func TestLastRows(t *testing.T) {
	t.Parallel()
	const batches, starts, groups = 300, 3, 4
	for _, savedFrom := range []int{0, batches / 2, batches} {
		batch, r := 0, rand.New(rand.NewPCG(1, 2))
		p := projectOfWindows(&RowHashes{Unsaved: func() bool { return batch < savedFrom }})
		model := lastRowsModel{map[[2]int64]string{}, map[int64]int64{}}
		for ; batch < batches; batch++ {
			var rows []windowRow
			var want []string
			final := r.IntN(8) == 0
			for range r.IntN(6) {
				row := windowRow{r.Int64N(starts) - 1, r.Int64N(groups), strings.Repeat("x", 1+r.IntN(5)/4), dataflow.Upsert}
				if r.IntN(10) == 0 {
					row.op = dataflow.Withdraw
				}
				rows, want = append(rows, row), append(want, model.write(row, final)...)
			}
			if got := offer(t, p, final, rows...); !slices.Equal(got, want) {
				t.Fatalf("saved from %d: batch %d has %s, want %s", savedFrom, batch, got, want)
			}
			if batch < savedFrom && p.last.saved.Len() > 0 {
				t.Fatalf("batch %d has saved hashes", batch)
			}
		}
		for i := range int64(starts * groups) {
			offer(t, p, true, windowRow{start: i/groups - 1, group: i % groups, text: "x"[:i%2]})
		}
		if n := p.last.saved.Len(); n > 0 {
			t.Errorf("saved from %d: %d hashes are left", savedFrom, n)
		}
	}
}

// TestLastRowsOfANewJob: all open windows are emitted again, and none is written because of their order alone. The
// final rows still leave the newest window last.
func TestLastRowsOfANewJob(t *testing.T) {
	t.Parallel()
	h := &RowHashes{Job: 1}
	p, older, newer := projectOfWindows(h), windowRow{start: 1, text: "x"}, windowRow{start: 2, text: "y"}
	offer(t, p, false, newer, older)
	h.Job++
	if got := offer(t, p, false, older, newer); got != nil {
		t.Errorf("the new job writes %s", got)
	}
	if got := offer(t, p, true, older, newer); len(got) != 1 || !strings.Contains(got[0], `"y"`) {
		t.Errorf("the final rows are %s", got)
	}
}

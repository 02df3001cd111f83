package dataflow

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow/crew"
	"leat/dataflow/keyed"
)

// byValue is a Receiver that routes each record by its value, and stores the values that each owner receives. It
// rejects values that begin with "dead" or "late".
type byValue struct{ owned [][]string }

func (v *byValue) Divide(w Workers) int {
	v.owned = make([][]string, w.Len())
	return w.Len()
}

func (v *byValue) Process(input int, b *Batch, out Emitter) error {
	return ProcessAlone(v, input, b, &Routes{}, out)
}

func (v *byValue) Route(_ int, b *Batch, r *Routes, _ Emitter) error {
	for _, row := range b.Selected {
		r.Add(row, append(r.Keys(), b.Values[row]...))
	}
	return nil
}

func (v *byValue) Receive(owner, _ int, b *Batch, r *Routes, out Emitter) error {
	for _, row := range b.Selected {
		switch key := string(r.Key(row)); key[:4] {
		case "dead":
			out.Dead(b, int(row), key)
		case "late":
			out.Late(b, int(row), 0, 1)
		case "fail":
			keyed.Fail(errors.New("the disk has failed"))
		default:
			v.owned[owner] = append(v.owned[owner], key)
			out.Used(1)
		}
	}
	return nil
}

// passing is a Stateless operator that counts its batches.
type passing struct{ batches int }

func (*passing) Stateless() {}

func (p *passing) Process(_ int, b *Batch, out Emitter) error {
	p.batches++
	return out.Emit(b)
}

func keyedBatch(rows int) *Batch {
	b := &Batch{Rows: rows}
	for row := range rows {
		b.Values = append(b.Values, fmt.Append(nil, []string{"used", "dead", "used", "late"}[row%4], row))
		b.Selected = append(b.Selected, int32(row))
	}
	return b
}

func receiving() (*Graph, *passing, *byValue) {
	g, first, last := NewGraph(Input{Partitions: 1}), &passing{}, &byValue{}
	g.Add("keep", "", last, g.Add("pass", "", first, 0))
	return g, first, last
}

// TestExchange: each key reaches its owner, and the sink gets the sums and the rejected rows in their order. A front
// does the stateless part on its copy, and leaves the graph alone until Finish.
func TestExchange(t *testing.T) {
	t.Parallel()
	const rows, owners = 200, 7
	want := []string{"filtered 0", "used 100", "unnested 0", "waiting 0", "late windows 0"}
	for row := 1; row < rows; row += 4 {
		want = append(want, fmt.Sprintf("dead %d keep dead%d", row, row), fmt.Sprint("late ", row+2))
	}
	for _, ahead := range []bool{false, true} {
		g, first, last := receiving()
		workers := crew.New(crew.Config{Size: owners})
		g.Divide(workers, NewLocalExchange(workers))
		var sink record
		process := func() error { return g.Process(keyedBatch(rows), &sink) }
		if ahead {
			copied, _, _ := receiving()
			front := g.NewFront(copied)
			if err := front.Prepare(keyedBatch(rows), &sink); err != nil || len(slices.Concat(last.owned...)) > 0 {
				t.Fatalf("Prepare: %v, and the owners have %q", err, last.owned)
			}
			process = func() error { return front.Finish(&sink) }
		}
		if err := process(); err != nil || !slices.Equal(sink.lines, want) || (first.batches == 0) != ahead {
			t.Errorf("ahead %t: %v, %d batches before the exchange, %q", ahead, err, first.batches, sink.lines)
		}
		for owner, keys := range last.owned {
			strange := func(key string) bool { return OwnerOf(codecs.KeyHash([]byte(key)), owners) != owner }
			if len(keys) == 0 || slices.ContainsFunc(keys, strange) {
				t.Errorf("ahead %t: owner %d has %q", ahead, owner, keys)
			}
		}
	}
}

// TestFrontStopsAtAFork: the branches may change the columns of a batch, so they get it one after the other.
func TestFrontStopsAtAFork(t *testing.T) {
	t.Parallel()
	build := func() (*Graph, []*passing) {
		g, ops := NewGraph(Input{Partitions: 1}), []*passing{{}, {}, {}}
		first := g.Add("first", "", ops[0], 0)
		g.Add("left", "", ops[1], first)
		g.Add("right", "", ops[2], first)
		return g, ops
	}
	g, own := build()
	copied, ofCopy := build()
	var sink record
	front := g.NewFront(copied)
	if err := front.Prepare(keyedBatch(2), &sink); err != nil {
		t.Fatal(err)
	}
	if err := front.Finish(&sink); err != nil {
		t.Fatal(err)
	}
	var got []int
	for _, op := range slices.Concat(ofCopy, own) {
		got = append(got, op.batches)
	}
	if !slices.Equal(got, []int{1, 0, 0, 0, 1, 1}) || len(sink.lines) != 2 {
		t.Errorf("batches of the copy and the graph: %v, output %q", got, sink.lines)
	}
}

// TestPartsOfTheState: all entries arrive, those of a part in their order, in chunks of a limited size.
func TestPartsOfTheState(t *testing.T) {
	t.Parallel()
	const parts, entries, chunkBytes = 3, 5000, 20 << 10
	w := StateWriter{ChunkBytes: chunkBytes}
	w.Parts(crew.New(crew.Config{Size: 2}), parts, 0, func(part int, w *StateWriter) {
		for i := range entries {
			w.Put(byte(part), fmt.Append(nil, i), nil)
		}
	})
	var next [parts]int
	size := 0
	for _, chunk := range w.Chunks {
		size += len(chunk.Bytes)
		if len(chunk.Bytes) > chunkBytes+partChunkBytes+20 {
			t.Errorf("a chunk has %d bytes", len(chunk.Bytes))
		}
		records := chunk.Records(0, 0)
		for r, ok := records.Next(); ok; r, ok = records.Next() {
			e, _, err := DecodeState(r.Key, r.Value)
			if err != nil || string(e.Key) != fmt.Sprint(next[e.Group]) {
				t.Fatalf("%+v after %v: %v", e, next, err)
			}
			next[e.Group]++
		}
	}
	if next != [parts]int{entries, entries, entries} || w.Bytes() != int64(size) {
		t.Errorf("%v entries, %d of %d bytes counted", next, w.Bytes(), size)
	}
}

// TestNoDeliveryAfterAFailure: other partitions still send batches, but the state that they would use is half changed.
func TestNoDeliveryAfterAFailure(t *testing.T) {
	t.Parallel()
	g, _, last := receiving()
	workers := crew.New(crew.Config{Size: 2})
	g.Divide(workers, NewLocalExchange(workers))
	failing := keyedBatch(1)
	failing.Values[0] = []byte("fail")
	first, second := g.Process(failing, &record{}), g.Process(keyedBatch(8), &record{})
	if first == nil || !errors.Is(second, ErrInterrupted) || len(slices.Concat(last.owned...)) > 0 {
		t.Errorf("the errors are %v and %v, and the owners have %q", first, second, last.owned)
	}
}

package joins

import (
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"testing"

	"leat/dataflow"
	"leat/log"
)

// TestJoinStateGolden holds the state log of a join to the layout in state.go: a snapshot
// of all, then one of what has changed, and what is made of both.
func TestJoinStateGolden(t *testing.T) {
	t.Parallel()
	full := [2]bool{true, true}
	run := newJoinRun(t, Interval(10, 10, full, false), full, false)
	run.feed(0, dataflow.MinTime, givenRow{100, 0, 1}, givenRow{105, 1, -1}, givenRow{140, 2, 2})
	run.feed(3, dataflow.MinTime, givenRow{108, 7, 1}, givenRow{109, 8, 1}, givenRow{-5, 9, 300})
	var got strings.Builder
	put := func(title string, w *dataflow.StateWriter) {
		fmt.Fprintf(&got, "# %s\n", title)
		for _, block := range w.Chunks {
			cursor := block.Records(0, 0)
			for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
				fmt.Fprintf(&got, "%s = %s\n", hex.EncodeToString(r.Key), hex.EncodeToString(r.Value))
			}
		}
	}
	first, second := &dataflow.StateWriter{Full: true, ChunkBytes: 1 << 20}, &dataflow.StateWriter{ChunkBytes: 1 << 20}
	run.advance(90)
	first.Snapshot(run.j)
	put("all, at watermark 90", first)
	run.room = 1
	if done, err := run.j.OnWatermark(130, run); done || err != nil {
		t.Fatalf("%v, %v", done, err)
	}
	run.feed(1, dataflow.MinTime, givenRow{150, 0, 2})
	run.j.Snapshot(second)
	put("what has changed, amid watermark 130", second)
	const path = "testdata/joinstate.golden"
	if os.Getenv("LEAT_UPDATE") != "" {
		if err := os.WriteFile(path, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != string(want) {
		t.Errorf("the state is\n%s\nwant\n%s", &got, want)
	}
	restored := newJoinRun(t, Interval(10, 10, full, false), full, false)
	restoreAll(t, restored.j, append(first.Chunks, second.Chunks...))
	run.room, run.rows = 0, nil
	run.advance(dataflow.MaxTime)
	restored.advance(dataflow.MaxTime)
	if a, b := strings.Join(run.rows, "\n"), strings.Join(restored.rows, "\n"); a != b || len(run.rows) != 4 {
		t.Errorf("restored, the rest is\n%s\nand not\n%s", b, a)
	}
}

// TestSnapshotBehindFullChunk: a row that matches nothing begins no chunk, so those before it are in the state log.
func TestSnapshotBehindFullChunk(t *testing.T) {
	t.Parallel()
	run := newJoinRun(t, Windows(nil, 10_000), [2]bool{}, false)
	for i := range chunkRows {
		run.feed(0, 0, givenRow{1, log.Offset(i), int64(i)})
	}
	run.feed(0, 0, givenRow{1, chunkRows, -1})
	state := &dataflow.StateWriter{ChunkBytes: 1 << 20}
	run.j.Snapshot(state)
	restored := newJoinRun(t, Windows(nil, 10_000), [2]bool{}, false)
	restoreAll(t, restored.j, state.Chunks)
	restored.feed(2, 0, givenRow{1, 0, 0}, givenRow{1, 1, chunkRows - 1})
	restored.advance(dataflow.MaxTime)
	if len(restored.rows) != 2 {
		t.Errorf("%d joined rows, want 2", len(restored.rows))
	}
}

package engine

import (
	"testing"

	"leat/dataflow"
	"leat/queries/stored/checkpoint"
)

func TestFirstReaderIsNoticedOnce(t *testing.T) {
	t.Parallel()
	first := make(chan struct{})
	r := downstream{first: first}
	if r.notice() || r.useCheckpoints() {
		t.Error("there is no reader yet")
	}
	close(first)
	if !r.notice() || r.notice() || !r.useCheckpoints() {
		t.Errorf("after the first reader: %+v", r)
	}
}

func TestWhoNeedsTheWatermark(t *testing.T) {
	t.Parallel()
	for r, needs := range map[downstream]bool{
		{}: false, {exist: true}: true, {exist: true, changes: true}: false, {topic: true}: true, {topic: true, changes: true}: true,
	} {
		first, at10 := &checkpoint.Checkpoint{}, &checkpoint.Checkpoint{Advanced: new(int64(10))}
		if r.lackWatermark(10, first) != needs || r.lackWatermark(11, at10) != needs {
			t.Errorf("%+v: a commit is due for a new watermark: %v", r, !needs)
		}
		if r.lackWatermark(dataflow.MinTime, first) || r.lackWatermark(10, at10) {
			t.Errorf("%+v: a commit is due without a new watermark", r)
		}
	}
}

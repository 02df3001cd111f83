package eventtime

import (
	"testing"

	"leat/dataflow"
	"leat/queries/stored/checkpoint"
)

func TestFirstReaderIsNoticedOnce(t *testing.T) {
	t.Parallel()
	first := make(chan struct{})
	r := Downstream{First: first}
	if r.notice() || r.UseCheckpoints() {
		t.Error("there is no reader yet")
	}
	close(first)
	if !r.notice() || r.notice() || !r.UseCheckpoints() {
		t.Errorf("after the first reader: %+v", r)
	}
}

func TestWhoNeedsTheWatermark(t *testing.T) {
	t.Parallel()
	for r, needs := range map[Downstream]bool{
		{}: false, {Exist: true}: true, {Exist: true, Changes: true}: false, {Topic: true}: true, {Topic: true, Changes: true}: true,
	} {
		first, at10 := &checkpoint.Checkpoint{}, &checkpoint.Checkpoint{Advanced: new(int64(10))}
		if r.LackWatermark(10, first) != needs || r.LackWatermark(11, at10) != needs {
			t.Errorf("%+v: a commit is due for a new watermark: %v", r, !needs)
		}
		if r.LackWatermark(dataflow.MinTime, first) || r.LackWatermark(10, at10) {
			t.Errorf("%+v: a commit is due without a new watermark", r)
		}
	}
}

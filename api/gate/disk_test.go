package gate

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
)

type fakeHealth struct {
	reason  atomic.Pointer[bus.Reason]
	changed chan struct{}
}

func (h *fakeHealth) Lone() bool                      { return false }
func (h *fakeHealth) Serving(uint64) bus.Serving      { return bus.Serving{Reason: *h.reason.Load()} }
func (h *fakeHealth) ServingChanged() <-chan struct{} { return h.changed }

func TestOnDiskHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		health := &fakeHealth{changed: make(chan struct{})}
		health.reason.Store(new(bus.Reason))
		g := &Gate{Health: health}
		var releases atomic.Int32
		go g.OnDiskHang(t.Context(), 2*time.Second, func(error) { releases.Add(1) })
		for i, step := range []struct {
			reason   bus.Reason
			lasts    time.Duration
			releases int32
		}{
			{bus.CutOff, time.Minute, 0}, {bus.DiskHangs, time.Second, 0}, {"", time.Minute, 0},
			{bus.DiskHangs, time.Minute, 1}, {bus.DiskHangs, time.Minute, 1},
			{bus.CatchingUp, time.Second, 1}, {bus.DiskHangs, time.Minute, 2},
		} {
			health.reason.Store(&step.reason)
			health.changed <- struct{}{}
			time.Sleep(step.lasts)
			if err := g.CheckDisk(); releases.Load() != step.releases || (err != nil) != (step.reason == bus.DiskHangs) {
				t.Fatalf("step %d: %d releases, and the error %v", i, releases.Load(), err)
			}
		}
	})
}

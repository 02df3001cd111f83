package transport

import (
	"context"
	"testing"
	"time"

	"leat/api/gate"
	"leat/internal/testenv"
)

// TestMeterWaitsUntilTheDeadline: a sample that got no memory is incomplete, so its request must not continue.
func TestMeterWaitsUntilTheDeadline(t *testing.T) {
	t.Parallel()
	testenv.VirtualTime(t, func(t *testing.T) {
		const size = 1 << 20
		for _, timeout := range []time.Duration{5 * time.Second, 10 * time.Minute} {
			r := &Request{server: &Server{base: t.Context(), limits: Limits{MemoryTimeout: time.Minute}}}
			r.memory.Budget = gate.NewBudget(size)
			holder, overdrawn := &gate.Account{Budget: r.memory.Budget}, &gate.Account{Budget: r.memory.Budget}
			holder.Set(size)
			if err := overdrawn.Wait(t.Context(), size/2); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			if err := r.Meter(ctx, 1).Reserve(size / 2); err == nil || ctx.Err() == nil {
				t.Errorf("with a timeout of %s, Reserve returns %v while the context has the error %v", timeout, err, ctx.Err())
			}
			cancel()
			holder.Set(0)
			overdrawn.Set(0)
		}
	})
}

package definitions

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
)

// laggingSources never catch up.
type laggingSources struct{ Sources }

func (laggingSources) Await(ctx context.Context, _ string, _ []bus.Topic) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestRequestLimitsTheWaitForSources(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for wait, want := range map[time.Duration]time.Duration{0: 0, time.Second: time.Second, time.Hour: longSourceWait} {
			r := &run{
				Request: Request{Wait: wait}, config: &Config{Sources: laggingSources{}},
				sources: []*usedSource{{name: "pg", lag: context.DeadlineExceeded}},
			}
			began := time.Now()
			if advanced := r.awaitLateSources(t.Context()); advanced || time.Since(began) != want {
				t.Errorf("a wait of %v returns %t after %v, want %v", wait, advanced, time.Since(began), want)
			}
		}
	})
}

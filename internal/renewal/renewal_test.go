package renewal

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var errDown = errors.New("the issuer is down")

// issuer numbers its credentials, which last 100 seconds.
type issuer struct {
	delay  atomic.Int64 // a time.Duration
	down   atomic.Bool
	issued int
}

func (i *issuer) fetch(context.Context) (Lease[int], error) {
	time.Sleep(time.Duration(i.delay.Load()))
	if i.down.Load() {
		return Lease[int]{}, errDown
	}
	i.issued++
	return Until(i.issued, time.Now().Add(100*time.Second)), nil
}

func TestCache(t *testing.T) {
	const second = time.Second
	synctest.Test(t, func(t *testing.T) {
		var from issuer
		c := New(from.fetch)
		for _, step := range []struct {
			name         string
			after, delay time.Duration
			down, refuse bool
			want         int
			err          error
			waits        time.Duration
		}{
			{name: "a slow issuer outlasts the caller", delay: 10 * second, err: ErrPending, waits: 7 * second},
			{name: "the next caller gets its answer", want: 1, waits: 3 * second},
			{name: "not due", after: 79 * second, want: 1},
			{name: "a failed renewal", after: 2 * second, down: true, want: 1},
			{name: "the pause after it", want: 1},
			{name: "a slow renewal", after: Pause, delay: 5 * second, want: 1, waits: grace},
			{name: "only the first callers wait for it", want: 1},
			{name: "its result", after: 5 * second, want: 2},
			{name: "a refusal while the issuer is down", after: Pause, down: true, refuse: true, want: 2},
			{name: "the replacement", after: Pause, want: 3},
			{name: "expired", after: 100 * second, down: true, err: errDown},
			{name: "recovered", after: Pause, want: 4},
		} {
			time.Sleep(step.after)
			from.delay.Store(int64(step.delay))
			from.down.Store(step.down)
			c.Refuse(func(int) bool { return step.refuse })
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 7*second)
			got, err := c.Get(ctx)
			cancel()
			if got != step.want || !errors.Is(err, step.err) || time.Since(began) != step.waits {
				t.Errorf("%s: %d, %v after %v", step.name, got, err, time.Since(began))
			}
		}
	})
}

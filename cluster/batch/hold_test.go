package batch

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"leat/cluster/proposal"
	"leat/internal/fault"
)

// TestHold: a hold begins when nothing is in flight, and ends by Release or in time; then everything that came meanwhile
// is proposed.
func TestHold(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &slowProposer{takes: time.Second}
		c := NewCoalescer(p, func() int64 { return 42 })
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() { defer close(ended); c.Run(ctx, 2) }()
		synctest.Wait()
		answered := make(chan error, 10)
		call := func() {
			_, err := c.Call(ctx, 1, 64, func(dst []byte) []byte { return proposal.EncodeDeleteTopic(dst, "t") })
			answered <- err
		}
		for _, end := range []func(){c.Release, func() {}} {
			go call()
			synctest.Wait()
			began := time.Now()
			if err := c.Hold(ctx, time.Minute); err != nil || time.Since(began) != p.takes {
				t.Fatalf("held after %v, %v", time.Since(began), err)
			}
			if err := <-answered; err != nil {
				t.Fatal(err)
			}
			go call()
			time.Sleep(30 * time.Second)
			if len(answered) > 0 {
				t.Fatal("a command was proposed during the hold")
			}
			end()
			if err := <-answered; err != nil {
				t.Fatal(err)
			}
		}
		go call()
		synctest.Wait()
		short, stop := context.WithTimeout(ctx, time.Millisecond)
		defer stop()
		if f := fault.As(c.Hold(short, time.Minute)); f == nil || f.Kind != fault.Unavailable {
			t.Fatalf("a hold that did not begin in time: %v", f)
		}
		go call()
		if err := errors.Join(<-answered, <-answered); err != nil { // it has left nothing behind
			t.Fatal(err)
		}
		cancel()
		<-ended
		if c.Hold(t.Context(), time.Minute) == nil {
			t.Error("it holds after the end")
		}
	})
}

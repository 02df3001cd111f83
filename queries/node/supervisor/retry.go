package supervisor

import (
	"context"
	"time"
)

// The wait between two attempts starts at FirstBackoff and doubles up to MaxBackoff.
const (
	FirstBackoff = 100 * time.Millisecond
	MaxBackoff   = 5 * time.Second
)

// Attempts describes work for Retry.
type Attempts struct {
	Name string // for Recover
	// Try makes one attempt. If it has made progress before it failed, the backoff starts again at FirstBackoff. A panic
	// counts as an error.
	Try func() (progressed bool, err error)
	// Permanent reports whether an error rules out further attempts. If it is nil, no error does.
	Permanent func(error) bool
	// Failed is called with each error that is retried, and is expected to report it. It returns the time to wait,
	// which is usually backoff.
	Failed func(err error, backoff time.Duration) time.Duration
}

// Retry makes attempts until one succeeds or fails permanently, or until ctx ends. It returns the last error.
func (n Node) Retry(ctx context.Context, a Attempts) error {
	try := func() (progressed bool, err error) {
		defer n.Recover(a.Name, &err)
		return a.Try()
	}
	for backoff := FirstBackoff; ; backoff = min(2*backoff, MaxBackoff) {
		progressed, err := try()
		if err == nil || ctx.Err() != nil || a.Permanent != nil && a.Permanent(err) {
			return err
		}
		if progressed {
			backoff = FirstBackoff
		}
		if backoff = a.Failed(err, backoff); !n.Sleep(ctx, backoff) {
			return err
		}
	}
}

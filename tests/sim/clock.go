package sim

import "time"

// Clock is the wall clock of a node.
type Clock struct{}

// Now implements engine.Clock.
func (*Clock) Now() time.Time { return time.Now() }

// After implements engine.Clock.
func (*Clock) After(d time.Duration) <-chan time.Time { return time.After(d) }

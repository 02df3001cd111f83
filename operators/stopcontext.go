package operators

import (
	"context"
	"time"
)

// StopContext is a context.Context that ends with the channel of dataflow.Graph.StopAt. The zero value never ends.
type StopContext <-chan struct{}

// Done implements context.Context.
func (s StopContext) Done() <-chan struct{} { return s }

// Err implements context.Context.
func (s StopContext) Err() error {
	select {
	case <-s:
		return context.Canceled
	default:
		return nil
	}
}

// Deadline implements context.Context.
func (StopContext) Deadline() (time.Time, bool) { return time.Time{}, false }

// Value implements context.Context.
func (StopContext) Value(any) any { return nil }

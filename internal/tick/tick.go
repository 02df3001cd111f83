// Package tick lets loops wait: for time to pass until their context ends, or for signals on channels.
package tick

import (
	"context"
	"reflect"
	"time"
)

// Every returns an iterator that yields once per period until ctx ends.
func Every(ctx context.Context, period time.Duration) func(yield func() bool) {
	return func(yield func() bool) {
		ticker := time.NewTicker(period)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			if !yield() {
				return
			}
		}
	}
}

// Sleep waits for d. If ctx ends first, it returns the error of ctx.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// Receive waits until one of the channels is closed or has an element, which it receives, and returns the index of that
// channel.
func Receive(channels ...any) int {
	cases := make([]reflect.SelectCase, len(channels))
	for i, channel := range channels {
		cases[i] = reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(channel)}
	}
	chosen, _, _ := reflect.Select(cases)
	return chosen
}

// Signal wakes the receiver of c, which has a buffer of one. It never blocks: signals that wait count as one.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// IsClosed reports whether c is closed. Nothing may be sent on c. A nil channel is never closed.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

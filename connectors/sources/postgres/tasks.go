package postgres

import (
	"context"
	"time"

	"leat/internal/fault"
)

// background runs work in another goroutine. An error ends the run.
func (r *run) background(work func() error) {
	r.running.Go(func() {
		defer func() {
			if cause := recover(); fault.LogPanic(r.Logger, "source "+r.Name, cause) {
				r.fail(fault.New(fault.Internal, "internal", "follow the database: %v", cause))
			}
		}()
		if err := work(); err != nil {
			r.fail(err)
		}
	})
}

func (r *run) every(interval time.Duration, work func() error) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if err := work(); err != nil {
				return err
			}
		case <-r.ctx.Done():
			return nil
		}
	}
}

// send reports whether the value has been sent before ctx ended.
func send[T any](ctx context.Context, to chan<- T, value T) bool {
	select {
	case to <- value:
		return true
	case <-ctx.Done():
		return false
	}
}

package postgres

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"leat/internal/fault"
)

// tasks owns the goroutines of a run. The first error ends all of them.
type tasks struct {
	tasksEnv
	ctx     context.Context // ends with the first error, which is its cause
	fail    context.CancelCauseFunc
	running sync.WaitGroup
}

// tasksEnv holds the dependencies of the type tasks. They are set in wiring.go.
type tasksEnv struct {
	logger *slog.Logger
	source string
}

// background runs work in another goroutine. An error ends the run.
func (g *tasks) background(work func() error) {
	g.running.Go(func() {
		defer func() {
			if cause := recover(); fault.LogPanic(g.logger, "source "+g.source, cause) {
				g.fail(fault.New(fault.Internal, "internal", "follow the database: %v", cause))
			}
		}()
		if err := work(); err != nil {
			g.fail(err)
		}
	})
}

func (g *tasks) every(interval time.Duration, work func() error) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if err := work(); err != nil {
				return err
			}
		case <-g.ctx.Done():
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

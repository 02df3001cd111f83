package engine

import (
	"errors"
	"fmt"
	"testing"

	"leat/dataflow"
	"leat/internal/headroom"
)

// TestCauseOfFailedStep: the partition for which the disk has failed may come after those that it has interrupted.
func TestCauseOfFailedStep(t *testing.T) {
	t.Parallel()
	cause, interrupted := errors.New("fenced"), fmt.Errorf("process in/0: %w", dataflow.ErrInterrupted)
	for _, c := range []struct {
		errs []error
		want error
	}{
		{[]error{nil, nil}, nil},
		{[]error{interrupted, nil, cause}, cause},
		{[]error{cause, interrupted}, cause},
		{[]error{nil, interrupted}, interrupted},
	} {
		var workers []*worker
		for _, err := range c.errs {
			workers = append(workers, &worker{err: err})
		}
		if got := failureOf(workers); !errors.Is(got, c.want) {
			t.Errorf("%v: got %v, want %v", c.errs, got, c.want)
		}
	}
}

// TestShortageIsTheCause: a worker that fails after another one was refused memory does not hide that reason.
func TestShortageIsTheCause(t *testing.T) {
	t.Parallel()
	defer func() {
		if cause := recover(); !headroom.IsShortage(cause) {
			t.Errorf("the cause is %v", cause)
		}
	}()
	_ = failureOf([]*worker{{panic: "index out of range"}, {panic: &headroom.Shortage{}}})
}

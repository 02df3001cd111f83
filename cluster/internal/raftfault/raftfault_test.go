package raftfault

import (
	"context"
	"errors"
	"strings"
	"testing"

	"leat/internal/fault"
)

// TestCauseKeepsOutOfTheCode: a request that ends because its node stops tells whether it may have been executed, and
// not why the node stops.
func TestCauseKeepsOutOfTheCode(t *testing.T) {
	t.Parallel()
	removed := fault.New(fault.Conflict, "member_removed", "the node was removed")
	for code, wrap := range map[string]func(error) error{CodeNoQuorum: NoQuorum, CodeUnknownOutcome: UnknownOutcome} {
		if err := wrap(removed); fault.As(err).Code != code || !strings.Contains(err.Error(), removed.Message) {
			t.Errorf("%s has become %s: %v", code, fault.As(err).Code, err)
		}
		if !errors.Is(wrap(context.Canceled), context.Canceled) {
			t.Errorf("%s has lost a cause that is no fault", code)
		}
	}
}

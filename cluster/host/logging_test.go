package host

import (
	"errors"
	"fmt"
	"log/slog"
	"syscall"
	"testing"

	"leat/internal/fault"
)

// TestPanicOfDiskError: when dragonboat panics with an error of the disk or damage, abort gets it, once. Other panics stay.
func TestPanicOfDiskError(t *testing.T) {
	t.Parallel()
	var aborted []error
	l := &bridgeLogger{slog.New(slog.DiscardHandler), once(func(err error) { aborted = append(aborted, err) })}
	panics := func(err error) {
		t.Helper()
		defer func() {
			if recover() == nil {
				t.Errorf("%v: it returns", err)
			}
		}()
		l.Panicf("%+v", err)
	}
	panics(errors.New("a defect"))
	if len(aborted) != 0 {
		t.Errorf("aborted for a defect: %v", aborted)
	}
	panics(fmt.Errorf("save raft state: %w", syscall.ENOSPC))
	panics(fmt.Errorf("save raft state: %w", syscall.ENOSPC))
	if len(aborted) != 1 || !errors.Is(aborted[0], syscall.ENOSPC) {
		t.Errorf("aborted with %v", aborted)
	}
	l.abort = func(err error) { aborted = append(aborted, err) }
	panics(fmt.Errorf("apply: %w", fault.New(fault.Corrupt, "raft_log_corrupt", "damaged")))
	if len(aborted) != 2 {
		t.Errorf("not aborted for damage: %v", aborted)
	}
}

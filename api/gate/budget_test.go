package gate

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

const mebibyte = 1 << 20

func TestAccount(t *testing.T) {
	t.Parallel()
	b := NewBudget(4 * mebibyte)
	a := Account{Budget: b}
	for i, step := range []struct {
		take, used int64
		ok         bool
	}{
		{FreeBytes, 0, true},
		{3 * mebibyte, 3 * mebibyte, true},
		{1, 3 * mebibyte, false}, // the last quarter is kept for modest requests
	} {
		if ok := a.Take(step.take); ok != step.ok || b.Used() != step.used {
			t.Errorf("step %d: %t with %d bytes used", i, ok, b.Used())
		}
	}
	if !b.Take(mebibyte) || !(&Account{Budget: b}).Take(FreeBytes) {
		t.Error("the rest of the budget or a small request was refused")
	}
	a.Set(0)
	if b.Used() != mebibyte {
		t.Errorf("%d bytes are used", b.Used())
	}
	if err := a.Wait(t.Context(), 5*mebibyte); !errors.Is(err, ErrOverBudget) {
		t.Errorf("more than the budget: %v", err)
	}
}

// TestWaitersMakeProgress has three accounts fill the budget and then wait for more. They get it one after the other.
func TestWaitersMakeProgress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(4 * mebibyte)
		shortage, served := b.Shortage(), make(chan *Account, 3)
		accounts := []*Account{{Budget: b}, {Budget: b}, {Budget: b}}
		for _, a := range accounts {
			a.Take(mebibyte)
		}
		if shortage.Err() != nil {
			t.Error("memory is short before anybody waits")
		}
		for _, a := range accounts {
			go func() {
				if err := a.Wait(t.Context(), 3*mebibyte); err != nil {
					t.Error(err)
				}
				served <- a
			}()
		}
		for range accounts {
			synctest.Wait()
			if len(served) != 1 || shortage.Err() == nil {
				t.Fatalf("%d accounts exceed the budget; the shortage: %v", len(served), shortage.Err())
			}
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			if err := (&Account{Budget: b}).Wait(ended, 4*mebibyte); !errors.Is(err, context.Canceled) {
				t.Errorf("a wait that is cancelled: %v", err)
			}
			(<-served).Set(0)
		}
		if b.Used() != 0 {
			t.Errorf("%d bytes are used", b.Used())
		}
	})
}

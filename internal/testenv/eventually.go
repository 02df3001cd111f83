// Package testenv has helpers for the tests of several packages: seeds for random tests, waiting for a condition, and
// running "leat serve" as a process. Only tests import it.
package testenv

import (
	"errors"
	"testing"
	"time"
)

// Patience is the time limit for events that a test waits for. It is so long that a slow machine does not fail a test.
const Patience = 90 * time.Second

const (
	shortestPause = 5 * time.Millisecond
	longestPause  = 100 * time.Millisecond
)

// Eventually waits until a condition holds, and fails the test if it does not.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Succeeds(t, what, func() error {
		if holds() {
			return nil
		}
		return errors.New("it does not hold")
	})
}

// Succeeds waits until check returns no error, and fails the test with the last error if that takes longer than
// Patience. The pause between two checks grows to a fiftieth of the time waited, so that a check which calls many nodes
// does not take the processor from the work that it waits for.
func Succeeds(t testing.TB, what string, check func() error) {
	t.Helper()
	began, deadline := time.Now(), time.After(Patience)
	for {
		pause := time.After(min(max(time.Since(began)/50, shortestPause), longestPause))
		err := check()
		if err == nil {
			return
		}
		select {
		case <-pause:
		case <-deadline:
			t.Fatalf("not so after %s: %s: %v", Patience, what, err)
		}
	}
}

package testenv

import "testing"

// "make test" runs the tests with -short, to give a quick answer. "make drills" runs the packages that call Slow or
// Count once more without it. The Makefile finds these packages by the two names, so tests do not call testing.Short.

// Slow marks a test that is too slow for "make test".
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow: make drills runs this test")
	}
}

// Count returns how many cases a test runs: quick in "make test", and otherwise full.
func Count(quick, full int) int {
	if testing.Short() {
		return min(quick, full)
	}
	return full
}

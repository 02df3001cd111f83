package testenv

import "testing"

// "make test" runs the tests with -short, to give a quick answer. "make test-all" runs the packages that call Slow,
// Count or Stride once more without it. The Makefile finds these packages by the three names, so tests do not call
// testing.Short.

// Slow marks a test that is too slow for "make test": one that takes half a second of processor time, or more.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow: make test-all runs this test")
	}
}

// Count returns how many cases a test runs: quick in "make test", and otherwise full.
func Count(quick, full int) int {
	if testing.Short() {
		return min(quick, full)
	}
	return full
}

// Stride returns the distance between the cases of a list that a test runs: quick in "make test", and otherwise 1.
func Stride(quick int) int {
	if testing.Short() {
		return quick
	}
	return 1
}

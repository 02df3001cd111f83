//go:build race

package testenv

// CountsAllocations says whether a test allocates as the released program does. With the race detector it does not:
// sync.Pool drops items at random, and growing a slice allocates the new part twice.
const CountsAllocations = false

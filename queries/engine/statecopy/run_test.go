package statecopy

import "testing"

// TestARunGrowsWithinTheMemory: the buffer of a run leaves little garbage, and does not grow if there is no room.
func TestARunGrowsWithinTheMemory(t *testing.T) {
	const limit = 20 << 20
	var r run
	key, allocated := make([]byte, 60_000), 0
	for r.bytes() < limit {
		before := cap(r.text)
		if !r.reserve(len(key), limit) {
			t.Fatalf("no room after %d bytes", r.bytes())
		}
		r.add(key, nil, false)
		if cap(r.text) != before {
			allocated += cap(r.text)
		}
	}
	if allocated > limit*5/2 {
		t.Errorf("%d bytes were allocated for a run of %d", allocated, limit)
	}
	if before := len(r.text); r.reserve(1<<46, limit) || len(r.text) != before {
		t.Error("there is room for 64 TiB, or the changes have been lost")
	}
}

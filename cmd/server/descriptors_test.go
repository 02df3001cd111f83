package server

import "testing"

// TestDivide: every limit leaves something for everybody, and the one that the doctor asks
// TestDivide lets all clients in.
func TestDivide(t *testing.T) {
	t.Parallel()
	for limit, want := range map[uint64]descriptors{
		64:      {Connections: 24, files: 24},
		1024:    {Connections: 384, files: 384},
		4352:    {Connections: 2048, files: 2048},
		20_000:  {Connections: maxConnections, files: 3360},
		1 << 63: {Connections: maxConnections, files: 1<<20 - reservedFiles - maxConnections},
	} {
		if got := DivideFiles(limit); got != want {
			t.Errorf("of %d: %+v, want %+v", limit, got, want)
		}
	}
}

package cluster

import (
	"context"
	"sync/atomic"
	"testing"

	"leat/cluster/batch"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestReadConfirmationOnSingleNode: a single node confirms reads through raft only until it has applied its raft log.
// It refuses reads after it has stopped.
func TestReadConfirmationOnSingleNode(t *testing.T) { virtual(t, testReadConfirmationOnSingleNode) }
func testReadConfirmationOnSingleNode(t *testing.T) {
	dir := t.TempDir()
	for range 2 { // the second time there is something to catch up with
		n, err := Open(t.Context(), Config{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		s, asked := n.shards.Get(bus.MetaShard), atomic.Int64{}
		s.ReadGate = batch.NewReadGate(func(ctx context.Context) error { asked.Add(1); return s.ReadIndex(ctx) })
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- n.Run(ctx) }()
		testenv.Eventually(t, "the node is ready", func() bool { return n.Ready() == nil })
		before := asked.Load()
		for range 100 {
			if err := n.Documents.Confirm(t.Context(), bus.MetaShard); err != nil {
				t.Fatal(err)
			}
		}
		if after := asked.Load(); before == 0 || after != before {
			t.Errorf("raft was asked %d times before the node was ready, %d times after", before, after-before)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		wantFault(t, n.Documents.Confirm(t.Context(), bus.MetaShard), fault.Unavailable, "shutting_down")
	}
}

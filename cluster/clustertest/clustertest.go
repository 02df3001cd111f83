// Package clustertest runs a single node for the tests of other packages.
package clustertest

import (
	"context"
	"testing"

	"leat/cluster"
	"leat/internal/testenv"
	"leat/log/crashfs"
)

// Start runs a node until the test ends, and waits until it is ready. Without a Config.Dir, its files are in memory.
func Start(t testing.TB, config cluster.Config) *cluster.Node {
	t.Helper()
	if config.Dir == "" {
		config.Dir, config.FS = "/data", crashfs.New(0)
	}
	node, err := cluster.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background()) // t.Context ends before the users of the node have stopped
	ended := make(chan error, 1)
	go func() { ended <- node.Run(ctx) }() // the cleanup stops it and waits
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("the node has failed: %v", err)
		}
	})
	testenv.Succeeds(t, "the node is ready", node.Ready)
	return node
}

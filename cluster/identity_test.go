package cluster

import (
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// writerCountingFS is a file system that counts how often two goroutines write identity.json at once. They would share
// one temporary file.
type writerCountingFS struct {
	log.FS
	writing, clashes atomic.Int64
}

// Create counts the beginning of a write.
func (o *writerCountingFS) Create(name string) (log.File, error) {
	if filepath.Base(name) == "identity.json.tmp" && o.writing.Add(1) > 1 {
		o.clashes.Add(1)
	}
	return o.FS.Create(name)
}

// Rename counts the end of a write.
func (o *writerCountingFS) Rename(old, name string) error {
	if filepath.Base(name) == "identity.json" {
		defer o.writing.Add(-1)
	}
	return o.FS.Rename(old, name)
}

// TestIdentityHasOneWriter: identity.json is written by one goroutine at a time, however many calls find a new list of
// members.
func TestIdentityHasOneWriter(t *testing.T) { virtual(t, testIdentityHasOneWriter) }
func testIdentityHasOneWriter(t *testing.T) {
	disk := &writerCountingFS{FS: log.OS()}
	g := startWithLeader(t, func(c *Config) {
		if c.NodeID == "b" {
			c.FS = disk
		}
	})
	for range 10 {
		g.do(bus.MetaShard, func(n *running) error {
			m, version, err := n.peers.StoredList()
			if err != nil {
				return err
			}
			return memberStore{n.Admin}.Write(within(t, 10*time.Second), &m, version)
		})
		var calls sync.WaitGroup
		for range 8 {
			calls.Go(func() {
				if _, err := g.nodes[1].Membership(within(t, testenv.Patience)); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
	}
	if n := disk.clashes.Load(); n > 0 {
		t.Errorf("%d times two wrote it at a time", n)
	}
}

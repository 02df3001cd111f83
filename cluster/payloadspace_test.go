package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// emptyDisk is a file system of 256 MiB that is always empty. Its segments have 4 MiB, and its payload files 512 KiB.
type emptyDisk struct{ log.FS }

func (emptyDisk) Space(string) (free, total int64, err error) { return 256 << 20, 256 << 20, nil }

// payloadBytes returns the size of the payload files below a directory. It counts a file with several names once.
func payloadBytes(dir string) (n int64) {
	seen := map[string]bool{}
	for _, name := range payloadFiles(dir) {
		if info, err := os.Stat(name); err == nil && !seen[info.Name()] {
			seen[info.Name()] = true
			n += info.Size()
		}
	}
	return n
}

// TestDeletingFreesPayloads fills a payload file for each of many partitions, and deletes the records by every method.
// The raft log still has the last append of each partition. That must not keep the earlier appends on any node's disk.
func TestDeletingFreesPayloads(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const partitions, rounds, size, kept = 24, 7, 66 << 10, 100 // a compaction keeps the last hundred entries
	for name, remove := range map[string]func(context.Context, services) error{
		"topic": func(ctx context.Context, s services) error { return s.DeleteTopic(ctx, "wide") },
		"retention": func(ctx context.Context, s services) error {
			return s.SetRetention(ctx, "wide", bus.AnyPartition, bus.Retention{TTLMs: 1})
		},
		"before an offset": func(ctx context.Context, s services) (err error) {
			for p := int32(0); p < partitions && err == nil; p++ {
				_, _, err = s.DeleteBefore(ctx, "wide", p, rounds)
			}
			return err
		},
	} {
		runVirtual(t, name, func(t *testing.T) {
			g := startWithLeader(t, func(c *Config) { c.FS, c.CheckpointEvery = emptyDisk{log.OS()}, 50*time.Millisecond })
			g.createTopic("wide", partitions)
			g.createTopic("other", 1)
			for i := range int32(rounds * partitions) {
				g.append("wide", i%partitions, strings.Repeat("x", size))
			}
			for range kept - partitions {
				g.append("other", 0, "small")
			}
			for _, n := range g.nodes {
				testenv.Eventually(t, "the raft log is compacted", func() bool {
					n.maintenance.CompactRaftLog(t.Context())
					reader, err := n.host.GetLogReader(firstDataShard)
					must(t, err)
					first, last := reader.GetRange()
					if last-first > kept+partitions { // a follower was behind, and the next attempt needs a new entry
						g.append("other", 0, "small")
					}
					return last-first <= kept+partitions
				})
			}
			must(t, remove(within(t, testenv.Patience), g.nodes[0].Forwarding()))
			wantFreed := func(i int) {
				testenv.Succeeds(t, fmt.Sprintf("node %d has freed the space", i), func() error {
					all, raft := payloadBytes(g.configs[i].Dir), payloadBytes(filepath.Join(g.configs[i].Dir, "raft"))
					if reported := g.nodes[i].RaftLogBytes(); all > 2*partitions*size+2<<20 || all != raft || reported < raft {
						return fmt.Errorf("payloads have %d bytes, %d in the raft log, which reports %d", all, raft, reported)
					}
					return nil
				})
			}
			for i := range g.nodes {
				wantFreed(i)
			}
			g.stop(1)
			g.restart(1)
			wantFreed(1)
		})
	}
}

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/backup"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// beginBackup takes the snapshots of a backup. It returns a function that writes the file and returns the file's name.
func (r *running) beginBackup(t *testing.T, dir, older string) (finish func() string) {
	t.Helper()
	name, since := filepath.Join(dir, fmt.Sprint(r.config.NodeID, time.Now().UnixNano())), ""
	if older != "" {
		var err error
		since, err = backup.Continue(t.Context(), os.Getenv, older, name)
		must(t, err)
	}
	var write func(io.Writer) error
	testenv.Succeeds(t, "a backup begins", func() (err error) {
		_, write, err = r.Forwarding().Backup(t.Context(), since)
		return err
	})
	return func() string {
		t.Helper()
		var content bytes.Buffer
		must(t, write(&content))
		must(t, os.WriteFile(name, content.Bytes(), 0o600))
		return name
	}
}

// awaitNoBackup waits until no node holds a snapshot for a backup, or has files of a removed replica.
func (g *group) awaitNoBackup() {
	g.t.Helper()
	testenv.Succeeds(g.t, "the nodes have released the backups", func() error {
		for _, r := range g.nodes {
			if r == nil {
				continue
			}
			dirs, err := os.ReadDir(filepath.Join(r.config.Dir, "shards"))
			if held, kept := r.Node.backups.inProgress(), len(r.shards.Locals()); err != nil || held > 0 || len(dirs) != kept {
				return fmt.Errorf("node %s holds %d, and has %v for %d replicas: %v", r.config.NodeID, held, dirs, kept, err)
			}
		}
		return nil
	})
}

// TestBackupsWhileMembersChange: backups begin before a node joins or leaves, and are downloaded after the replicas and
// partitions have moved. Each holds the data of the time when it began.
func TestBackupsWhileMembersChange(t *testing.T) { virtual(t, testBackupsWhileMembersChange) }
func testBackupsWhileMembersChange(t *testing.T) {
	testenv.Slow(t)
	const partitions = 8
	g, dir := startGroup(t, 3), t.TempDir()
	g.createTopic("orders", partitions)
	var written []string
	write := func(text string) {
		written = append(written, text)
		for p := range int32(partitions) {
			g.append("orders", p, text)
		}
	}
	// begin begins a backup on every node, and returns a function that completes and checks them.
	begin := func(older string) (finish func() (last string)) {
		want := slices.Clone(written)
		var begun []func() string
		for _, r := range g.nodes {
			begun = append(begun, r.beginBackup(t, dir, older))
		}
		return func() (last string) {
			for _, complete := range begun {
				last = complete()
				restored := start(t, Config{Dir: t.TempDir(), Restore: last})
				for p := range int32(partitions) {
					if got := restored.values(t, "orders", p); !slices.Equal(got, want) {
						t.Errorf("%s has %q in partition %d, want %q", last, got, p, want)
					}
				}
				must(t, restored.stop())
			}
			return last
		}
	}
	givenUp := func(shards int) func() bool {
		return func() bool {
			kept := 0
			for _, r := range g.nodes {
				kept += len(r.shards.Locals()) - 1
			}
			return kept == 3*shards
		}
	}

	write("three members")
	finish := begin("")
	g.add("d")
	g.awaitMembers("a", "b", "c", "d")
	g.placed(4, "a", "b", "c", "d")
	testenv.Eventually(t, "the nodes have given up their replicas", givenUp(4))
	write("four members")
	full := finish()
	g.awaitNoBackup()

	finish = begin(full)
	g.changeMembers(func(ctx context.Context, n *running) (bus.Member, error) { return n.RemoveMember(ctx, "a") })
	g.placed(4, "b", "c", "d")
	testenv.Eventually(t, "the leaving node has given up its replicas", givenUp(4))
	write("a leaves")
	testenv.Eventually(t, "the removal waits for the backup", func() bool {
		return slices.ContainsFunc(g.nodes[g.leader(bus.MetaShard)].obstacles.List(), func(o bus.Obstacle) bool {
			return strings.Contains(o.Reason, `node "a" will leave when the running backup`)
		})
	})
	finish()
	wantFault(t, g.awaitShutdown(0), fault.Conflict, "member_removed")
	g.awaitMembers("b", "c", "d")
}

type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

// TestAbandonedBackup: a backup that is cancelled, or whose receiver fails, immediately releases its snapshots on all
// nodes.
func TestAbandonedBackup(t *testing.T) { virtual(t, testAbandonedBackup) }
func testAbandonedBackup(t *testing.T) {
	g := startGroup(t, 3)
	g.createTopic("orders", 3)
	g.append("orders", 0, string(make([]byte, 1<<20)))
	g.do(firstDataShard, func(n *running) error { return n.Transfer(within(t, testenv.Patience), firstDataShard, 2) })
	r := g.nodes[0]
	r.shards.Get(firstDataShard).CaughtUp.Store(false) // as with a replica that is being copied
	for want, to := range map[error]io.Writer{io.ErrClosedPipe: failingWriter{}, context.Canceled: io.Discard} {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		_, write, err := r.Forwarding().Backup(ctx, "")
		must(t, err)
		if !slices.ContainsFunc(g.nodes, func(r *running) bool { return r.Node.backups.cuts.Len() > 0 }) {
			t.Error("no other node keeps a cut")
		}
		if to == io.Discard {
			cancel()
		}
		if err := write(to); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
		g.awaitNoBackup()
	}
}

// slowMachine is a state machine that delays every Update.
type slowMachine struct {
	sm.IOnDiskStateMachine
	delay func() time.Duration
}

func (s slowMachine) Update(entries []sm.Entry) ([]sm.Entry, error) {
	time.Sleep(s.delay())
	return s.IOnDiskStateMachine.Update(entries)
}

// TestBackupOnASlowDisk: a backup succeeds even if committing its two marks takes longer than the first attempt allows.
func TestBackupOnASlowDisk(t *testing.T) { virtual(t, testBackupOnASlowDisk) }
func testBackupOnASlowDisk(t *testing.T) {
	slow := make(chan struct{})
	delay := func() time.Duration {
		select {
		case <-slow:
			return initialHold * 6 / 10
		default:
			return 0
		}
	}
	r := start(t, Config{Dir: t.TempDir(), intercept: func(_ uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
		return slowMachine{m, delay}
	}})
	close(slow)
	r.backUp(t)
}

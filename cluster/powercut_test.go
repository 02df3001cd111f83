package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/log/crashfs"
)

// ledger records the writes that were acknowledged to clients.
type ledger struct {
	mu    sync.Mutex
	acked map[string]log.Offset // value → offset in partition 0
}

func (l *ledger) add(value string, at log.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked[value] = at
}

func (l *ledger) copy() map[string]log.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	acked := make(map[string]log.Offset, len(l.acked))
	for k, v := range l.acked {
		acked[k] = v
	}
	return acked
}

// lost counts the acknowledged records that a node does not have at their acknowledged offsets.
func (l *ledger) lost(t *testing.T, r *running, acked map[string]log.Offset) int {
	t.Helper()
	values := r.values(t, "orders", 0)
	lost := 0
	for value, at := range acked {
		if int(at) >= len(values) || values[at] != value {
			lost++
		}
	}
	return lost
}

// cutThePower runs a load against a node whose disk loses unsynced data, and cuts the power in the middle. It reports
// how many acknowledged records were lost.
func cutThePower(t *testing.T, seed uint64, prepare func(*crashfs.Disk)) (acked, lost int) {
	t.Helper()
	disk := crashfs.New(seed)
	c := Config{Dir: t.TempDir(), FS: disk.FS(), CheckpointEvery: 20 * time.Millisecond}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 1); err != nil {
		t.Fatal(err)
	}
	prepare(disk)
	book := &ledger{acked: make(map[string]log.Offset)}
	loadCtx, stopLoad := context.WithCancel(ctx)
	defer stopLoad()
	var load sync.WaitGroup
	enough := make(chan struct{}, 1)
	for w := range 8 {
		load.Go(func() {
			for i := 0; loadCtx.Err() == nil; i++ {
				v := fmt.Sprintf("%d/%d", w, i)
				a, err := r.Append(loadCtx, bus.Append{Topic: "orders", Block: block(v), IdempotencyKey: v})
				if err != nil {
					return
				}
				book.add(v, a.Base)
				time.Sleep(time.Duration(1+w%2) * 2 * time.Millisecond) // so that checkpoints happen between the appends
				if i == 20+int(seed%6) {
					select {
					case enough <- struct{}{}:
					default:
					}
				}
			}
		})
	}
	<-enough
	promised := book.copy()
	after := disk.Crash()
	stopLoad()
	load.Wait()
	_ = r.stop() // what it still writes goes to the disk that lost the power
	c.FS = after.FS()
	again, err := Open(t.Context(), c)
	if err != nil {
		return len(promised), len(promised)
	}
	return len(promised), book.lost(t, serve(t, again), promised)
}

func TestPowerCutLosesNothingAcknowledged(t *testing.T) {
	virtual(t, testPowerCutLosesNothingAcknowledged)
}
func testPowerCutLosesNothingAcknowledged(t *testing.T) {
	for seed := range testenv.Seeds(t, 6) {
		if acked, lost := cutThePower(t, seed, func(*crashfs.Disk) {}); lost > 0 || acked == 0 {
			t.Fatalf("seed %d: %d of %d acknowledged records lost", seed, lost, acked)
		}
	}
}

// TestPowerCutIsNoticedWithoutSync: on a disk that ignores syncs, the previous test does detect lost records.
func TestPowerCutIsNoticedWithoutSync(t *testing.T) { virtual(t, testPowerCutIsNoticedWithoutSync) }
func testPowerCutIsNoticedWithoutSync(t *testing.T) {
	for seed := range testenv.Seeds(t, 6) {
		if _, lost := cutThePower(t, seed, (*crashfs.Disk).IgnoreSyncs); lost > 0 {
			return
		}
	}
	t.Fatal("no acknowledged record was lost although nothing was synced")
}

// TestSyncPrecedesAcknowledgement: a write is acknowledged only after it is synced, so a crash at the moment of the
// acknowledgement keeps the record.
func TestSyncPrecedesAcknowledgement(t *testing.T) { virtual(t, testSyncPrecedesAcknowledgement) }
func testSyncPrecedesAcknowledgement(t *testing.T) {
	disk := crashfs.New(7)
	c := Config{Dir: t.TempDir(), FS: disk.FS()}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	if _, err := r.CreateTopic(ctx, "orders", 1); err != nil {
		t.Fatal(err)
	}
	var crashed *crashfs.Disk
	for i := range 10 {
		syncs := 0
		disk.Before(func(op crashfs.Op) {
			if op.Kind == "sync" && strings.HasPrefix(op.Name, filepath.Join(c.Dir, "raft")) {
				syncs++
			}
		})
		if _, err := r.Append(ctx, bus.Append{Topic: "orders", Block: block(fmt.Sprint(i))}); err != nil {
			t.Fatal(err)
		}
		crashed = disk.Crash()
		disk.Before(nil)
		if syncs != 1 {
			t.Fatalf("append %d was answered after %d syncs of the raft log, not one", i, syncs)
		}
	}
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	c.FS = crashed.FS()
	if got := start(t, c).values(t, "orders", 0); len(got) != 10 {
		t.Fatalf("%d of 10 acknowledged records are there: %v", len(got), got)
	}
}

package queries

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/queries/engine/statecopy"
	"leat/queries/manage"
	"leat/queries/manage/status"
	"leat/queries/node/localstore"
	"leat/queries/node/supervisor"
	"leat/queries/querytest"
	"leat/queries/querytest/fetchtest"
)

// onDisk runs a query whose state does not fit in memory, with a real local store. It does not use synctest, because
// Pebble pauses with locks held.
type onDisk struct {
	*managed
	dir    string
	copies *statecopy.Copies
	full   atomic.Bool
	rounds int
}

const onDiskKeys = 3000

func startOnDisk(t *testing.T) *onDisk {
	d, b := &onDisk{dir: filepath.Join(t.TempDir(), "local")}, querytest.Bus(t, nil)
	stores := localstore.NewFolder(localstore.Config{Dir: d.dir, Admit: func(int) error {
		if d.full.Load() {
			return fault.New(fault.DiskFull, "disk_full", "no space")
		}
		return nil
	}})
	d.copies = statecopy.New(statecopy.Config{
		Node:   supervisor.Node{Clock: querytest.BubbleClock{}, Logger: slog.New(slog.DiscardHandler)},
		Topics: b, Docs: b, Stores: stores, Jobs: func() (map[string]uint64, error) { return d.Dependencies.Jobs() },
	})
	d.managed = startManager(t, b, "one", func(c *manage.ManagerConfig) { c.HoldCopy = d.copies.Hold })
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = d.copies.Run(ctx) })
	t.Cleanup(func() {
		d.stop()
		stop()
		running.Wait()
	})
	_, _, _, err := d.Changes.Create(t.Context(), []byte(`{"name":"q","source":{"topic":"in","table":{"key":"k"}},`+
		`"aggregate":{"n":"count()","total":"sum(v)","text":"sum(len(s))"},"max_state_bytes":"128KiB"}`))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// change updates all rows to the next value.
func (d *onDisk) change() {
	d.rounds++
	records := make([]string, onDiskKeys)
	for k := range records {
		records[k] = fmt.Sprintf(`{"k":%d,"v":%d,"s":"%080d"}`, k, d.rounds, k)
	}
	querytest.Append(d.t, d.bus, 0, records...)
}

// await waits for a status. The query must not fail.
func (d *onDisk) await(what string, holds func(status.Status) bool) {
	d.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		s, err := d.Status.Get(d.t.Context(), "q")
		if err != nil || s.State != stateRunning || time.Now().After(deadline) {
			d.t.Fatalf("waiting for %s: %+v, %v", what, s, err)
		}
		if holds(s) {
			return
		}
	}
}

func (d *onDisk) awaitTotals() {
	d.t.Helper()
	want := fmt.Sprintf(`{"n":%d,"total":%d,"text":%d}`, onDiskKeys, onDiskKeys*d.rounds, onDiskKeys*80)
	d.await(want, func(s status.Status) bool {
		rows, err := fetchtest.Results(d.Logs, "q", 0, 1000)
		return err == nil && len(rows.Rows) > 0 && string(rows.Rows[len(rows.Rows)-1]) == want && s.Error == ""
	})
}

func TestQuerySurvivesTheLossOfItsLocalCopy(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := startOnDisk(t)
	d.change()
	d.awaitTotals()
	tables, _ := filepath.Glob(filepath.Join(d.dir, "*", "*.sst"))
	for _, path := range tables {
		if err := os.Truncate(path, 10); err != nil {
			t.Fatal(err)
		}
	}
	d.change()
	d.awaitTotals()
	if err := os.Rename(d.dir, d.dir+".gone"); err != nil {
		t.Fatal(err)
	}
	d.change()
	d.awaitTotals()
	if f := d.copies.Figures("1"); f.Rebuilds == 0 { // the block cache may hide the truncation
		t.Errorf("the figures are %+v, want a rebuild", f)
	}
}

func TestQueryWaitsForSpaceForItsLocalCopy(t *testing.T) {
	t.Parallel()
	d := startOnDisk(t)
	d.full.Store(true)
	d.change()
	d.await("the reason", func(s status.Status) bool { return strings.Contains(s.Error, "write the state to disk: no space") })
	d.full.Store(false)
	d.awaitTotals()
}

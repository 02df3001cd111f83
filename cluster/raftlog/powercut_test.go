package raftlog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/crashfs"
)

// history is what a log may hold after a power cut: the states from the last
// one that was promised to be durable up to the one being written.
type history struct {
	states   []model
	promised int
}

func (h *history) push(m model, sync bool) {
	h.states = append(h.states, m.clone())
	if sync {
		h.promised = len(h.states) - 1
	}
}

// check opens what a power cut left and says what is wrong with it.
func (h *history) check(disk *crashfs.Disk) error {
	db, err := Open("/raft", Options{FS: disk.FS(), SegmentBytes: 2500})
	if err != nil {
		return fmt.Errorf("does not open: %w", err)
	}
	var first error
	for i := len(h.states) - 1; i >= h.promised; i-- {
		err := h.states[i].differs(db)
		if err == nil {
			return db.Close()
		}
		if i == h.promised {
			first = err
		}
	}
	return errors.Join(fmt.Errorf("acknowledged state lost: %w", first), db.Close())
}

// powerCuts runs random calls and cuts the power before steps of the file
// system drawn at random and after calls. It returns what was found wrong.
func powerCuts(t *testing.T, seed uint64, calls int, ignoreSyncs bool) (cuts int, wrong error) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 1))
	disk := crashfs.New(seed)
	if ignoreSyncs {
		disk.IgnoreSyncs()
	}
	var h history
	m := model{}
	h.push(m, true)
	options := withPayloads(disk, 2500)
	if seed%2 == 0 {
		options.Blocks = nil
	}
	// mu guards all of the above while the log runs, which syncs and removes payload files in other goroutines.
	var mu sync.Mutex
	unlocked := func(call func()) {
		mu.Unlock()
		defer mu.Lock()
		call()
	}
	cut := func(when string) {
		if wrong == nil {
			cuts++
			if err := h.check(disk.Crash()); err != nil {
				wrong = fmt.Errorf("power cut %d, %s: %w", cuts, when, err)
			}
		}
	}
	disk.Before(func(o crashfs.Op) {
		mu.Lock()
		defer mu.Unlock()
		if rng.IntN(3) == 0 {
			cut(fmt.Sprintf("before %s of %s", o.Kind, o.Name))
		}
	})
	db := open(t, "/raft", options)
	mu.Lock()
	defer mu.Unlock()
	for i := 0; i < calls && wrong == nil; i++ {
		o := randomOp(rng, m)
		o.model(m)
		h.push(m, false) // in flight: may be there or not
		unlocked(func() {
			if err := o.invoke(db); err != nil {
				t.Fatalf("%s: %v", o.name, err)
			}
		})
		if o.sync {
			h.promised = len(h.states) - 1
		}
		cut("after " + o.name)
		if rng.IntN(15) == 0 {
			killed := rng.IntN(2) == 0
			unlocked(func() {
				db.journal.closing.Wait()
				if !killed {
					shut(t, db)
				}
				db = open(t, "/raft", options)
			})
			h.promised = len(h.states) - 1 // raft relies on what it reads
			cut("after a restart")
		}
	}
	unlocked(func() { shut(t, db) })
	return cuts, wrong
}

// TestPowerCut: whatever moment the power fails at and whatever of the unsynced
// bytes and names survives, the log opens and has everything it acknowledged.
func TestPowerCut(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	seed := testenv.Seed(t)
	for i := range uint64(8) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			if cuts, err := powerCuts(t, seed+i, 120, false); err != nil || cuts < 100 {
				t.Errorf("after %d cuts: %v", cuts, err)
			}
		})
	}
}

// TestPowerCutChecker: where the disk lies about syncs the same checks must
// find that acknowledged state is gone, or they prove nothing.
func TestPowerCutChecker(t *testing.T) {
	t.Parallel()
	seed := testenv.Seed(t)
	for i := range uint64(4) {
		if cuts, err := powerCuts(t, seed+i, 120, true); err == nil {
			t.Errorf("seed %d: nothing found in %d cuts of a disk that never syncs", seed+i, cuts)
		}
	}
}

// TestFailedSync: after a failed sync nothing is acknowledged any more, not even
// what a later sync would cover.
func TestFailedSync(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	db := open(t, "/raft", Options{FS: disk.FS()})
	save(t, db, update(1, 1, pb.State{Term: 1}, entries(1, 1, 3, 0)))
	disk.FailSync(1)
	err := db.SaveRaftState([]pb.Update{update(1, 1, pb.State{Term: 1}, entries(1, 4, 5, 0))}, 1)
	if !errors.Is(err, crashfs.ErrInjected) {
		t.Fatalf("save with a failing sync: %v", err)
	}
	for name, again := range map[string]func() error{
		"entries": func() error { return db.SaveRaftState([]pb.Update{update(1, 1, pb.State{}, entries(1, 6, 6, 0))}, 1) },
		"commit":  func() error { return db.SaveRaftState([]pb.Update{update(1, 1, pb.State{Term: 1, Commit: 3}, nil)}, 1) },
		"snapshot": func() error {
			return db.SaveSnapshots([]pb.Update{{ShardID: 1, ReplicaID: 1, Snapshot: snapshot(1, 2, 1)}})
		},
		"bootstrap": func() error { return db.SaveBootstrapInfo(2, 1, pb.Bootstrap{Join: true}) },
		"removal":   func() error { return db.RemoveEntriesTo(1, 1, 1) },
	} {
		if err := again(); !errors.Is(err, crashfs.ErrInjected) {
			t.Errorf("%s after a failed sync: %v", name, err)
		}
	}
	if got := db.DurableIndex(1, 1); got != 3 {
		t.Errorf("durable index %d, want 3", got)
	}
	shut(t, db)
}

// TestPowerCutAfterFailedSync: the kernel takes the pages of a failed sync for clean, so
// that a restart reads bytes which are not on the disk, and no later sync writes them. What
// raft reads then has to survive a power cut all the same.
func TestPowerCutAfterFailedSync(t *testing.T) {
	t.Parallel()
	for failing := 1; failing <= 4; failing++ { // the last ones are those of a new segment
		for seed := range testenv.Seeds(t, 8) {
			disk := crashfs.New(seed)
			o := Options{FS: disk.FS(), SegmentBytes: 2500}
			db := open(t, "/raft", o)
			save(t, db, update(1, 1, pb.State{Term: 1}, entries(1, 1, 3, 300)))
			disk.FailSync(failing)
			last := uint64(3)
			for err := error(nil); err == nil && last < 40; last++ {
				err = db.SaveRaftState([]pb.Update{update(1, 1, pb.State{Term: 1}, entries(1, last+1, last+1, 300))}, 1)
			}
			shut(t, db)
			db = open(t, "/raft", o)
			read := iterate(t, db, 1, 1, 1, last+1, noLimit)
			if len(read) < int(last)-1 {
				t.Fatalf("sync %d: %d entries, want %d at least", failing, len(read), last-1)
			}
			shut(t, db)
			o.FS = disk.Crash().FS()
			db = open(t, "/raft", o)
			if got := iterate(t, db, 1, 1, 1, last+1, noLimit); !equalEntries(got, read) {
				t.Errorf("sync %d, seed %d: %d entries after the power cut, %d before", failing, seed, len(got), len(read))
			}
			shut(t, db)
		}
	}
}

func TestFailedWrite(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	db := open(t, "/raft", Options{FS: disk.FS()})
	save(t, db, update(1, 1, pb.State{Term: 1}, entries(1, 1, 3, 0)))
	disk.FailWrite(1)
	err := db.SaveRaftState([]pb.Update{update(1, 1, pb.State{Term: 1}, entries(1, 4, 5, 2000))}, 1)
	if !errors.Is(err, crashfs.ErrInjected) {
		t.Fatalf("save with a failing write: %v", err)
	}
	if err := db.SaveRaftState([]pb.Update{update(1, 1, pb.State{Term: 1}, entries(1, 4, 5, 0))}, 1); err == nil {
		t.Error("saved after a failed write")
	}
	shut(t, db)
	db = open(t, "/raft", Options{FS: disk.FS()})
	if got := iterate(t, db, 1, 1, 1, 9, noLimit); !equalEntries(got, entries(1, 1, 3, 0)) {
		t.Errorf("after the failed write: %d entries", len(got))
	}
	shut(t, db)
}

func TestDiskFull(t *testing.T) {
	t.Parallel()
	disk := crashfs.New(1)
	db := open(t, "/raft", Options{FS: disk.FS()})
	save(t, db, update(1, 1, pb.State{Term: 1}, entries(1, 1, 3, 0)))
	disk.Limit(10_000)
	err := db.SaveRaftState([]pb.Update{update(1, 1, pb.State{Term: 1}, entries(1, 4, 5, 20_000))}, 1)
	if f := wantCode(t, err, "disk_full"); f.Kind != fault.DiskFull {
		t.Errorf("kind %v", f.Kind)
	}
	shut(t, db)
	disk.Limit(-1)
	db = open(t, "/raft", Options{FS: disk.FS()})
	if got := iterate(t, db, 1, 1, 1, 9, noLimit); !equalEntries(got, entries(1, 1, 3, 0)) {
		t.Errorf("after the full disk: %d entries", len(got))
	}
	save(t, db, update(1, 1, pb.State{Term: 1}, entries(1, 4, 5, 20_000)))
	shut(t, db)
}

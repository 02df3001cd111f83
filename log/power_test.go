package log_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// TestPowerCut cuts the power before every step that reaches the disk, also
// those of the recovery from an earlier cut. What a SyncPoint vouched for has to
// be there, and nothing that was not appended.
func TestPowerCut(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for seed := range testenv.Seeds(t, 9) {
		for _, links := range []bool{false, true} {
			if err := powerCuts(crashfs.New(seed), seed, links); err != nil {
				t.Fatalf("with linked frames: %t: %v\n%s", links, err, rerun(t, seed))
			}
		}
	}
}

// TestPowerCutNeedsSync shows that the check of TestPowerCut notices a log whose
// syncs do nothing.
func TestPowerCutNeedsSync(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 20) {
		disk := crashfs.New(seed)
		disk.IgnoreSyncs()
		if powerCuts(disk, seed, seed%4 > 1) == nil {
			t.Errorf("seed %d: without a sync nothing was lost", seed)
		}
	}
}

// electric is a run of a partition on a disk that loses power all the time.
type electric struct {
	rng      *rand.Rand
	disk     *crashfs.Disk
	options  log.Options
	p        *log.Partition
	history                // with the batch that is being appended
	point    log.SyncPoint // the last one returned
	trimmed  log.Offset
	lost     error
	payloads *payloadWriter // nil if no frames are linked
}

func powerCuts(disk *crashfs.Disk, seed uint64, links bool) error {
	e := electric{rng: rand.New(rand.NewPCG(seed, 4)), disk: disk}
	depth := 2
	if links {
		e.payloads, depth = &payloadWriter{files: disk, dir: "/raft"}, 1 // their recovery has many more steps
	}
	e.options = log.Options{
		FS: sometimesCached(disk, seed), Root: "/",
		SegmentBytes: int64(150 + e.rng.IntN(800)),
		IndexBytes:   1 + e.rng.IntN(300),
	}
	disk.Before(func(op crashfs.Op) {
		if e.lost == nil && !strings.HasPrefix(op.Name, "/raft") {
			e.lost = e.check(disk.Crash(), depth)
			if e.lost != nil {
				e.lost = fmt.Errorf("power cut before %v: %w", op, e.lost)
			}
		}
	})
	var err error
	if e.p, err = log.Open(dir, e.options); err != nil {
		return err
	}
	for range 60 {
		if err := e.step(); err != nil {
			return err
		}
		if e.lost != nil {
			return e.lost
		}
	}
	return e.p.Close()
}

func (e *electric) step() error {
	switch e.rng.IntN(12) {
	case 0, 1:
		point, err := e.p.Sync()
		e.point = point
		return err
	case 2:
		e.trimmed = max(e.trimmed, min(e.trimmed+log.Offset(e.rng.IntN(30)), e.p.Next()))
		e.p.Trim(e.trimmed)
		_, err := e.p.DropTrimmed(e.p.First())
		return err
	case 3:
		// As a state machine does that must not have seen more than its raft log.
		m := max(e.point.RaftIndex, e.raftIndex-min(e.raftIndex, log.RaftIndex(e.rng.IntN(4))))
		if m < e.at(e.trimmed).raftIndex || e.trimmed == e.next {
			return nil
		}
		err := e.p.CutAfter(m)
		e.cutAfter(m)
		e.trimmed = min(e.trimmed, e.next)
		return err
	case 4:
		// The process dies, the machine does not.
		if err := e.p.Close(); err != nil {
			return err
		}
		e.options.Synced = &e.point
		var err error
		if e.p, err = log.Open(dir, e.options); err == nil && e.p.Next() != e.next {
			err = fmt.Errorf("the log ends at %d after a restart, not at %d", e.p.Next(), e.next)
		}
		e.p.Trim(e.trimmed)
		return err
	default:
		b, err := e.grow(e.rng), error(nil)
		if e.payloads != nil && e.rng.IntN(2) == 0 {
			b, err = e.payloads.store(b)
		}
		if err == nil {
			_, err = e.p.Append(b)
		}
		return err
	}
}

// check opens what a power cut left, cutting the power again while it does, and
// compares it with what was appended.
func (e *electric) check(left *crashfs.Disk, depth int) error {
	var again error
	after := left.Crash() // all that is left is durable: the same once more
	if depth > 0 && e.rng.IntN(4) == 0 {
		after.Before(func(op crashfs.Op) {
			if again == nil {
				again = e.check(after.Crash(), depth-1)
				if again != nil {
					again = fmt.Errorf("and before %v: %w", op, again)
				}
			}
		})
	}
	o := e.options
	o.FS, o.Synced = after, &e.point
	p, err := log.Open(dir, o)
	if err != nil {
		return err
	}
	if again != nil {
		return again
	}
	if p.Next() < e.point.Next || p.LastRaftIndex() < e.point.RaftIndex {
		return fmt.Errorf("the log ends at %d, raft index %d, synced up to %v", p.Next(), p.LastRaftIndex(), e.point)
	}
	if p.Next() > e.next || p.First() > max(e.trimmed, e.point.Next) {
		return fmt.Errorf("the log has %d to %d, it was trimmed to %d and ended at %d", p.First(), p.Next(), e.trimmed, e.next)
	}
	survived := history{batches: e.batches}
	survived.cutAt(p.Next())
	if survived.next != p.Next() || survived.raftIndex != p.LastRaftIndex() {
		return fmt.Errorf("the log ends at %d, raft index %d, no batch does", p.Next(), p.LastRaftIndex())
	}
	if err := survived.compare(p, p.First(), 300); err != nil {
		return err
	}
	if _, err := p.Append(survived.grow(rand.New(rand.NewPCG(0, 0)))); err != nil {
		return err
	}
	return survived.compare(p, p.First(), 300)
}

// TestPowerCutAfterFailedSync: the kernel takes the pages of a failed sync for clean, so
// that a restart reads frames which are not on the disk, and no later sync writes them.
// What a SyncPoint vouches for after that has to be there all the same.
func TestPowerCutAfterFailedSync(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 20) {
		disk := crashfs.New(seed)
		o := log.Options{Root: "/", SegmentBytes: 200}
		p := mustOpen(t, disk, o)
		mustAppend(t, p, one(1, "synced"))
		point, err := p.Sync()
		if err != nil {
			t.Fatal(err)
		}
		for raftIndex := log.RaftIndex(2); raftIndex < 10; raftIndex++ { // in several segments
			mustAppend(t, p, one(raftIndex, "not synced, and long enough"))
		}
		disk.FailSync(1 + int(seed%2))
		if _, err := p.Sync(); err == nil {
			t.Fatal("the sync did not fail")
		}
		mustClose(t, p)
		o.Synced = &point
		p = mustOpen(t, disk, o)
		read := p.Next()
		if point, err = p.Sync(); err != nil {
			t.Fatal(err)
		}
		mustClose(t, p)
		if p, err = log.Open(dir, log.Options{Root: "/", FS: disk.Crash().FS(), Synced: &point, SegmentBytes: 200}); err != nil {
			t.Errorf("seed %d: %v", seed, err)
			continue
		}
		if p.Next() != read {
			t.Errorf("seed %d: the log ends at %d after the power cut, at %d before", seed, p.Next(), read)
		}
		mustClose(t, p)
	}
}

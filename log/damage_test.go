package log_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/crashfs"
)

// from repairs a log with the records of another replica.
func from(replica *log.Partition) func(log.Damage, func([]byte) error) error {
	return func(d log.Damage, fill func([]byte) error) error {
		var stored []byte
		for at := d.From; at < d.To; {
			frames, err := replica.ReadStored(at, 200, nil)
			if err != nil || frames.Empty() {
				return fmt.Errorf("the other replica ends at %d: %w", at, err)
			}
			stored = append(stored, frames.Stored()...)
			at = frames.Next()
		}
		return fill(stored)
	}
}

// joined returns a log with the records of a history as a snapshot brings them: those of one time in one frame.
func joined(t *testing.T, h *history) *log.Partition {
	t.Helper()
	p := mustOpen(t, crashfs.New(1), small())
	for i := 0; i < len(h.batches); {
		b := log.Batch{RaftIndex: h.raftIndex, TimeMs: h.batches[i].timeMs, Blocks: []log.Block{{}}}
		for ; i < len(h.batches) && h.batches[i].timeMs == b.TimeMs; i++ {
			for j, value := range h.batches[i].values {
				b.Blocks[0].AddWithHeaders(h.batches[i].headers[j], h.batches[i].keys[j], value)
			}
		}
		mustAppend(t, p, b)
	}
	return p
}

// TestRepair flips a bit in every tenth byte of every segment, while the log is open or before. With another replica, all
// records are read as they were appended, and the log goes on.
func TestRepair(t *testing.T) {
	t.Parallel()
	disk, h, point := written(t, 5, small(), 100, 12)
	seed := testenv.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 9))
	same := mustOpen(t, copied(t, disk), small())
	for name, replica := range map[string]*log.Partition{"the same frames": same, "joined frames": joined(t, h)} {
		for _, file := range listing(t, disk, ".seg") {
			good := content(t, disk, file)
			for at := rng.IntN(10); at < len(good); at += 10 {
				bad := slices.Clone(good)
				bad[at] ^= 1 << rng.IntN(8)
				for _, open := range []bool{true, false} {
					files := copied(t, disk)
					if err := repaired(t, files, replica, h, point, file, bad, open); err != nil {
						t.Fatalf("%s, byte %d of %s, open: %t: %v\n%s", name, at, file, open, err, rerun(t, seed))
					}
					if replica == same && !bytes.Equal(content(t, files, file), good) && at >= 56 {
						t.Fatalf("byte %d of %s, open: %t: the file differs", at, file, open)
					}
				}
			}
		}
	}
}

// repaired damages a file and reads everything.
func repaired(t *testing.T, files *crashfs.Disk, replica *log.Partition, h *history, point *log.SyncPoint, file string,
	bad []byte, open bool) error {
	o := small()
	o.FS, o.Synced, o.Repair = files, point, from(replica)
	if !open {
		overwrite(t, files, file, bad)
	}
	p, err := log.Open(dir, o)
	if err != nil {
		return err
	}
	if open {
		f, err := files.Open(file)
		if err != nil {
			return err
		}
		if _, err := f.WriteAt(bad, 0); err != nil {
			return err
		}
	}
	if _, err := p.OffsetAtTime(h.batches[len(h.batches)/2].timeMs); err != nil {
		return err
	}
	now := history{batches: slices.Clone(h.batches), next: h.next, raftIndex: h.raftIndex, timeMs: h.timeMs}
	if _, err := p.Append(now.grow(rand.New(rand.NewPCG(1, 1)))); err != nil {
		return err
	}
	if err := now.compare(p, 0, 100); err != nil {
		return err
	}
	next := log.Offset(0)
	err = p.Snapshot(0).Read(func(base log.Offset, _ int64, b log.Block) error {
		next = base + log.Offset(b.Count)
		return nil
	})
	if err != nil || next != now.next {
		return fmt.Errorf("a snapshot ends at %d, not %d: %w", next, now.next, err)
	}
	o.Synced, o.Repair = mustSync(t, p), nil
	mustClose(t, p)
	if p, err = log.Open(dir, o); err != nil {
		return fmt.Errorf("the next start: %w", err)
	}
	defer mustClose(t, p)
	return now.compare(p, 0, 100)
}

// TestResumeAfterDamage: without another replica, a read of a damaged record says at which offset to go on, and the
// records from there on can be read, also those that are appended later.
func TestResumeAfterDamage(t *testing.T) {
	t.Parallel()
	disk, h, point := written(t, 5, small(), 100, 12)
	for _, file := range listing(t, disk, ".seg") {
		good := content(t, disk, file)
		for at := 56; at < len(good); at += 7 {
			bad := slices.Clone(good)
			bad[at] ^= 1
			files := copied(t, disk)
			overwrite(t, files, file, bad)
			o := small()
			o.Synced = point
			p := mustOpen(t, files, o)
			now := history{batches: slices.Clone(h.batches), next: h.next, raftIndex: h.raftIndex, timeMs: h.timeMs}
			mustAppend(t, p, now.grow(rand.New(rand.NewPCG(1, 1))))
			err := now.compare(p, 0, 100)
			f := fault.As(err)
			if f == nil || f.Detail["resume_offset"] == nil {
				t.Fatalf("byte %d of %s: %v", at, file, err)
			}
			if f.Detail["file"] != file {
				t.Fatalf("byte %d of %s is said to be in %v", at, file, f.Detail["file"])
			}
			if err := now.compare(p, log.Offset(f.Detail["resume_offset"].(int64)), 100); err != nil {
				t.Fatalf("byte %d of %s, after the damage: %v", at, file, err)
			}
			mustClose(t, p)
		}
	}
}

// brokenDisk cannot read a sector until it is written to.
type brokenDisk struct {
	log.FS
	name   string
	sector atomic.Int64
}

// Open opens a file.
func (d *brokenDisk) Open(name string) (log.File, error) {
	f, err := d.FS.Open(name)
	return &brokenFile{f, d, name == d.name}, err
}

type brokenFile struct {
	log.File
	disk   *brokenDisk
	broken bool
}

const sectorBytes = 64

// ReadAt reads up to the broken sector.
func (f *brokenFile) ReadAt(b []byte, at int64) (int, error) {
	sector := f.disk.sector.Load()
	if !f.broken || sector < 0 || at+int64(len(b)) <= sector || at >= sector+sectorBytes {
		return f.File.ReadAt(b, at)
	}
	n, err := f.File.ReadAt(b[:max(0, sector-at)], at)
	return n, cmp.Or(err, error(syscall.EIO))
}

// WriteAt repairs the sector.
func (f *brokenFile) WriteAt(b []byte, at int64) (int, error) {
	if sector := f.disk.sector.Load(); f.broken && at <= sector && at+int64(len(b)) >= sector+sectorBytes {
		f.disk.sector.Store(-1)
	}
	return f.File.WriteAt(b, at)
}

// TestUnreadableSector: bytes that the disk cannot read are repaired like others that are wrong.
func TestUnreadableSector(t *testing.T) {
	t.Parallel()
	disk, h, point := written(t, 5, small(), 100, 12)
	name := listing(t, disk, ".seg")[0]
	files := &brokenDisk{FS: copied(t, disk), name: name}
	files.sector.Store(-1)
	o := small()
	o.Synced, o.Repair = point, from(mustOpen(t, copied(t, disk), small()))
	p := mustOpen(t, files, o)
	for at := int64(64); at < 500; at += 64 {
		files.sector.Store(at)
		if err := h.compare(p, 0, 100); err != nil || files.sector.Load() >= 0 {
			t.Fatalf("the sector at %d: %v", at, err)
		}
	}
	mustClose(t, p)
}

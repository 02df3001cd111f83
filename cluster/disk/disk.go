// Package disk watches the free space and the response time of the data directory, and explains errors of the disk.
package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"sync/atomic"

	"leat/cluster/fsm"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// A write that fails because the disk is full ends the process, because raft cannot revoke entries that count as
// stored. So the node refuses writes that add data while there is still space for everything it needs to keep running:
// the current segment of the raft log, a checkpoint, and the compaction that frees space.
const (
	// The reserve is a sixteenth of the file system, at least leastReserve and at most mostReserve.
	reserveShare = 16
	leastReserve = 24 << 20
	mostReserve  = 512 << 20
	// earlyShare and mostEarly determine how much space should be free in addition to the reserve: a quarter of the
	// file system, at most mostEarly. With less, space is low: the node shortens its raft log and moves records to the
	// object store early, so that it need not refuse writes. It never deletes what a user can read.
	earlyShare = 4
	mostEarly  = 1 << 30
	// startLeast is the free space that a start needs in addition to a second copy of each checkpoint.
	startLeast = 256 << 10
	// The size of a segment of the raft log or of a partition is a 64th of the file system, at least leastSegment and
	// at most mostSegment. Space is freed in whole segments.
	segmentShare = 64
	leastSegment = 1 << 20
	mostSegment  = 64 << 20
	// writeCopies is how often the bytes of a write are stored: in the raft log, and in a segment or the state log.
	writeCopies = 2
)

// StatFS is a file system that can report its free space.
type StatFS interface {
	// Space returns the bytes that may still be written and the size of the file system.
	Space(dir string) (free, total int64, err error)
}

// Space tracks the free space of the data directory. The zero value admits all writes.
type Space struct {
	full     atomic.Bool
	short    atomic.Bool // full at the last measurement
	measured atomic.Bool
	free     atomic.Int64 // bytes
	total    atomic.Int64 // bytes
	lack     atomic.Int64 // bytes that should be freed
	quota    atomic.Int64 // bytes that may be written until the next measurement
	admitted atomic.Int64 // bytes admitted since the last one
	received atomic.Int64 // bytes of other nodes' entries accepted since the last one
	pending  atomic.Int64 // those accepted just before it, which may not have been written then
	refusal  Refusal
}

// Full reports whether writes that add data are refused.
func (d *Space) Full() bool { return d.full.Load() }

// Short reports whether the disk was full at the last measurement.
func (d *Space) Short() bool { return d.short.Load() }

// Lack returns how many bytes should be freed so that writes need not be refused.
func (d *Space) Lack() int64 { return d.lack.Load() }

// Admit returns an error for a write of size bytes if the disk is almost full. It also counts the bytes admitted since
// the last measurement, because a fast writer could otherwise use up the reserve before the next one.
func (d *Space) Admit(size int) error {
	if !d.full.Load() {
		if !d.measured.Load() || d.admitted.Add(Cost(size))+d.received.Load() <= d.quota.Load() {
			return nil
		}
		d.refund(Cost(size))
		d.full.Store(true) // until the next measurement
		d.NoteRefusal()
	}
	return fault.New(fault.DiskFull, "disk_full",
		"The disk has %d MiB left, which the node keeps in reserve; reads still work, but writes are refused until you "+
			"delete records, enlarge the disk, or move old records to an object store with --tier-to", d.free.Load()>>20)
}

// NoteRefusal makes State report the disk as full for a while, because something did not fit on it.
func (d *Space) NoteRefusal() {
	if !d.short.Load() { // otherwise the report ends as soon as writes are accepted again
		d.refusal.Note(d.State())
	}
}

// refund undoes the counting of a write that was refused. A measurement may have reset the count meanwhile.
func (d *Space) refund(bytes int64) {
	for was := d.admitted.Load(); !d.admitted.CompareAndSwap(was, max(0, was-bytes)); {
		was = d.admitted.Load()
	}
}

// AdmitCopy is like Admit for bytes of a local copy of data that the log has. It refuses them earlier, so that copies
// do not make the node refuse writes.
func (d *Space) AdmitCopy(size int) error {
	margin := Reserve(d.total.Load()) / 2
	if d.measured.Load() && (d.full.Load() || d.unmeasured()+int64(size) > d.quota.Load()-margin) {
		d.NoteRefusal()
		return fault.New(fault.DiskFull, "disk_full", "the disk has %d MiB left, which the node reserves for its log",
			d.free.Load()>>20)
	}
	d.admitted.Add(int64(size))
	return nil
}

// Cost returns the disk space that a write of size bytes takes on each replica.
func Cost(size int) int64 { return writeCopies * int64(size) }

// Fits reports whether bytes can be written without using the last quarter of the reserve. That quarter is for
// checkpoints and for the deletions that free space.
func (d *Space) Fits(bytes int64) bool { return d.leaves(bytes, Reserve(d.total.Load())/4) }

// leaves reports whether more than least bytes are free after a write.
func (d *Space) leaves(bytes, least int64) bool {
	return !d.measured.Load() || d.free.Load()-d.pending.Load()-d.unmeasured()-bytes > least
}

// unmeasured returns the bytes that were accepted since the last measurement, as a leader and as a follower.
func (d *Space) unmeasured() int64 { return d.admitted.Load() + d.received.Load() }

// Take counts bytes as used until the next measurement. Do not call it concurrently with Set.
func (d *Space) Take(bytes int64) {
	if d.measured.Load() {
		d.free.Add(-bytes)
		d.quota.Add(-bytes)
	}
}

// Receive reports whether raft entries of size bytes from another node fit, and counts them if they do. Urgent ones
// may use all but a sixteenth of the reserve.
func (d *Space) Receive(size int, urgent bool) bool {
	fits := d.Fits(Cost(size)) || urgent && d.leaves(Cost(size), Reserve(d.total.Load())/16)
	if fits {
		d.received.Add(Cost(size))
	}
	return fits
}

// Spare returns how many bytes can be added to a disk before its node begins to free space.
func Spare(d bus.Disk) int64 {
	if d.Total == 0 { // it cannot be measured
		return math.MaxInt64
	}
	return max(0, d.Free-d.Reserve-min(d.Total/earlyShare, mostEarly))
}

// Reserve returns how many bytes a node keeps free in a file system of total bytes. With less free space it refuses
// writes that add data.
func Reserve(total int64) int64 { return min(max(total/reserveShare, leastReserve), mostReserve) }

// Low reports whether less than twice as much is free as the node tries to keep.
func (d *Space) Low() bool {
	total := d.total.Load()
	return d.free.Load() < 2*(Reserve(total)+min(total/earlyShare, mostEarly))
}

// lacking returns how many bytes should be freed so that writes need not be refused, 0 if there is enough space. It
// adds a quarter of the early margin, so that space is freed in larger steps and not continuously.
func lacking(free, total int64) int64 {
	early := min(total/earlyShare, mostEarly)
	if free >= Reserve(total)+early {
		return 0
	}
	return Reserve(total) + early + early/4 - free
}

// Set records a measurement. Once the disk is full, writes are refused until one and a half times the reserve is free.
func (d *Space) Set(free, total int64) {
	keep := Reserve(total)
	d.free.Store(free)
	d.total.Store(total)
	d.lack.Store(lacking(free, total))
	if d.full.Load() {
		keep += keep / 2
	}
	// Bytes admitted since the last measurement may not have been written yet.
	d.quota.Store(free - Reserve(total) - d.admitted.Swap(0))
	d.pending.Store(d.received.Swap(0))
	d.measured.Store(true)
	d.full.Store(free < keep)
	d.short.Store(free < keep)
}

// State returns the last measurement, and whether the node refuses writes. All reports of a full disk derive from it.
func (d *Space) State() bus.Disk {
	total := d.total.Load()
	state := bus.Disk{Free: d.free.Load(), Total: total, Reserve: Reserve(total)}
	state.Full = d.short.Load() || d.refusal.Holds(state)
	return state
}

// HasSpaceForImage reports whether there is enough free space for an image of this size.
func (d *Space) HasSpaceForImage(bytes int64) bool {
	return !d.measured.Load() || d.free.Load() > bytes+leastReserve
}

// SegmentBytes returns the maximum size of a segment on the file system of a directory.
func SegmentBytes(files log.FS, dir string) int64 {
	if files, ok := files.(StatFS); ok {
		if _, total, err := files.Space(dir); err == nil {
			return min(max(total/segmentShare, leastSegment), mostSegment)
		}
	}
	return mostSegment
}

// CheckStart returns an error if there is no space for a second checkpoint of every shard. A start writes these
// checkpoints, and raft ends the process if that fails.
func CheckStart(fileSystem log.FS, dir string) error {
	files, ok := fileSystem.(StatFS)
	if !ok {
		return nil
	}
	free, _, err := files.Space(dir)
	if err != nil {
		return fmt.Errorf("measure the free space of %s: %w", dir, err)
	}
	need := int64(startLeast)
	shards := filepath.Join(dir, "shards")
	names, err := fileSystem.List(shards)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, name := range names {
		size, err := fsm.CheckpointBytes(fileSystem, filepath.Join(shards, name))
		if err != nil {
			return err
		}
		need += size
	}
	if free < need {
		return fault.New(fault.DiskFull, "disk_full",
			"the disk of %s has %d KiB left, and starting needs %d KiB: free some space", dir, free>>10, need>>10)
	}
	return nil
}

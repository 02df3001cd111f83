package raftlog

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"leat/internal/fault"
	"leat/internal/iolock"
	"leat/log"
)

const (
	// aheadBytes of zeros are written at once ahead of small batches. Overwriting them changes neither the size nor the
	// extents of the file, so a sync needs no journal commit of the file system. The first small batch after a large one
	// gets none, because the next one may be large again.
	aheadBytes = 1 << 20
	// aheadLimit is the largest batch that zeros are written for: for larger ones, writing the same bytes twice costs
	// more than the file system's journal.
	aheadLimit = 128 << 10
	// zerosBytes of the zeros are written with one call. Linux caches a large write in large pages, and each small batch
	// would then make a whole one dirty.
	zerosBytes = 16 << 10
)

// journal writes batches to the segment files, syncs and removes them. It adds every record that it writes to the
// index.
type journal struct {
	dir          string
	fs           log.FS
	segmentBytes int64
	index        *index
	torn         string // see DB.Torn
	payloads     *payloads
	uncached     bool // Options.Uncached

	reclaiming iolock.Mutex   // held while segments are removed; taken before mu
	closing    sync.WaitGroup // closes removed segments; used while reclaiming is held

	mu        iolock.Mutex // guards the following fields; taken before the mutexes of commit and index
	segments  []*segment   // oldest first, the last one is active
	watermark watermarkFile
	zeros     []byte
	large     bool           // the last batch was too large for zeros
	linked    bool           // the active segment has version 2, and so will all later ones
	pieces    []*payloadSync // of the batches that may not be durable, in their order
	failed    error          // the first failed write or sync, or that the log is closed: nothing is written after it
	closed    bool

	commit groupCommit
	bytes  atomic.Int64 // length of the segment files
}

func newJournal(dir string, o Options, x *index) *journal {
	j := &journal{dir: dir, fs: o.FS, segmentBytes: o.SegmentBytes, index: x, uncached: o.Uncached}
	j.watermark = watermarkFile{dir: dir, fs: o.FS}
	j.payloads = newPayloads(dir, o)
	j.commit.init()
	return j
}

// position is a place in the log.
type position struct {
	sequence uint64 // of the segment; 0 for no position
	base     uint64 // LSN of the segment's first byte
	seed     uint32 // of the segment
	pos      int64
}

func (p position) lsn() uint64 { return p.base + uint64(p.pos) }

// active is the segment that is written. It needs mu.
func (j *journal) active() *segment { return j.segments[len(j.segments)-1] }

// end is where the next batch goes. It needs mu.
func (j *journal) end() position {
	seg := j.active()
	return position{sequence: seg.sequence, base: seg.base, seed: seg.seed, pos: seg.end}
}

// lsn returns where the log ends.
func (j *journal) lsn() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.end().lsn()
}

// fail refuses every later write and returns the first reason for that. It needs mu.
func (j *journal) fail(err error) error {
	if j.failed == nil {
		j.failed = err
	}
	return j.failed
}

// writePayloads is payloads.write. After an error, the log refuses every write.
func (j *journal) writePayloads(updates []pb.Update) (placement, error) {
	placed, err := j.payloads.write(updates)
	if err != nil {
		j.mu.Lock()
		defer j.mu.Unlock()
		err = j.fail(err)
	}
	return placed, err
}

// append writes a batch and empties it. With sync it returns once the batch is durable. rolled reports whether a new
// segment was created.
func (j *journal) append(b *batch, sync bool) (rolled bool, err error) {
	if b.empty() {
		return false, nil
	}
	j.mu.Lock()
	rolled, err = j.write(b)
	end := j.end().lsn()
	j.mu.Unlock()
	b.reset()
	if err == nil && sync {
		err = j.syncTo(end)
	}
	return rolled, err
}

// write writes a batch with one call and updates the index. It needs mu.
func (j *journal) write(b *batch) (rolled bool, err error) {
	if j.failed != nil {
		return false, j.failed
	}
	seg := j.active()
	if seg.end+int64(len(b.buf)) > j.segmentBytes && seg.end > headerSize*2 || b.linked && !j.linked {
		j.linked = j.linked || b.linked
		if err := j.roll(); err != nil {
			return false, j.fail(err)
		}
		seg, rolled = j.active(), true
	}
	if !b.confirms { // a confirmation says nothing about the size of the next batch
		if err := j.zeroAhead(seg, int64(len(b.buf))); err != nil {
			return rolled, j.fail(err)
		}
	}
	b.seal(j.commit.durable.Load(), seg.seed, seg.end)
	if _, err := seg.file.WriteAt(b.buf, seg.end); err != nil {
		return rolled, j.fail(writeError(seg.name, err))
	}
	if b.pieces != nil {
		j.pieces = append(j.pieces, b.pieces)
	}
	j.index.applyBatch(b, seg)
	seg.end += int64(len(b.buf))
	seg.zeroed = max(seg.zeroed, seg.end)
	j.bytes.Add(int64(len(b.buf)))
	return rolled, nil
}

// zeroAhead writes more zeros if a small batch of n bytes would reach beyond those that are there.
func (j *journal) zeroAhead(seg *segment, n int64) error {
	afterLarge := j.large
	j.large = n > aheadLimit
	if j.large || afterLarge || seg.end+n <= seg.zeroed {
		return nil
	}
	if len(j.zeros) == 0 {
		j.zeros = make([]byte, zerosBytes)
	}
	from := seg.zeroed
	size := min(int64(aheadBytes), max(j.segmentBytes-from, n))
	for done := int64(0); done < size; done += zerosBytes {
		if _, err := seg.file.WriteAt(j.zeros[:min(zerosBytes, size-done)], from+done); err != nil {
			return writeError(seg.name, err)
		}
	}
	seg.zeroed = from + size
	return nil
}

// roll syncs the active segment, then creates the next one: so only the last segment can have unsynced bytes. It needs
// mu.
func (j *journal) roll() error {
	old := j.active()
	if old.zeroed > old.end {
		if err := old.file.Truncate(old.end); err != nil {
			return fmt.Errorf("cut the zeros of raft log %s: %w", old.name, err)
		}
		old.zeroed = old.end
	}
	if err := syncWith(old, j.pieces); err != nil {
		return err
	}
	if err := j.createSegment(old.sequence+1, j.end().lsn()); err != nil {
		return err
	}
	end := j.end().lsn()
	j.commit.advance(end)
	return j.watermark.save(j.segments[0].sequence, end)
}

// createSegment creates a segment with its checkpoint, durably, and makes it the active one. Everything before base has
// been synced. It needs mu.
func (j *journal) createSegment(sequence, base uint64) error {
	h := fileHeader{sequence: sequence, base: base, linked: j.linked}
	if _, err := rand.Read(h.salt[:]); err != nil {
		return fmt.Errorf("draw the salt of a raft log segment: %w", err)
	}
	seg := &segment{name: filepath.Join(j.dir, segmentName(sequence)), sequence: sequence, base: base, seed: h.seed()}
	var b batch
	if err := j.index.addCheckpoint(&b); err != nil {
		return err
	}
	b.seal(base, seg.seed, headerSize)
	first := make([]byte, headerSize, headerSize+len(b.buf))
	h.put(first, segmentID)
	first = append(first, b.buf...)

	file, err := j.fs.Create(seg.name)
	if err != nil {
		return fmt.Errorf("create raft log segment: %w", err)
	}
	if _, err = file.WriteAt(first, 0); err == nil {
		err = file.Sync()
	}
	if err == nil {
		err = j.fs.SyncDir(j.dir)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("create raft log segment %s: %w", seg.name, err), file.Close())
	}
	seg.file = file
	seg.users.Store(1)
	seg.end = int64(len(first))
	seg.zeroed = seg.end
	j.bytes.Add(seg.end)
	j.segments = append(j.segments, seg)
	return nil
}

// encodeIndex appends the records of the index file to a batch, and returns the end of the log that they describe.
func (j *journal) encodeIndex(b *batch) (end position, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.failed != nil {
		return position{}, j.failed
	}
	end = j.end()
	return end, j.index.encode(b, end)
}

// close syncs what is written, calls saveIndex with the end of the log, and closes the files. After a failed write it
// only closes the files.
func (j *journal) close(saveIndex func(end position) error) error {
	j.reclaiming.Lock()
	defer j.reclaiming.Unlock()
	j.closing.Wait()
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closed {
		return nil
	}
	j.closed = true
	var err error
	if j.failed == nil {
		end := j.end()
		if err = syncWith(j.active(), j.pieces); err == nil {
			j.commit.advance(end.lsn())
			err = j.watermark.save(j.segments[0].sequence, end.lsn())
		}
		if err == nil {
			err = saveIndex(end)
		}
		j.failed = fault.New(fault.Unavailable, "shutting_down", "the raft log is closed")
	}
	j.commit.fail(j.failed)
	j.index.close(j.failed)
	return errors.Join(err, j.closeFiles())
}

func (j *journal) closeFiles() error {
	errs := []error{j.watermark.close()}
	for _, seg := range j.segments {
		errs = append(errs, seg.release())
	}
	return errors.Join(errs...)
}

// removeFile removes a file that may be gone already.
func removeFile(files log.FS, name string) error {
	if err := files.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove %s: %w", name, err)
	}
	return nil
}

func writeError(name string, err error) error {
	if errors.Is(err, syscall.ENOSPC) {
		return fault.New(fault.DiskFull, "disk_full", "write raft log %s: %w", name, err)
	}
	return fmt.Errorf("write raft log %s: %w", name, err)
}

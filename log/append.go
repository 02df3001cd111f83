package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"leat/internal/fault"
)

// Batch is written as one frame: the records of the blocks, one after the other. RaftIndex must not be lower than that
// of the batch before. TimeMs is Unix time; it may be lower than that of the batch before.
type Batch struct {
	RaftIndex RaftIndex
	TimeMs    int64
	Blocks    []Block
	Gap       Offset // number of offsets before the first record that have no records, because they were compacted
	// Stored may say where a payload file in the directory StoredIn has the blocks already. If it has exactly their bytes,
	// the segment refers to that file instead of getting a copy.
	Stored   *Payload
	StoredIn string
	// Abandon, if it is not nil, keeps the payload file within one segment, so that it is freed with that segment. A full
	// segment then still takes the batch if it has the file's earlier ones. If that segment has been sealed, the batch is
	// copied, and Append calls Abandon to tell the writer of the file to begin another one.
	Abandon func(file uint64)
	// Damaged says that the blocks have the right counts and lengths, but not the right bytes. The frame gets a wrong
	// checksum: its offsets are taken, and reads report damage.
	Damaged bool
}

// Append writes a batch and returns the offset of its first record. When it returns, readers see the records; a later
// Sync makes them durable. The blocks must be well formed unless they are Damaged, see Block.Check. They are not kept.
//
// A batch that is refused (no records, a lower raft index, more than 256 MiB) changes nothing. After any other error
// the partition takes no more writes.
func (p *Partition) Append(b Batch) (Offset, error) {
	p.writer.Lock()
	defer p.writer.Unlock()

	p.layout.mu.Lock()
	f := frame{size: frameHeaderBytes, raftIndex: b.RaftIndex, base: p.layout.end() + b.Gap, timeMs: b.TimeMs}
	f.gap = f.base > p.layout.next
	err := p.writable()
	lastRaftIndex := p.layout.raftIndex
	roll := p.layout.active == nil || p.rollNext || p.unpackedBytes >= unpackedShare*p.options.SegmentBytes ||
		p.layout.segments[len(p.layout.segments)-1].sizeBytes >= p.options.SegmentBytes && !p.linked.continuesWith(&b)
	p.layout.mu.Unlock()
	if err != nil {
		return 0, err
	}
	if err := f.measure(b, lastRaftIndex); err != nil {
		return 0, err
	}
	if roll {
		if err := p.roll(); err != nil {
			return 0, p.fail(err)
		}
	}
	if err := p.write(f, &b); err != nil {
		return 0, p.fail(err)
	}
	p.writeBehind(f.size)
	if f.packed && !b.Damaged {
		p.unpackedBytes += unpackedBytes(b.Blocks)
	}
	return f.base, nil
}

// behindBytes is how much of a segment is sent to the disk at once while it grows.
const behindBytes = 1 << 20

// writeBehind starts writing the pieces of the active segment that its last frame has completed. Otherwise a Sync would
// send them all at once, and the syncs of other files would wait behind them.
func (p *Partition) writeBehind(frameBytes int) {
	from, to := (p.out.pos-int64(frameBytes))/behindBytes*behindBytes, p.out.pos/behindBytes*behindBytes
	if from < to {
		p.layout.active.file.startWriting(from, to-from)
	}
}

// unpackedShare is how many times Options.SegmentBytes the packed batches of a segment may take when they are unpacked.
// Rewrite unpacks them into one file.
const unpackedShare = 8

// measure sets size and count from the batch, or refuses it.
func (f *frame) measure(b Batch, lastRaftIndex RaftIndex) error {
	for i := range b.Blocks {
		f.count += b.Blocks[i].Count
		f.size += len(b.Blocks[i].Bytes)
		f.headers, f.packed = f.headers || b.Blocks[i].Headers, f.packed || b.Blocks[i].Packed
	}
	f.packed = f.packed || b.Damaged // it may be packed, and then counts more records than would fit otherwise
	payload := f.size - frameHeaderBytes
	switch {
	case payload > MaxBatchBytes:
		return fault.New(fault.TooLarge, "batch_too_large",
			"a batch of %d bytes is over the limit of %d", payload, MaxBatchBytes)
	case !f.countFits():
		return fault.New(fault.Invalid, "malformed_batch", "a batch counts %d records in %d bytes", f.count, payload)
	case b.RaftIndex < lastRaftIndex:
		return fault.New(fault.Internal, "mark_order", "a batch has raft index %d after %d", b.RaftIndex, lastRaftIndex)
	}
	return nil
}

// lastLink is the payload file that a partition has last linked to, and the segment with that link.
type lastLink struct {
	file    uint64
	segment Offset
}

// continuesWith reports whether a batch is in the same payload file, and that file has to stay within one segment.
func (l lastLink) continuesWith(b *Batch) bool {
	return b.Abandon != nil && b.Stored != nil && b.Stored.File == l.file
}

// put writes or links a frame at the end of the active segment s.
func (p *Partition) put(s *segment, f frame, b *Batch) error {
	file := p.layout.active.file
	putFrameHeader(&p.out.header, f, b.Blocks)
	switch {
	case b.Damaged:
		p.out.header[0] ^= 0xff // a byte of the checksum
	case p.linked.continuesWith(b) && p.linked.segment != s.base:
		b.Abandon(b.Stored.File)
	case b.Stored != nil && !s.rewritten && b.Stored.equals(b.Blocks):
		if linked, err := file.link(s.sizeBytes, &p.out.header, b.StoredIn, b.Stored); linked || err != nil {
			p.linked = lastLink{file: b.Stored.File, segment: s.base}
			return err
		}
	}
	p.out.begin(file, s.sizeBytes)
	p.out.put(p.out.header[:])
	for i := range b.Blocks {
		p.out.put(b.Blocks[i].Bytes)
	}
	return p.out.flush()
}

// write appends a frame to the active segment and makes it visible to readers.
func (p *Partition) write(f frame, b *Batch) error {
	p.layout.mu.Lock()
	s := p.layout.segments[len(p.layout.segments)-1]
	p.layout.mu.Unlock()
	if err := p.put(&s, f, b); err != nil {
		return diskError(err, "append to", segmentName(p.dir, s.base))
	}
	p.out.pos = s.sizeBytes + int64(f.size)
	x := p.layout.active.index
	indexed := x.wants(s.sizeBytes)
	entry := indexEntry{uint32(f.base - s.base), uint32(s.sizeBytes), s.maxTimeMs, p.layout.raftIndex}
	if indexed {
		x.encode(&p.out.entry, entry)
		if _, err := p.indexFile.WriteAt(p.out.entry[:], int64(len(x.entries))*indexEntryBytes); err != nil {
			return diskError(err, "append to", indexName(p.dir, s.base))
		}
	}

	p.layout.mu.Lock()
	defer p.layout.mu.Unlock()
	if indexed {
		x.entries = append(x.entries, entry)
	}
	active := &p.layout.segments[len(p.layout.segments)-1]
	active.sizeBytes += int64(f.size)
	active.maxTimeMs = max(active.maxTimeMs, f.timeMs)
	p.layout.next, p.layout.raftIndex = f.end(), f.raftIndex
	p.waiters.wake(&p.layout)
	return nil
}

// roll creates a segment and makes it the active one.
func (p *Partition) roll() error {
	h := segmentHeader{base: p.layout.next, beforeBase: noSegment, beforeTime: noTime, raftIndex: p.layout.raftIndex}
	unsynced := []string{p.dir}
	if p.layout.active != nil {
		p.layout.mu.Lock()
		last := p.layout.segments[len(p.layout.segments)-1]
		p.layout.mu.Unlock()
		h.beforeBase, h.beforeBytes, h.beforeTime = last.base, last.sizeBytes, last.maxTimeMs
		// Names become durable in order. So if a log starts with a later segment after a power cut, the earlier ones
		// were dropped on purpose.
		if last.synced == 0 {
			if err := p.options.FS.SyncDir(p.dir); err != nil {
				return diskError(err, "sync", p.dir)
			}
		}
	} else {
		if err := p.options.FS.MkdirAll(p.dir); err != nil {
			return diskError(err, "create", p.dir)
		}
		unsynced = pathBelowRoot(p.dir, p.options.Root)
	}
	active, indexFile, err := createSegment(&p.handles, p.options, p.dir, h)
	if err != nil {
		return err
	}
	p.rollNext, p.unpackedBytes = false, 0
	old, oldIndexFile := p.layout.active, p.indexFile
	p.indexFile = indexFile
	p.layout.mu.Lock()
	p.layout.active = active
	p.layout.segments = append(p.layout.segments, segment{
		base: h.base, raftIndex: h.raftIndex, sizeBytes: segmentHeaderBytes, maxTimeMs: noTime, beforeMs: h.beforeTime,
	})
	p.unsynced, p.named = mergeNames(p.unsynced, unsynced), p.handles.files.names.now()
	p.layout.mu.Unlock()
	if old == nil {
		return nil
	}
	p.handles.adopt(old)
	if err := oldIndexFile.Close(); err != nil {
		return fmt.Errorf("close index in %s: %w", p.dir, err)
	}
	return nil
}

// errNotBegun means that a segment could not be created and its files are removed.
var errNotBegun = errors.New("the segment was not begun")

// createSegment creates the files of an empty segment. After an error it removes them and returns errNotBegun.
func createSegment(t *handles, o Options, dir string, h segmentHeader) (*handle, File, error) {
	active, indexFile, err := writeSegment(t, o, dir, h)
	if err == nil {
		return active, indexFile, nil
	}
	if left := removeSegment(t.files, dir, h.base); left != nil {
		return nil, nil, errors.Join(err, left)
	}
	return nil, nil, fmt.Errorf("%w: %w", errNotBegun, err)
}

func writeSegment(t *handles, o Options, dir string, h segmentHeader) (*handle, File, error) {
	name := segmentName(dir, h.base)
	f := t.file(name, true)
	if err := f.create(); err != nil {
		return nil, nil, diskError(err, "create", name)
	}
	if _, err := f.WriteAt(h.encode(), 0); err != nil {
		return nil, nil, errors.Join(diskError(err, "write", name), f.Close())
	}
	indexFile := t.hintFile(indexName(dir, h.base))
	if err := indexFile.create(); err != nil {
		return nil, nil, errors.Join(diskError(err, "create", indexName(dir, h.base)), f.Close())
	}
	x := &index{base: h.base, every: o.IndexBytes}
	return &handle{base: h.base, file: f, index: x, refs: 1}, indexFile, nil
}

// pathBelowRoot returns the directories from the partition's own up to Options.Root. A sync of each makes the names of
// the segment files durable.
func pathBelowRoot(dir, root string) []string {
	dir = filepath.Clean(dir)
	if root == "" {
		root = filepath.Dir(dir)
	}
	root = filepath.Clean(root)
	path := []string{dir}
	for dir != root {
		parent := filepath.Dir(dir)
		if parent == dir {
			break
		}
		dir = parent
		path = append(path, dir)
	}
	return path
}

// mergeNames returns the union of two short lists.
func mergeNames(a, b []string) []string {
	merged := a[:len(a):len(a)]
	for _, name := range b {
		if !slices.Contains(a, name) {
			merged = append(merged, name)
		}
	}
	return merged
}

// diskError adds the failed operation and the name of the file to an error, and turns a full disk into the fault
// disk_full.
func diskError(err error, doing, name string) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fault.New(fault.DiskFull, "disk_full", "%s %s: %w", doing, name, err)
	}
	if path, ok := errors.AsType[*fs.PathError](err); ok && path.Path == name {
		err = path.Err
	}
	return fmt.Errorf("%s %s: %w", doing, name, err)
}

// gather writes consecutive pieces of a file with few calls: it collects small ones in a buffer and writes large ones
// directly.
type gather struct {
	file   File
	pos    int64
	buf    []byte
	header [frameHeaderBytes]byte
	entry  [indexEntryBytes]byte
	err    error
}

// gatherBytes limits the memory that a partition keeps for writing.
const gatherBytes = 64 << 10

func (g *gather) begin(f File, pos int64) {
	g.file, g.pos, g.buf, g.err = f, pos, g.buf[:0], nil
}

func (g *gather) put(b []byte) {
	if len(g.buf)+len(b) > gatherBytes {
		g.write(g.buf)
		g.buf = g.buf[:0]
	}
	if len(b) > gatherBytes {
		g.write(b)
		return
	}
	g.buf = append(g.buf, b...)
}

func (g *gather) write(b []byte) {
	if g.err != nil || len(b) == 0 {
		return
	}
	_, g.err = g.file.WriteAt(b, g.pos)
	g.pos += int64(len(b))
}

func (g *gather) flush() error {
	g.write(g.buf)
	g.file = nil
	return g.err
}

package log

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"slices"
	"syscall"

	"leat/internal/iolock"
)

// Frames are verified frames that follow each other in a segment, or a part of one. They are views into the buffer that
// was passed to Read.
type Frames struct {
	buf        []byte
	start, end int // position of the frames in buf
	from, next Offset
	part       frame // if its count is not 0, buf has only these records of a frame, without its header
}

// Records iterates over the records at and after from.
func (f Frames) Records(from Offset) Cursor {
	if f.part.count > 0 {
		return Cursor{
			rest: f.buf[f.start:f.end], left: f.part.count, offset: f.part.base, timeMs: f.part.timeMs, from: from,
		}
	}
	return Cursor{frames: f.buf[f.start:f.end], from: from}
}

// Frame has the records of a frame.
type Frame struct {
	Base   Offset
	TimeMs int64
	Block  Block
}

// All iterates over the frames. The first one may begin before the requested offset.
func (f Frames) All() iter.Seq[Frame] {
	return func(yield func(Frame) bool) {
		if f.part.count > 0 {
			yield(Frame{f.part.base, f.part.timeMs, f.part.block(f.buf[f.start:f.end])})
			return
		}
		for rest := f.buf[f.start:f.end]; len(rest) > 0; {
			head := decodeFrame(rest)
			if !yield(Frame{head.base, head.timeMs, head.block(rest[frameHeaderBytes:head.size])}) {
				return
			}
			rest = rest[head.size:]
		}
	}
}

// runs iterates over the runs of all frames. An error is the last element.
func (f Frames) runs() iter.Seq2[run, error] {
	return func(yield func(run, error) bool) {
		for b := range f.All() {
			for r, err := range b.Block.runs(b.Base, b.TimeMs) {
				if !yield(r, err) || err != nil {
					return
				}
			}
		}
	}
}

// Packed reports whether some of the records may be in packed batches.
func (f Frames) Packed() bool {
	for b := range f.All() {
		if b.Block.Packed {
			return true
		}
	}
	return false
}

// Next returns the offset at which reading continues. That is the offset after the last record, or the requested offset
// if there are no records. After a filtered read, it is also past the hidden offsets that follow.
func (f Frames) Next() Offset { return f.next }

// Empty reports whether there are no records at or after the requested offset.
func (f Frames) Empty() bool { return f.start == f.end }

// Stored returns the frames as StoredFrames takes them. Those of ReadStored are as they are stored, except that the
// first one always has the gap flag if it begins after the requested offset. On disk it lacks the flag if only the
// segment before it has been rewritten or replaced.
func (f Frames) Stored() []byte {
	if f.part.count > 0 {
		return frameOf(nil, f.part.base, f.part.timeMs, f.part.block(f.buf[f.start:f.end]), true).buf
	}
	stored := f.buf[f.start:f.end]
	if f.Empty() {
		return stored
	}
	first := decodeFrame(stored)
	if first.gap || first.base <= f.from {
		return stored
	}
	first.gap = true
	stored = slices.Clone(stored)
	putFrameHeader((*[frameHeaderBytes]byte)(stored), first, []Block{first.block(stored[frameHeaderBytes:first.size])})
	return stored
}

// SizeBytes returns the size of the frames.
func (f Frames) SizeBytes() int { return f.end - f.start }

// Bytes returns the buffer of the frames. Pass it to the next Read when the frames are no longer needed.
func (f Frames) Bytes() []byte { return f.buf }

// In returns the frames with another buffer, which needs to have the same bytes only while they are read.
func (f Frames) In(buf []byte) Frames {
	f.buf = buf
	return f
}

// MemoryFrames returns the records of a block as one frame that begins with offset base, without a segment.
// Partition.Read would return the same frame for this batch. The block must not be empty. If buf is large enough, it
// becomes the buffer of the frames. They do not refer to the block.
func MemoryFrames(buf []byte, base Offset, timeMs int64, block Block) Frames {
	return frameOf(buf, base, timeMs, block, false)
}

// SkippedFrames returns no records, and tells a reader to continue at next, as after hidden records. buf becomes the
// buffer of the frames.
func SkippedFrames(buf []byte, next Offset) Frames { return Frames{buf: buf, from: next, next: next} }

func frameOf(buf []byte, base Offset, timeMs int64, block Block, gap bool) Frames {
	buf = appendFrame(buf[:0], base, timeMs, block, gap)
	return Frames{buf: buf, end: len(buf), from: base, next: base + Offset(block.Count)}
}

func appendFrame(dst []byte, base Offset, timeMs int64, block Block, gap bool) []byte {
	f := frame{size: frameHeaderBytes + len(block.Bytes), count: block.Count, base: base, timeMs: timeMs}
	f.headers, f.packed, f.gap = block.Headers, block.Packed, gap
	var header [frameHeaderBytes]byte
	putFrameHeader(&header, f, []Block{block})
	return append(append(dst, header[:]...), block.Bytes...)
}

// hint remembers the position of a frame for a reader that continues there.
type hint struct {
	offset, segment Offset
	pos             int64 // 0: not in use
	size            int   // of the frame, 0 if it is not known
}

const hintSlots = 8

// reader finds frames by offset, append time, size or raft index, and reads them.
type reader struct {
	layout     *layout
	indexBytes int             // Options.IndexBytes
	hints      [hintSlots]hint // guarded by layout.mu
	replay     replayHint
	unpacking  unpacking

	readingLarge iolock.Mutex // held by readLarge, which takes layout.mu
}

// Read returns about maxBytes of frames, at least one, from a single segment. They begin with the frame that holds the
// record from, and are empty if from is Next or above. If that frame is larger than maxBytes, they may be only a part
// of it, with that record. buf becomes the buffer of the frames if it is large enough. Packed batches are unpacked,
// and count with their unpacked size.
//
// All bytes returned have been verified. Errors are faults: OutOfRange "offset_out_of_range" for an offset below
// First, Corrupt "corrupt_record" for damage on the way to the record that Options.Repair has not repaired, with the
// file, the offset of the byte, and the first record after the damage.
func (r *reader) Read(from Offset, maxBytes int, buf []byte) (Frames, error) {
	return r.read(request{from: from, maxBytes: maxBytes, as: unpacked, filter: Unfiltered()}, buf)
}

// ReadPacked is like Read, but packed batches stay as they are, see Cursor.NextPacked.
func (r *reader) ReadPacked(from Offset, maxBytes int, buf []byte) (Frames, error) {
	return r.read(request{from: from, maxBytes: maxBytes, as: packed, filter: Unfiltered()}, buf)
}

// ReadStored is like ReadPacked, but it returns whole frames only, and never repairs damage.
func (r *reader) ReadStored(from Offset, maxBytes int, buf []byte) (Frames, error) {
	return r.read(request{from: from, maxBytes: maxBytes, as: stored, filter: Unfiltered()}, buf)
}

// form says which of the methods for reading was called.
type form uint8

const (
	unpacked form = iota
	packed
	stored
)

// inForm filters frames that were read at a place, and then unpacks them if the request asks for that.
func (r *reader) inForm(frames Frames, q *request, at *place) (Frames, error) {
	frames, err := frames.filtered(q.filter)
	if err != nil || q.as != unpacked || !frames.Packed() {
		return frames, err
	}
	return r.unpacking.unpack(frames, q.maxBytes, at.cuts)
}

// request has the arguments of a read.
type request struct {
	from     Offset
	maxBytes int
	as       form
	filter   Filter // must not hide the offset in the field from
	most     int    // size of the largest frame that is read; the error for a larger one is a frameTooLarge
	repairs  int    // how many damaged places may be repaired
}

// errReplaced means that a read has to be repeated, because it may have used a position of one file in another.
var errReplaced = errors.New("the segment was replaced during the read")

func (r *reader) readFrames(q request, buf []byte) (Frames, error) {
	from, maxBytes, as := q.from, q.maxBytes, q.as
	for tries := 0; ; tries++ {
		at, err := r.locate(from, tries)
		if err != nil || at.h == nil {
			return Frames{buf: buf[:0], from: from, next: from}, err
		}
		if as == unpacked {
			if frames, ok := r.unpacking.read(from, maxBytes, at.cuts, buf); ok {
				r.layout.handles.release(at.h)
				return frames.filtered(q.filter)
			}
		}
		if as != stored {
			if frames, ok := at.h.large.read(&at, from, maxBytes, q.most, buf); ok {
				r.layout.handles.release(at.h)
				return r.inForm(frames, &q, &at)
			}
		}
		frames, next, err := at.read(from, maxBytes, q.most, r.indexBytes, buf)
		if err == nil && !r.remember(at, next) {
			err = errReplaced
		}
		if err == nil {
			at.h.large.note(frames, next.pos-int64(frames.end-frames.start), maxBytes, r.indexBytes, at.cuts)
		}
		r.layout.handles.release(at.h)
		if err == nil {
			if tries > 1 && at.s.base != r.layout.activeBase() && at.s.synced == at.s.sizeBytes {
				// An index entry was wrong, because only an earlier one led to the frame. If the index file cannot be
				// removed, the next read tries again. A segment that is not yet synced keeps its handle.
				_ = r.layout.handles.distrust(at.s.base)
			}
			return r.inForm(frames, &q, &at)
		}
		var broken *badFrame
		switch _, large := errors.AsType[frameTooLarge](err); {
		case large:
			return Frames{}, err
		case at.cuts != r.layout.cutCount(), r.layout.vanished(err, at.s.base):
			tries = -1
		case !errors.As(err, &broken):
			name := segmentName(r.layout.handles.dir, at.s.base)
			return Frames{buf: buf[:0], from: from, next: from}, fmt.Errorf("read %s: %w", name, err)
		case next.pos != at.pos || at.last:
			if err := r.layout.handles.mend(at.s.base, next.pos, broken, &q.repairs); err != nil {
				return Frames{buf: buf[:0], from: from, next: from}, err
			}
			tries = -1
		}
	}
}

// locate returns a position from which a scan reaches the frame with the record from. The first try uses a hint or the
// nearest index entry, each further one an earlier entry.
func (r *reader) locate(from Offset, tries int) (place, error) {
	for {
		at, err := r.layout.locateSegment(from)
		if err != nil || at.h == nil && at.s.sizeBytes == 0 {
			return place{}, err
		}
		if at.h == nil {
			at.h, err = r.layout.handles.acquire(at.s)
			if r.layout.vanished(err, at.s.base) {
				continue
			}
			if errors.Is(err, fs.ErrNotExist) {
				name := segmentName(r.layout.handles.dir, at.s.base)
				return place{}, corruptAt(name, 0, bad("the segment is missing"))
			}
			if err != nil {
				return place{}, fmt.Errorf("open %s: %w", segmentName(r.layout.handles.dir, at.s.base), err)
			}
		}
		if r.locateFrame(&at, from, tries) {
			return at, nil
		}
		r.layout.handles.release(at.h)
	}
}

// locateFrame sets the position of a place. It returns false if the segment may have been replaced since it was
// located: then its size, its handle and the hints may belong to different files.
func (r *reader) locateFrame(at *place, from Offset, tries int) bool {
	r.layout.mu.Lock()
	defer r.layout.mu.Unlock()
	if r.layout.cuts != at.cuts {
		return false
	}
	if h := r.hints[from%hintSlots]; tries == 0 && h.pos != 0 && h.offset == from && h.segment == at.s.base {
		at.pos, at.offset, at.exact, at.hinted, at.size = h.pos, from, true, true, h.size
		return true
	}
	at.pos, at.offset = segmentHeaderBytes, at.s.base
	x := at.h.index
	i := x.byOffset(from)
	if tries > 1 {
		i -= 1 << min(tries-2, 30)
	}
	if i > 0 {
		at.pos, at.offset = int64(x.entries[i].pos), x.offset(i)
		at.exact = at.offset == from
		return true
	}
	at.last = tries > 0
	return true
}

// separateReadThreshold is the frame size, in multiples of Options.IndexBytes, from which each frame gets a read of its
// own: 32 KiB by default. The extra system call costs less than reading part of a frame that does not fit.
const separateReadThreshold = 2

// firstBytes returns how many bytes a read of maxBytes takes from the file at first.
func (at *place) firstBytes(maxBytes, most, indexBytes int) int64 {
	switch {
	case !at.exact:
		return int64(maxBytes) + int64(indexBytes)
	case at.size == 0 || at.size > most:
		return int64(maxBytes)
	case at.size >= separateReadThreshold*indexBytes:
		return int64(at.size + frameHeaderBytes)
	}
	// The next frames are probably as long, and a part of one would be read again.
	return int64(max(1, maxBytes/at.size)*at.size + frameHeaderBytes)
}

// read collects frames. It returns a hint for the next read, or the position of an invalid frame with an error.
func (at *place) read(from Offset, maxBytes, most, indexBytes int, buf []byte) (Frames, hint, error) {
	pos, next := at.pos, at.offset
	want := at.firstBytes(maxBytes, most, indexBytes)
	buf = withCapacity(buf, min(max(want, int64(maxBytes)+frameHeaderBytes), at.s.sizeBytes-pos)) // for extend
	buf, err := fillAt(at.h.file, buf, pos, want, at.s.sizeBytes)
	start, end := 0, 0
	for err == nil && pos < at.s.sizeBytes {
		f, need, wrong := checkFrame(buf[end:], at.s.sizeBytes-pos, next, 0)
		if pos == at.pos && pos != segmentHeaderBytes && !at.hinted && need == 0 && wrong == nil && f.base != next {
			wrong = bad("the frame begins with offset %d instead of %d", f.base, next)
		}
		if room := maxBytes - (end - start); need > 0 && need <= room && end > start {
			buf = at.extend(buf, end, pos, min(room, max(need, separateReadThreshold*indexBytes)))
			if len(buf) >= end+need {
				continue
			}
		}
		full := need > 0 || wrong != nil || end > start && end+f.size-start > maxBytes
		switch {
		case full && end > start:
			// If the next frame is invalid, the next read begins there and reports it.
			return Frames{buf: buf, start: start, end: end, from: from, next: next},
				hint{next, at.s.base, pos, max(need, f.size)}, nil
		case wrong != nil:
			return Frames{}, hint{pos: pos}, wrong
		case need > most:
			return Frames{}, hint{pos: pos}, frameTooLarge(need)
		case need > 0:
			buf, err = fillAt(at.h.file, buf, pos, max(int64(need), int64(maxBytes)), at.s.sizeBytes)
			if err == nil && len(buf) < need {
				err = bad("only %d of %d bytes can be read", len(buf), need)
			}
			start, end = 0, 0
			continue
		}
		pos += int64(f.size)
		next = f.end()
		end += f.size
		if next <= from {
			start = end
		}
	}
	if err == nil && start == end {
		err = bad("the segment ends before offset %d", from)
	}
	return Frames{buf: buf, start: start, end: end, from: from, next: next},
		hint{offset: next, segment: at.s.base, pos: pos}, err
}

// extend reads until buf[end:], which begins at pos in the segment, has size bytes and the next header. It stops at the
// capacity of buf. It ignores errors, because the next read reports one that persists.
func (at *place) extend(buf []byte, end int, pos int64, size int) []byte {
	want := min(cap(buf), end+int(min(int64(size+frameHeaderBytes), at.s.sizeBytes-pos)))
	n, _ := at.h.file.ReadAt(buf[len(buf):want], pos+int64(len(buf)-end))
	return buf[:len(buf)+n]
}

// withCapacity returns buf if it can hold size bytes, and otherwise a new buffer.
func withCapacity(buf []byte, size int64) []byte {
	if int64(cap(buf)) >= size {
		return buf
	}
	return make([]byte, max(size, int64(cap(buf)+cap(buf)/4))) // the reads of a scan differ a little in size
}

// fillAt reads up to want bytes at pos, at least a header and nothing after end, into buf or, if that is too small,
// into a new buffer. If the file is shorter than end, it returns fewer bytes.
func fillAt(f File, buf []byte, pos, want, end int64) ([]byte, error) {
	want = min(max(want, frameHeaderBytes), end-pos)
	buf = withCapacity(buf, want)[:want]
	n, err := f.ReadAt(buf, pos)
	if n == len(buf) || isMissing(err) {
		err = nil
	}
	return buf[:n], err
}

// isMissing reports whether a read failed because bytes of the file are missing: the file ends before them, or the disk
// cannot read them.
func isMissing(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, syscall.EIO) }

// remember keeps a hint for the next read. It returns false instead if bytes have been cut or replaced since at was
// located.
func (r *reader) remember(at place, h hint) bool {
	r.layout.mu.Lock()
	defer r.layout.mu.Unlock()
	if r.layout.cuts != at.cuts {
		return false
	}
	r.hints[h.offset%hintSlots] = h
	return true
}

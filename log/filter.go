package log

import (
	"encoding/binary"
	"math"
)

// Filter says which records of a partition a reader may see. To the reader, hidden records look like the gaps that
// compaction leaves. A packed batch is never divided: it is hidden if its last record is.
type Filter struct {
	End Offset // the records from here on are not read
	// Hidden returns the first range of hidden offsets between from and to, clipped to them. If there is none, it returns
	// to twice. A nil function hides nothing.
	Hidden func(from, to Offset) (begin, end Offset)
	// Uncommitted is true if the filter shows the records of open and aborted transactions. SearchTimestamp caches its
	// results under this flag, so filters with the same flag must hide the same offsets, up to the lower End.
	Uncommitted bool
}

// Unfiltered returns the filter that shows all records.
func Unfiltered() Filter { return Filter{End: math.MaxInt64, Uncommitted: true} }

// Skip returns the first offset at or after from that is not hidden. It does not move past End.
func (f Filter) Skip(from Offset) Offset {
	// Hidden may take time in proportion to its range, so a visible offset must not cause a search up to End.
	for f.Hidden != nil && from < f.End && f.visibleEnd(from, from+1) == from {
		_, from = f.Hidden(from, f.End)
	}
	return from
}

// visibleEnd returns the first offset at or after from that the reader may not see, but at most to.
func (f Filter) visibleEnd(from, to Offset) Offset {
	if to = min(to, f.End); f.Hidden != nil && from < to {
		to, _ = f.Hidden(from, to)
	}
	return max(from, to)
}

// ReadFiltered is like Read if unpack is true, and like ReadPacked otherwise, but it leaves out the records that a
// filter hides. It does not unpack those, and reads them only if they are within maxBytes of a visible offset.
//
// The frames have at least one record unless there is none before the filter's end. Frames.Next is past the hidden
// offsets that follow the last record, so it can be above from although the frames are empty.
func (r *reader) ReadFiltered(filter Filter, from Offset, maxBytes int, buf []byte, unpack bool) (Frames, error) {
	q := request{from: filter.Skip(from), maxBytes: maxBytes, as: packed, filter: filter}
	if unpack {
		q.as = unpacked
	}
	for q.from < filter.End {
		frames, err := r.read(q, buf)
		if err != nil {
			return frames, err
		}
		frames.next = filter.Skip(frames.next)
		if !frames.Empty() || frames.next == q.from {
			return frames, nil
		}
		q.from, buf = frames.next, frames.buf // compaction has removed the visible records before a hidden range
	}
	r.layout.mu.Lock()
	defer r.layout.mu.Unlock()
	return Frames{buf: buf[:0], from: from, next: q.from}, r.layout.checkRead(q.from)
}

// filtered returns the frames without the records that a filter hides. It changes their buffer.
func (f Frames) filtered(filter Filter) (Frames, error) {
	if filter.Hidden == nil && f.next <= filter.End {
		return f, nil
	}
	if f.part.count > 0 && filter.visibleEnd(f.part.base, f.next) == f.next {
		return f, nil
	}
	// The leading frames of which nothing is hidden stay where they are.
	rest := f
	if f.part.count == 0 {
		visible := filter.visibleEnd(decodeFrame(f.buf[f.start:]).base, f.next)
		for rest.start < f.end && decodeFrame(f.buf[rest.start:]).end() <= visible {
			rest.start += decodeFrame(f.buf[rest.start:]).size
		}
	}
	// The others are rebuilt behind the frames, and then moved into place.
	buf := f.buf[:f.end]
	for r, err := range rest.runs() {
		if err == nil {
			buf, err = filter.appendVisible(buf, &r, f.from)
		}
		if err != nil {
			return Frames{}, err
		}
	}
	buf = append(buf[:rest.start], buf[f.end:]...)
	return Frames{buf: buf, start: f.start, end: len(buf), from: f.from, next: min(f.next, filter.End)}, nil
}

// appendVisible appends a frame for each range of visible records that a run has at or after from.
func (f Filter) appendVisible(dst []byte, r *run, from Offset) ([]byte, error) {
	if r.packed.Count > 0 {
		if r.end() > from && f.visibleEnd(r.end()-1, r.end()) == r.end() {
			dst = appendFrame(dst, r.base, r.timeMs, r.block, true)
		}
		return dst, nil
	}
	rest, base := r.block, r.base
	for begin := f.Skip(max(from, base)); begin < min(r.end(), f.End); begin = f.Skip(base) {
		end := f.visibleEnd(begin, r.end())
		visible, err := rest.After(int(begin - base))
		if err == nil {
			rest, err = visible.After(int(end - begin))
		}
		if err != nil {
			return nil, err
		}
		visible.Bytes, visible.Count = visible.Bytes[:len(visible.Bytes)-len(rest.Bytes)], int(end-begin)
		dst, base = appendFrame(dst, begin, r.timeMs, visible, true), end
	}
	return dst, nil
}

// nextBytes is the size of the offset that follows encoded frames. No frame is that short.
const nextBytes = 8

// Encode returns the frames and their Next for another node, see DecodeFrames. It may use their buffer.
func (f Frames) Encode() []byte {
	return binary.LittleEndian.AppendUint64(f.Stored(), uint64(f.next))
}

// DecodeFrames verifies the result of Frames.Encode for a read at the offset from.
func DecodeFrames(encoded []byte, from Offset) (Frames, error) {
	end := 0
	for len(encoded)-end >= frameHeaderBytes {
		end += decodeFrame(encoded[end:]).size
	}
	if len(encoded)-end != nextBytes {
		return Frames{}, corruptRecords("the frames of the other replica are invalid: their next offset is missing")
	}
	if end > 0 { // the read may have skipped hidden offsets
		from = max(from, decodeFrame(encoded).base)
	}
	frames, err := StoredFrames(encoded[:end], from)
	frames.next = max(frames.next, Offset(binary.LittleEndian.Uint64(encoded[end:])))
	return frames, err
}

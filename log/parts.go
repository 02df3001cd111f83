package log

import (
	"cmp"
	"slices"
	"sort"
	"sync"
)

// largeFrame is the size of a large frame, in multiples of Options.IndexBytes.
const largeFrame = 8

// largeFrames has the large frames of a segment from which less than the whole was asked for. They are divided into
// parts of about Options.IndexBytes, with a checksum each, so that later readers of a few of their records need not
// read and verify all of a frame. A part takes 12 bytes of memory.
type largeFrames struct {
	mu   sync.Mutex
	cuts int            // layout.cuts for which the list is valid
	list []dividedFrame // ascending
}

type dividedFrame struct {
	frame
	pos   int64  // in the segment
	parts []part // the last one only marks the end; none if the records are malformed
}

// part has records of a frame, up to those of the next part.
type part struct {
	record uint32 // number of its first record in the frame
	pos    uint32 // in the payload
	crc    uint32
}

// find returns the index of the frame with a record, or where it would be inserted. The caller must hold mu.
func (l *largeFrames) find(record Offset) (i int, found bool) {
	return slices.BinarySearchFunc(l.list, record, func(f dividedFrame, record Offset) int {
		if f.base <= record && record < f.end() {
			return 0
		}
		return cmp.Compare(f.base, record)
	})
}

// note is called after a read that asked for maxBytes, with the position of the first frame that it returned.
func (l *largeFrames) note(read Frames, pos int64, maxBytes, indexBytes, cuts int) {
	f := decodeFrame(read.buf[read.start:])
	if f.size <= max(maxBytes, largeFrame*indexBytes) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cuts != cuts {
		l.cuts, l.list = cuts, nil
	}
	if i, found := l.find(f.base); !found {
		parts := divide(f, read.buf[read.start+frameHeaderBytes:read.start+f.size], indexBytes)
		l.list = slices.Insert(l.list, i, dividedFrame{f, pos, parts})
	}
}

// divide returns the parts of a verified frame; none if its records are malformed.
func divide(f frame, payload []byte, indexBytes int) []part {
	parts := make([]part, 0, len(payload)/indexBytes+2)
	c := Cursor{rest: payload, left: f.count}
	begin := 0
	add := func(end int) {
		parts[len(parts)-1].crc = checksum(0, payload[begin:end])
		begin = end
	}
	parts = append(parts, part{})
	for c.left > 0 {
		if pos := len(payload) - len(c.rest); pos-begin >= indexBytes {
			add(pos)
			parts = append(parts, part{record: uint32(c.offset), pos: uint32(pos)})
		}
		if !c.step() {
			return nil
		}
	}
	add(len(payload))
	return append(parts, part{record: uint32(f.count), pos: uint32(len(payload))})
}

// read returns about maxBytes of the records of a divided frame, beginning with the part that has the record from. ok
// is false if there is no such frame, if it has at most maxBytes, if the parts exceed maxBytes by more than most, or if
// a part is not as it was.
func (l *largeFrames) read(at *place, from Offset, maxBytes, most int, buf []byte) (frames Frames, ok bool) {
	l.mu.Lock()
	i, found := l.find(from)
	if !found || l.cuts != at.cuts || len(l.list[i].parts) == 0 || l.list[i].size <= maxBytes {
		l.mu.Unlock()
		return Frames{}, false
	}
	f := l.list[i] // its parts are constant
	l.mu.Unlock()
	first, end := f.choose(from, maxBytes)
	start := int64(f.parts[first].pos)
	size := int64(f.parts[end].pos) - start
	if int(size)-maxBytes > most {
		return Frames{}, false
	}
	buf, err := fillAt(at.h.file, buf, f.pos+frameHeaderBytes+start, size, f.pos+int64(f.size))
	if err != nil || int64(len(buf)) < size || !f.intact(buf, first, end) {
		return Frames{}, false
	}
	return f.frames(buf, from, first, end), true
}

// intact reports whether a range of parts, whose records are in buf, have their checksums.
func (f *dividedFrame) intact(buf []byte, first, end int) bool {
	start := f.parts[first].pos
	for i := first; i < end; i++ {
		if checksum(0, buf[f.parts[i].pos-start:f.parts[i+1].pos-start]) != f.parts[i].crc {
			return false
		}
	}
	return true
}

// choose returns a range of parts with about maxBytes, the first of which has the record from.
func (f *dividedFrame) choose(from Offset, maxBytes int) (first, end int) {
	first = sort.Search(len(f.parts), func(i int) bool { return f.base+Offset(f.parts[i].record) > from }) - 1
	end = first + 1
	for end < len(f.parts)-1 && int(f.parts[end].pos-f.parts[first].pos) < maxBytes {
		end++
	}
	return first, end
}

// frames returns a range of parts whose records are in buf.
func (f *dividedFrame) frames(buf []byte, from Offset, first, end int) Frames {
	base, next := f.base+Offset(f.parts[first].record), f.base+Offset(f.parts[end].record)
	return Frames{
		buf: buf, end: len(buf), from: from, next: next,
		part: frame{count: int(next - base), base: base, timeMs: f.timeMs, headers: true, packed: f.packed},
	}
}

package log

import (
	"errors"
	"fmt"
	"io"
	"math"
	"sort"
	"sync"
)

// OffsetAtTime returns the offset of the first record that can be read whose append time is timeMs or later, Next if
// there is none. Append times need not ascend.
func (r *reader) OffsetAtTime(timeMs int64) (Offset, error) {
	offset, _, err := r.FirstAtTime(timeMs)
	return offset, err
}

// FirstAtTime is like OffsetAtTime, and also returns the append time of the record, or math.MaxInt64 if there is none.
func (r *reader) FirstAtTime(timeMs int64) (offset Offset, appendMs int64, err error) {
	if known, ok := r.layout.knownAtTime(timeMs); ok {
		return known.offset, known.untilMs - 1, nil
	}
	// A segment is searched only up to the size that it had at first. So the search ignores all records that are appended
	// meanwhile; otherwise its result could be beyond one that it has not seen, and retention would delete that.
	end := r.layout.nextOffset()
	var after Offset = noSegment // segments up to here have been searched
	for {
		at, first, err := r.layout.locateTime(timeMs, after)
		if err != nil {
			return 0, 0, err
		}
		if at.s.sizeBytes == 0 {
			return min(first, end), math.MaxInt64, nil
		}
		found, foundMs := noSegment, int64(0)
		at.mends = true
		err = r.walk(at, func(x *index) int {
			return max(x.byTime(timeMs), x.byOffset(first))
		}, nil, func(f frame, _ int64) bool {
			if f.timeMs >= timeMs && f.end() > first {
				found, foundMs = max(f.base, first), f.timeMs
			}
			return found < 0
		})
		switch {
		case errors.Is(err, errTrimmed):
			continue
		case at.cuts != r.layout.cutCount():
			after = noSegment
			continue
		case err != nil:
			return 0, 0, fmt.Errorf("find time %d ms: %w", timeMs, err)
		case found >= end:
			return end, math.MaxInt64, nil
		case found >= 0:
			r.layout.noteTime(timeBound{fromMs: timeMs, untilMs: foundMs + 1, offset: found, cuts: at.cuts})
			return found, foundMs, nil
		}
		after = at.s.base
	}
}

// OffsetKeeping returns the first offset to keep so that the newest maxBytes on disk stay, rounded up to whole frames.
// It returns First if the log is smaller. The last frame is always kept. Index files are not counted.
func (r *reader) OffsetKeeping(maxBytes int64) (Offset, error) {
	for {
		at, target, offset, err := r.layout.locateKept(maxBytes)
		if err != nil || at.s.sizeBytes == 0 {
			return offset, err
		}
		position := filePosition{segment: at.s.base, pos: target, cuts: at.cuts}
		if found, ok := r.layout.knownAtPosition(position); ok {
			return found, nil
		}
		found := offset
		at.mends = true
		err = r.walk(at, func(x *index) int {
			return sort.Search(len(x.entries), func(i int) bool { return int64(x.entries[i].pos) > target }) - 1
		}, nil, func(f frame, pos int64) bool {
			if pos > target {
				return false
			}
			found = f.base
			return true
		})
		if errors.Is(err, errTrimmed) || at.cuts != r.layout.cutCount() {
			continue
		}
		if err != nil {
			return 0, fmt.Errorf("find the last %d bytes: %w", maxBytes, err)
		}
		r.layout.notePosition(position, found)
		return max(found, r.layout.firstOffset()), nil
	}
}

// errTrimmed means that a segment was removed before it could be opened, because its records were trimmed.
var errTrimmed = errors.New("the segment was removed after a trim")

// walk calls visit for each frame of the segment at.s and its position, until visit returns false. It begins at the
// index entry that choose returns, or at the place at if that is later. If an index entry leads to a *badFrame the
// entry may be wrong, so the walk begins again at the start of the segment. The handle in at is released; buf, if not
// nil, is the buffer to use, and is replaced by a larger one if necessary.
func (r *reader) walk(at place, choose func(*index) int, buf *[]byte, visit func(f frame, pos int64) bool) error {
	repairs := 0
	if at.mends {
		repairs = maxRepairs
	}
	name := segmentName(r.layout.handles.dir, at.s.base)
	if at.h == nil {
		h, err := r.layout.handles.acquire(at.s)
		if r.layout.vanished(err, at.s.base) {
			return errTrimmed
		}
		if err != nil {
			return fmt.Errorf("open %s: %w", name, err)
		}
		at.h = h
	}
	defer r.layout.handles.release(at.h)
	s := scanner{file: at.h.file, pos: at.pos, end: at.s.sizeBytes, next: at.offset, chunk: probeChunk}
	r.layout.mu.Lock()
	x := at.h.index
	if i := choose(x); i >= 0 && i < len(x.entries) {
		if pos := int64(x.entries[i].pos); pos > s.pos && pos < s.end {
			s.pos, s.next, s.indexed = pos, x.offset(i), true
		}
	}
	r.layout.mu.Unlock()
	if buf != nil {
		s.buf = (*buf)[:0]
		defer func() { *buf = s.buf }()
	}
	for begin := s.pos; ; {
		pos := s.pos
		f, err := s.frame()
		var broken *badFrame
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.As(err, &broken) && pos == begin && pos != segmentHeaderBytes:
			begin = segmentHeaderBytes
			s.pos, s.next, s.indexed, s.raftIndex, s.buf, s.at = begin, at.s.base, false, 0, s.buf[:0], 0
			continue
		case r.layout.vanished(err, at.s.base):
			return errTrimmed
		case err != nil:
			if err := r.layout.handles.mend(at.s.base, pos, err, &repairs); err != nil {
				return err
			}
			s.buf, s.at = s.buf[:0], 0
		case !visit(f, pos):
			return nil
		}
	}
}

// replayHint is the position at which the last FindRaftIndex ended. A replay looks up raft indexes in ascending order,
// so the next search continues there.
type replayHint struct {
	mu        sync.Mutex
	raftIndex RaftIndex // raft index of the frame before pos
	segment   Offset
	pos       int64 // 0: not in use
	offset    Offset
	cuts      int
	buf       []byte
}

func (h *replayHint) forget() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pos, h.buf = 0, nil
}

// FindRaftIndex returns the first offset and the number of the records appended with raft index m; ok is false if
// there are none. Several batches may have the same raft index. Searching in ascending order is cheapest. A damaged
// frame ends the search.
func (r *reader) FindRaftIndex(m RaftIndex) (base Offset, count int, ok bool) {
	h := &r.replay
	h.mu.Lock()
	defer h.mu.Unlock()
	var after Offset = noSegment
	for {
		at := r.layout.locateRaftIndex(m, after)
		if at.s.sizeBytes == 0 {
			return base, count, count > 0
		}
		if h.pos != 0 && h.raftIndex < m && h.segment == at.s.base && h.cuts == at.cuts {
			at.pos, at.offset = h.pos, h.offset
		}
		done := false
		err := r.walk(at, func(x *index) int { return x.byRaftIndex(m) }, &h.buf, func(f frame, pos int64) bool {
			if f.raftIndex > m {
				done = true
				return false
			}
			if f.raftIndex == m {
				if count == 0 {
					base = f.base
				}
				count += f.count
			}
			h.raftIndex, h.segment, h.cuts = f.raftIndex, at.s.base, at.cuts
			h.pos, h.offset = pos+int64(f.size), f.end()
			return true
		})
		if err != nil {
			h.pos = 0
			return 0, 0, false
		}
		if done {
			return base, count, count > 0
		}
		after = at.s.base
	}
}

// BlocksAt returns the bytes of the blocks in the first frame with raft index m, nil if there is no such frame. If
// repair is true, it repairs damage like Read.
func (r *reader) BlocksAt(m RaftIndex, repair bool) ([]byte, error) {
	if repair {
		r.layout.handles.files.payloads.closeAll() // an open file would hide that it has been deleted
	}
	var found frame
	for after := noSegment; found.raftIndex < m; {
		at := r.layout.locateRaftIndex(m, after)
		if at.s.sizeBytes == 0 {
			return nil, nil
		}
		at.mends, after = repair, at.s.base
		err := r.walk(at, func(x *index) int { return x.byRaftIndex(m) }, nil, func(f frame, _ int64) bool {
			found = f
			return f.raftIndex < m
		})
		if err != nil {
			return nil, err
		}
	}
	if found.raftIndex != m {
		return nil, nil
	}
	frames, err := r.ReadStored(found.base, 1, nil)
	if err != nil || frames.Empty() {
		return nil, err
	}
	stored := frames.Stored()
	return stored[frameHeaderBytes:decodeFrame(stored).size], nil
}

// FindAfterRaftIndex returns the offset of the first record that was appended with a raft index above m. There has to
// be such a record. With an error, the offset is a lower bound.
func (r *reader) FindAfterRaftIndex(m RaftIndex) (found Offset, err error) {
	at := r.layout.locateRaftIndex(m+1, noSegment)
	found = at.s.base
	if at.s.sizeBytes > 0 {
		err = r.walk(at, func(x *index) int { return x.byRaftIndex(m + 1) }, nil, func(f frame, _ int64) bool {
			found = f.base
			return f.raftIndex <= m
		})
	}
	return found, err
}

// OffsetAfterRaftIndex is like FindAfterRaftIndex, for callers that can use a lower bound.
func (r *reader) OffsetAfterRaftIndex(m RaftIndex) Offset {
	found, _ := r.FindAfterRaftIndex(m)
	return found
}

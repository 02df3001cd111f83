package log

import (
	"errors"
)

// sealed verifies the length of a segment and that next follows it.
func (r *recovery) sealed(s, next *foundSegment) (segment, error) {
	done := segment{
		base: s.base, raftIndex: s.header.raftIndex, sizeBytes: s.sizeBytes, maxTimeMs: next.header.beforeTime,
		beforeMs: s.header.beforeTime, synced: s.sizeBytes,
	}
	missing, sizeBytes := next.header.beforeBase, next.header.beforeBytes
	switch rewritten := s.header.rewritten; {
	case rewritten != nil:
		// Its frames are older than those that a start looks for by their raft index.
		if n := len(r.p.layout.segments); n > 0 {
			done.raftIndex = r.p.layout.segments[n-1].raftIndex
		}
		done.rewritten, done.end, done.compact, done.maxTimeMs = true, rewritten.end, rewritten.compact, rewritten.maxTimeMs
		missing, sizeBytes = rewritten.follows, rewritten.sizeBytes
		if missing == next.base {
			missing = s.base
		}
	case next.header.rewritten != nil: // only the frames say whether the segment is whole
		whole, end, err := r.scanSealed(s)
		if err != nil {
			return done, err
		}
		done.maxTimeMs, missing, sizeBytes = whole.maxTimeMs, s.base, whole.sizeBytes
		if end != next.base {
			missing = end
		}
	}
	if missing != s.base {
		return done, r.corrupt(missing, 0, bad("the segment is missing"))
	}
	if sizeBytes != s.sizeBytes {
		return done, r.corrupt(s.base, min(s.sizeBytes, sizeBytes),
			bad("the segment has %d bytes, it was sealed with %d", s.sizeBytes, sizeBytes))
	}
	return done, nil
}

// scanSealed reads all frames of a segment, and returns what it finds and the offset after the last one.
func (r *recovery) scanSealed(s *foundSegment) (whole segment, end Offset, err error) {
	name := segmentName(r.p.dir, s.base)
	f, err := openSegment(r.files, name)
	if err != nil {
		return whole, 0, diskError(err, "open", name)
	}
	x := &index{base: s.base, every: r.p.options.IndexBytes}
	scan := recovery{p: &Partition{options: r.p.options}, files: r.files}
	whole, err = scan.scanFrom(f, s, x, 0, false)
	if err = errors.Join(err, f.Close()); err != nil {
		return whole, 0, diskError(err, "read", name)
	}
	whole.raftIndex = scan.p.layout.raftIndex
	return whole, scan.p.layout.next, nil
}

// restoreHeader writes the damaged header of a segment again. The file name, the segment before it and the SyncPoint
// have the same information.
func (r *recovery) restoreHeader(i int) error {
	s := &r.found[i]
	h := segmentHeader{base: s.base, beforeBase: noSegment, beforeTime: noTime}
	synced := r.p.options.Synced
	switch {
	case s.sizeBytes < segmentHeaderBytes:
		return r.corrupt(s.base, 0, s.broken)
	case i > 0 && r.found[i-1].header.rewritten != nil:
		h.beforeBase, h.beforeTime = r.found[i-1].base, r.found[i-1].header.rewritten.maxTimeMs
	case i > 0:
		before := &r.found[i-1]
		whole, end, err := r.scanSealed(before)
		if err != nil {
			return err
		}
		if end != s.base || whole.sizeBytes != before.sizeBytes {
			return r.corrupt(s.base, 0, s.broken) // the segment before it is damaged too
		}
		h.beforeBase, h.beforeBytes, h.beforeTime = before.base, before.sizeBytes, whole.maxTimeMs
		h.raftIndex = whole.raftIndex
	case r.trusted > 0: // only needed to find entries after the SyncPoint
	case synced == nil || synced.Segment != s.base:
		return r.corrupt(s.base, 0, s.broken) // the raft index of the trimmed records is not known
	case synced.SizeBytes == segmentHeaderBytes:
		h.raftIndex = synced.RaftIndex
	}
	if err := r.recognizeRewritten(i, &h); err != nil {
		return err
	}
	name := segmentName(r.p.dir, s.base)
	if err := overwrite(r.files, name, h.encode(), 0); err != nil {
		return err
	}
	s.header, s.broken, r.p.restored = h, nil, name
	return nil
}

// recognizeRewritten changes the restored header of segment i to that of a rewritten one, unless the next segment
// describes it as it is or it has linked frames.
func (r *recovery) recognizeRewritten(i int, h *segmentHeader) error {
	if i+1 >= len(r.found) || r.found[i+1].broken != nil {
		return nil
	}
	s, next := &r.found[i], &r.found[i+1]
	if next.header.rewritten == nil && next.header.beforeBase == s.base && next.header.beforeBytes == s.sizeBytes {
		return nil
	}
	// A rewritten segment has no linked frames, and with its header they would be ignored.
	if table, err := readLinkTable(r.files, linksName(segmentName(r.p.dir, s.base))); err != nil || table.nextSlot > 0 {
		return err
	}
	whole, end, err := r.scanSealed(s)
	if err != nil {
		return err
	}
	if whole.sizeBytes != s.sizeBytes || end > next.base {
		return r.corrupt(s.base, 0, s.broken)
	}
	*h = segmentHeader{base: s.base, beforeBase: noSegment, beforeTime: noTime, rewritten: &rewritten{
		follows: next.base, end: end, sizeBytes: s.sizeBytes, maxTimeMs: whole.maxTimeMs,
	}}
	return nil
}

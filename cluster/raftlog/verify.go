package raftlog

import (
	"errors"
	"fmt"
	"slices"
)

// part is a piece of a segment that Open did not read, because the index file covers it.
type part struct {
	seg      *segment
	pos, end int64
}

// verifyNeeded verifies the entries that raft is about to read, those after a replica's last snapshot, if the index
// file covers them, and their pieces. The others are verified when they are read, and their records by VerifyNext.
// A damaged piece is no error, see DB.Damaged.
func (r *recovery) verifyNeeded(covered position) error {
	var buf []byte
	for _, id := range r.index.sortedIDs() {
		rep := r.index.replicas[id]
		for i := range rep.spans {
			s := &rep.spans[i]
			if s.seg.file == nil {
				return truncated(s.seg.name, s.pos, "the segment with the entries %d to %d is missing", s.first, s.last)
			}
			unread := s.seg.sequence < covered.sequence || s.seg.sequence == covered.sequence && s.pos < covered.pos
			if s.last <= max(rep.snapIndex, rep.compacted) {
				continue
			}
			for _, c := range s.pieces {
				buf = slices.Grow(buf[:0], int(c.Bytes))[:c.Bytes]
				r.journal.payloads.read(c.Payload, buf)
			}
			if !unread {
				continue
			}
			if _, err := verifyRecords(s.seg, s.pos, s.pos+s.size, s.size); err != nil {
				return err
			}
		}
	}
	return nil
}

// verifyRecords verifies the records of a segment from pos to end, but stops after about limit bytes. It returns the
// position after the last record verified.
func verifyRecords(seg *segment, pos, end, limit int64) (int64, error) {
	w := segmentReader{seg: seg, size: end}
	for stop := min(pos+limit, end); pos < stop; {
		p, err := w.read(pos, headerSize)
		if err != nil {
			return pos, err
		}
		h, ok := parseHeader(p, seg.seed, pos)
		if !ok {
			return pos, corrupt(seg.name, pos, "the header of a record is damaged")
		}
		if p, err = w.read(pos, h.size()); err != nil {
			return pos, err
		}
		if _, ok := h.payload(p); !ok {
			return pos, corrupt(seg.name, pos, "the payload of a record is damaged")
		}
		pos += h.size()
	}
	return pos, nil
}

// VerifyNext verifies about n bytes that Open did not read, and reports whether there are more. Damage is a fault
// Corrupt, raft_log_corrupt. It also discards the index file, so that the next Open reads the whole log. One goroutine
// at a time may call it.
func (db *DB) VerifyNext(n int64) (more bool, err error) {
	if len(db.unverified) == 0 {
		return false, nil
	}
	p := &db.unverified[0]
	done := true // where the segment was removed
	if p.seg.acquire() {
		p.pos, err = verifyRecords(p.seg, p.pos, p.end, n)
		err = errors.Join(err, p.seg.release())
		done = p.pos >= p.end
	}
	if err != nil {
		return false, fmt.Errorf("verify the raft log: %w", errors.Join(err, db.indexFile.discard()))
	}
	if done {
		db.unverified = db.unverified[1:]
	}
	return len(db.unverified) > 0, nil
}

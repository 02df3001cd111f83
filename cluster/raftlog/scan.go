package raftlog

import (
	"fmt"
	"path/filepath"
	"slices"
)

// scan reads one segment at start and applies its records to the index.
type scan struct {
	recovery *recovery
	seg      *segment
	file     segmentReader
	last     bool // the last segment of the log, the only one that may end with a torn write

	linked bool        // the segment has version 2; set by run
	held   []heldBatch // see take

	covered bool        // the index file covers the whole segment
	index   *savedIndex // the index file, if its position is in this segment
}

// run reads the segment. It returns valid = false if the first batch is incomplete, which happens when a crash
// interrupts the creation of the segment.
func (s *scan) run() (valid bool, err error) {
	if s.file.size, err = s.seg.file.Size(); err != nil {
		return false, fmt.Errorf("read %s: %w", s.seg.name, err)
	}
	head := make([]byte, min(s.file.size, headerSize))
	if err := readFull(s.seg.file, head, 0); err != nil {
		return false, fmt.Errorf("read %s: %w", s.seg.name, err)
	}
	var fh fileHeader
	version := fh.parse(head, segmentID)
	if version > formatVersion {
		return false, unknownVersion(s.seg.name, version)
	}
	if version == 0 {
		return false, s.checkIncomplete(0)
	}
	if err := s.checkHeader(&fh); err != nil {
		return false, err
	}
	s.seg.base, s.seg.seed, s.linked = fh.base, fh.seed(), version == formatVersion
	if s.covered {
		return true, s.skip()
	}
	from := int64(headerSize)
	if s.index != nil {
		from = s.index.end.pos
		if err := s.resume(); err != nil {
			return false, err
		}
	}
	end, bad, err := s.batches(from)
	if err != nil {
		return false, err
	}
	s.seg.end, s.seg.zeroed = end, s.file.size
	if end == headerSize {
		return false, s.checkIncomplete(max(bad, headerSize))
	}
	if bad >= 0 {
		if err := s.cutTorn(end, bad); err != nil {
			return true, err
		}
	}
	return true, s.settleHeld()
}

// previous returns the segment before this one, nil for the first.
func (s *scan) previous() *segment {
	if n := len(s.recovery.journal.segments); n >= 2 {
		return s.recovery.journal.segments[n-2]
	}
	return nil
}

// checkHeader checks that the header belongs to this file and continues the log where the previous segment ends.
func (s *scan) checkHeader(fh *fileHeader) error {
	if fh.sequence != s.seg.sequence {
		return corrupt(s.seg.name, 16, "the header is that of segment %d", fh.sequence)
	}
	previous := s.previous()
	if previous == nil {
		return nil
	}
	if end := previous.base + uint64(previous.end); end != fh.base {
		return truncated(previous.name, previous.end,
			"the segment ends at LSN %d, the next one begins at %d", end, fh.base)
	}
	return nil
}

// skip leaves the records to be verified later, because the index file covers them. A wrong length is found when the
// header of the next segment is checked.
func (s *scan) skip() error {
	last, err := s.file.read(s.file.size-1, 1)
	if err != nil {
		return err
	}
	s.seg.end, s.seg.zeroed = s.file.size, s.file.size
	if last[0] == 0 {
		end, err := s.file.lastNonZero(0)
		if err != nil {
			return err
		}
		s.seg.end = end + 1
	}
	s.recovery.unverified = append(s.recovery.unverified, part{seg: s.seg, pos: headerSize, end: s.seg.end})
	return nil
}

// resume restores the index file, whose position is in this segment.
func (s *scan) resume() error {
	end := s.index.end
	if end.base != s.seg.base || end.seed != s.seg.seed {
		name := filepath.Join(s.recovery.journal.dir, indexName)
		return corrupt(name, 0, "the index belongs to another log than %s", s.seg.name)
	}
	if s.file.size < end.pos {
		return truncated(s.seg.name, s.file.size, "the segment ends here, it had reached byte %d", end.pos)
	}
	s.seg.end = end.pos
	s.recovery.unverified = append(s.recovery.unverified, part{seg: s.seg, pos: headerSize, end: end.pos})
	return s.recovery.restoreIndex(s.index)
}

// batches takes every complete batch from pos on and returns the end of the last one. bad is the position of bytes
// after it that are neither a record nor only zeros, -1 for none.
func (s *scan) batches(pos int64) (end, bad int64, err error) {
	end = pos
	var pending []record // of the batch that is being read
	for pos < s.file.size {
		p, err := s.file.read(pos, headerSize)
		if err != nil {
			return 0, 0, err
		}
		h, ok := parseHeader(p, s.seg.seed, pos)
		if !ok {
			break
		}
		p, err = s.file.read(pos, h.size())
		if err != nil {
			return 0, 0, err
		}
		body, ok := h.payload(p)
		if !ok {
			break
		}
		if err := s.checkType(&h, body, pos); err != nil {
			return 0, 0, err
		}
		if h.kind == typeSnapshot || h.kind == typeBootstrap || h.flags&flagLinked != 0 {
			body = slices.Clone(body)
		} else {
			body = nil
		}
		pending = append(pending, record{h, pos, body})
		pos += h.size()
		if h.flags&flagMore == 0 {
			s.recovery.journal.commit.advance(h.durable)
			s.take(heldBatch{pending, end, pos})
			pending, end = nil, pos
		}
	}
	if pos == end {
		zeros, err := s.file.zerosFrom(pos)
		if err != nil || zeros {
			return end, -1, err
		}
	}
	return end, pos, nil
}

// checkType refuses records with a valid checksum that this version of the format does not have.
func (s *scan) checkType(h *header, body []byte, pos int64) error {
	known := h.kind >= typeCheckpoint && h.kind <= typeRemoval && h.flags&^flagsKnown == 0
	if h.flags&flagLinked != 0 {
		_, _, valid := readLinked(body)
		known = known && valid && s.linked && h.kind == typeEntries && h.a == h.b
	}
	if !known || (h.kind == typeCheckpoint) != (pos == headerSize) || h.kind == typeEntries && h.a > h.b {
		return corrupt(s.seg.name, pos, "a record of type %d with flags %d is not allowed here", h.kind, h.flags)
	}
	return nil
}

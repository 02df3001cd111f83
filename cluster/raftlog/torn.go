package raftlog

import (
	"errors"
	"fmt"
	"io"
)

// A power cut can interrupt a write: some of its sectors are missing, which means zeros or an early end, because a
// segment only grows. Bytes that are there and wrong are damage. The functions here tell the two apart. A torn write
// is cut off. Damage is refused, because a log that silently loses acknowledged entries lets raft elect the wrong
// leader.

// cutTorn cuts the segment after its last complete batch, which ends at end, or refuses it. The bytes at bad are not a
// valid record.
func (s *scan) cutTorn(end, bad int64) error {
	if !s.last {
		return corrupt(s.seg.name, bad, "the record is damaged, and there are later segments")
	}
	lastByte, err := s.file.lastNonZero(end)
	if err != nil {
		return err
	}
	lsn, reached := s.seg.base+uint64(end), s.recovery.reached
	if lsn < reached {
		if lastByte < bad {
			return truncated(s.seg.name, bad, "the log ends at LSN %d, it had reached %d", lsn, reached)
		}
		return corrupt(s.seg.name, bad, "the record is damaged, and the log had reached LSN %d", reached)
	}
	synced, err := s.syncedLater(bad)
	if err != nil {
		return err
	}
	if synced > lsn {
		return corrupt(s.seg.name, bad, "the record is damaged, and a later record shows that it had been synced")
	}
	torn, err := s.torn(bad)
	if err != nil {
		return err
	}
	if !torn {
		return corrupt(s.seg.name, bad, "the record is damaged, and not by an interrupted write")
	}
	return s.cut(end, lastByte+1)
}

// checkIncomplete refuses a segment without a complete first batch, unless a crash during its creation explains that.
// The bytes at pos are the first that are invalid.
func (s *scan) checkIncomplete(pos int64) error {
	if !s.last {
		return corrupt(s.seg.name, pos, "the beginning of the segment is damaged, and there are later segments")
	}
	end, reached := uint64(0), s.recovery.reached
	if previous := s.previous(); previous != nil {
		end = previous.base + uint64(previous.end)
	}
	if end < reached {
		return corrupt(s.seg.name, pos, "the beginning of the segment is damaged, the log had reached LSN %d", reached)
	}
	torn, err := s.torn(pos)
	if err != nil {
		return err
	}
	if !torn {
		return corrupt(s.seg.name, pos, "the beginning of the segment is damaged")
	}
	return nil
}

// syncedLater returns the highest LSN that was synced before one of the records after the bad one was written.
func (s *scan) syncedLater(bad int64) (lsn uint64, err error) {
	for pos := bad + recordAlign; pos < s.file.size; pos += recordAlign {
		p, err := s.file.read(pos, headerSize)
		if err != nil {
			return 0, err
		}
		if h, ok := parseHeader(p, s.seg.seed, pos); ok {
			lsn = max(lsn, h.durable)
		}
	}
	return lsn, nil
}

// torn reports whether missing sectors explain why there is no valid record at bad. The last byte of a header and of a
// record is never zero, and a header lies in one sector.
func (s *scan) torn(bad int64) (bool, error) {
	p, err := s.file.read(bad, headerSize)
	if err != nil {
		return false, err
	}
	if len(p) < headerSize || p[headerSize-1] == 0 {
		return true, nil
	}
	h, ok := parseHeader(p, s.seg.seed, bad)
	if !ok {
		return false, nil
	}
	end := bad + h.size()
	if p, err = s.file.read(end-1, 1); err != nil {
		return false, err
	}
	if len(p) == 0 || p[0] == 0 {
		return true, nil
	}
	for at := (bad + headerSize + sectorSize - 1) &^ (sectorSize - 1); at < end; at += sectorSize {
		p, err := s.file.read(at, min(sectorSize, end-at))
		if err != nil {
			return false, err
		}
		if allZero(p) {
			return true, nil
		}
	}
	return false, nil
}

// cut removes the bytes from pos on, after copying those up to end to a file beside the segment.
func (s *scan) cut(pos, end int64) error {
	if end > pos {
		if err := s.copyTorn(pos, end); err != nil {
			return fmt.Errorf("copy the torn end of %s: %w", s.seg.name, err)
		}
		s.recovery.journal.torn = s.seg.name + tornSuffix
	}
	err := s.seg.file.Truncate(pos)
	if err == nil {
		err = s.seg.file.Sync()
	}
	if err != nil {
		return fmt.Errorf("cut the torn end of %s: %w", s.seg.name, err)
	}
	s.seg.end, s.seg.zeroed = pos, pos
	return nil
}

func (s *scan) copyTorn(pos, end int64) error {
	file, err := s.recovery.journal.fs.Create(s.seg.name + tornSuffix)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(file, 0), io.NewSectionReader(s.seg.file, pos, end-pos))
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// Torn returns the file with the records that Open has cut off as an interrupted write; "" if there were none.
func (db *DB) Torn() string { return db.journal.torn }

package log

import (
	"errors"
	"io"
	"slices"
)

// Snapshot has the records that a partition held at one moment. It can be read after they were trimmed or the partition
// was closed, as long as no file is removed. It belongs to one goroutine.
type Snapshot struct {
	handles  *handles
	segments []segment // those with records to be read, as they were
	from     Offset    // the first record to be read
	pos      int64     // where its frame is in the first segment, 0 if that is not known yet
	base     Offset    // of that frame
}

// Snapshot returns the records from an offset on.
func (p *Partition) Snapshot(from Offset) *Snapshot {
	p.layout.mu.Lock()
	defer p.layout.mu.Unlock()
	s := &Snapshot{handles: &p.handles, from: from}
	if from < p.layout.next {
		s.segments = slices.Clone(p.layout.segments[max(0, p.layout.segmentOf(from)):])
	}
	return s
}

// HasBefore reports whether some of the records are below an offset.
func (s *Snapshot) HasBefore(offset Offset) bool { return len(s.segments) > 0 && s.from < offset }

// SizeBytes is about the size of the records on disk.
func (s *Snapshot) SizeBytes() (n int64) {
	for i := range s.segments {
		n += s.segments[i].sizeBytes
	}
	return n - s.pos
}

// Skip leaves out the records before the first one that was appended at timeMs or later.
func (s *Snapshot) Skip(timeMs int64) error {
	for ; len(s.segments) > 0; s.segments = s.segments[1:] {
		if s.segments[0].maxTimeMs < timeMs {
			continue
		}
		if found, err := s.seek(timeMs); found || err != nil {
			return err
		}
	}
	s.pos = 0
	return nil
}

// seek finds the frame to begin with in the first segment.
func (s *Snapshot) seek(timeMs int64) (found bool, err error) {
	first := &s.segments[0]
	var x *index
	s.handles.inDir(func(dir string) {
		x, _ = readIndex(s.handles.files, dir, first.base, s.handles.every, first.sizeBytes)
	})
	begin, base := int64(segmentHeaderBytes), x.base
	if i := max(x.byOffset(s.from), x.byTime(timeMs)); i > 0 {
		begin, base = int64(x.entries[i].pos), x.offset(i)
	}
	visit := func(f frame, pos int64, _ []byte) error {
		if f.end() <= s.from || f.timeMs < timeMs {
			return nil
		}
		s.pos, s.base, s.from = pos, f.base, max(s.from, f.base)
		return errFound
	}
	err = s.scan(begin, base, probeChunk, visit)
	if begin != segmentHeaderBytes && err != nil && !errors.Is(err, errFound) {
		err = s.scan(segmentHeaderBytes, s.segments[0].base, probeChunk, visit) // the index may be wrong
	}
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}

var errFound = errors.New("found")

// snapshotChunk is how much is read at a time.
const snapshotChunk = 256 << 10

// Read calls visit for the records of each frame, in order, with the offset of the first one and their append time. The
// block is good until visit returns. Read can be called once.
func (s *Snapshot) Read(visit func(base Offset, timeMs int64, b Block) error) error {
	if s.pos == 0 {
		if err := s.Skip(noTime); err != nil {
			return err
		}
	}
	for len(s.segments) > 0 {
		err := s.scan(s.pos, s.base, snapshotChunk, func(f frame, _ int64, payload []byte) (err error) {
			b := f.block(payload)
			if f.base < s.from { // the first records were trimmed
				if b, err = b.After(int(s.from - f.base)); err != nil {
					return err
				}
			}
			return visit(max(f.base, s.from), f.timeMs, b)
		})
		if err != nil {
			return err
		}
		if s.segments = s.segments[1:]; len(s.segments) > 0 {
			s.pos, s.base = segmentHeaderBytes, s.segments[0].base
		}
	}
	return nil
}

// scan calls visit for the frames of the first segment from a position on, where a frame begins with the record base.
func (s *Snapshot) scan(pos int64, base Offset, chunk int, visit func(f frame, pos int64, payload []byte) error) error {
	file := &snapshotFile{handles: s.handles, base: s.segments[0].base}
	defer file.close()
	scan := scanner{file: file, pos: pos, end: s.segments[0].sizeBytes, next: base, chunk: chunk}
	scan.indexed = pos != segmentHeaderBytes
	for repairs := maxRepairs; ; {
		pos := scan.pos
		f, err := scan.frame()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && file.hasMoved() {
			return corruptOr(err, segmentName(file.dir, file.base), pos)
		}
		if err != nil {
			if err := s.handles.mend(s.segments[0].base, pos, err, &repairs); err != nil {
				return err
			}
			file.close() // the repair may have replaced linked frames
			scan.buf, scan.at = scan.buf[:0], 0
			continue
		}
		if err := visit(f, pos, scan.buf[scan.at-f.size+frameHeaderBytes:scan.at]); err != nil {
			return err
		}
	}
}

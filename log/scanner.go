package log

import (
	"io"
)

// scanner walks the frames of one segment in order and verifies each. It
// belongs to one goroutine.
type scanner struct {
	file      io.ReaderAt
	pos       int64     // where the next frame begins
	end       int64     // where the segment ends
	next      Offset    // offset that the next frame has to begin with
	indexed   bool      // that offset is from an index entry, which may be wrong: there is no gap before it
	raftIndex RaftIndex // lowest raft index that it may have
	chunk     int       // bytes to read at a time
	buf       []byte    // buf[at:] has the bytes of the file from pos on
	at        int
}

const (
	scanChunk  = 1 << 20 // for a whole segment
	probeChunk = 32 << 10
)

// frame returns the next frame, io.EOF at the end. If the bytes are not the expected frame it returns a *badFrame
// and does not advance. Other errors are those of checkFrame and of the file.
func (s *scanner) frame() (frame, error) {
	if s.pos >= s.end {
		return frame{}, io.EOF
	}
	for {
		f, need, err := checkFrame(s.buf[s.at:], s.end-s.pos, s.next, s.raftIndex)
		if err != nil {
			return frame{}, err
		}
		if need == 0 && s.indexed && f.base != s.next {
			return frame{}, bad("the frame begins with offset %d instead of %d", f.base, s.next)
		}
		if need == 0 {
			s.indexed = false
			s.pos += int64(f.size)
			s.at += f.size
			s.next, s.raftIndex = f.end(), f.raftIndex
			return f, nil
		}
		if err := s.fill(need); err != nil {
			return frame{}, err
		}
	}
}

// fill makes at least need bytes of the file available at pos.
func (s *scanner) fill(need int) error {
	have := copy(s.buf, s.buf[s.at:])
	want := int(min(max(int64(need), int64(s.chunk)), s.end-s.pos))
	if cap(s.buf) < want {
		grown := make([]byte, want)
		copy(grown, s.buf[:have])
		s.buf = grown
	}
	s.buf, s.at = s.buf[:want], 0
	n, err := s.file.ReadAt(s.buf[have:], s.pos+int64(have))
	s.buf = s.buf[:have+n]
	if len(s.buf) >= need {
		return nil
	}
	if err == nil || isMissing(err) {
		return bad("only %d of %d bytes can be read", len(s.buf), need)
	}
	return err
}

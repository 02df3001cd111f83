package filerun

import (
	"errors"
	"os"

	"leat/log"
)

// chunk is a part of a partition.
type chunk struct {
	frames log.Frames // without their buffer if the chunk is in the temporary file
	base   log.Offset
	unread int // how many readers have not read it
	stored *stored
}

// stored is the place of a chunk in the temporary file.
type stored struct {
	at    int64
	bytes int
}

// take returns the frames of a chunk to one of its readers, which gives buf away. f.mu is held.
func (f *fileTopic) take(c *chunk, readers int, buf []byte) (log.Frames, error) {
	size := len(c.frames.Bytes())
	if c.unread == readers {
		f.held -= size
		f.kept += size
	}
	last := c.unread == 1
	switch {
	case c.stored != nil:
		text, err := f.spilled.get(c.stored, buf, last)
		return c.frames.In(text), err
	case last:
		f.kept -= size
		if cap(buf) > 0 {
			f.free = append(f.free, buf)
		}
		return c.frames, nil
	}
	frames := c.frames.In(append(buf[:0], c.frames.Bytes()...))
	if f.kept > heldBytes {
		var err error
		if c.stored, err = f.spilled.put(c.frames.Bytes()); err != nil {
			return log.Frames{}, err
		}
		f.kept -= size
		f.free = append(f.free, c.frames.Bytes())
		c.frames = c.frames.In(nil)
	}
	return frames, nil
}

// spill is a temporary file without a name. Its space is used again when it has no chunks.
type spill struct {
	file   *os.File // nil if nothing has been stored
	end    int64
	chunks int
}

func (s *spill) put(text []byte) (*stored, error) {
	if s.file == nil {
		file, err := os.CreateTemp("", "leat-")
		if err != nil {
			return nil, err
		}
		s.file = file
		if err := os.Remove(file.Name()); err != nil {
			return nil, err
		}
	}
	if _, err := s.file.WriteAt(text, s.end); err != nil {
		return nil, err
	}
	place := &stored{s.end, len(text)}
	s.end += int64(len(text))
	s.chunks++
	return place, nil
}

// get reads a chunk into buf, if that is large enough. With last it frees its place.
func (s *spill) get(place *stored, buf []byte, last bool) ([]byte, error) {
	if s.file == nil {
		return nil, errors.New("the run has ended")
	}
	if cap(buf) < place.bytes {
		buf = make([]byte, place.bytes)
	}
	buf = buf[:place.bytes]
	if _, err := s.file.ReadAt(buf, place.at); err != nil {
		return nil, err
	}
	if last {
		if s.chunks--; s.chunks == 0 {
			s.end = 0
		}
	}
	return buf, nil
}

func (s *spill) close() {
	if s.file != nil {
		_ = s.file.Close()
		s.file = nil
	}
}

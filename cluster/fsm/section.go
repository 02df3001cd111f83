package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log"
)

// Snapshots and images consist of sections, little endian:
//
//	0        4         8
//	+--------+---------+---------------------------- - - -
//	| length | CRC32C  | body of that length
//	+--------+---------+---------------------------- - - -
//
// An empty body ends a list of sections.
const (
	sectionHeader = 8
	// maxSectionSize has room for the largest batch or document, and for what may precede it.
	maxSectionSize = log.MaxBatchBytes + 1<<20
	// imagePiece is the approximate size of the sections of a state.
	imagePiece = 256 << 10
)

func castagnoli(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// writeSection writes a section whose body is the concatenation of parts.
func writeSection(w io.Writer, parts ...[]byte) error {
	var head [sectionHeader]byte
	length, sum := 0, uint32(0)
	for _, part := range parts {
		length, sum = length+len(part), crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), part)
	}
	binary.LittleEndian.PutUint32(head[:], uint32(length))
	binary.LittleEndian.PutUint32(head[4:], sum)
	_, err := w.Write(head[:])
	for _, part := range parts {
		if err == nil {
			_, err = w.Write(part)
		}
	}
	return err
}

// sectionReader reads sections.
type sectionReader struct {
	from io.Reader
	body []byte
}

// read fills p. It returns io.ErrUnexpectedEOF at the end of the input, because a list of sections ends with an empty
// section.
func (s *sectionReader) read(p []byte) error {
	_, err := io.ReadFull(s.from, p)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return fmt.Errorf("read a section: %w", err)
	}
	return nil
}

// next returns the body of the next section, which is valid until the next call.
func (s *sectionReader) next() ([]byte, error) {
	var head [sectionHeader]byte
	if err := s.read(head[:]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint32(head[:])
	if n > maxSectionSize {
		return nil, fault.New(fault.Corrupt, "corrupt", "a section of %d bytes", n)
	}
	if int(n) > cap(s.body) {
		s.body = make([]byte, n)
	}
	body := s.body[:n]
	if err := s.read(body); err != nil {
		return nil, err
	}
	if castagnoli(body) != binary.LittleEndian.Uint32(head[4:]) {
		return nil, fault.New(fault.Corrupt, "corrupt", "the checksum of a section does not match")
	}
	return body, nil
}

// writeState writes a state in sections, with an empty one at the end.
func writeState(w io.Writer, v *state.View) error {
	if err := v.Image(imagePiece, func(piece []byte) error { return writeSection(w, piece) }); err != nil {
		return err
	}
	return writeSection(w, nil)
}

// readState reads a state that writeState has written. It stops with an error once done is closed.
func readState(sections *sectionReader, done <-chan struct{}) (*state.State, error) {
	return state.ReadImage(func() ([]byte, error) {
		if tick.IsClosed(done) {
			return nil, sm.ErrSnapshotStopped
		}
		piece, err := sections.next()
		if err == nil && len(piece) == 0 {
			err = io.EOF
		}
		return piece, err
	})
}

package keyed

import (
	"encoding/binary"
	"fmt"

	"leat/codecs"
)

// The key of an entry in the log and on disk:
//
//	+-------+------+-------+------+
//	| group | node | space | name |
//	| u8    | u8   | u8    |      |
//	+-------+------+-------+------+
//
// group is the key group: codecs.KeyHash of the entry's key modulo 256. node is the number of the operator in the
// graph. space is the number of the space in the operator, plus 128 for a Multimap. The name is the key of a Map. For a
// Multimap it is the length of the key as a uvarint, the key, and the member.

const (
	headBytes   = 3
	multimapBit = 0x80
)

// ID identifies a space among those of a query.
type ID struct{ Node, Space byte }

// Disk is a local copy of the entries of a store, sorted by the bytes of their keys. It is safe for concurrent use.
type Disk interface {
	// NewCursor returns a cursor that sees at least what the copy has at the time of the call.
	NewCursor() (Cursor, error)
}

// Cursor reads a Disk. The methods that move it return false at the end, and after an error. The results of Key and
// Value are valid until it moves.
type Cursor interface {
	// SeekGE moves to the first key that is not less than the given one.
	SeekGE(key []byte) bool
	// SeekPrefixGE is like SeekGE, but until the next seek the cursor only sees keys with the same prefix, see PrefixLen.
	SeekPrefixGE(key []byte) bool
	Next() bool
	Key() []byte
	Value() []byte
	Error() error
	Close() error
}

// PrefixLen returns the length of a key on disk without the member. Keys with the same prefix are read together, so a
// Disk should build its Bloom filters from prefixes. For bytes that are no complete key it returns their length.
func PrefixLen(key []byte) int {
	if len(key) <= headBytes || key[2]&multimapBit == 0 {
		return len(key)
	}
	n, from := binary.Uvarint(key[headBytes:])
	if from <= 0 || n > uint64(len(key)-headBytes-from) {
		return len(key)
	}
	return headBytes + from + int(n)
}

// appendKey appends the key that an entry has in the log and on disk.
func (s *Space) appendKey(dst, name []byte) []byte {
	key := name
	if s.lists != nil {
		key, _ = Cut(name)
	}
	return append(append(dst, byte(codecs.KeyHash(key)), s.id.Node, s.id.Space), name...)
}

// diskFailure is the value of a panic that Recover handles.
type diskFailure struct{ err error }

func check(err error) {
	if err != nil {
		panic(diskFailure{err})
	}
}

// Recover has to be deferred by a function that uses spaces which may be partial. If the disk fails, it sets *err. The
// store cannot be used after that. Other panics continue.
func Recover(err *error) {
	switch p := recover().(type) {
	case nil:
	case diskFailure:
		*err = fmt.Errorf("read the state from disk: %w", p.err)
	default:
		panic(p)
	}
}

// takeCursor returns a cursor for the caller alone. A space reuses its cursor, because opening one takes about as long
// as a seek.
func (s *Space) takeCursor() Cursor {
	c := s.cursor
	if s.cursor = nil; c != nil {
		return c
	}
	c, err := s.disk.NewCursor()
	check(err)
	return c
}

// returnCursor ends the use of a cursor, and checks that it has not failed.
func (s *Space) returnCursor(c Cursor) {
	s.parkCursor(c)
	check(c.Error())
}

func (s *Space) parkCursor(c Cursor) {
	s.closeCursor()
	s.cursor = c
}

func (s *Space) closeCursor() {
	if s.cursor != nil {
		_ = s.cursor.Close() // it returns the error that check has seen
		s.cursor = nil
	}
}

// keep copies bytes of a cursor to memory that never changes.
func (s *Space) keep(text []byte) []byte {
	const blockBytes = 16 << 10
	if len(text) > cap(s.streamed)-len(s.streamed) {
		s.streamed = make([]byte, 0, max(len(text), blockBytes))
	}
	from := len(s.streamed)
	s.streamed = append(s.streamed, text...)
	return s.streamed[from:len(s.streamed):len(s.streamed)]
}

// readDisk calls visit for the entries that the disk has after a key, in order, until it returns false. A nil key
// stands for the beginning. It returns the last key that was visited, or nil at the end. visit must not use the cursor
// of the space, and its arguments are valid during the call.
func (s *Space) readDisk(after []byte, visit func(name, value []byte) bool) (last []byte) {
	c := s.takeCursor()
	s.seek = append(s.seek[:0], 0, s.id.Node, s.id.Space)
	if after != nil {
		s.seek = append(append(s.seek[:0], after...), 0)
	}
	for more := c.SeekGE(s.seek); more; {
		key := c.Key()
		group, id := int(key[0]), ID{key[1], key[2]}
		if id == s.id {
			if !visit(key[headBytes:], c.Value()) {
				last = append(after[:0], key...)
				break
			}
			more = c.Next()
			continue
		}
		if id.Node > s.id.Node || id.Node == s.id.Node && id.Space > s.id.Space {
			group++
		}
		s.seek = append(s.seek[:0], byte(group), s.id.Node, s.id.Space)
		more = group <= 0xFF && c.SeekGE(s.seek)
	}
	s.returnCursor(c)
	return last
}

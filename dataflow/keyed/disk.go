package keyed

import (
	"encoding/binary"
	"errors"
)

// The key of an entry in the log and on disk:
//
//	+-------+------+-------+------+
//	| group | node | space | name |
//	| u8    | u8   | u8    |      |
//	+-------+------+-------+------+
//
// group is the key group: codecs.KeyHash of the entry's key modulo 256, or see Space.GroupByFirstByte. node is the low
// byte of the operator's number in the graph. space has the number of the space in the operator in bits 0 to 4, and the
// two high bits of the operator's number in bits 5 and 6. Bit 7 is set for a Multimap without FilterByMember. The name
// is the key of a Map. For a Multimap it is the length of the key as a uvarint, the key, and the member.

const (
	headBytes   = 3
	spaceBits   = 5
	multimapBit = 0x80
)

// ID identifies a space among those of a query.
type ID struct{ Node, Space byte }

// MapID returns the ID of a Map, given the number of its operator, which is below 1,024, and its index there.
func MapID(node, space int) ID { return ID{byte(node), byte(node>>8<<spaceBits | space)} }

// Numbers reverses MapID for any kind of space.
func (id ID) Numbers() (node, space int) {
	bits := int(id.Space &^ multimapBit)
	return bits>>spaceBits<<8 | int(id.Node), bits & (1<<spaceBits - 1)
}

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
// Disk should build its Bloom filters from prefixes. It returns the whole length for a Multimap with FilterByMember,
// and for bytes that are no complete key.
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
func (p *Part) appendKey(dst, name []byte) []byte {
	key := name
	if p.lists != nil {
		key, _ = Cut(name)
	}
	return append(append(dst, p.space.groupOf(key), p.space.id.Node, p.space.id.Space), name...)
}

// diskFailure is the value of a panic that Recover handles.
type diskFailure struct{ err error }

func (f diskFailure) Error() string { return "read the state from disk: " + f.err.Error() }
func (f diskFailure) Unwrap() error { return f.err }

func check(err error) {
	if err != nil {
		panic(diskFailure{err})
	}
}

// Fail is for a caller that finds an entry damaged. It panics as the methods of a space do if the disk fails.
func Fail(err error) { panic(diskFailure{err}) }

// Recover has to be deferred by a function that uses spaces which may be partial. If the disk fails, it sets *err. The
// store cannot be used after that. Other panics continue.
func Recover(err *error) {
	switch p := recover().(type) {
	case nil:
	case diskFailure:
		*err = p
	default:
		panic(p)
	}
}

// Reraise continues the panic that Recover has turned into an error, for example in another goroutine. It returns any
// other error.
func Reraise(err error) error {
	if f, ok := errors.AsType[diskFailure](err); ok {
		panic(f)
	}
	return err
}

// takeCursor returns a cursor for the caller alone. A part reuses its cursor, because opening one takes about as long
// as a seek.
func (p *Part) takeCursor() Cursor {
	c := p.cursor
	p.cursor = nil
	if c != nil {
		return c
	}
	c, err := p.disk.NewCursor()
	check(err)
	return c
}

// returnCursor ends the use of a cursor, and checks that it has not failed.
func (p *Part) returnCursor(c Cursor) {
	p.parkCursor(c)
	check(c.Error())
}

func (p *Part) parkCursor(c Cursor) {
	p.closeCursor()
	p.cursor = c
}

func (p *Part) closeCursor() {
	if p.cursor != nil {
		_ = p.cursor.Close() // it returns the error that check has seen
		p.cursor = nil
	}
}

// keep copies bytes of a cursor to memory that never changes.
func (p *Part) keep(text []byte) []byte {
	const blockBytes = 16 << 10
	if len(text) > cap(p.streamed)-len(p.streamed) {
		p.streamed = make([]byte, 0, max(len(text), blockBytes))
	}
	from := len(p.streamed)
	p.streamed = append(p.streamed, text...)
	return p.streamed[from:len(p.streamed):len(p.streamed)]
}

// readDisk calls visit for the entries of the part on disk after a key, in order, until it returns false. A nil key
// stands for the beginning. It returns the last key that was visited, or nil at the end. visit must not use the cursor
// of the part, and its arguments are valid during the call.
func (p *Part) readDisk(after []byte, visit func(name, value []byte) bool) (last []byte) {
	c := p.takeCursor()
	p.seek = append(p.seek[:0], byte(p.from), p.space.id.Node, p.space.id.Space)
	if after != nil {
		p.seek = append(append(p.seek[:0], after...), 0)
	}
	for more := c.SeekGE(p.seek); more; {
		key := c.Key()
		group, id := int(key[0]), ID{key[1], key[2]}
		if group >= p.to {
			break
		}
		if id == p.space.id {
			if !visit(key[headBytes:], c.Value()) {
				last = append(after[:0], key...)
				break
			}
			more = c.Next()
			continue
		}
		if id.Node > p.space.id.Node || id.Node == p.space.id.Node && id.Space > p.space.id.Space {
			group++
		}
		p.seek = append(p.seek[:0], byte(group), p.space.id.Node, p.space.id.Space)
		more = group < p.to && c.SeekGE(p.seek)
	}
	p.returnCursor(c)
	return last
}

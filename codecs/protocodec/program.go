package protocodec

import (
	"leat/codecs"
	"leat/codecs/internal/asked"
)

// way says how the value at a path is found.
type way uint8

const (
	nowhere  way = iota // no record can have a value there
	straight            // a singular scalar inside singular messages: the program finds it
	winding             // anything else: evaluate has to search the message
)

// reach returns how the value at steps is found in messages of type m.
func reach(m *message, steps []codecs.Step) way {
	for k, s := range steps {
		if m.special != general || m.unpacks() {
			return winding
		}
		place, known := m.byName[s.Member]
		if s.IsIndex || !known {
			return nowhere
		}
		f := &m.fields[place]
		last := k == len(steps)-1
		switch {
		case f.list || f.isMap:
			return winding
		case f.msg == nil || f.msg.special.isScalar():
			if last {
				return straight
			}
			return nowhere
		}
		m = f.msg
	}
	return winding
}

// isScalar reports whether messages of type s are decoded to a scalar.
func (s special) isScalar() bool { return s == timestamp || s == duration || s == wrapper }

// op is the operation of a program for the value of a field. It validates the value, and sets the cell of the action's
// column unless that is -1.
type op uint8

const (
	opVarint op = iota
	opFixed
	opString
	opBytes
	opMessage
	opGroup
	opPackedVarint
	opPackedFixed
)

// action is the action of a program for one tag.
type action struct {
	op     op
	unread unreadOp
	wire   wireType // wire type of a single value
	col    int32    // column to set, or -1
	once   int32    // index in machine.once, for fields of which only one may occur, and once; or -1
	field  *field
	sub    *program
}

// program validates the fields of a message and sets the requested cells. The cells are only correct if no requested
// message occurs in several pieces, and if at most one field of each oneof is set. Otherwise the program sets
// machine.twice.
type program struct {
	msg      *message
	byByte   [128]int32    // index of the action plus 1 for a tag of one byte; 0 if there is none
	unread   [256]unreadOp // by the first byte of a tag
	small    []int32       // the same for other tags below smallTags
	byTag    map[uint32]int32
	actions  []action
	defaults []constant

	onlyValidates bool // no path leads into the message
}

// smallTags is greater than the tags of all field numbers below 256.
const smallTags = 256 << 3

type constant struct {
	col   int32
	value codecs.Value
	unset codecs.Detail // of value
}

func (pr *program) setDefaults(m *machine) {
	for k := range pr.defaults {
		m.set(pr.defaults[k].col, pr.defaults[k].value)
	}
	if m.details {
		for _, c := range pr.defaults {
			m.set(c.col, c.value.WithDetail(c.unset))
		}
	}
}

// compiler creates the programs of one decoder.
type compiler struct {
	programs map[*message]*program // programs that only validate, shared by all decoders of a schema
	slots    int32
	masks    bool // some program has an unreadMessage, which needs machine.mask
}

// compile returns the program for messages of type m. w has the requested columns, or is nil if there are none.
func (c *compiler) compile(m *message, w *asked.Tree) *program {
	if w == nil && c.programs[m] != nil {
		return c.programs[m]
	}
	pr := &program{msg: m, byTag: map[uint32]int32{}, onlyValidates: w == nil}
	if w == nil {
		c.programs[m] = pr
	}
	shared := c.shared(m, w)
	for i := range m.fields {
		f := &m.fields[i]
		a := action{wire: f.wire, col: -1, once: -1, field: f}
		inside := w.Member(f.name)
		if inside != nil {
			a.col = inside.Column
			if (f.absent.Kind != codecs.Missing || f.unset != 0) && a.col >= 0 {
				pr.defaults = append(pr.defaults, constant{a.col, f.absent, f.unset})
			}
			if f.isMessage() {
				a.once = c.slot()
			}
		}
		if f.oneof >= 0 && shared[f.oneof] >= 0 {
			a.once = shared[f.oneof]
		}
		a.op = f.op()
		if f.msg != nil {
			if inside != nil && f.msg.special.isScalar() {
				inside = nil // the action sets the cell, so the program of the message only validates
			}
			a.sub = c.compile(f.msg, inside)
		}
		c.masks = c.masks || a.unreadOp() == unreadMessage
		pr.add(f.number<<3|uint32(f.wire), a)
		if f.packable() {
			a.op = opPackedVarint
			if f.wire != wireVarint {
				a.op = opPackedFixed
			}
			pr.add(f.number<<3|uint32(wireBytes), a)
		}
	}
	return pr
}

func (c *compiler) slot() int32 {
	c.slots++
	return c.slots - 1
}

// shared returns the index in machine.once for each oneof of m, or -1 if none of its fields is requested.
func (c *compiler) shared(m *message, w *asked.Tree) []int32 {
	slots := make([]int32, m.oneofs)
	for k := range slots {
		slots[k] = -1
	}
	for i := range m.fields {
		f := &m.fields[i]
		if f.oneof >= 0 && slots[f.oneof] < 0 && w.Member(f.name) != nil {
			slots[f.oneof] = c.slot()
		}
	}
	return slots
}

func (f *field) op() op {
	switch {
	case f.wire == wireGroup:
		return opGroup
	case f.msg != nil:
		return opMessage
	case f.wire == wireVarint:
		return opVarint
	case f.wire != wireBytes:
		return opFixed
	case f.isString():
		return opString
	}
	return opBytes
}

func (pr *program) add(tag uint32, a action) {
	a.unread = a.unreadOp()
	pr.actions = append(pr.actions, a)
	n := int32(len(pr.actions))
	switch {
	case tag < 128:
		pr.byByte[tag], pr.unread[tag] = n, a.unread
	case tag < smallTags:
		for len(pr.small) <= int(tag) {
			pr.small = append(pr.small, 0)
		}
		pr.small[tag] = n
	default:
		pr.byTag[tag] = n
	}
}

// action returns the index of the action for a tag plus 1, or 0 if there is none.
func (pr *program) action(tag uint32) int32 {
	switch {
	case tag < 128: // encoded with more bytes than necessary, or unknown
		return pr.byByte[tag]
	case int(tag) < len(pr.small):
		return pr.small[tag]
	}
	return pr.byTag[tag]
}

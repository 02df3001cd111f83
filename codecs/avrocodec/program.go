package avrocodec

import (
	"leat/codecs"
	"leat/codecs/packed"
)

// op is the operation of a step on the next bytes of the record. A step with a column sets the cell there. If the
// column is -1, it only checks the bytes.
type op uint8

const (
	opScalar op = iota // a value of plan without nested values
	opSkip             // skips n bytes, which need no check
	opInt              // opInt to opDouble: the most frequent scalars
	opLong
	opString
	opDouble
	opTexts    // strings behind each other: texts, or body to find out what is wrong with them
	opUnread   // values that no path requests: runs validator
	opNullable // a union of null and one other type: skips the next n steps if the value is null
	opUnion    // runs one of branches
	opLoop     // the items of an array or a map
	opEnter    // enters a record: checks the depth and the idle values
	opCall     // runs body, for a record that may contain itself
	opText     // a value of plan as JSON text
	opPack     // an array as a packed array: runs body for each item
	opPeek     // runs body, then returns to the position before it
	opConst    // sets the cells of a field that the writer does not have
)

// step is one instruction.
type step struct {
	op   op
	as   conversion
	null uint8 // of opNullable: the index of the null branch
	col  int32 // or -1
	n    int   // bytes, steps or levels
	x    *detail
}

// detail has the additional operands of the less frequent instructions.
type detail struct {
	body      *program
	branches  []*program
	plan      *plan
	consts    []constant
	texts     []text
	validator validator
	builder   *packed.Builder

	// of a loop
	isMap    bool
	min      int // minimum size of an item; in a map, including its key
	idle     int
	fixed    int // size of every item if it is constant and needs no check, else -1
	members  map[string]*target
	elements []element
}

// text is a string as a cell: a String or Bytes of the column, or none with the column -1.
type text struct {
	col  int32
	kind codecs.Kind
}

type constant struct {
	col   int32
	value codecs.Value
}

// target is the program that a loop runs for a requested item. Before that, the loop clears the cells in below, which
// an earlier item with the same key may have set.
type target struct {
	body  *program
	below []int32
}

type element struct {
	index int64
	target
}

// program is a sequence of steps that reads one value.
type program struct {
	steps []step
	where []string // the field of each step, for messages
	fence int      // no jump leads to a step after this index
	texts bool     // of a main program: it or a program that it runs creates JSON text
	// quick is a variant of a main program with validators, or nil. It needs machine.mask, and only accepts records.
	quick *program
}

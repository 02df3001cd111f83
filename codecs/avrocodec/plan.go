package avrocodec

import (
	"slices"

	"leat/codecs"
)

// wire is the encoding of a value in a record.
type wire uint8

const (
	wireNull wire = iota
	wireBool
	wireInt
	wireLong
	wireFloat
	wireDouble
	wireString
	wireBytes
	wireFixed
	wireEnum
	wireRecord
	wireArray
	wireMap
	wireUnion
	wireUint32 // little endian, in a duration
	wireRefuse // a value that the reader's schema cannot represent
)

// conversion is the conversion of a decoded value to a cell.
type conversion uint8

const (
	plain     conversion = iota
	days                 // days to milliseconds
	micros               // microseconds to milliseconds, rounded down
	nanos                // nanoseconds to milliseconds, rounded down
	toFloat              // an integer or float as a double
	toSingle             // an integer rounded to a float
	toBytes              // a string as bytes
	toText               // bytes as a string
	toUUID               // 16 bytes as the text of a UUID
	toDecimal            // unscaled big-endian bytes as a number
)

// plan describes how a value of the writer's schema is read as a value of the reader's schema, which may be the same.
// The plans of recursive schemas form cycles. A plan is immutable once it has been measured. Plans are shared within
// one resolution.
type plan struct {
	wire   wire
	as     conversion
	size   int // of a fixed
	scale  int // of a decimal
	fields []planField
	items  *plan
	// parts has the plans of items that are read differently from the others, by index or key
	parts map[codecs.Step]*plan
	// branches of a union, by the writer's index
	branches []*plan
	symbols  []symbol // by the writer's index
	reason   string   // of wireRefuse: the reason
	name     string   // of the type, for messages

	branchDetails []codecs.Detail // by the writer's index

	// recursive is true for the records at which a cycle of plans closes.
	recursive bool
	min       int // minimum size of a value in bytes
	constant  int // size of every value if it is constant and no value can be invalid, else -1
	idle      int // maximum number of idle values inside (values without bytes)
	height    int // maximum nesting depth of records, arrays and maps, including this one
	filled    int // maximum nesting depth in the fields that only the reader has
	measured  bool
	measuring bool
}

// planField is a field in the writer's order, or one that only the reader has.
type planField struct {
	name   string
	key    []byte // the name as JSON with a colon
	p      *plan
	unread bool   // only the writer has it
	absent bool   // only the reader has it: it always has its default, value
	value  []byte // an encoded value of p
	text   []byte // value as JSON
}

type symbol struct {
	text string
	ok   bool // the reader knows it, or has a default for it
}

// measure computes the sizes and limits of a finished plan. all has all plans of the resolution.
func measure(root *plan, all []*plan) {
	for _, p := range all {
		p.min = beyond
	}
	for changed := true; changed; {
		changed = false
		for i := len(all) - 1; i >= 0; i-- { // children are usually created after their parents
			if m := all[i].fewest(); m < all[i].min {
				all[i].min, changed = m, true
			}
		}
	}
	root.settle()
	for _, p := range all {
		p.settle()
	}
}

// item returns the plan for the item at s.
func (p *plan) item(s codecs.Step) *plan {
	if part := p.parts[s]; part != nil {
		return part
	}
	return p.items
}

// nullBranch returns the index of the null in a union of null and one other type. is is false for other unions.
func (p *plan) nullBranch() (index uint8, is bool) {
	if len(p.branches) != 2 || (p.branches[0].wire == wireNull) == (p.branches[1].wire == wireNull) {
		return 0, false
	}
	if p.branches[1].wire == wireNull {
		index = 1
	}
	return index, true
}

// refusesSymbol reports whether the reader's schema cannot represent some symbol of an enum.
func (p *plan) refusesSymbol() bool {
	return slices.ContainsFunc(p.symbols, func(s symbol) bool { return !s.ok })
}

// beyond is larger than the size of any record.
const beyond = 1 << 31

// fewest returns the minimum size of p, based on the current minimum sizes of its children.
func (p *plan) fewest() int {
	switch p.wire {
	case wireNull:
		return 0
	case wireFloat, wireUint32:
		return 4
	case wireDouble:
		return 8
	case wireFixed:
		return p.size
	case wireRefuse:
		return beyond
	case wireRecord:
		sum := 0
		for i := range p.fields {
			if !p.fields[i].absent {
				sum = min(sum+p.fields[i].p.min, beyond)
			}
		}
		return sum
	case wireUnion:
		least := beyond
		for _, b := range p.branches {
			if b.wire != wireRefuse {
				least = min(least, b.min+1)
			}
		}
		return least
	}
	return 1
}

// settle determines the recursive records, the constant sizes, the idle values and the nesting depths.
func (p *plan) settle() {
	if p.measured || p.measuring {
		p.recursive = p.recursive || p.measuring
		return
	}
	p.measuring = true
	p.constant, p.idle = -1, 0
	switch p.wire {
	case wireNull:
		p.constant, p.idle = 0, 1
	case wireFloat, wireUint32:
		p.constant = 4
	case wireDouble:
		p.constant = 8
	case wireFixed:
		p.constant = p.size
		if p.size == 0 {
			p.idle = 1
		}
	case wireRecord:
		p.settleRecord()
	case wireArray, wireMap:
		p.items.settle()
		p.rise(p.items, 1)
	case wireUnion:
		for _, b := range p.branches {
			b.settle()
			p.rise(b, 0)
			if !b.recursive {
				p.idle = max(p.idle, b.idle-1) // the index of the branch has a byte, so one value is not idle
			}
		}
	}
	p.measuring, p.measured = false, true
}

// rise raises the height of p to that of its child plus steps. In a cycle, the height is unlimited.
func (p *plan) rise(child *plan, steps int) {
	if child.recursive {
		p.height = beyond
		return
	}
	p.height = min(max(p.height, child.height+steps), beyond)
}

func (p *plan) settleRecord() {
	constant, idle := 0, 0
	p.height = 1
	if len(p.fields) == 0 {
		idle = 1
	}
	for i := range p.fields {
		f := &p.fields[i]
		f.p.settle()
		if f.absent {
			var depth int
			f.text, depth = textOf(f.p, f.value)
			idle = min(idle+1+len(f.text)/8, beyond)
			p.filled = max(p.filled, depth)
			p.height = max(p.height, 1+depth)
			continue
		}
		p.rise(f.p, 1)
		if !f.p.recursive {
			idle = min(idle+f.p.idle, beyond)
		}
		if f.p.constant < 0 || f.p.measuring {
			constant = -1
		} else if constant >= 0 {
			constant = min(constant+f.p.constant, beyond)
		}
	}
	p.constant, p.idle = constant, idle
}

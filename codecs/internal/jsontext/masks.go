package jsontext

import "math/bits"

// An array or object that nobody reads still has to be validated. Where the processor has vector instructions, that is
// done for 64 bytes at a time, with masks in which each bit stands for a byte. The masks only accept text. If it is
// invalid, deeply nested, or has white space other than spaces, skipParts decides and names the fault.

const (
	blockBytes = 64
	// maskedDepth is the deepest nesting within a value that the masks can accept.
	maskedDepth = 61
)

// classes has the masks of a block. The lowest bit stands for its first byte.
type classes struct {
	quote, colon, comma, space uint64
	open, close                uint64 // brackets and braces
	special                    uint64 // backslashes, control characters and bytes outside ASCII
}

// follower finds the bytes that follow others, also across blocks. It is 1 if the search continues in the next block.
type follower uint64

// after returns the first byte after each byte of marks that is not in skipped. The masks have no byte in common.
func (f *follower) after(marks, skipped uint64) uint64 {
	sum, carry := bits.Add64(skipped, marks<<1|uint64(*f), 0)
	*f = follower(marks>>63 | carry)
	return sum &^ skipped
}

// blockScanner is what a block needs to know about the ones before it.
type blockScanner struct {
	// stack has a bit for each open array (0) or object (1), the innermost last, below a leading 1.
	stack    uint64
	checked  int    // the index after the last escape or character outside ASCII
	inString uint64 // all bits are set if the last block has ended within a string
	inScalar uint64 // 1 if it has ended within a number or a literal

	value, first, name, nameEnd, colon follower
}

// suitsMasks reports whether b[i] begins an object with members, or an array of objects. Other arrays are mostly short
// or have numbers, and skipParts is quicker for both.
func suitsMasks(b []byte, i int) bool {
	return len(b)-i >= blockBytes && (b[i] == '{' && b[i+1] == '"' || b[i] == '[' && b[i+1] == '{')
}

// skipByMasks returns the index after the array or object at b[i], or -1 if the masks cannot accept it.
func skipByMasks(b []byte, i int) int {
	s := blockScanner{stack: 1, value: 1}
	var c classes
	for ; i < len(b); i += blockBytes {
		if len(b)-i >= blockBytes {
			classify((*[blockBytes]byte)(b[i:]), &c)
		} else {
			var tail [blockBytes]byte
			for k := copy(tail[:], b[i:]); k < blockBytes; k++ {
				tail[k] = ' '
			}
			classify(&tail, &c)
		}
		if (c.special != 0 || s.checked > i) && !s.checkSpecial(b, i, &c) {
			return -1
		}
		if end := s.checkBlock(b, i, &c); end != 0 {
			return end
		}
	}
	return -1
}

// checkSpecial validates the escapes and the UTF-8 in the block at b[i], and removes escaped quotation marks from c.
// Outside of strings such bytes are taken for a part of a number, which then is invalid.
func (s *blockScanner) checkSpecial(b []byte, i int, c *classes) bool {
	var f Fault
	done := uint64(1)<<max(0, s.checked-i) - 1
	c.quote &^= done
	for rest := c.special &^ done; rest != 0; rest &^= uint64(1)<<(s.checked-i) - 1 {
		switch at := i + bits.TrailingZeros64(rest); {
		case b[at] == '\\':
			s.checked = skipEscape(b, at, &f)
			c.quote &^= (rest & -rest) << 1
		case b[at] < ' ':
			return false
		default:
			s.checked = skipRunes(b, at, &f)
		}
		if s.checked < 0 {
			return false
		}
	}
	return true
}

// checkBlock validates the grammar of the block at b[i]. It returns the index after the value if that ends in the
// block, 0 if it goes on, and -1 if it is not accepted.
func (s *blockScanner) checkBlock(b []byte, i int, c *classes) (end int) {
	text := prefixXOR(c.quote) ^ s.inString // the strings, with their opening quotation marks
	s.inString = uint64(int64(text) >> 63)
	outside := ^(text | c.quote)
	colons, commas, spaces := c.colon&outside, c.comma&outside, c.space&outside
	opens, closes := c.open&outside, c.close&outside
	inObject, within, wrong := s.followBrackets(b[i:], opens, closes)

	scalars := outside &^ (colons | commas | spaces | opens | closes)
	scalarStarts := scalars &^ (scalars<<1 | s.inScalar)
	s.inScalar = scalars >> 63
	empty := s.first.after(opens, spaces) & closes
	names := s.name.after((commas|opens)&inObject, spaces) &^ empty
	nameEnds := s.nameEnd.after(names, text&^names)

	// A value or a name begins exactly where one is expected, a name is a string, and only a name has a colon after it.
	wrong |= (c.quote&text | opens | scalarStarts | empty) ^ s.value.after(colons|commas|opens, spaces)
	wrong |= names &^ c.quote
	wrong |= colons ^ s.colon.after(nameEnds, spaces)
	if wrong&within != 0 || !areScalars(b, i, scalarStarts&within) {
		return -1
	}
	if s.stack == 1 {
		return i + bits.Len64(within)
	}
	return 0
}

// prefixXOR sets each bit to the parity of the bits up to it.
func prefixXOR(x uint64) uint64 {
	x ^= x << 1
	x ^= x << 2
	x ^= x << 4
	x ^= x << 8
	x ^= x << 16
	return x ^ x<<32
}

// followBrackets updates the stack. It returns the bytes of the block after which the innermost open value is an
// object, and those up to the end of the whole value. wrong is 1 if brackets do not match, or are nested too deeply.
func (s *blockScanner) followBrackets(block []byte, opens, closes uint64) (inObject, within, wrong uint64) {
	stack := s.stack
	inObject, within = -(stack & 1), ^uint64(0)
	for rest := opens | closes; rest != 0; rest &= rest - 1 {
		// No jump depends on the kind of bracket, which the processor could not predict.
		at := bits.TrailingZeros64(rest) & 63
		isBrace, opening := uint64(block[at]>>5&1), -(opens >> at & 1)
		next := (stack<<1|isBrace)&opening | stack>>1&^opening
		wrong |= ((stack^isBrace)&^opening | next>>(maskedDepth+1)) & 1
		inObject ^= -((stack ^ next) & 1) << at
		if stack = next; stack == 1 {
			within = rest ^ (rest - 1)
			break
		}
	}
	s.stack = stack
	return inObject, within, wrong
}

// areScalars reports whether a whole number or literal begins at each byte of starts, in the block at b[i].
func areScalars(b []byte, i int, starts uint64) bool {
	var f Fault
	for ; starts != 0; starts &= starts - 1 {
		at := i + bits.TrailingZeros64(starts)
		if b[at] > '9' {
			at = SkipLiteral(b, at, &f)
		} else {
			at = SkipNumber(b, at, &f)
		}
		if uint(at) >= uint(len(b)) || b[at] != ',' && b[at] != '}' && b[at] != ']' && b[at] != ' ' {
			return false
		}
	}
	return true
}

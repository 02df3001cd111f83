package avrocodec

import (
	"encoding/binary"

	"leat/codecs/internal/utf8text"
	"leat/codecs/internal/varint"
)

// validator checks consecutive values that no path requests. It only accepts records. If one is invalid or has a rare
// encoding, such as a block with a size, a program without validators decides and names the fault.
type validator []check

// check is an instruction of a validator.
type check struct {
	op checkOp
	// level is the number of arrays and maps around the one that checkBlock and checkNextItem belong to.
	level uint8
	null  byte // the byte at which checkNullable and checkBlock jump
	n     int32
}

type checkOp uint8

// skipCommon depends on the order of the first two.
const (
	checkText     checkOp = iota // a string
	checkNumber                  // an int if n is maxIntBytes, otherwise a long
	checkDouble                  // n bytes, which is 8
	checkFixed                   // n bytes
	checkBytes                   // a length of at most n, and so many bytes
	checkBool                    // a boolean
	checkEnum                    // an index below n
	checkNullable                // the index of one of two branches; goes to check n if it is that of null
	checkUnion                   // an index below n, which selects one of the n following checks
	checkJump                    // goes to check n
	checkBlock                   // the count of the first block; goes to check n if it is 0
	checkNextItem                // goes to check n unless the array or map has ended
)

const (
	// maxLevels is the deepest nesting of arrays and maps in a validator. It is a power of two.
	maxLevels = 16
	// maxChecks limits the work for the validators of a decoder, in which each use of a named type is expanded.
	maxChecks = 8 << 10
	// minChecked is the number of values from which a validator is quicker than a program.
	minChecked = 8
)

// skip returns the index after the values at b[i], or -1 if it does not accept them. mask is a copy of b.
func (v validator) skip(b []byte, mask utf8text.Mask, i int) int {
	var left [maxLevels]int // items of the current blocks
	from := i
	for pc := 0; pc < len(v) && i >= 0; {
		if pc, i = v.skipCommon(b, mask, &left, pc, i); pc < len(v) {
			pc, i = v.skipAny(b, mask, &left, pc, i)
		}
	}
	if uint(i) > uint(len(b)) || !mask.Valid(from, i) {
		return -1
	}
	return i
}

// skipCommon executes checks from pc on, as long as their numbers are short. It returns the next check, and the index
// of its value. It calls no function, so that its variables stay in registers.
func (v validator) skipCommon(b []byte, mask utf8text.Mask, left *[maxLevels]int, pc, i int) (int, int) {
	mask = mask[:len(b)]
	for ; uint(pc) < uint(len(v)) && uint(i) < uint(len(b)); pc++ {
		c, first := v[pc], b[i]
		if c.op == checkText && first&0x81 == 0 {
			i += 1 + int(first>>1)
			continue
		}
		switch {
		case c.op == checkNextItem && left[c.level%maxLevels] > 1:
			left[c.level%maxLevels]--
			pc = int(c.n) - 1
		case c.op == checkNextItem && first == 0, c.op == checkBool && first <= 1:
			i++
		case c.op == checkDouble && len(b)-i >= 8:
			binary.LittleEndian.PutUint64(mask[i:], 0)
			i += 8
		case c.op == checkBlock && first&0x81 == 0, c.op == checkNullable && first&^2 == 0:
			if c.op == checkBlock {
				left[c.level%maxLevels] = int(first >> 1)
			}
			i++
			if first == c.null {
				pc = int(c.n) - 1
			}
		case c.op == checkNumber && first < 0x80:
			i++
		case c.op > checkNumber || first < 0x80 || len(b)-i < 2 || b[i+1] >= 0x80:
			return pc, i
		case c.op == checkNumber:
			mask[i] = 0
			i += 2
		case first&1 == 0:
			mask[i] = 0
			i += 2 + (int(first&0x7F)>>1 | int(b[i+1])<<6)
		default:
			return pc, i
		}
	}
	return pc, i
}

// skipAny executes one check, and returns the next one and the index of its value. That is -1 if the value is not
// accepted.
func (v validator) skipAny(b []byte, mask utf8text.Mask, left *[maxLevels]int, pc, i int) (int, int) {
	c := v[pc]
	switch {
	case c.op == checkJump:
		return int(c.n), i
	case c.op == checkNextItem && left[c.level] > 1:
		left[c.level]--
		return int(c.n), i
	case c.op == checkDouble, c.op == checkFixed:
		return pc + 1, mask.Clear(i, i+int(c.n), len(b))
	}
	n, next := readLong(b, i)
	if next < 0 {
		return pc, -1
	}
	varint.Clear(mask, b, i)
	isCount := n >= 0 && n <= int64(len(b))
	switch {
	case c.op == checkNumber && (c.n == maxLongBytes || isInt(n, next-i)):
		return pc + 1, next
	case c.op == checkText && isCount:
		return pc + 1, next + int(n)
	case c.op == checkBytes && isCount && n <= int64(c.n):
		return pc + 1, mask.Clear(next, next+int(n), len(b))
	case c.op == checkEnum && uint64(n) < uint64(c.n) && isInt(n, next-i):
		return pc + 1, next
	case c.op == checkUnion && uint64(n) < uint64(c.n) && isInt(n, next-i):
		return pc + 1 + int(n), next
	case (c.op == checkBlock || c.op == checkNextItem) && isCount:
		left[c.level] = int(n)
		if (n == 0) == (c.op == checkBlock) {
			return int(c.n), next
		}
		return pc + 1, next
	}
	return pc, -1
}

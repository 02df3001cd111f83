package jsontext

import "encoding/binary"

// SkipSpace returns the index of the first byte at or after i that is not white
// space, or len(b).
func SkipSpace(b []byte, i int) int {
	const spaces uint64 = 1<<' ' | 1<<'\n' | 1<<'\r' | 1<<'\t' // comparisons would be mispredicted in a detail mark
	for i < len(b) && b[i] <= ' ' && spaces>>b[i]&1 != 0 {
		i++
	}
	return i
}

// Start returns the index of the first byte of b that is neither white space nor part of a byte-order mark, which some
// programs write.
func Start(b []byte) int {
	if len(b) > 2 && b[0] == 0xEF && b[1] == 0xBB && b[2] == 0xBF {
		return SkipSpace(b, 3)
	}
	return SkipSpace(b, 0)
}

// Skip validates the value that starts at b[i], which must not be white space. depth is the number of arrays and
// objects around the value.
func Skip(b []byte, i, depth int, f *Fault) int {
	if suitsMasks(b, i) && depth+maskedDepth <= MaxDepth && hasMasks() {
		if end := skipByMasks(b, i); end >= 0 {
			return end
		}
	}
	return skipValue(b, i, depth, f)
}

// skipValue is Skip without vector instructions.
func skipValue(b []byte, i, depth int, f *Fault) int {
	if i >= len(b) {
		return f.Unexpected(b, i, "a value")
	}
	switch c := b[i]; c {
	case '"':
		end, _ := SkipString(b, i+1, f)
		return end
	case '[', '{':
		return skipParts(b, i+1, depth+1, f)
	case 't', 'f', 'n':
		return SkipLiteral(b, i, f)
	}
	return SkipNumber(b, i, f)
}

const (
	wordTrue = 't' | 'r'<<8 | 'u'<<16 | 'e'<<24
	wordAlse = 'a' | 'l'<<8 | 's'<<16 | 'e'<<24
	wordNull = 'n' | 'u'<<8 | 'l'<<16 | 'l'<<24
)

// SkipLiteral validates the literal true, false or null at b[i].
func SkipLiteral(b []byte, i int, f *Fault) int {
	if len(b)-i >= 4 {
		switch binary.LittleEndian.Uint32(b[i:]) {
		case wordTrue, wordNull:
			return i + 4
		}
		if b[i] == 'f' && len(b)-i >= 5 && binary.LittleEndian.Uint32(b[i+1:]) == wordAlse {
			return i + 5
		}
	}
	return f.Unexpected(b, i, "a value")
}

// skipParts skips the elements of the array, or the members of the object, whose opening bracket is b[i-1].
func skipParts(b []byte, i, depth int, f *Fault) int {
	if depth > MaxDepth {
		return TooDeep(i-1, f)
	}
	closing, wanted := byte('}'), `"," or "}"`
	if b[i-1] == '[' {
		closing, wanted = ']', `"," or "]"`
	}
	i = SkipSpace(b, i)
	if i < len(b) && b[i] == closing {
		return i + 1
	}
	for {
		i = SkipSpace(b, i)
		if closing == '}' {
			if i >= len(b) || b[i] != '"' {
				return f.Unexpected(b, i, "a field name in double quotes")
			}
			if i, _ = SkipString(b, i+1, f); i < 0 {
				return -1
			}
			if i = SkipColon(b, i, f); i < 0 {
				return -1
			}
		}
		if i = skipValue(b, i, depth, f); i < 0 {
			return -1
		}
		i = SkipSpace(b, i)
		switch {
		case i < len(b) && b[i] == ',':
			i++
		case i < len(b) && b[i] == closing:
			return i + 1
		default:
			return f.Unexpected(b, i, wanted)
		}
	}
}

// SkipColon skips the colon after a member name and the white space around it.
func SkipColon(b []byte, i int, f *Fault) int {
	i = SkipSpace(b, i)
	if i >= len(b) || b[i] != ':' {
		return f.Unexpected(b, i, `":"`)
	}
	return SkipSpace(b, i+1)
}

// Validate checks that b is one value with white space around it, and returns the index of the value.
func Validate(b []byte, f *Fault) (start int) {
	start = SkipSpace(b, 0)
	end := Skip(b, start, 0, f)
	if end < 0 {
		return -1
	}
	if end = SkipSpace(b, end); end < len(b) {
		return f.Unexpected(b, end, "the end")
	}
	return start
}

// Each calls value for each member of the object, or each element of the array, at b[i]. depth is the number of arrays
// and objects around it. value gets the name without escapes, nil in an array, the index from which the member or
// element begins, and that of its value. It returns the index after the value, or -1 to end Each.
func Each(b []byte, i, depth int, f *Fault, value func(name []byte, from, at int) (end int)) int {
	if depth >= MaxDepth {
		return TooDeep(i, f)
	}
	closing, wanted := byte('}'), `"," or "}"`
	if b[i] == '[' {
		closing, wanted = ']', `"," or "]"`
	}
	if i = SkipSpace(b, i+1); i < len(b) && b[i] == closing {
		return i + 1
	}
	for {
		i = SkipSpace(b, i)
		var name []byte
		at := i
		if closing == '}' {
			if i >= len(b) || b[i] != '"' {
				return f.Unexpected(b, i, "a field name in double quotes")
			}
			if name, at = String(b, i, f); at >= 0 {
				at = SkipColon(b, at, f)
			}
		}
		if at < 0 {
			return -1
		}
		if i = value(name, i, at); i < 0 {
			return -1
		}
		i = SkipSpace(b, i)
		switch {
		case i < len(b) && b[i] == ',':
			i++
		case i < len(b) && b[i] == closing:
			return i + 1
		default:
			return f.Unexpected(b, i, wanted)
		}
	}
}

// TooDeep sets the fault for an array or object at offset that is nested too deeply, and returns -1.
func TooDeep(offset int, f *Fault) int {
	return f.set(offset, "arrays and objects nested more than 512 deep")
}

package jsontext

// A detail mark holds a codecs.Detail in the white space before a value, so code that does not know it still reads
// valid JSON. It is detailOpen, the detail in base 3 with the lowest digit first, and detailClose. A DecimalMark may
// follow. Consecutive marks combine their bits. Marks are stored in the state of queries, so the encoding must not
// change.
const (
	detailOpen   = "\n\t\r\r" // no formatter writes this
	detailDigits = " \t\n"
	detailClose  = "\r\t"

	// MaxDetailBytes is the size of the longest mark. A uint64 has up to 41 digits in base 3.
	MaxDetailBytes = len(detailOpen) + 41 + len(detailClose)
)

// AppendDetail appends the mark of a detail, or nothing if it is 0.
func AppendDetail(dst []byte, detail uint64) []byte {
	if detail == 0 {
		return dst
	}
	dst = append(dst, detailOpen...)
	for ; detail > 0; detail /= 3 {
		dst = append(dst, detailDigits[detail%3])
	}
	return append(dst, detailClose...)
}

// DetailAt returns the detail of the value that begins at b[i], or 0.
func DetailAt(b []byte, i int) uint64 {
	if i == 0 || b[i-1] >= ' ' {
		return 0
	}
	return lastDetail(b[:i])
}

func lastDetail(b []byte) (all uint64) {
	if b[len(b)-1] == DecimalMark {
		b = b[:len(b)-1]
	}
	for endsWith(b, detailClose) {
		var detail uint64
		for b = b[:len(b)-len(detailClose)]; len(b) > 0; b = b[:len(b)-1] {
			const digits uint64 = 1<<' ' | 1<<'\t' | 1<<'\n'
			c := b[len(b)-1]
			if digits>>c&1 == 0 {
				break
			}
			detail = 3*detail + uint64(c&3) // the low bits of detailDigits are 0, 1 and 2
		}
		if !endsWith(b, detailOpen) {
			break
		}
		all |= detail
		b = b[:len(b)-len(detailOpen)]
	}
	return all
}

func endsWith(b []byte, suffix string) bool {
	return len(b) >= len(suffix) && string(b[len(b)-len(suffix):]) == suffix
}

package avrocodec

import (
	"fmt"
	"math"

	"leat/codecs"
	"leat/codecs/internal/utf8text"
)

// Arrays and maps are encoded in blocks. A block begins with:
//
//	count                  of items; 0 ends the array or map
//	-count, size in bytes  for a block that can be skipped
//
// A count is invalid if the remaining bytes cannot hold that many items.

// block reads the header of a block at b[i]. It returns the number of items, the index from at which they begin, and
// the end of the block, -1 if the header does not have its size. from is -1 if the header is invalid.
func (m *machine) block(b []byte, i, fewest, idle int) (count int64, from, end int) {
	at := i
	count, i = readLong(b, i)
	if i < 0 {
		return 0, m.fault.number(b, at, maxLongBytes), -1
	}
	left, end := len(b)-i, -1
	if count < 0 {
		if count == math.MinInt64 {
			return 0, m.fault.at(at, "a block count out of range"), -1
		}
		count = -count
		sizeAt := i
		var size int64
		if size, i = readLong(b, i); i < 0 {
			return 0, m.fault.number(b, sizeAt, maxLongBytes), -1
		}
		if size < 0 || size > int64(len(b)-i) {
			return 0, m.fault.at(sizeAt, fmt.Sprintf("a block size of %d where %d bytes are left", size, len(b)-i)), -1
		}
		left, end = int(size), i+int(size)
	}
	if fewest > 0 && count > int64(left/fewest) {
		if end >= 0 {
			return 0, m.fault.at(at, fmt.Sprintf("a block of %d bytes that claims to have %d items", left, count)), -1
		}
		return 0, m.fault.at(at, fmt.Sprintf("a block of %d items where %d bytes are left", count, left)), -1
	}
	if idle > 0 && (count > int64(m.idle) || !m.spend(at, int(count)*idle)) {
		return 0, m.fault.at(at, "too many values that take no bytes"), -1
	}
	return count, i, end
}

// closeBlock checks that a block has the size in its header.
func (m *machine) closeBlock(i, end int) int {
	if end >= 0 && i >= 0 && i != end {
		return m.fault.at(i, fmt.Sprintf("a block that ends at offset %d instead of %d", i, end))
	}
	return i
}

// loop processes the items of an array or map: it skips them, or runs the programs for requested items.
func (m *machine) loop(st *step, b []byte, i, depth int) int {
	if depth > maxDepth {
		return m.tooDeep(i)
	}
	x := st.x
	index := int64(0)
	for {
		count, from, end := m.block(b, i, x.min, x.idle)
		if from < 0 {
			return -1
		}
		if count == 0 {
			return m.closeBlock(from, end)
		}
		i = from
		switch {
		case x.isMap:
			i = m.entries(x, b, i, depth, count)
		case x.fixed >= 0 && len(x.elements) == 0:
			i += int(count) * x.fixed // within b: block has checked that
		default:
			i = m.items(x, b, i, depth, index, count)
		}
		if i = m.closeBlock(i, end); i < 0 {
			return -1
		}
		index += count
	}
}

// items processes the items of one block of an array. index is that of the first item.
func (m *machine) items(x *detail, b []byte, i, depth int, index, count int64) int {
	next := 0
	for next < len(x.elements) && x.elements[next].index < index {
		next++
	}
	if next == len(x.elements) && x.body.isText() {
		for range count {
			at := i
			if _, i = findText(b, i); i < 0 {
				m.fault.field = x.body.where[0]
				return m.fault.text(b, at)
			}
		}
		return i
	}
	for last := index + count; index < last; index++ {
		body := x.body
		if next < len(x.elements) && x.elements[next].index == index {
			body = x.elements[next].body
			next++
		}
		if i = m.run(body, b, i, depth); i < 0 {
			return -1
		}
	}
	return i
}

// isText reports whether a program only skips a string.
func (pr *program) isText() bool {
	return len(pr.steps) == 1 && pr.steps[0].op == opString && pr.steps[0].col < 0
}

// key reads the key of a map entry.
func (m *machine) key(b []byte, i int) (key string, end int) {
	from, end := m.span(b, i)
	switch {
	case end < 0:
		return "", -1
	case !utf8text.Valid(b, from, end):
		return "", m.fault.at(from, "a key that is not UTF-8")
	}
	return view(b[from:end]), end
}

// entries processes the entries of one block of a map. If a key occurs more than once, the last entry counts.
func (m *machine) entries(x *detail, b []byte, i, depth int, count int64) int {
	for range count {
		key, end := m.key(b, i)
		if end < 0 {
			return -1
		}
		body := x.body
		if len(x.members) > 0 {
			if t := x.members[key]; t != nil {
				body = t.body
				for _, col := range t.below {
					m.cols[col].Set(m.row, codecs.Value{})
				}
			}
		}
		if i = m.run(body, b, end, depth); i < 0 {
			return -1
		}
	}
	return i
}

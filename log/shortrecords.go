package log

// A record is short if it has no headers, a key of less than 127 bytes and a value of less than 16 KiB. Its lengths
// then take two or three bytes. Most records are short, and a Cursor passes over a series of them in one loop.

// shortValue returns the range of the value of the record at b[at]. The end is beyond b if the record is not short, or
// is malformed.
func shortValue(b []byte, at int) (from, to int) {
	if at+2 < len(b) && b[at] < 0x80 {
		from, to = at+1+max(int(b[at]), 1), int(b[at+1])
		if to < 0x80 {
			return from, from + to
		}
		if b[at+2]-1 < 0x7F {
			return from + 1, from + to - 0x7F + int(b[at+2])<<7
		}
	}
	return 0, len(b) + 1
}

// AppendValues appends the values of at most count further records, which together have at most maxBytes. It may only
// be called after the cursor has returned a record. The new records have the append time of that one, the offsets
// directly after it, and no headers.
//
// It may stop before any record, so only NextValue can tell that none is left.
func (c *Cursor) AppendValues(values [][]byte, count, maxBytes int) (all [][]byte, bytes int) {
	rest, at, before := c.rest, 0, len(values)
	for range min(count, c.left) {
		from, to := shortValue(rest, at)
		if to > len(rest) || bytes+to-from > maxBytes {
			break
		}
		values = append(values, rest[from:to:to])
		at, bytes = to, bytes+to-from
	}
	c.pass(len(values)-before, at)
	return values, bytes
}

// skipShort moves past the short records that come next in the current frame.
func (c *Cursor) skipShort() {
	rest, at, n := c.rest, 0, 0
	for ; n < c.left; n++ {
		_, to := shortValue(rest, at)
		if to > len(rest) {
			break
		}
		at = to
	}
	c.pass(n, at)
}

// pass moves past the given number of records of the current frame. bytes is their total size.
func (c *Cursor) pass(records, bytes int) {
	c.rest = c.rest[bytes:]
	c.left -= records
	c.offset += Offset(records)
}

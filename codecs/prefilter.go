package codecs

// Prefilter lets a decoder skip work for the rows that a filter is going to drop, such as the JSON text of objects and
// arrays. The deferred cells of these rows then have any values. The errors are the same as without it.
type Prefilter struct {
	// Deferred has the columns that nothing reads before the filter, in ascending order.
	Deferred []int
	// Candidates returns the rows that the filter may keep or fail for, in ascending order. It does not read the
	// deferred columns. The result is valid until the next call.
	Candidates func(*Columns) []int32
}

// PrefilteringFormat is a Format whose decoders support a Prefilter.
type PrefilteringFormat interface {
	// PrefilteredDecoder is like Format.Decoder.
	PrefilteredDecoder(paths []Path, p Prefilter) FramedDecoder
}

// SafeDecoder is a Decoder that may refuse a record only because of the paths that it reads, such as one whose JSON
// text is too long.
type SafeDecoder interface {
	// SafeBytes returns the size up to which that cannot happen to a record.
	SafeBytes() int
}

// SafeBytes returns the result of SafeDecoder for a decoder of DecodeJoined, or 0 if it is unknown.
func SafeBytes(d Decoder) int {
	if safe, is := formatDecoder(d).(SafeDecoder); is {
		return safe.SafeBytes()
	}
	return 0
}

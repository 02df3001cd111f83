package output

import (
	"encoding/binary"

	"leat/dataflow"
	"leat/log"
	"leat/operators"
)

// A final row in the result log has a stamp, which gives its event time to the queries that read the log. Clients do
// not see it. The rows of windows with a fixed length need none, because their keys have the start of the window.
//
//	+------------+-------------------------------+--------------------------+
//	| event time | event time minus the row's    | watermark of the query   |
//	| varint     | watermark; varint, may wrap   | before the row; i64 BE   |
//	+------------+-------------------------------+--------------------------+
//
// The second part is present if the rows are not in the order of their event times. The first of these rows in an epoch
// has the third part too. The stamp of a grouped row is the value of the header stampHeader. Any other row has it in
// its key, after the route. If the route is 0, stampMark is in between, with which no canonical key begins.

const (
	stampHeader = "\x01"
	stampMark   = 0xFE
	slotBytes   = 8
)

// AppendStamp appends the stamp of a row of an output batch. first says that the row may become the first of an epoch.
func AppendStamp(dst []byte, b *dataflow.Batch, row int, first bool) []byte {
	dst = binary.AppendVarint(dst, int64(b.Times[row]))
	if len(b.Watermarks) == 0 {
		return dst
	}
	dst = binary.AppendVarint(dst, int64(b.Times[row]-b.Watermarks[row]))
	if first {
		dst = binary.BigEndian.AppendUint64(dst, 1<<63) // MinTime until SetWatermark is called
	}
	return dst
}

// HaveSameStamp reports whether AppendStamp appends the same bytes for two rows, if neither is the first.
func HaveSameStamp(b *dataflow.Batch, row, other int32) bool {
	return b.Times[row] == b.Times[other] && (len(b.Watermarks) == 0 || b.Watermarks[row] == b.Watermarks[other])
}

// AppendStampRoute appends the beginning of a key that has a stamp. partition is as for AppendRoute.
func AppendStampRoute(dst []byte, partition int) []byte {
	dst = AppendRoute(dst, partition)
	if partition < 0 {
		return append(dst, stampMark)
	}
	return dst
}

// StampHeaders appends the headers of a grouped row that has a stamp.
func StampHeaders(dst log.Headers, stamp []byte) log.Headers {
	return dst.Append([]byte(stampHeader), stamp)
}

// SetWatermark stores the watermark that a query had before the results of an epoch.
func SetWatermark(results log.Block, w dataflow.Time) {
	records := results.Records(0, 0)
	if r, ok := records.Next(); ok {
		if _, slot, _ := splitStamp(stampInKey(r.Key)); len(slot) == slotBytes {
			binary.BigEndian.PutUint64(slot, uint64(w))
		}
	}
}

// StampOf returns the stamp of a record in the result log. ok is false if it has none.
func StampOf(key []byte, headers log.Headers) (s operators.Stamp, ok bool) {
	encoded := stampInKey(key)
	if encoded == nil && len(headers) > 0 {
		encoded, _ = headers.Get([]byte(stampHeader))
	}
	s, slot, ok := splitStamp(encoded)
	if len(slot) == slotBytes {
		s.Reached = dataflow.Time(binary.BigEndian.Uint64(slot))
	}
	return s, ok
}

// stampInKey returns the part of a key that is a stamp, nil for the key of a grouped row.
func stampInKey(key []byte) []byte {
	rest := key[len(Route(key)):]
	switch {
	case len(rest) == 0:
		return nil
	case key[0] != 0:
		return rest
	case rest[0] == stampMark:
		return rest[1:]
	}
	return nil
}

// splitStamp decodes the first two parts of a stamp, and returns the third.
func splitStamp(encoded []byte) (s operators.Stamp, slot []byte, ok bool) {
	t, n := binary.Varint(encoded)
	if n <= 0 {
		return s, nil, false
	}
	s = operators.OrderedStamp(dataflow.Time(t))
	distance, m := binary.Varint(encoded[n:])
	if m <= 0 {
		return s, nil, true
	}
	s.Watermark, s.Reached = s.Time-dataflow.Time(distance), dataflow.MinTime
	return s, encoded[n+m:], true
}

// IdentityOf returns what tells a grouped row or a row of a table apart: the canonical keys in the key of its record.
func IdentityOf(key []byte) (identity []byte, withdrawn bool) {
	if IsWithdrawal(key) {
		return key[2:], true
	}
	return key[len(Route(key)):], false
}

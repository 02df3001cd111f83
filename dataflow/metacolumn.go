package dataflow

import (
	"unsafe"

	"leat/codecs"
)

// MetaColumn is a column with something that a record has besides its value.
type MetaColumn struct {
	Of     Meta
	Header string // OfHeader: its name
	Field  int    // times only: index of a decoded field that takes precedence, -1 = none
	Bare   bool   // times only: it is written like a field, not like a call
}

// Meta is what a record has besides its value.
type Meta uint8

// The values of Meta.
const (
	AppendTime  Meta = iota
	ProduceTime      // the time that the producer gave, if it did; otherwise the append time
	OfHeader
	Offset
	Partition
	RecordKey  // null for a record without a key
	GivenTime  // the time that the producer gave; missing if it gave none
	DecodedKey // see Batch.DecodedKeys
	AllHeaders // the bytes of the log.Headers, with the attributes
)

// ReadsHeaders reports whether the column needs the headers of records.
func (m MetaColumn) ReadsHeaders() bool {
	return m.Of == OfHeader || m.Of == ProduceTime || m.Of == GivenTime || m.Of == AllHeaders
}

// ReadsKeys reports whether the column needs the keys of records.
func (m MetaColumn) ReadsKeys() bool { return m.Of == RecordKey || m.Of == DecodedKey }

// DecodesKeys reports whether the column needs Batch.DecodedKeys.
func (m MetaColumn) DecodesKeys() bool { return m.Of == DecodedKey }

// AppendMeta adds the columns to the decoded records of a source batch.
func (b *Batch) AppendMeta(columns []MetaColumn) {
	for _, m := range columns {
		at := len(b.Columns.Cols)
		b.Columns.Widen(at + 1)
		for row := range b.Columns.Rows {
			if m.Field >= 0 && b.Columns.Cols[m.Field].Kinds[row] != codecs.Missing {
				b.Columns.Cols[at].Set(row, b.Columns.Cols[m.Field].Value(row))
			} else {
				b.Columns.Cols[at].Set(row, b.meta(m, row))
			}
		}
	}
}

// meta returns the value of a MetaColumn without a field.
func (b *Batch) meta(m MetaColumn, row int) codecs.Value {
	switch m.Of {
	case OfHeader:
		value, ok := b.Headers[row].Get([]byte(m.Header))
		if !ok {
			return codecs.Value{}
		}
		return codecs.StringValue(unsafe.String(unsafe.SliceData(value), len(value)))
	case ProduceTime, GivenTime:
		if ms, ok := b.Headers[row].TimestampMs(); ok {
			return codecs.IntValue(ms)
		}
		if m.Of == GivenTime {
			return codecs.Value{}
		}
	case AllHeaders:
		return codecs.BytesValue(unsafe.String(unsafe.SliceData(b.Headers[row]), len(b.Headers[row])))
	case DecodedKey:
		return b.DecodedKeys[row]
	case Offset:
		return codecs.IntValue(int64(b.Offsets[row]))
	case Partition:
		return codecs.IntValue(int64(b.Partition))
	case RecordKey:
		if key := b.RecordKeys[row]; key != nil {
			return codecs.StringValue(unsafe.String(unsafe.SliceData(key), len(key)))
		}
		return codecs.NullValue()
	}
	return codecs.IntValue(int64(b.Times[row]))
}

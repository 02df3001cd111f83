package debezium

import (
	"bytes"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// Connect's JsonConverter repeats the schema in every record, where it is most of the bytes. Comparing it with that of
// an earlier record is much faster than parsing it.
const (
	beforeSchema = `{"schema":`
	afterSchema  = `,"payload":{`
	noSchema     = `{ }`
)

// shortened is a decoder that does not parse the same schema again. Its results are those of the inner decoder.
type shortened struct {
	inner  codecs.Decoder
	column int    // of the path "schema", -1 if it is not read
	prefix []byte // of a record that was valid, up to the first member of its payload; nil before there is one
	schema codecs.Value
	values [][]byte
	buffer []byte
	fault  jsontext.Fault
}

// SkipSchemas returns a decoder that is faster than inner for JSON records with a "schema" beside their "payload".
// inner must read neither the whole record nor the schema.
func SkipSchemas(inner codecs.Decoder) codecs.Decoder { return &shortened{inner: inner, column: -1} }

// Decode implements codecs.Decoder.
func (s *shortened) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	if s.shorten(values) && len(s.inner.Decode(s.values, into)) == 0 {
		for row := 0; row < len(values) && s.column >= 0; row++ {
			if len(s.values[row]) != len(values[row]) && into.Cols[s.column].Value(row).Str == noSchema {
				into.Cols[s.column].Set(row, s.schema)
			}
		}
		s.learn(values)
		return nil
	}
	bad := s.inner.Decode(values, into) // also after an error, whose message has to name the offset in the record
	if len(bad) == 0 {
		s.learn(values)
	}
	return bad
}

// shorten sets s.values to the records, with noSchema in place of the known schema. It reports whether any had that.
func (s *shortened) shorten(values [][]byte) (some bool) {
	if s.prefix == nil {
		return false
	}
	s.values, s.buffer = s.values[:0], s.buffer[:0]
	for _, record := range values {
		if payload, known := bytes.CutPrefix(record, s.prefix); known {
			from := len(s.buffer)
			s.buffer = append(append(s.buffer, beforeSchema+noSchema+afterSchema...), payload...)
			record, some = s.buffer[from:], true
		}
		s.values = append(s.values, record)
	}
	return some
}

// learn remembers the schema of the last record of a batch in which all are valid.
func (s *shortened) learn(values [][]byte) {
	clear(s.values)
	if len(values) == 0 {
		return
	}
	record := values[len(values)-1]
	if !bytes.HasPrefix(record, []byte(beforeSchema+"{")) || s.prefix != nil && bytes.HasPrefix(record, s.prefix) {
		return
	}
	end := jsontext.Skip(record, len(beforeSchema), 1, &s.fault)
	if end > len(beforeSchema+noSchema) && bytes.HasPrefix(record[end:], []byte(afterSchema)) {
		s.prefix = bytes.Clone(record[:end+len(afterSchema)])
		s.schema = codecs.ObjectValue(view(s.prefix[len(beforeSchema):end]))
	}
}

package debezium

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"leat/codecs"
)

// A Decoder skips heartbeats and the records about transactions and schemas, which it knows by the members "status" and
// "ts_ms". A plain row may have a column with such a name, or one named "op". It is skipped too, but with a warning.

// SkipsPlainRows is that warning, see Decoder.Misfits.
const SkipsPlainRows = "records are skipped that are not changes of Debezium and seem to be rows"

// isPlainRow reports whether a record that has not been refused is none that Debezium writes. kind is its member "op".
func (d *Decoder) isPlainRow(row int, kind codecs.Value, value []byte) bool {
	if !kind.IsNull() {
		switch kind.Str {
		case "c", "r", "u", "d", "t", "m":
			return false
		}
		return !d.typed.options.Flat
	}
	var own []string
	switch state := d.member(row, status); {
	case state.IsNull():
	case state.Str != "BEGIN" && state.Str != "END":
		return true
	case bytes.Contains(value, []byte(`"event_count"`)): // spares most transactions the parsing below
		return false
	default:
		own = []string{"status", "id"}
	}
	names := d.memberNames(row, value)
	for _, mark := range []string{"event_count", "ddl", "tableChanges"} {
		if slices.Contains(names, mark) {
			return false
		}
	}
	return slices.ContainsFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, "ts_") && !slices.Contains(own, name)
	})
}

// memberNames returns the members of a record, or of its payload. It returns nil for a format that does not tell them.
func (d *Decoder) memberNames(row int, value []byte) (names []string) {
	if written := d.avroType(row); written != nil {
		for _, f := range written.Fields {
			names = append(names, f.Name)
		}
		return names
	}
	var record, inner map[string]json.RawMessage
	if json.Unmarshal(value[max(0, bytes.IndexByte(value, '{')):], &record) != nil { // it may begin with a frame
		return nil
	}
	if json.Unmarshal(record["payload"], &inner) == nil && record["ts_ms"] == nil && record["status"] == nil {
		record = inner
	}
	return slices.Collect(maps.Keys(record))
}

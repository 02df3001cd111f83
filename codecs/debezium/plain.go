package debezium

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

func isOperation(op string) bool { return len(op) == 1 && strings.Contains("crudtm", op) }

// isPlainRow reports whether a record without "op" is none that Debezium writes. Its heartbeats and its records about
// transactions and schemas have the member "status" or "ts_ms", but so may a plain row.
func (d *Decoder) isPlainRow(row int, value []byte) bool {
	var own []string
	switch state := d.member(row, status); {
	case state.IsNull() && d.member(row, sentAt).IsNull():
		return true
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

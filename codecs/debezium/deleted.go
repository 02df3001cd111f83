package debezium

import (
	"bytes"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// The headers of a change of a primary key, which Debezium writes as a deletion and an insertion. The deletion has the
// key of the insertion's record in NewKeyHeader, and the insertion that of the deletion's in OldKeyHeader.
const (
	NewKeyHeader = "__debezium.newkey"
	OldKeyHeader = "__debezium.oldkey"
)

// DeletedMember is "true" in a deleted row that ExtractNewRecordState has rewritten.
const DeletedMember = "__deleted"

// IsTombstone reports whether a record has no value: it is empty, or it is what Connect's JsonConverter makes of that,
// null or {"schema": …, "payload": null}.
func IsTombstone(record []byte) bool {
	start := jsontext.Start(record)
	switch {
	case start == len(record):
		return len(record) == 0
	case record[start] == 'n':
		return string(bytes.TrimSpace(record[start:])) == "null"
	case record[start] != '{' || !beginsWithSchemaOrPayload(record[start+1:]) || !hasMember(record, `payload"`, "null"):
		return false
	}
	members, fitting := 0, 0
	eachMember(string(record), func(name string, from, _ int) {
		members++
		if c := record[from]; name == "payload" && c == 'n' || name == "schema" && (c == 'n' || c == '{') {
			fitting++
		}
	})
	return members == 2 && fitting == 2
}

func beginsWithSchemaOrPayload(members []byte) bool {
	members = members[jsontext.SkipSpace(members, 0):]
	return bytes.HasPrefix(members, []byte(`"schema"`)) || bytes.HasPrefix(members, []byte(`"payload"`))
}

// MayBeRewritten is a quick test of a record in JSON. If it is false, DeletedMember is not true in the record.
func MayBeRewritten(record []byte) bool {
	return hasMember(record, DeletedMember+`"`, `"true"`, "true")
}

// IsRewritten reports whether a value of DeletedMember says that the row is deleted.
func IsRewritten(v codecs.Value) bool {
	return v.Kind == codecs.String && v.Str == "true" || v.Kind == codecs.Bool && v.Bool()
}

// hasMember reports whether JSON text has, at any depth, the end of a name and then one of some values.
func hasMember(text []byte, name string, values ...string) bool {
	for {
		at := bytes.Index(text, []byte(name))
		if at < 0 {
			return false
		}
		text = text[jsontext.SkipSpace(text, at+len(name)):]
		if len(text) == 0 || text[0] != ':' {
			continue
		}
		text = text[jsontext.SkipSpace(text, 1):]
		for _, v := range values {
			if bytes.HasPrefix(text, []byte(v)) {
				return true
			}
		}
	}
}

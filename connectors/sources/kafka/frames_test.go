package kafka

import (
	"math"
	"testing"

	"leat/log"
	"leat/queries/sink/records"
)

func TestUnknownIDsAreAskedForAgain(t *testing.T) {
	t.Parallel()
	const framed = "\x00\x00\x00\x00\x09abc"
	record := func(offset log.Offset, key, value string) *log.Record {
		return &log.Record{Offset: offset, Key: []byte(key), Value: []byte(value)}
	}
	var f frames
	none, keyed := newIDTable(), &idTable{keys: map[uint32]uint32{1: 2}}
	l := &lookup{end: 10, keysChecked: true, untilMs: math.MaxInt64}
	f.collect(l, none, record(0, framed, ""))
	if l.deservesRetry(none) {
		t.Error("a long as a key delays its partition")
	}
	f.collect(l, none, record(1, "", framed))
	if !l.deservesRetry(none) {
		t.Error("one answer of the registry makes an ID unknown")
	}
	f.learn(l)
	none.addPlainKeys(l.keys)
	for name, c := range map[string]struct {
		table  *idTable
		record *log.Record
		want   string // "" if it needs a lookup
	}{
		"older than the answer":       {keyed, record(9, framed, framed), framed + framed},
		"newer value":                 {none, record(10, "", framed), ""},
		"newer key":                   {keyed, record(10, framed, ""), ""},
		"newer key without a subject": {none, record(10, framed, "{}"), framed + "{}"},
	} {
		got := ""
		if _, ok := f.translate(c.table, c.record); ok {
			got = string(c.record.Key) + string(c.record.Value)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// TestSchemaInHeader: Avro that begins with a zero or a null looks framed, even if a header names its schema.
func TestSchemaInHeader(t *testing.T) {
	t.Parallel()
	const known, translated, unknown = "\x00\x00\x00\x00\x01a", "\x00\x00\x00\x00\x02a", "\x00\x04\x06\x08\x0a\x0c"
	const guid, negative = "\x010123456789abcdef", "\x00\x80\x01\x08\x0a\x0c"
	table := &idTable{keys: map[uint32]uint32{1: 2}, values: map[uint32]uint32{1: 2}}
	for _, c := range []struct{ header, id, key, value, want string }{
		{records.ValueSchemaHeader, guid, known, known, translated + known},
		{records.ValueSchemaHeader, guid, known, unknown, translated + unknown},
		{records.ValueSchemaHeader, guid, known, negative, translated + negative},
		{records.KeySchemaHeader, guid, known, known, known + translated},
		{records.KeySchemaHeader, guid, unknown, known, unknown + translated},
		{records.ValueSchemaHeader, "", known, known, translated + translated},
		{"trace", guid, known, known, translated + translated},
	} {
		headers := log.Headers(nil).Append([]byte(c.header), []byte(c.id))
		r := &log.Record{Key: []byte(c.key), Value: []byte(c.value), Headers: headers}
		zeroed, ok := new(frames).translate(table, r)
		if got := string(r.Key) + string(r.Value); zeroed || !ok || got != c.want {
			t.Errorf("%q: got %q, zeroed %t, ok %t", c, got, zeroed, ok)
		}
	}
}

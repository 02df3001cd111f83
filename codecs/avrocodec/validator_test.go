package avrocodec

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	twmb "github.com/twmb/avro"

	"leat/codecs/codecstest"
	"leat/internal/testenv"
)

// randomWideRecord returns a schema with a field id among many others, and a record that is long enough for a mask.
// plain is as in recordMaker.
func randomWideRecord(t testing.TB, r *rand.Rand, plain bool) (text string, record []byte) {
	m := &schemaMaker{r: r}
	fields := []string{`{"name":"pad","type":"string"}`}
	for k := range 10 {
		if k == 5 {
			fields = append(fields, `{"name":"id","type":"long"}`)
		}
		fields = append(fields, fmt.Sprintf(`{"name":"f%d","type":%s}`, k, m.any(3)))
	}
	text = `{"type":"record","name":"Wide","fields":[` + strings.Join(fields, ",") + `]}`
	w := &recordMaker{r: r, plain: plain}
	w.long(128)
	w.b = append(w.b, strings.Repeat("é", 64)...)
	for _, f := range parse(t, text).root.fields[1:] {
		w.value(f.node, 4)
	}
	return text, w.b
}

// unreadPair has two decoders for the field id, of which only the first uses validators.
type unreadPair [2]*Decoder

func newUnreadPair(t testing.TB, text string) (p unreadPair) {
	for k := range p {
		p[k] = NewDecoder(parse(t, text), codecstest.Paths(t, "id"))
	}
	p[1].main.quick = nil
	return p
}

// decode fails unless both decoders give the same result. accepted is true if validators accept the record.
func (p unreadPair) decode(t testing.TB, record []byte) (reason string, accepted bool) {
	t.Helper()
	cells, reason := codecstest.One(p[0], record)
	if want, wantReason := codecstest.One(p[1], record); cells[0] != want[0] || reason != wantReason {
		t.Fatalf("% x is %v, %q with validators, and %v, %q without", record, cells, reason, want, wantReason)
	}
	quick := compileWithQuickPath(p[0].root, nil, 0).quick
	return reason, quick != nil && p[0].accepts(quick, record)
}

func TestValidatorsAgreeWithPrograms(t *testing.T) {
	t.Parallel()
	r, accepted := testenv.Rand(t), 0
	const schemas = 150
	for range schemas {
		text, record := randomWideRecord(t, r, r.IntN(4) > 0)
		pair := newUnreadPair(t, text)
		if reason, ok := pair.decode(t, record); reason != "" {
			t.Fatalf("%s: % x is refused: %s", text, record, reason)
		} else if ok {
			accepted++
		}
		for range 200 {
			damaged := bytes.Clone(record)
			damaged[128+r.IntN(len(record)-128)] = []byte{0, 1, 2, 3, 0x7F, 0x80, 0xC3, 0xA9, 0xFF, byte(r.Uint32())}[r.IntN(10)]
			pair.decode(t, damaged[:len(damaged)-r.IntN(8)/7*r.IntN(len(record)-128)])
		}
	}
	if accepted < schemas/4 {
		t.Errorf("validators have accepted only %d of %d records", accepted, schemas)
	}
}

func TestValidatorEdges(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ of, value, reason string }{
		{`"string"`, "\x80\x80\x01" + strings.Repeat("x", 8192), ""},
		{`"string"`, "\x02\xC3", "not UTF-8"},
		{`"string"`, "\x81\x01", "a length of -65"},
		{`"bytes"`, "\x04\xFF\xFE", ""},
		{`{"type":"bytes","logicalType":"decimal","precision":5}`, "\x82\x02" + strings.Repeat("\xFF", 129), "a decimal of 129 bytes"},
		{`"int"`, "\xFF\xFF\xFF\xFF\x0F", ""},
		{`"int"`, "\xFF\xFF\xFF\xFF\x1F", "out of range"},
		{`"long"`, "\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\x01", ""},
		{`"boolean"`, "\x02", "a boolean of 2"},
		{`["null","long"]`, "\x04", "index 2 is out of range for 2 choices"},
		{`["null","long","string"]`, "\x04\x04é", ""},
		{`{"type":"enum","name":"E","symbols":["A"]}`, "\x02", "index 1 is out of range for 1 choices"},
		// A character must not continue in the next value.
		{`{"type":"record","name":"P","fields":[{"name":"a","type":"string"},{"name":"b","type":"long"}]}`, "\x02\xC3\xA9\x01", "not UTF-8"},
		{`{"type":"record","name":"P","fields":[{"name":"a","type":"string"},{"name":"b","type":"float"}]}`, "\x02\xC3\xA9abc", "not UTF-8"},
	} {
		text := `{"type":"record","name":"R","fields":[{"name":"id","type":"long"},{"name":"pad","type":"string"},` +
			`{"name":"items","type":{"type":"array","items":` + c.of + `}}]}`
		record := []byte("\x02\x80\x02" + strings.Repeat("x", 128) + "\x02" + c.value + "\x00")
		reason, accepted := newUnreadPair(t, text).decode(t, record)
		if !strings.Contains(reason, c.reason) || accepted != (c.reason == "") {
			t.Errorf("%s, %.20q: the reason is %q, accepted %v; want %q", c.of, c.value, reason, accepted, c.reason)
		}
	}
}

func TestValidatorsKeepTheReasons(t *testing.T) {
	t.Parallel()
	_, reason := decodeOne(t, `{"type":"record","name":"R","fields":[
		{"name":"pos","type":{"type":"record","name":"P","fields":[{"name":"id","type":"long"},{"name":"x","type":"double"}]}},
		{"name":"y","type":"double"},{"name":"tags","type":{"type":"array","items":"string"}}]}`, make([]byte, 12), "pos.id")
	if want := `not valid Avro at offset 1, field "pos.x": 11 bytes are left where 16 are needed`; reason != want {
		t.Errorf("the reason is %q, want %q", reason, want)
	}
}

// FuzzUnread is like FuzzDecode, for records that validators check.
func FuzzUnread(f *testing.F) {
	for seed := range uint64(32) {
		_, record := randomWideRecord(f, rand.New(rand.NewPCG(seed, 1)), true)
		f.Add(seed, record[130:])
	}
	f.Fuzz(func(t *testing.T, seed uint64, rest []byte) {
		text, record := randomWideRecord(t, rand.New(rand.NewPCG(seed, 1)), true)
		record = append(record[:130], rest...)
		reason, _ := newUnreadPair(t, text).decode(t, record)
		if len(record) < 1<<12 && checkTwmb(t, text, parse(t, text), twmb.MustParse(text), record) != (reason == "") {
			t.Fatalf("%s: % x is good once and bad once", text, record)
		}
	})
}

package protocodec

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/dynamicpb"

	"leat/codecs/codecstest"
	"leat/internal/testenv"
)

// padding is the field pad of wideMessage. It makes a record long enough for a mask.
const padding = "\x0A\x80\x01" + sixtyFourBytes + sixtyFourBytes

const sixtyFourBytes = "éééééééééééééééééééééééééééééééé"

// wideMessage returns a message with a field id, and lists of the message M0 of a schema.
func wideMessage(t testing.TB, schema string) *Message {
	label := ""
	if strings.Contains(schema, `"proto2"`) {
		label = "optional "
	}
	m, err := compileText(t, schema+"message Wide { "+label+"string pad = 1; repeated M0 near = 2; "+
		label+"int64 id = 3; repeated M0 far = 40; }").Message("Wide")
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// randomWideRecord returns a wideMessage, and a record without its padding.
func randomWideRecord(t testing.TB, r *rand.Rand) (m *Message, record []byte) {
	m = wideMessage(t, randomSchema(r))
	item := byReference(t, m).Fields().ByName("near").Message()
	for _, number := range []protowire.Number{2, 2, 40, 3, 40, 2} {
		if number == 3 {
			record = append(record, 3<<3, 7)
			continue
		}
		record = protowire.AppendBytes(protowire.AppendTag(record, number, protowire.BytesType), randomRecord(t, r, item))
	}
	return m, record
}

// checkUnread fails unless the field id is decoded alike with and without skipUnread. accepted is true if that has not
// left any message to run.
func checkUnread(t testing.TB, m *Message, record []byte) (reason string, accepted bool) {
	t.Helper()
	d := NewDecoder(m, codecstest.Paths(t, "id"))
	cells, reason := codecstest.One(d, record)
	fill := d.fill
	d.masks = false
	if want, wantReason := codecstest.One(d, record); cells[0] != want[0] || reason != wantReason || fill != d.fill {
		t.Fatalf("% x is %v, %q with a mask, and %v, %q without; the fills are %d and %d", record, cells, reason,
			want, wantReason, fill, d.fill)
	}
	check := machine{fill: fillPerRecord}
	check.mask.Reset(record)
	return reason, check.run(NewDecoder(m, nil).main, record, 0, 0, 1) >= 0 && len(check.mask) > 0
}

func TestUnreadMessagesAreValidated(t *testing.T) {
	t.Parallel()
	r, accepted := testenv.Rand(t), 0
	const schemas = 60
	for range schemas {
		m, rest := randomWideRecord(t, r)
		if _, ok := checkUnread(t, m, append([]byte(padding), rest...)); ok {
			accepted++
		}
		for range 200 {
			damaged := bytes.Clone(rest)
			damaged[r.IntN(len(rest))] = []byte{0, 1, 2, 0x0A, 0x7F, 0x80, 0xC3, 0xA9, 0xFF, byte(r.Uint32())}[r.IntN(10)]
			checkUnread(t, m, append([]byte(padding), damaged[:len(rest)-r.IntN(8)/7*r.IntN(len(rest))]...))
		}
	}
	if accepted == 0 {
		t.Errorf("skipUnread has accepted none of %d records", schemas)
	}
}

func TestUnreadEdges(t *testing.T) {
	t.Parallel()
	m := wideMessage(t, `syntax = "proto3"; message M0 { string s = 1; bytes b = 2; repeated sint64 n = 3;
		repeated float f = 4; M0 m = 5; double d = 6; string t = 21; }`)
	nested := func(levels int) (message string) {
		for range levels {
			message = string(protowire.AppendString([]byte{5<<3 | 2}, message))
		}
		return message
	}
	for _, c := range []struct{ message, reason string }{
		{"\x0A\x80\x80\x01" + strings.Repeat("x", 1<<14), ""},
		{"\x12\x02\xFF\xFE\x18\xFF\xFF\xFF\x01\x1A\x02\xFF\x01\x22\x04\xFF\xFF\xFF\xFF\x31\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF", ""},
		{"\x7A\x01\xFF\xAA\x01\x02é", ""},
		{"\x0A\x01\xC3\xAA\x01\x00", "not UTF-8"}, // a character must not continue in the next tag
		{"\x0A\x03ab", "a length of 3"},
		{"\x1A\x01\xFF", "ends inside a number"},
		{"\x22\x03abc", "3 bytes of numbers"},
		{"\x00\x00", "field number 0"},
		{nested(maxDepth - 2), ""},
		{nested(maxDepth - 1), "nested more than"},
	} {
		reason, accepted := checkUnread(t, m, protowire.AppendString([]byte(padding+"\x12"), c.message))
		if !strings.Contains(reason, c.reason) || accepted != (c.reason == "") {
			t.Errorf("%.30q: the reason is %q, accepted %v; want %q", c.message, reason, accepted, c.reason)
		}
	}
}

// FuzzUnread is like FuzzDecode, for records that skipUnread checks.
func FuzzUnread(f *testing.F) {
	for seed := range uint64(24) {
		_, rest := randomWideRecord(f, rand.New(rand.NewPCG(seed, 1)))
		f.Add(seed, rest)
	}
	f.Fuzz(func(t *testing.T, seed uint64, rest []byte) {
		r := rand.New(rand.NewPCG(seed, 1))
		text, record := randomSchema(r), append([]byte(padding), rest...)
		m := wideMessage(t, text)
		checkUnread(t, m, record)
		agree(t, r, text, m, dynamicpb.NewMessage(byReference(t, m)), record)
	})
}

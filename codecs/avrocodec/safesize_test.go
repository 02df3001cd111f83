package avrocodec

import (
	"math"
	"strings"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/internal/testenv"
)

func TestTextBoundsHold(t *testing.T) {
	t.Parallel()
	r, bounded := testenv.Rand(t), 0
	for range 500 {
		text, record := randomWideRecord(t, r, true)
		d := NewDecoder(parse(t, text), []codecs.Path{{}})
		d.details = r.IntN(2) == 0
		if d.root.height > maxDepth {
			continue
		}
		cells, reason := codecstest.One(d, record)
		b := d.textBound()
		if reason != "" || float64(len(cells[0].Str)) > b.base+b.rate*float64(len(record)) {
			t.Fatalf("%s: %d bytes have %d bytes of text, and the bound is %v; %s", text, len(record), len(cells[0].Str), b, reason)
		}
		if !math.IsInf(b.base, 1) {
			bounded++
		}
	}
	if bounded < 100 {
		t.Errorf("only %d schemas have a bound", bounded)
	}
}

func TestSafeBytes(t *testing.T) {
	t.Parallel()
	arrayOf := func(items string) *Schema {
		return parse(t, `{"type":"record","name":"R","fields":[{"name":"a","type":{"type":"array","items":`+items+`}}]}`)
	}
	whole := []codecs.Path{{}}
	for items, want := range map[string]int{`"string"`: math.MaxInt, `"null"`: 0, `["null","R"]`: 0} {
		if got := NewDecoder(arrayOf(items), whole).SafeBytes(); got != want {
			t.Errorf("%d bytes are safe for an array of %s, want %d", got, items, want)
		}
	}
	if d, _ := NewFittingDecoder(arrayOf(`"bytes"`), arrayOf(`"string"`), Evolution{}, whole); d.SafeBytes() != 0 {
		t.Errorf("%d bytes are safe although only the reader needs UTF-8", d.SafeBytes())
	}

	d := NewDecoder(arrayOf(`{"type":"enum","name":"E","symbols":["`+strings.Repeat("S", 1000)+`"]}`), whole)
	for size, isValid := range map[int]bool{d.SafeBytes(): true, d.SafeBytes() * 11 / 10: false} {
		m := &recordMaker{}
		m.long(int64(size - 3))
		if _, reason := codecstest.One(d, append(m.b, make([]byte, size-2)...)); (reason == "") != isValid {
			t.Errorf("%d bytes are safe, and a record of %d has the reason %q", d.SafeBytes(), size, reason)
		}
	}
}

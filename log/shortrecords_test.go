package log

import (
	"bytes"
	"testing"

	"leat/internal/testenv"
)

// TestAppendValues: a cursor returns the same records and errors with AppendValues as with NextValue alone.
func TestAppendValues(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	sizes := []int{0, 1, 5, 126, 127, 128, 300, 1<<14 - 1, 1 << 14}
	text := func() []byte { return bytes.Repeat([]byte{byte(r.Uint32())}, sizes[r.IntN(1+r.IntN(len(sizes)))]) }
	together := 0
	for range 2000 {
		var b Block
		for range 12 {
			start := len(b.Bytes)
			switch r.IntN(8) {
			case 0:
				b.AddTimestamped(7, text(), text())
			case 1, 2, 3:
				b.Add(text(), text())
			default:
				b.Add(nil, text())
			}
			if r.IntN(30) == 0 {
				b.Bytes[min(start+r.IntN(3), len(b.Bytes)-1)] = []byte{0, 0x7F, 0x80, 0xFF}[r.IntN(4)]
			}
		}
		if r.IntN(10) == 0 {
			b.Count += r.IntN(3) - 1
		}
		fast, slow := b.Records(10, 1), b.Records(10, 1)
		for more := true; more; {
			offset, _, value, ok := fast.NextValue()
			wantOffset, _, want, wantOK := slow.NextValue()
			if offset != wantOffset || ok != wantOK || !bytes.Equal(value, want) || (fast.Err() == nil) != (slow.Err() == nil) {
				t.Fatalf("record %d (%v), want %d (%v)", offset, fast.Err(), wantOffset, slow.Err())
			}
			if more = ok; more {
				together += checkAppendValues(t, &fast, &slow, r.IntN(8), r.IntN(1<<r.IntN(18)))
			}
		}
		if slow.Err() != nil && !slow.stopped && b.Check() == nil {
			t.Fatalf("Check accepts a block with %v", slow.Err())
		}
	}
	if together < 2000 {
		t.Errorf("AppendValues has returned only %d records", together)
	}
}

func checkAppendValues(t *testing.T, fast, slow *Cursor, count, maxBytes int) (records int) {
	t.Helper()
	values, size := fast.AppendValues(nil, count, maxBytes)
	if len(values) > count || size > maxBytes || size != len(bytes.Join(values, nil)) {
		t.Fatalf("%d values of %d bytes, with the limits %d and %d", len(values), size, count, maxBytes)
	}
	for _, value := range values {
		if offset, _, want, ok := slow.NextValue(); !ok || !bytes.Equal(value, want) || slow.Headers() != nil {
			t.Fatalf("record %d has %d bytes, want %d (%v)", offset, len(value), len(want), slow.Err())
		}
	}
	return len(values)
}

package sample

import (
	"testing"

	"leat/log"
	"leat/queries/querytest/fakebus"
)

func TestLastRecordsAreSpread(t *testing.T) {
	t.Parallel()
	b := fakebus.New()
	if err := b.CreateTopic("in", 4); err != nil {
		t.Fatal(err)
	}
	for p, records := range []int{6, 0, 1, 5} {
		for range records {
			if err := b.Append("in", int32(p), []byte("1")); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := b.Trim("in", 0, 1); err != nil {
		t.Fatal(err)
	}
	for records, want := range map[int64][]log.Offset{0: {6, 0, 1, 5}, 1: {6, 0, 1, 4}, 5: {4, 0, 0, 3}, 100: {1, 0, 0, 0}} {
		start, err := NewReader(t.Context(), b, b).LastRecords("in", records)
		if err != nil {
			t.Fatal(err)
		}
		for p, offset := range want {
			if start[int32(p)] != offset {
				t.Errorf("%d records: %v, want %v", records, start, want)
				break
			}
		}
	}
}

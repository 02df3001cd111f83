package view

import (
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/log"
	"leat/queries/output"
)

// TestDroppedRowsLeaveTheView: no way of reading finds a trimmed row, before or after the purge, and the purge frees
// all entries of these rows. They do not come back if the option is removed again.
func TestDroppedRowsLeaveTheView(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, text := range []string{finalSpec, changesSpec} {
		for _, disk := range []bool{false, true} {
			r := newRig(t, strings.Replace(text, `"window"`, `"results":{"keep_latest":false},"window"`, 1), disk)
			r.batchBytes = 3000
			option := r.query.Parsed.DropLatest
			for round := range 12 {
				r.write(100, 300)
				r.wantPages("-v", nil) // so that the table and its index have the rows that are trimmed next
				before := log.Offset(len(r.log) - 50)
				r.query.Parsed.DropLatest = option
				if round%4 == 0 { // the next trim also has a copy to drop
					r.query.Parsed.DropLatest = nil
				} else {
					r.dropped = int(before)
				}
				r.check(r.trim(before))
				for range 2 {
					r.wantPages("", nil)
					r.wantPages("-v", nil)
					r.wantKeys(300, nil)
					r.check(r.warm(t.Context()))
				}
			}
			if kept := r.extent(output.View); kept.Next != kept.First {
				t.Errorf("the copy has %d rows", kept.Next-kept.First)
			}
			if !disk {
				continue
			}
			rows := len(r.want("", nil))
			entries := []int{r.entries(latestSpace), r.entries(firstIndexSpace), r.entries(windowSpace)}
			if !slices.Equal(entries[:2], []int{rows, rows}) || entries[2] > 50 {
				t.Errorf("a view of %d rows has %v entries", rows, entries)
			}
		}
	}
}

// TestGrowth: a view counts as growing if ever new keys come, and not if the same keys come again.
func TestGrowth(t *testing.T) {
	t.Parallel()
	for groups, want := range map[int]bool{1 << 40: true, 5000: false} {
		r := newRig(t, finalSpec, true)
		r.write(2*manyDormant+100, groups)
		r.check(r.warm(t.Context()))
		if got := r.Grows("1"); got != want {
			t.Errorf("with %d keys, the view grows: %t", groups, got)
		}
	}
}

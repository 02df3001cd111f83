package topiccmd

import "testing"

// TestPageEnd checks that field names inside records are ignored.
func TestPageEnd(t *testing.T) {
	t.Parallel()
	count, next := pageEnd([]byte(`{"messages":[{"offset":4,"partition":0,"value":"{\"count\":9,\"next_offset\":8}"}],"count":1,"next_offset":50,"committed_offset":null}`))
	if count != 1 || next != 50 {
		t.Errorf("%d records, then %d", count, next)
	}
}

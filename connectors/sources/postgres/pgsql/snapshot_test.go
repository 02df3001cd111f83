package pgsql

import "testing"

func TestSnapshotsCompareTransactionsAcrossTheWraparound(t *testing.T) {
	t.Parallel()
	s := ParseSnapshot("4294967290:4294967300:4294967290,4294967298")
	for xid, want := range map[uint32]bool{4294967289: true, 4294967290: false, 2: false, 3: true, 4: false, 9: false} {
		if s.Sees(xid) != want || (Snapshot{}).Sees(xid) {
			t.Errorf("transaction %d is seen: %t", xid, !want)
		}
	}
}

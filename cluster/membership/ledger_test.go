package membership

import (
	"maps"
	"os"
	"testing"

	"leat/log"
)

// TestLedger: a ledger survives a restart without its removed members, and a damaged one is replaced.
func TestLedger(t *testing.T) {
	s := &Settings{Dir: t.TempDir(), FS: log.OS()}
	list := &List{Removed: []Replica{{ID: "c", ReplicaID: 3}}}
	reopen := func(l *Ledger) *Ledger {
		t.Helper()
		if err := l.Save(list); err != nil {
			t.Fatal(err)
		}
		l, err := OpenLedger(s)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	l, err := OpenLedger(s)
	if err != nil {
		t.Fatal(err)
	}
	kept := Progress{Replica: 2, Term: 4, Index: 90}
	l.Note(2, 1, kept)
	l.Note(2, 2, kept)
	l.Note(2, 2, Progress{})
	l.Note(3, 1, Progress{Replica: 3, Term: 4, Index: 70})
	if l = reopen(l); !maps.Equal(l.Of(2), map[uint64]Progress{1: kept}) || len(l.Of(3)) > 0 {
		t.Errorf("the ledger has %v and %v", l.Of(2), l.Of(3))
	}

	if err := os.WriteFile(s.file(ledgerName), []byte(`{"members":`), 0o600); err != nil {
		t.Fatal(err)
	}
	if l, err = OpenLedger(s); err == nil {
		t.Error("the damage is not reported")
	}
	if l = reopen(l); len(l.Of(2)) > 0 {
		t.Errorf("the new ledger has %v", l.Of(2))
	}
}

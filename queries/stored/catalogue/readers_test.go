package catalogue

import (
	"testing"

	"leat/codecs"
	"leat/log/bus"
	"leat/queries/querytest"
	"leat/queries/spec"
	"leat/queries/stored/overlay"
)

func TestReadersInOverlayFollowStoredChanges(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, nil)
	stored := New(b, b, nil, nil, nil)
	trial := stored.Over(overlay.NewDocuments(b))
	put := func(c *Catalogue, name, writer string) {
		v := Version{Spec: []byte("{}"), Reads: spec.Pinned{{Name: writer, Row: codecs.UnknownType()}}}
		err := c.Change(t.Context(), func(txn *bus.Txn, _ *IDs) (bool, error) {
			return false, Put(txn, Entry{Name: name, Version: v})
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	put(trial, "unrelated", "other")
	for _, writer := range []string{"old", "new"} {
		put(stored, "reader", writer)
		if readers, err := trial.Readers(writer); len(readers) != 1 {
			t.Errorf("%s has %d readers: %v", writer, len(readers), err)
		}
	}
}

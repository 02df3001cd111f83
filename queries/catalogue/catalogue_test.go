package catalogue

import (
	"testing"

	"leat/log/bus"
	"leat/queries/querytest"
)

// TestStoredSpecsAreParsedOnce for each version of their document, whoever asks.
func TestStoredSpecsAreParsedOnce(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, nil)
	c := New(b, b, nil, nil)
	put := func(e Entry) {
		txn := bus.Txn{Shard: bus.MetaShard}
		if err := Put(&txn, e); err != nil {
			t.Fatal(err)
		}
		if _, err := b.Transact(t.Context(), txn); err != nil {
			t.Fatal(err)
		}
	}
	find := func() *Query {
		q, err := c.Find("q")
		if err != nil {
			t.Fatal(err)
		}
		return q
	}
	stored := Entry{Name: "q", Version: Version{ID: "1", Spec: []byte(`{"name":"q","source":{"topic":"in"}}`)}}
	put(stored)
	first := find()
	list, err := c.All()
	if err != nil || len(list) != 1 || list[0] != first || find() != first {
		t.Errorf("the query was parsed again: %v, %v", list, err)
	}
	stored.Paused = true
	put(stored)
	if q := find(); q == first || !q.Paused || first.Paused {
		t.Errorf("the query has changed, and is %+v", q)
	}
}

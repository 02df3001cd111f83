package catalogue

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
	"leat/queries/querytest"
)

// TestStoredSpecsAreParsedOnce for each version of their document, whoever asks.
func TestStoredSpecsAreParsedOnce(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, nil)
	c := New(b, b, nil, nil, nil)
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

// listedDocuments counts how often documents are listed.
type listedDocuments struct {
	bus.Documents
	listings int
}

func (d *listedDocuments) Docs(shard uint64, prefix string) ([]bus.Doc, error) {
	d.listings++
	return d.Documents.Docs(shard, prefix)
}

func TestQueriesAreListedOnceForEachChange(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, nil)
	docs := &listedDocuments{Documents: b}
	reader, writer := New(b, docs, nil, nil, nil), New(b, b, nil, nil, nil)
	for changes, name := range []string{"a", "b"} {
		err := writer.Change(t.Context(), func(txn *bus.Txn, ids *IDs) (bool, error) {
			return false, Put(txn, Entry{Name: name, Version: Version{ID: ids.Next(), Spec: []byte(`{}`)}})
		})
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			list, err := reader.All()
			if err != nil || len(list) != changes+1 || list[changes] == nil || list[changes].Name != name {
				t.Fatalf("after creating %q, the queries are %v, %v", name, list, err)
			}
			clear(list)
		}
		if docs.listings != changes+1 {
			t.Errorf("after creating %q, the documents have been listed %d times", name, docs.listings)
		}
	}
}

// slowDocuments counts transactions. Each takes a millisecond of synctest's clock, so that all callers overlap.
type slowDocuments struct {
	bus.Documents
	transactions atomic.Int64
}

func (d *slowDocuments) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	d.transactions.Add(1)
	time.Sleep(time.Millisecond)
	return d.Documents.Transact(ctx, t)
}

// TestSimultaneousChangesTakeTurns: all of many changes succeed, also if they are made on several nodes, and the number
// of transactions does not grow with the square of theirs.
func TestSimultaneousChangesTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const nodes, each = 3, 100
		b := querytest.Bus(t, nil)
		docs := &slowDocuments{Documents: b}
		var all sync.WaitGroup
		for range nodes {
			c := New(b, docs, nil, nil, nil)
			for range each {
				all.Go(func() {
					err := c.Change(t.Context(), func(txn *bus.Txn, ids *IDs) (bool, error) {
						id := ids.Next()
						return false, Put(txn, Entry{Name: "q" + id, Version: Version{ID: id, Spec: []byte(`{}`)}})
					})
					if err != nil {
						t.Error(err)
					}
				})
			}
		}
		all.Wait()
		stored, err := b.Docs(bus.MetaShard, EntryPrefix)
		if sent := docs.transactions.Load(); err != nil || len(stored) != nodes*each || sent > (nodes+1)*nodes*each {
			t.Errorf("%d queries are stored after %d transactions: %v", len(stored), sent, err)
		}
	})
}

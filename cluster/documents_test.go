package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

func TestDocumentsExpireByLogTime(t *testing.T) { virtual(t, testDocumentsExpireByLogTime) }
func testDocumentsExpireByLogTime(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	shard := r.DataShard("kv/ns")
	expired := func(key string) bool {
		was, err := r.DocExpired(shard, key)
		must(t, err)
		return was
	}
	since, err := r.DocVersion(shard)
	must(t, err)
	done, err := r.Transact(ctx, bus.Txn{Shard: shard, Puts: []bus.Doc{
		{Key: "short", Value: []byte("1"), TTLMs: 20}, {Key: "long", Value: []byte("2"), TTLMs: 3_600_000}, {Key: "ever", Value: []byte("3")},
	}})
	if err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the short document expires", func() bool { _, ok := r.doc(shard, "short"); return !ok })
	if !expired("short") || expired("never was") {
		t.Fatal("an expired document is remembered as such, and nothing else is")
	}
	synctest.Wait() // changes are published at the end of the Update
	changes, next, err := r.DocChanges(shard, since, "")
	if err != nil || len(changes) != 4 || !changes[3].Expired || changes[3].Version <= done.Versions[2] || next != changes[3].Version {
		t.Fatalf("changes %+v, next %d", changes, next)
	}
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	r = start(t, c)
	for key, want := range map[string]bool{"short": false, "long": true, "ever": true} {
		if _, ok := r.doc(shard, key); ok != want {
			t.Errorf("after the restart %q is there: %v", key, ok)
		}
	}
	if !expired("short") {
		t.Error("the restart forgot that a document expired")
	}
	// Versions are never reused, not even the version of an expiry.
	again, err := r.Transact(ctx, bus.Txn{Shard: shard, Fence: &bus.Fence{Key: "short"}, Puts: []bus.Doc{{Key: "short"}}})
	if err != nil || again.Versions[0] <= next {
		t.Fatalf("created again: %+v, %v", again, err)
	}
}

// TestExpiredWhileStopped: the first read after a start does not return what has expired since the stop.
func TestExpiredWhileStopped(t *testing.T) { virtual(t, testExpiredWhileStopped) }
func testExpiredWhileStopped(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	r := start(t, c)
	ctx := within(t, 60*time.Second)
	shard := r.DataShard("kv/ns")
	if _, err := r.Transact(ctx, bus.Txn{Shard: shard, Puts: []bus.Doc{{Key: "session", TTLMs: 3_600_000}}}); err != nil {
		t.Fatal(err)
	}
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	c.Clock = func() time.Time { return time.Now().Add(2 * time.Hour) }
	r = start(t, c)
	if err := r.Confirm(ctx, shard); err != nil {
		t.Fatal(err)
	}
	if _, ok := r.doc(shard, "session"); ok {
		t.Error("the document is there an hour too long")
	}
}

func TestDocumentPagesAndDeletes(t *testing.T) { virtual(t, testDocumentPagesAndDeletes) }
func testDocumentPagesAndDeletes(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, 60*time.Second)
	shard := r.DataShard("kv/ns")
	for i := range 10 {
		if _, err := r.Transact(ctx, bus.Txn{Shard: shard, Puts: []bus.Doc{{Key: fmt.Sprint("a/", i)}, {Key: fmt.Sprint("b/", i)}}}); err != nil {
			t.Fatal(err)
		}
	}
	var pages []string
	after := ""
	for {
		page, err := r.DocsPage(shard, "a/", after, 3)
		must(t, err)
		if len(page) == 0 {
			break
		}
		for _, d := range page {
			pages = append(pages, d.Key)
		}
		after = page[len(page)-1].Key
	}
	if fmt.Sprint(pages) != "[a/0 a/1 a/2 a/3 a/4 a/5 a/6 a/7 a/8 a/9]" {
		t.Fatalf("pages %v", pages)
	}
	done, err := r.Transact(ctx, bus.Txn{Shard: shard, Deletes: []string{"a/3", "a/none"}})
	if err != nil || !done.Deleted[0] || done.Deleted[1] {
		t.Fatalf("deleted %+v, %v", done, err)
	}
	_, err = r.Transact(ctx, bus.Txn{Shard: shard, Fence: &bus.Fence{Key: "a/4", Version: 1}, Deletes: []string{"a/4"}})
	wantFault(t, err, fault.Conflict, "fenced")
}

// TestFenceByValue: a transaction can be fenced by the value of a document.
func TestFenceByValue(t *testing.T) { virtual(t, testFenceByValue) }
func testFenceByValue(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	ctx, shard := within(t, 60*time.Second), r.DataShard("any")
	put := func(value string, follows *bus.Doc) error {
		_, err := r.Transact(ctx, bus.Txn{Shard: shard, Follows: follows, Puts: []bus.Doc{{Key: "a", Value: []byte(value)}}})
		return err
	}
	wantFault(t, put("1", &bus.Doc{Key: "a"}), fault.Conflict, "fenced") // a missing document is not an empty one
	must(t, put("1", nil))
	must(t, put("2", &bus.Doc{Key: "a", Value: []byte("1")}))
	wantFault(t, put("3", &bus.Doc{Key: "a", Value: []byte("1")}), fault.Conflict, "fenced")
	if d, err := r.Doc(shard, "a"); err != nil || string(d.Value) != "2" {
		t.Errorf("the document has %q, %v", d.Value, err)
	}
}

// TestSlowWatchers: a watcher that falls behind gets an error instead of an incomplete list of changes.
func TestSlowWatchers(t *testing.T) { virtual(t, testSlowWatchers) }
func testSlowWatchers(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, 60*time.Second)
	shard := r.DataShard("kv/ns")
	since, err := r.DocVersion(shard)
	must(t, err)
	const kept = 4096 // changes
	puts := make([]bus.Doc, kept)
	for i := range puts {
		puts[i].Key = fmt.Sprint("k", i)
	}
	if _, err := r.Transact(ctx, bus.Txn{Shard: shard, Puts: puts}); err != nil {
		t.Fatal(err)
	}
	changes, next, err := r.DocChanges(shard, since, "")
	if err != nil || len(changes) != kept {
		t.Fatalf("%d changes, %v", len(changes), err)
	}
	if _, err := r.Transact(ctx, bus.Txn{Shard: shard, Puts: puts[:1]}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := r.DocChanges(shard, since, ""); fault.KindOf(err) != fault.OutOfRange {
		t.Fatal("changes that are forgotten were not missed")
	}
	if changes, _, err := r.DocChanges(shard, next, "k0"); err != nil || len(changes) != 1 {
		t.Fatalf("%d changes, %v", len(changes), err)
	}
}

// A reader sees all puts and deletes of a transaction at once.
func TestTransactionsAreAtomicForReaders(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, 60*time.Second)
	shard := r.DataShard("kv/ns")
	const many, rounds = 500, 100
	done := make(chan error, 1)
	go func() {
		for round := range rounds {
			txn := bus.Txn{Shard: shard}
			for i := range many {
				txn.Puts = append(txn.Puts, bus.Doc{Key: fmt.Sprint("whole/", round, "/", i)})
				if round > 0 {
					txn.Deletes = append(txn.Deletes, fmt.Sprint("whole/", round-1, "/", i))
				}
			}
			if _, err := r.Transact(ctx, txn); err != nil {
				done <- err
				return
			}
		}
		done <- nil
	}()
	for {
		if seen := len(r.docs(shard, "whole/")); seen != 0 && seen != many {
			t.Fatalf("a reader sees %d documents, not %d", seen, many)
		}
		select {
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
			return
		default:
		}
	}
}

package localstore

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"leat/dataflow/keyed"
)

var _ keyed.Cursor = Cursor(nil)

// byLetter has the first byte of a key as its prefix.
var byLetter = Options{Format: "test", PrefixLen: func(key []byte) int { return min(1, len(key)) }}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB, f *pebbleFolder, options Options) *pebbleStore {
	t.Helper()
	s, err := f.openStore("s", options)
	must(t, err)
	t.Cleanup(s.Close)
	return s
}

// commit writes pairs of a key and a value. An empty value deletes the key.
func commit(t testing.TB, s *pebbleStore, position string, pairs ...string) {
	t.Helper()
	b := s.NewBatch()
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] == "" {
			b.Delete([]byte(pairs[i]))
		} else {
			b.Put([]byte(pairs[i]), []byte(pairs[i+1]))
		}
	}
	must(t, b.Commit(t.Context(), []byte(position)))
}

func contents(s *pebbleStore) (string, error) {
	c, err := s.NewCursor(nil, nil)
	if err != nil {
		return "", err
	}
	text, err := entries(c)
	return fmt.Sprintf("%s:%s", s.Position(), text), err
}

// entries reads all entries of a cursor, and closes it.
func entries(c Cursor) (string, error) {
	var text []byte
	for more := c.First(); more; more = c.Next() {
		text = fmt.Appendf(text, " %s=%s", c.Key(), c.Value())
	}
	return string(text), c.Close()
}

func expect(t *testing.T, s *pebbleStore, want string) {
	t.Helper()
	if got, err := contents(s); got != want || err != nil {
		t.Fatalf("the store has %q, %v; want %q", got, err, want)
	}
}

func TestBatchesAreAtomicWithTheirPosition(t *testing.T) {
	f := newFolder(Config{Dir: t.TempDir()})
	s := open(t, f, byLetter)
	expect(t, s, ":")
	commit(t, s, "1", "a1", "x", "a2", "y", "b1", "z")
	before, err := s.NewCursor(nil, nil)
	must(t, err)
	must(t, s.Ingest(t.Context(), []byte("2"), func(table Writer) {
		table.Delete([]byte("a1"))
		table.Put([]byte("a3"), []byte("w"))
	}))
	commit(t, s, "3", "b1", "")
	must(t, s.Flush(t.Context()))
	commit(t, s, "4", "c1", "lost")
	if got, err := entries(before); got != " a1=x a2=y b1=z" || err != nil {
		t.Fatalf("a cursor from before the later batches has %q, %v", got, err)
	}
	expect(t, s, "4: a2=y a3=w c1=lost")

	c, err := s.NewCursor(nil, nil)
	must(t, err)
	if !c.SeekPrefixGE([]byte("a3")) || c.Next() || c.SeekPrefixGE([]byte("b")) {
		t.Error("a cursor has left its prefix")
	}
	s.Close()
	if c.First() || c.Close() == nil {
		t.Error("a cursor of a closed store has no error")
	}
	s = open(t, f, byLetter)
	expect(t, s, "3: a2=y a3=w")
	s.Close()
	expect(t, open(t, f, Options{Format: "other"}), ":")
}

func TestValuesOfAPrefixStayWithTheirKeys(t *testing.T) {
	s := open(t, newFolder(Config{Dir: t.TempDir()}), byLetter)
	commit(t, s, "1", "a1", "x", "a2", "y")
	must(t, s.Ingest(t.Context(), []byte("2"), func(table Writer) {
		table.Put([]byte("b1"), []byte("x"))
		table.Put([]byte("b2"), []byte("y"))
	}))
	levels, err := s.db.SSTables(pebble.WithProperties())
	must(t, err)
	for _, tables := range levels {
		for _, table := range tables {
			if n := table.Properties.NumValuesInValueBlocks; n > 0 {
				t.Errorf("the table from %s has %d values in blocks of their own", table.Smallest.UserKey, n)
			}
		}
	}
}

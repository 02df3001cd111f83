package lookupcache

import (
	"fmt"
	"strings"
	"testing"

	"leat/codecs"
)

// store is a namespace whose values never change.
type store map[string]string

func (s store) Value(_, key string) ([]byte, uint64, error) { return []byte(s[key]), 1, nil }

func (s store) Revision(string) any { return nil }

// counter is a namespace in which each key has the number of reads so far.
type counter struct {
	reads    uint64
	revision any
}

func (c *counter) Value(_, _ string) ([]byte, uint64, error) {
	c.reads++
	return fmt.Append(nil, c.reads), c.reads, nil
}

func (c *counter) Revision(string) any { return c.revision }

// TestRevisions: a batch reads a key once if the revision is new or unknown, and otherwise not at all.
func TestRevisions(t *testing.T) {
	t.Parallel()
	values := &counter{}
	table := New(values, "ns", []codecs.Path{{}}, 10_000)
	for i, batch := range []struct {
		before, during any
		want           int64
	}{{1, 1, 1}, {1, 1, 1}, {1, 2, 1}, {2, 2, 2}, {nil, nil, 3}, {nil, nil, 4}, {2, 2, 5}, {2, 2, 5}} {
		for _, values.revision = range []any{batch.before, batch.during} {
			if cells, err := table.Find([]byte("k")); err != nil || cells[0].Int() != batch.want {
				t.Fatalf("batch %d: %v, %v, want %d", i, cells, err, batch.want)
			}
		}
		table.End()
	}
}

// TestLookupForgets: what is remembered of values has a bound.
func TestLookupForgets(t *testing.T) {
	t.Parallel()
	v := store{}
	table := New(v, "ns", []codecs.Path{{}}, 10_000)
	for i := range 1000 {
		key := fmt.Sprint(i)
		v[key] = `"` + strings.Repeat("x", 100) + key + `"`
		table.End()
		if cells, err := table.Find([]byte(key)); err != nil || !strings.HasSuffix(cells[0].Str, "x"+key) {
			t.Fatalf("key %s: %v, %v", key, cells, err)
		}
		if table.bytes > 11_000 || len(table.known) > 50 {
			t.Fatalf("%d bytes of %d values are remembered", table.bytes, len(table.known))
		}
	}
}

// TestLookupOfFiles: a value may be a file that an editor has saved with a byte-order mark.
func TestLookupOfFiles(t *testing.T) {
	t.Parallel()
	v := store{}
	table := New(v, "ns", []codecs.Path{{}}, 10_000)
	for key, want := range map[string]string{"object": `{"a":1}`, "number": "7"} {
		v[key] = "\ufeff" + want + "\r\n"
		table.End()
		cells, err := table.Find([]byte(key))
		if err != nil || string(codecs.AppendJSON(nil, cells[0])) != want {
			t.Errorf("%s: %v, %v", key, cells, err)
		}
	}
}

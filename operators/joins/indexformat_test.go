package joins

import (
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"testing"

	"leat/dataflow"
)

// fillForGolden leaves rows with and without marks in the store, some of which have matched after they were stored.
func (r *spillRun) fillForGolden(spills bool) {
	r.feed(0, 0, []givenRow{{100, 0, 2}, {104, 1, 3}, {105, 2, -1}, {140, 3, 4}}, 1)
	r.feed(3, 0, []givenRow{{90, 7, 5}, {106, 8, 6}}, 1)
	r.save(spills)
	r.drain(0)
	r.feed(2, 0, []givenRow{{108, 0, 2}, {109, 1, 2}}, 1)
	r.save(spills)
	r.drain(111)
	r.save(false)
}

// entries returns the entries on the disk as text.
func (r *spillRun) entries() string {
	var text strings.Builder
	c, err := r.disk.NewCursor()
	r.check(err)
	for more := c.SeekGE(nil); more; more = c.Next() {
		fmt.Fprintf(&text, "%s = %s\n", hex.EncodeToString(c.Key()), hex.EncodeToString(c.Value()))
	}
	return text.String()
}

// TestIndexFormats: the files with "entries" in their names were written by release 0.7, and must never change. A join
// with swapLists stores the same bytes. It continues from both formats.
func TestIndexFormats(t *testing.T) {
	t.Parallel()
	eachIndexedJoin(t, 50, func(t *testing.T, c Config) {
		kind := "spilled"
		if c.OnArrival {
			kind = "arrival"
		} else {
			c.Outer, c.Reach = [2]bool{}, Interval(50, 50, [2]bool{}, false) // otherwise the pairs would wait
		}
		for format, keepsOld := range map[string]bool{"entries": true, "blocks": false} {
			plain, r := inOrder(t, c), newIndexRun(t, c, hotKeyBytes, keepsOld)
			plain.fillForGolden(false)
			r.fillForGolden(true)
			got, path := r.entries(), "testdata/"+kind+format+".golden"
			if os.Getenv("LEAT_UPDATE") != "" && !keepsOld {
				r.check(os.WriteFile(path, []byte(got), 0o644))
			}
			want, err := os.ReadFile(path)
			r.check(err)
			if got != string(want) {
				t.Errorf("the store has\n%s\nand %s has\n%s", got, path, want)
			}
			r.upgrade()
			r.restart()
			for _, run := range []*spillRun{plain, r.spillRun} {
				run.feed(2, 111, []givenRow{{120, 2, 2}, {121, 3, 3}}, 1)
				run.drain(dataflow.MaxTime)
			}
			r.wantRowsOf(plain)
		}
	})
}

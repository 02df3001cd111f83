package queries

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/connectors/sinks/files"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// membersOf returns the JSON of each field of a row.
func membersOf(row string) map[string]string {
	members := map[string]string{}
	codecs.EachPart([]byte(row), func(name, value []byte) { members[string(name)] = string(value) })
	return members
}

// wantPresent derives the current rows from the files as the manual describes, and compares their field v. It also
// checks that no offset is used twice, and that all files have the same columns.
func (l lake) wantPresent(t *testing.T, key []string, want ...string) (deletions int) {
	t.Helper()
	var changes []map[string]string
	for _, row := range l.rowsIn(t, "q") {
		changes = append(changes, membersOf(row))
	}
	offset := func(row map[string]string) int {
		n, _ := strconv.Atoi(row["_offset"])
		return n
	}
	slices.SortFunc(changes, func(a, b map[string]string) int { return cmp.Compare(offset(a), offset(b)) })
	present := map[string]string{}
	for i, row := range changes {
		if i > 0 && (offset(row) == offset(changes[i-1]) || len(row) != len(changes[0])) {
			t.Errorf("%v follows %v", row, changes[i-1])
		}
		name := ""
		for _, member := range key {
			name += row[member] + ","
			if row[member] == "" || row[member] == "null" {
				t.Errorf("%v has no %s", row, member)
			}
		}
		present[name] = row["v"]
		if row["_op"] == `"delete"` {
			delete(present, name)
			deletions++
		}
	}
	if got := slices.Sorted(maps.Values(present)); !slices.Equal(got, want) {
		t.Errorf("the present rows have %s, want %s, in %s", got, want, l.rows(t))
	}
	return deletions
}

const maxOfGroups = `},"group_by":["id"],"aggregate":{"v":"max(v)"},"having":"v < 50","emit":"changes","ttl":"24h"`

// changingRows are queries that select the rows of the table with v below 50, each with the fields that identify a row.
var changingRows = map[string]struct {
	members string
	key     []string
}{
	"whole records":      {`,"table":{"key":"id"}},"filter":"v < 50"`, []string{"id"}},
	"a renamed key":      {`,"table":{"key":"id"}},"filter":"v < 50","select":{"k":"id","v":"v"}`, []string{"k"}},
	"without the key":    {`,"table":{"key":"id"}},"filter":"v < 50","select":{"v":"v"}`, []string{"_key"}},
	"a part of the key":  {`,"table":{"key":["g","id"]}},"filter":"v < 50","select":{"g":"g","v":"v"}`, []string{"_key"}},
	"a computed key":     {`,"table":{"key":"id + 1"}},"filter":"v < 50"`, []string{"_key"}},
	"groups":             {maxOfGroups, []string{"id"}},
	"without the groups": {maxOfGroups + `,"select":{"v":"v"}`, []string{"_key"}},
	"windows": {`,"event_time":"g"},"window":{"tumbling":"1h"},"group_by":["id"],"aggregate":{"v":"max(v)"},` +
		`"having":"v < 50","emit":"changes"`, []string{"id", "window_start"}},
	"without the window": {`,"event_time":"g"},"window":{"tumbling":"1h"},"group_by":["id"],"aggregate":{"v":"max(v)"},` +
		`"having":"v < 50","emit":"changes","select":{"id":"id","v":"v"}`, []string{"_key"}},
}

// putRows appends rows, given as pairs of id and v, and waits until they are in files.
func putRows(t *testing.T, b *fakebus.Bus, pairs ...int) {
	for pair := range slices.Chunk(pairs, 2) {
		querytest.Append(t, b, 0, fmt.Sprintf(`{"id":%d,"g":1,"v":%d}`, pair[0], pair[1]))
	}
	time.Sleep(5 * time.Second)
}

func TestFilesGiveThePresentRows(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range changingRows {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, b := newLake(t), querytest.Bus(t, nil)
				m := l.start(t, b)
				defer m.stop()
				spec := toFiles(c.members, `,"every":"1s"`)
				m.create(spec)
				putRows(t, b, 1, 11, 2, 21, 3, 31, 4, 41, 5, 45)
				putRows(t, b, 1, 12, 2, 99)
				l.wantPresent(t, c.key, "12", "31", "41", "45")

				m.must(m.Changes.Pause)
				putRows(t, b, 3, 99, 1, 13)
				m.must(m.restartAnyway)
				putRows(t, b)
				putRows(t, b, 1, 14)
				l.wantPresent(t, c.key, "14", "41", "45")

				if _, err := m.rebuild(strings.Replace(spec, "v < 50", "v < 45", 1)); err != nil {
					t.Fatal(err)
				}
				putRows(t, b)
				l.wantPresent(t, c.key, "14", "41")
				putRows(t, b, 1, 15, 6, 16)
				l.wantPresent(t, c.key, "15", "16", "41")
				m.wantSinkWarning("q", "")
			})
		})
	}
}

// Files get the column _key unless the output is known to contain the fields that identify a row.
func TestIdentityOfRowsInFiles(t *testing.T) {
	t.Parallel()
	const (
		table  = `{"topic":"in","table":{"key":"id"}}`
		join   = `"join":{"left":` + table + `,"right":` + table + `,"on":[["g","g"]]}`
		window = `"source":{"topic":"in","event_time":"t"},"aggregate":{"n":"count()"},"emit":"changes","window":`
	)
	for members, want := range map[string]string{
		`"source":{"topic":"in","table":true}`:               "partial",
		`"source":{"topic":"in","table":{"key":"a.b"}}`:      "[a.b]",
		`"source":` + table + `,"aggregate":{"n":"count()"}`: "[]",
		`"source":` + table + `,"select":{"id":"id % 2"}`:    "partial",
		join: "[left.id right.id]",
		join + `,"select":{"a":"left.id","b":"right.id"}`:                                  "[a b]",
		join + `,"select":{"a":"left.id"}`:                                                 "partial",
		`"with":{"s":{"source":` + table + `,"select":{"v":"v"}}},"source":{"query":"s"}`:  "partial",
		`"with":{"s":{"source":` + table + `,"select":{"k":"id"}}},"source":{"query":"s"}`: "[k]",
		`"source":{"topic":"in","event_time":"t"},"filter":"t > now() - duration('1h')"`:   "partial",
		window + `{"tumbling":"1h"},"select":{"e":"window_end","n":"n"}`:                   "[e]",
		window + `{"session":"1h"},"select":{"e":"window_end","n":"n"}`:                    "partial",
	} {
		id := querytest.Plan(t, querytest.Bus(t, nil), `{"name":"q",`+members+`,"sink":{"files":"lake"}}`, files.Kind).Sinks[0].Identity
		got := fmt.Sprint(id.Paths)
		if id.Partial {
			got = "partial"
		}
		if got != want {
			t.Errorf("%s gives %s, want %s", members, got, want)
		}
	}
}

// A run that does not know the progress of earlier ones finds their offsets in the names of their files.
func TestOffsetsGrowAfterUnknownRuns(t *testing.T) {
	t.Parallel()
	spec := toFiles(changingRows["whole records"].members, `,"every":"1s"`)
	for _, restore := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l, b := newLake(t), querytest.Bus(t, nil)
			m := l.start(t, b)
			m.create(spec)
			putRows(t, b, 1, 1)
			restored, err := b.Restored()
			if err != nil {
				t.Fatal(err)
			}
			for v := range 3 {
				putRows(t, b, 1, 2+v)
			}
			if restore {
				m.stop()
				b, m = restored, l.start(t, restored)
			} else {
				m.must(m.Changes.Delete)
				m.create(spec)
			}
			defer m.stop()
			putRows(t, b, 1, 9)
			l.wantPresent(t, []string{"id"}, "9")
			m.wantSinkWarning("q", "files of other runs")
		})
	}
}

// After a restart the files keep their columns, although the records that chose them are gone. A deletion is in the
// folder of its row.
func TestRestartKeepsColumnsAndFolders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, []string{`{"id":1,"g":7,"v":0.5,"w":"x"}`})
		m := l.start(t, b)
		defer m.stop()
		m.create(toFiles(`,"table":{"key":"id"}},"filter":"v < 50","select":{"id":"id","g":"g","v":"v","w":"w"}`,
			`,"every":"1s","partition_by":"g"`))
		putRows(t, b)
		m.must(m.Changes.Pause)
		putRows(t, b, 1, 99, 2, 2)
		m.must(m.restartAnyway)
		putRows(t, b)
		l.want(t, `q/g=7/q-0 {"_op":"upsert","_offset":0,"id":1,"v":0.5,"w":"x"}`,
			`q/g=1/q-1 {"_op":"upsert","_offset":1,"id":2,"v":2,"w":null}`,
			`q/g=7/q-2 {"_op":"delete","_offset":2,"id":1,"v":null,"w":null}`)
		m.wantSinkWarning("q", "")
		if _, err := m.rebuild(toFiles(`,"table":{"key":"id"}},"select":{"id":"id","g":"g"}`, `,"every":"1s","partition_by":"g"`)); err != nil {
			t.Fatal(err)
		}
		putRows(t, b)
		m.wantSinkWarning("q", "files with different columns")
	})
}

// Each deletion of a sweep is in exactly one file, even if transactions fail and new rows arrive meanwhile.
func TestSweepOfFilesExactlyOnce(t *testing.T) {
	t.Parallel()
	random := testenv.Rand(t)
	synctest.Test(t, func(t *testing.T) {
		l, b := newLake(t), querytest.Bus(t, nil)
		m := l.start(t, b)
		defer m.stop()
		m.create(toFiles(changingRows["a renamed key"].members, `,"every":"1s"`))
		putRows(t, b, 1, 11, 2, 21, 3, 31, 4, 41)
		m.must(m.Changes.Pause)
		putRows(t, b, 1, 99, 2, 99, 3, 99)
		outcomes := []fakebus.Outcome{fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.DelayedUnknown, fakebus.Pass}
		ends := 0
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			switch {
			case txn.Fence != nil && strings.HasPrefix(txn.Fence.Key, bus.ProgressPrefix):
				return outcomes[random.IntN(len(outcomes))]
			case endsSweep(txn) && ends < 8:
				if ends++; ends == 1 {
					go querytest.Append(t, b, 0, `{"id":1,"v":12}`)
				}
				return fakebus.LostUnknown
			}
			return fakebus.Pass
		})
		m.must(m.restartAnyway)
		time.Sleep(20 * time.Minute)
		if deletions := l.wantPresent(t, []string{"k"}, "12", "41"); deletions != 3 || ends == 0 {
			t.Errorf("three rows were deleted %d times, after %d lost ends of the sweep", deletions, ends)
		}
	})
}

// The files of an earlier run stay in the folder, so their warnings stay until they are deleted.
func TestWarningsAboutFilesOutlastRestarts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ sink, first, want string }{
		{``, `{"id":1,"g":"a"}`, `has columns for "w" that its first files lack`},
		{`,"partition_by":"g"`, `{"id":1,"g":null,"w":1}`, "which pandas cannot read"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, b := newLake(t), querytest.Bus(t, []string{c.first})
			m := l.start(t, b)
			defer m.stop()
			m.create(toFiles(`,"table":{"key":"id"}}`, `,"every":"1s"`+c.sink))
			putRows(t, b)
			querytest.Append(t, b, 0, `{"id":1,"g":"a","w":1}`)
			putRows(t, b)
			for range 2 {
				m.must(m.restartAnyway)
				putRows(t, b)
				m.wantSinkWarning("q", c.want)
			}
			if err := os.RemoveAll(filepath.Join(string(l), "q")); err != nil {
				t.Fatal(err)
			}
			m.must(m.restartAnyway)
			putRows(t, b)
			m.wantSinkWarning("q", "")
		})
	}
}

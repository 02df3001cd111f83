package tables

import (
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/internal/entry"
	"leat/operators/internal/statetest"
)

// seed gives the table the rows that add passes to a Seeder.
func (r *run) seed(from []int, loose bool, add func(*Seeder) error) {
	r.t.Helper()
	s := r.NewSeeder(from, loose)
	repeat := func(step func() (bool, error)) {
		for done := false; !done; {
			var err error
			if done, err = step(); err != nil {
				r.t.Fatal(err)
			}
		}
	}
	repeat(s.Clear)
	if err := add(s); err != nil {
		r.t.Fatal(err)
	}
	repeat(s.Rekey)
}

// storedRow returns the key and the value of a row in the keyed log. Its last cell is its key.
func storedRow(offset int64, alias string, cells ...string) (key, value []byte) {
	v := version{place: place{t: 1, offset: offset}, alias: []byte(alias), change: 7}
	for _, c := range cells {
		v.cells = entry.AppendValue(v.cells, codecs.StringValue(c))
	}
	return codecs.AppendKey(nil, codecs.StringValue(cells[len(cells)-1])), v.appendTo(nil)
}

func addRows(alias string, ids ...string) func(*Seeder) error {
	return func(s *Seeder) (err error) {
		for i := 0; i < len(ids) && err == nil; i++ {
			key, value := storedRow(int64(i), alias, "dropped", ids[i])
			err = s.AddKeyed(rowsSpace, key, value, false)
		}
		return err
	}
}

// TestSeedAgain: the rows of an interrupted attempt are gone, and so are those that the log deletes.
func TestSeedAgain(t *testing.T) {
	t.Parallel()
	r := newKeyedRun(t)
	r.seed([]int{1}, false, addRows("", "a", "b"))
	r.rig.Commit(true)
	r.seed([]int{1}, false, func(s *Seeder) error {
		if err := addRows("", "b", "c", "d")(s); err != nil {
			return err
		}
		key, _ := storedRow(0, "", "c")
		return s.AddKeyed(rowsSpace, key, nil, true)
	})
	r.want("b", "d")
	r.put(`"b"`, "")
	r.want("d")
}

// TestSeedFromTheStateLog: a row whose change has not been emitted counts, and a truncation applies.
func TestSeedFromTheStateLog(t *testing.T) {
	t.Parallel()
	r := newKeyedRun(t)
	r.seed([]int{0}, false, func(s *Seeder) (err error) {
		for offset, id := range []string{"truncated", "a", "b"} {
			cells := entry.AppendValue(entry.AppendValue(nil, codecs.StringValue(id)), codecs.NullValue())
			value := entry.AppendSized(appendPlace(nil, place{t: 1, offset: int64(2 * offset)}), cells)
			key := codecs.AppendKey([]byte{rowEntry}, codecs.StringValue(id))
			if err := s.AddLogged(dataflow.StateEntry{Key: key, Value: append(value, beforeSection, 0)}); err != nil {
				return err
			}
		}
		c := truncated{version{place: place{t: 1, offset: 1}}, true}
		note := c.appendTo(entry.AppendSized(append([]byte(notePrefix), truncationNote), nil))
		return s.AddLogged(dataflow.StateEntry{Key: note, Deleted: true})
	})
	r.want("a", "b")
}

// TestSeededPlaceholder: a row that has been stored with Debezium's placeholder gets its warning in the new version too.
func TestSeededPlaceholder(t *testing.T) {
	t.Parallel()
	r := newKeyedRun(t)
	r.seed([]int{0}, false, func(s *Seeder) error {
		id := codecs.StringValue("__debezium_unavailable_value")
		value := entry.AppendSized(appendPlace(nil, place{t: 1}), entry.AppendValue(nil, id))
		return s.AddLogged(dataflow.StateEntry{Key: codecs.AppendKey([]byte{rowEntry}, id), Value: value})
	})
	if lasting := r.Warnings(); len(lasting) != 1 || !strings.Contains(lasting[0], "placeholder") {
		t.Errorf("warnings: %q", lasting)
	}
}

// lowered is the first column in lower case.
type lowered struct{}

func (lowered) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	return codecs.StringValue(strings.ToLower(b.Columns.Cols[0].Value(row).Str)), nil
}

// TestSeedWithOtherKeys: rows whose keys are now computed alike become one, and later records find it.
func TestSeedWithOtherKeys(t *testing.T) {
	t.Parallel()
	r := newRun(t, Config{
		Records: Records{Op: -1, Paths: []codecs.Path{codecs.MemberPath("id")}}, Keys: []int{1}, Width: 2,
		Computed: []operators.Computed{{Column: 1, Expr: lowered{}}},
	})
	r.seed([]int{1}, false, addRows("", "Ab", "AB", "C"))
	r.want("AB", "C")
	r.put("1", `{"id":"ab"}`, codecs.StringValue("ab"))
	r.want("ab", "C")
}

// TestLooseAlias: a deletion finds the row whose alias has a rounded number, also after a restart.
func TestLooseAlias(t *testing.T) {
	t.Parallel()
	const key = `{"n":0.12345678901234567890123}`
	r := newKeyedRun(t)
	loose := r.reader.keys.Read([]byte(key)).AppendValueName(nil)
	r.seed([]int{1}, true, addRows(string(loose), "a"))
	r.want("a")
	r.rig.Resume(statetest.Origins()[0])
	r.put(key, "")
	r.want()
}

// TestLooseAliasOfAContinuedTable: the same holds for a table that keeps its own rows, given Config.LooseBefore.
func TestLooseAliasOfAContinuedTable(t *testing.T) {
	t.Parallel()
	const key = `{"n":0.12345678901234567890123}`
	r := newKeyedRun(t)
	r.seed([]int{1}, false, addRows(string(r.reader.keys.Read([]byte(key)).AppendValueName(nil)), "a"))
	r.want("a")
	r.LooseBefore = 2
	if err := r.Open(); err != nil {
		t.Fatal(err)
	}
	r.put(key, "")
	r.want()
}

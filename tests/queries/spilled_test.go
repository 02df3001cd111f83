package queries

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fetchtest"
)

// TestOpenWindowsOfSpilledState: each group appears once, whether it is on disk or has been loaded again, in every emit
// mode.
func TestOpenWindowsOfSpilledState(t *testing.T) {
	t.Parallel()
	const keys = 500
	for _, window := range []string{`{"tumbling":"1h"}`, `{"session":"1h"}`} {
		for _, emit := range []string{``, `,"emit":"changes"`, `,"emit":"changes","having":"n > 0"`} {
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, nil)
				m := startManager(t, b, "one", withCopies(b), func(c *manage.ManagerConfig) { c.Options.KeyedMemory = 20_000 })
				defer m.stop()
				m.create(countsByKey + `"window":` + window + emit + `}`)
				appendKeys(t, b, 0, keys)
				settle()
				appendKeys(t, b, keys-100, keys)
				settle()
				open, err := m.Previews.OpenWindows(t.Context(), "q", 2*keys)
				twice := 0
				for _, row := range open.Rows {
					twice += strings.Count(string(row), `"n":2`)
				}
				if s := m.status("q"); err != nil || len(open.Rows) != keys || twice != 100 || !s.StateSpilled {
					t.Errorf("%s%s: %d rows, %d with two records, %v; %+v", window, emit, len(open.Rows), twice, err, s.StateSize)
				}
			})
		}
	}
}

// TestSpilledChangesAfterAnEdit: the rows of windows and sessions on disk are emitted again when an edit has changed
// them, and not after a restart.
func TestSpilledChangesAfterAnEdit(t *testing.T) {
	t.Parallel()
	const keys = 1000 // one page of results
	for _, window := range []string{`{"tumbling":"1h"}`, `{"session":"1h"}`} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil)
			copies, cramped := withCopies(b), func(c *manage.ManagerConfig) { c.Options.KeyedMemory = 1 }
			m := startManager(t, b, "one", copies, cramped)
			defer func() { m.stop() }()
			text := countsByKey + `"window":` + window + `,"emit":"changes","select":{"k":"k","n":"n"}}`
			m.create(text)
			appendKeys(t, b, 0, keys)
			restart := func(owner string) {
				before := m.status("q")
				m.stop()
				m = startManager(t, b, owner, copies, cramped)
				settle()
				if s := m.status("q"); s.State != stateRunning || !s.StateSpilled || s.Rows.Out != before.Rows.Out {
					t.Fatalf("%s: %d rows before restart %s, and then %+v", window, before.Rows.Out, owner, s)
				}
			}
			settle()
			restart("two")
			if _, err := m.edit(strings.Replace(text, `"n":"n"`, `"n":"n + 6"`, 1)); err != nil {
				t.Fatal(err)
			}
			settle()
			got, err := fetchtest.Results(m.Logs, "q", keys, keys)
			edited := map[string]bool{}
			for _, row := range got.Rows {
				if strings.Contains(string(row), `"n":7`) {
					edited[string(row)] = true
				}
			}
			if out := m.status("q").Rows.Out; err != nil || len(edited) != keys || out != 2*keys {
				t.Errorf("%s: %d keys have been emitted again, and %d rows in all; %v", window, len(edited), out, err)
			}
			restart("three")
		})
	}
}

// TestSpilledGroupsThatAreReadBackAfterAnEdit: a group is emitted again in all of its windows and sessions, even if it
// has left the disk for the sake of another one.
func TestSpilledGroupsThatAreReadBackAfterAnEdit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		window string
		memory int64 // after the edit; 0 = ample
		rows   int
	}{{`{"hopping":20,"every":10}`, 0, 3}, {`{"session":5}`, 1, 2}} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, recordsAt(100, 110))
			copies, cramped := withCopies(b), func(c *manage.ManagerConfig) { c.Options.KeyedMemory = 1 }
			m := startManager(t, b, "one", copies, cramped)
			text := strings.Replace(countsByKey, `"t"}`, `"t","max_out_of_orderness":"1h"}`, 1) +
				`"window":` + c.window + `,"emit":"changes","select":{"start":"window_start","old":"n"}}`
			m.create(text)
			before := len(m.rowsOf("q"))
			m.stop()
			m.mustEdit(strings.Replace(text, `"old"`, `"new"`, 1))
			querytest.Append(t, b, 0, recordsAt(100)...)
			m = startManager(t, b, "two", copies, func(m *manage.ManagerConfig) { m.Options.KeyedMemory = c.memory })
			defer m.stop()
			edited := m.rowsOf("q")[before:]
			slices.Sort(edited)
			if len(slices.Compact(edited)) != c.rows {
				t.Errorf("%s: the rows after the edit are %s", c.window, edited)
			}
		})
	}
}

package queries

import (
	"slices"
	"testing"
	"testing/synctest"

	"leat/codecs"
	"leat/log/bus"
	"leat/queries/querytest"
	"leat/queries/stored/catalogue"
)

// TestMasksCoverUnnestedArrays: the row does not keep in the array what it hides in the element.
func TestMasksCoverUnnestedArrays(t *testing.T) {
	t.Parallel()
	const (
		lines  = `{"topic":"in","until":"end","unnest":{"path":"l","as":"e","filter":"e.q == 1"}}`
		in     = `"source":` + lines + `,`
		join   = `"join":{"window":{"within":"1s"},"left":` + lines + `,"right":{"topic":"in","until":"end"},"on":[["id","id"]]},`
		nested = `"source":{"topic":"deep","until":"end","unnest":[{"path":"d.os","as":"o"},{"path":"o.l","as":"e"}]},`
		masked = `{"id":1,"e":{"q":1},"l":[{"q":1},{"q":2},{"q":3}]}`
	)
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"id":1,"l":[{"p":7,"q":1},{"p":8,"q":2},{"q":3}]}`}), "one")
		defer m.stop()
		m.fill("deep", `{"d":{"os":[{"n":5,"l":[{"p":7}]}]}}`)
		m.fill("texts", `{"l":["a"]}`)
		m.fill("mixed", `{"l":[{"p":7,"q":1},"p=8"]}`)
		for _, c := range [][2]string{
			{in + `"select":{"*":true,"e.p":false}`, masked},
			{in + `"select":{"*":true,"e.p":"e.q + id"}`, `{"id":1,"e":{"p":2,"q":1},"l":[{"p":2,"q":1},{"p":3,"q":2},{"q":3}]}`},
			{in + `"select":{"*":true,"e.p":false,"l":"len(l)"}`, `{"id":1,"l":3,"e":{"q":1}}`},
			{join + `"select":{"left.*":true,"e.p":false}`, masked},
			{join + `"select":{"*":true,"right":false,"left.e.p":false}`,
				`{"left":{"id":1,"l":[{"q":1},{"q":2},{"q":3}],"e":{"q":1}}}`},
			{`"with":{"w":{` + in + `"filter":"id > 0"}},` + fromW + `,"select":{"*":true,"e.p":false}`, masked},
			{nested + `"select":{"*":true,"e.p":"o.n"}`,
				`{"e":{"p":5},"o":{"n":5,"l":[{"p":5}]},"d":{"os":[{"n":5,"l":[{"p":5}]}]}}`},
			{`"source":{"topic":"texts","until":"end","unnest":{"path":"l","as":"e"}},"select":{"*":true,"e":"upper(e)"}`,
				`{"e":"A","l":["A"]}`},
			{`"source":{"topic":"mixed","until":"end","unnest":{"path":"l","as":"e","filter":"has(e.q)"}},` +
				`"select":{"*":true,"e.p":false}`, `{"e":{"q":1},"l":[{"q":1},null]}`},
		} {
			m.wantRowsWithoutWarnings(c[0], c[1])
		}
	})
}

// TestMisspeltMasks: a spec is refused if the records show the mistake. If they arrive later, the query
// fails at the first, and loses none.
func TestMisspeltMasks(t *testing.T) {
	t.Parallel()
	const record = `{"email":"a","password":"b","user":{"phone":"c"},"lines":[{"card":"d"}]}`
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{record}), "one")
		defer m.stop()
		spec := func(topic, entries string) string {
			return named("q", `"source":{"topic":"`+topic+`","unnest":{"path":"lines","as":"line"}},"select":{"*":true,`+entries+`}`)
		}
		for i, c := range [][2]string{
			{`"pasword":false`, "keeps password"},
			{`"Email":"sha256(Email)"`, "keeps email"},
			{`"emial":"sha256(email)"`, "keeps email"},
			{`"emial":"'x'"`, "keeps email"},
			{`"user.phoen":false`, "keeps user.phone"},
			{`"usre.phone":"nil"`, "keeps user.phone"},
			{`"line.crad":false`, "keeps lines.card"},
		} {
			remedyIn(t, m.diagnostics(spec("in", c[0])), c[1])
			later := string(rune('a' + i))
			m.fill(later)
			m.create(spec(later, c[0]))
			if err := m.bus.Append(later, 0, []byte(record)); err != nil {
				t.Fatal(err)
			}
			settle()
			remedyIn(t, m.status("q").Error, c[1])
			if rows := m.status("q").Rows; rows.Out > 0 {
				t.Errorf("%s writes %d rows", c[0], rows.Out)
			}
			m.mustEdit(spec(later, `"password":false`))
			settle()
			if rows := m.rowsOf("q"); len(rows) != 1 {
				t.Errorf("after the correction of %s, the rows are %s", c[0], rows)
			}
			m.must(m.Changes.Delete)
		}
		remedyIn(t, m.diagnostics(spec("in", `"phone":false`)), "keeps user.phone")
		const plain = `"source":{"topic":"in"},"select":{"*":true,"card":false`
		remedyIn(t, m.diagnostics(named("q", plain+"}")), "keeps lines")
		if got := m.diagnostics(named("q", plain+`,"lines":false}`)); got != "" {
			t.Errorf("without the array: %s", got)
		}
		remedyIn(t, m.diagnostics(spec("in", `"usr.phone":false`)), "keeps user.phone")
		remedyIn(t, m.diagnostics(named("q", `"with":{"w":{"source":{"topic":"in"},"select":{"email":"email"}}},`+fromW+
			`,"select":{"*":true,"emial":"md5(email)"}`)), "keeps email")
		for _, entries := range []string{
			`"ssn":false`, `"email_hash":"sha256(email)"`, `"Email":"email"`, `"pasword":false,"password":"password"`,
			`"phone":false,"user":false`, `"line.card":false`, `"_email":"'x'"`,
		} {
			if got := m.diagnostics(spec("in", entries)); got != "" {
				t.Errorf("%s gets %q", entries, got)
			}
		}
	})
}

func TestMasksKeepTypesOfArrays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(tripFields))
		trip, _ := tripRecord()
		s.produce(trip)
		s.create(named("q", `"source":{"topic":"in","unnest":{"path":"stops","as":"s"}},"sink":{"topic":"out","format":"avro"},`+
			`"select":{"*":true,"at":false,"times":false,"stop":false,"s.x":"'X'"}`))
		const stop = `{"at":1700000000123,"x":"X"}`
		if got := s.firstRow("out"); got != `{"id":1,"stops":[`+stop+`],"s":`+stop+`}` {
			t.Errorf("got %s", got)
		}
	})
}

// TestMasksOfStoredQueries: a query whose state has no column for the masked array is computed again, and masks it.
func TestMasksOfStoredQueries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{})
		m := startManager(t, b, "one")
		m.create(named("q", `"source":{"topic":"in","event_time":"id","unnest":{"path":"l","as":"e"}},`+
			`"distinct":{"by":["id"],"within":"1s"},"select":{"*":true,"e.p":"id"}`))
		m.must(m.Changes.Pause)
		err := m.catalogue.Alter(t.Context(), "edit", "q", func(txn *bus.Txn, _ *catalogue.IDs, q *catalogue.Query) (bool, error) {
			e, step := q.Entry, q.StatefulNodes[0]
			step.Columns = slices.DeleteFunc(slices.Clone(step.Columns), func(name string) bool { return name == "select l" })
			e.StatefulNodes, e.PlanRevision = append(e.StatefulNodes[:0:0], step), 1
			if slices.Equal(step.Columns, q.StatefulNodes[0].Columns) {
				t.Errorf("no column for the array in %q", step.Columns)
			}
			return false, catalogue.Put(txn, e)
		})
		if err != nil {
			t.Fatal(err)
		}
		m.stop()
		m = startManager(t, b, "two")
		defer m.stop()
		m.must(m.Changes.Resume)
		querytest.Append(t, b, 0, `{"id":1,"l":[{"p":7}]}`, `{"id":9000,"l":[{"p":8}]}`)
		settle()
		querytest.WantRows(t, "q", m.rowsOf("q"), `{"id":1,"e":{"p":1},"l":[{"p":1}]}`)
	})
}

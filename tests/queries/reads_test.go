package queries

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/operators"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/results/view"
)

// named returns a spec with a name and further fields.
func named(name, members string) string { return fmt.Sprintf(`{"name":%q,%s}`, name, members) }

// settle lets enough time pass for watermarks and rebuilds to reach all readers.
func settle() {
	time.Sleep(10 * time.Second)
	synctest.Wait()
}

// rowsOf returns all results of a query.
func (m *managed) rowsOf(name string) (list []string) {
	m.t.Helper()
	settle()
	rows, err := fetchtest.Results(m.Logs, name, 0, 1000)
	if err != nil || rows.Stopped != nil {
		m.t.Fatal(name, err, rows.Stopped)
	}
	for _, row := range rows.Rows {
		list = append(list, string(row))
	}
	return list
}

// tableOf returns the rows in the view of a query, sorted as text.
func (m *managed) tableOf(name string) (list []string) {
	m.t.Helper()
	settle()
	page, err := m.Views.ViewInOrder(m.t.Context(), name, view.Order{Limit: 1000})
	if err != nil {
		m.t.Fatal(name, err)
	}
	for _, row := range page.Rows {
		list = append(list, string(row))
	}
	slices.Sort(list)
	return list
}

const (
	timedIn  = `"source":{"topic":"in","event_time":"t"}`
	tableIn  = `"source":{"topic":"in","table":{"key":"id"}}`
	fromW    = `"source":{"query":"w"}`
	sumBy    = `"group_by":["k"],"aggregate":{"v":"sum(v)"}`
	perRange = fromW + `,"window":{"tumbling":"40ms"},"aggregate":{"n":"count()","v":"sum(v)"}`
	perValue = fromW + `,"group_by":["v"],"aggregate":{"n":"count()"}`
)

// sendRandom appends records to both partitions, each a little out of order.
func sendRandom(t *testing.T, b *fakebus.Bus, r *rand.Rand, from, to int) {
	for i := from; i < to; i++ {
		querytest.Append(t, b, int32(i%2), fmt.Sprintf(`{"t":%d,"id":%d,"k":%s,"o":{"p":%d},"v":%d}`,
			3*i-r.IntN(4)*r.IntN(8), i%2+2*r.IntN(6), []string{`"a"`, `"b"`, `"c"`, `null`}[r.IntN(4)], r.IntN(2), r.IntN(4)))
	}
}

// TestReadingAQueryIsLikeAStage: a reader gets the same rows as from a stage with the writer's spec. That holds whether
// it is created early or late, and across restarts of the node.
func TestReadingAQueryIsLikeAStage(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		writer, reader string
		table          bool
	}{
		"filter":   {writer: timedIn + `,"filter":"v > 0","select":{"v":"v"}`, reader: perRange},
		"lateness": {writer: timedIn, reader: perRange + `,"allowed_lateness":"7ms"`},
		"tumbling": {writer: timedIn + `,"window":{"tumbling":10},` + sumBy + `,"select":{"v":"v"}`, reader: perRange},
		"hopping":  {writer: timedIn + `,"window":{"hopping":30,"every":10},` + sumBy, reader: perRange},
		"offset":   {writer: timedIn + `,"window":{"tumbling":20,"offset":"3ms"},` + sumBy, reader: perRange},
		"sessions": {writer: timedIn + `,"window":{"session":5},` + sumBy + `,"select":{"v":"v"}`, reader: perRange},
		"ttl":      {writer: timedIn + `,"ttl":"9ms",` + sumBy, reader: perRange},
		"distinct": {writer: timedIn + `,"distinct":{"by":["k"],"within":"20ms"}`, reader: perRange},
		"join": {reader: perRange, writer: `"join":{"type":"left","left":{"topic":"in","event_time":"t"},` +
			`"right":{"topic":"in","event_time":"t + 5"},"on":[["k","k"]],"window":{"within":10}},"select":{"v":"left.v"}`},
		"with a topic": {writer: timedIn + `,"window":{"tumbling":10},` + sumBy,
			reader: strings.Replace(perRange, fromW, `"source":[{"query":"w"},{"topic":"in","event_time":"t","max_out_of_orderness":"30ms"}]`, 1)},
		"newest windows": {table: true, writer: timedIn + `,"window":{"tumbling":10},` + sumBy + `,"select":{"v":"v"}`,
			reader: strings.Replace(perValue, `"w"`, `"w","table":true`, 1)},
		"table":           {table: true, writer: tableIn + `,"filter":"v > 0"`, reader: fromW + `,"filter":"v < 3"`},
		"table, no key":   {table: true, writer: tableIn + `,"filter":"v > 0","select":{"v":"v"}`, reader: fromW},
		"groups":          {table: true, writer: tableIn + `,` + sumBy + `,"having":"v > 2"`, reader: fromW},
		"groups, no key":  {table: true, writer: tableIn + `,` + sumBy + `,"select":{"v":"v"}`, reader: perValue},
		"groups of paths": {table: true, writer: tableIn + `,"group_by":["o.p"],"aggregate":{"v":"sum(v)"}`, reader: fromW + `,"select":{"x":"o.p + v"}`},
		"changes": {table: true, writer: timedIn + `,"window":{"session":5},"emit":"changes",` + sumBy + `,"select":{"v":"v"}`,
			reader: perValue},
		"top": {table: true, writer: timedIn + `,"select":{"v":"v","t":"t"},"top":{"by":["-v","t"],"n":40}`,
			reader: fromW + `,"select":{"t":"t"}`},
		"top of windows": {table: true, writer: timedIn + `,"window":{"tumbling":50},"emit":"changes",` + sumBy +
			`,"select":{"v":"v"},"top":{"by":"-v","n":2}`, reader: perValue},
		"one row": {table: true, writer: tableIn + `,"aggregate":{"mean":"avg(v)"}`,
			reader: `"join":{"left":{"topic":"in","table":{"key":"id"}},"right":{"query":"w"}},"filter":"left.v > right.mean",` +
				`"select":{"id":"left.id"}`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { compareWithStage(t, c.writer, c.reader, c.table) })
		})
	}
}

func compareWithStage(t *testing.T, writer, reader string, table bool) {
	b, r := querytest.Bus(t, nil, nil), rand.New(rand.NewPCG(1, 2))
	writer = strings.ReplaceAll(writer, `"event_time":`, `"max_out_of_orderness":"0s","event_time":`)
	m := startManager(t, b, "one")
	m.create(named("w", writer))
	m.create(named("early", reader))
	m.create(named("stage", `"with":{"w":{`+writer+`}},`+reader))
	for i := 0; i < 120; i += 20 {
		sendRandom(t, b, r, i, i+20)
		time.Sleep(time.Second)
		if i == 60 {
			m.stop()
			m = startManager(t, b, "two")
		}
	}
	m.create(named("later", reader))
	read := m.rowsOf
	if table {
		read = m.tableOf
	}
	want, late := read("stage"), m.status("stage").Rows.Late
	if len(want) < 2 {
		t.Fatalf("the stage gives %v", want)
	}
	for _, name := range []string{"early", "later"} {
		querytest.WantRows(t, name, read(name), want...)
		s := m.status(name)
		if s.Rows.DeadLettered > 0 || s.Warnings != nil || s.Rows.Late+m.status("w").Rows.Late != late {
			t.Errorf("%s has the counts %+v, want %d late rows, and the warnings %q", name, s.Rows, late, s.Warnings)
		}
	}
	m.stop()
}

// TestWatermarkOfAWriterWithoutRows: the windows of a reader close although the writer has no further row.
func TestWatermarkOfAWriterWithoutRows(t *testing.T) {
	t.Parallel()
	const keeps = `,"filter":"v > 0"`
	for name, writer := range map[string]string{
		"filter":       timedIn + keeps,
		"having":       timedIn + `,"window":{"tumbling":10},` + sumBy + `,"having":"v > 0"`,
		"idle_timeout": `"source":{"topic":"two","event_time":"t","idle_timeout":"1s"}` + keeps,
	} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil)
			_ = b.CreateTopic("two", 2)
			m := startManager(t, b, "one")
			m.create(named("w", writer))
			m.create(named("middle", fromW+`,"select":{"v":"v"}`))
			m.create(named("q", strings.Replace(perRange, `"w"`, `"middle"`, 1)))
			for _, record := range []string{`{"t":1,"v":2}`, `{"t":39,"v":0}`, `{"t":40,"v":0}`} {
				querytest.WantRows(t, name+" before "+record, m.rowsOf("q"))
				querytest.Append(t, b, 0, record)
				_ = b.Append("two", 0, []byte(record))
				b.Pass(5000)
			}
			querytest.WantRows(t, name, m.rowsOf("q"), `{"n":1,"v":2,"window_start":0,"window_end":40}`)
			m.stop()
		})
	}
}

// TestReaderOfACompletedQuery: it closes its windows and completes too.
func TestReaderOfACompletedQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"t":1,"v":2}`, `{"t":12,"v":3}`}), "one")
		m.create(named("w", `"source":{"topic":"in","event_time":"t","until":"end"}`))
		m.create(named("q", perRange))
		querytest.WantRows(t, "results", m.rowsOf("q"), `{"n":2,"v":5,"window_start":0,"window_end":40}`)
		if s := m.status("q"); s.State != stateCompleted {
			t.Errorf("the reader is %s", s.State)
		}
		m.stop()
	})
}

// TestReaderGetsTheTypes: decimals, bytes and floats are those of the writer, although its results are JSON.
func TestReaderGetsTheTypes(t *testing.T) {
	t.Parallel()
	const price = `{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}`
	const schema = `{"type":"record","name":"In","fields":[{"name":"price","type":` + price + `},{"name":"raw","type":"bytes"},` +
		`{"name":"f","type":"double"},{"name":"fees","type":{"type":"array","items":` + price + `}},` +
		`{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}]}`
	const reader = `"select":{"price":"price * 3","raw":"len(raw)","f":"f * 4000000000000000000","fees":"sum(fees)","at":"at"}`
	synctest.Test(t, func(t *testing.T) {
		m, _ := startWithSchemas(t, func(put func(string) int) []string {
			return []string{querytest.Avro(t, put(schema), schema, `{"price":0.10,"raw":"AAEC","f":3,"fees":[0.10,0.20],"at":5}`)}
		})
		m.create(named("direct", `"source":{"topic":"in"},`+reader))
		for i, selects := range []string{``, `,"select":{"price":"price","raw":"raw","f":"f","fees":"fees","at":"at"}`} {
			writer, name := fmt.Sprint("w", i), fmt.Sprint("q", i)
			m.create(named(writer, `"source":{"topic":"in"}`+selects))
			m.create(named(name, fmt.Sprintf(`"source":{"query":%q},`, writer)+reader))
			querytest.WantRows(t, name, m.rowsOf(name), m.rowsOf("direct")...)
			if got, want := m.typeOf(name), m.typeOf("direct"); got != want {
				t.Errorf("%s has the type %s, want %s", name, got, want)
			}
		}
		m.stop()
	})
}

// typeOf describes the type of the results of a query.
func (m *managed) typeOf(name string) string {
	m.t.Helper()
	q, err := m.catalogue.Find(name)
	if err != nil {
		m.t.Fatal(err)
	}
	row, err := m.catalogue.RowType(m.t.Context(), q)
	if err != nil {
		m.t.Fatal(err)
	}
	return string(bus.EncodeDoc(row.Stored()))
}

// TestReaderGetsTheTypesOfChanges: the reader gets the types from the change envelopes, even if there was no change yet
// when it started.
func TestReaderGetsTheTypesOfChanges(t *testing.T) {
	t.Parallel()
	const reader = `"select":{"total":"total * 0.1","due":"due * 2","day":"date(created)"}`
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		m := startManager(t, b, "one")
		m.create(named("w", changeTable+`,"select":{"total":"total","due":"due","created":"created"}`))
		m.create(named("q", fromW+","+reader))
		m.create(named("direct", changeTable+","+reader))
		for _, row := range orders {
			querytest.Append(t, b, 0, jsonChange(orderColumns, "c", "null", row))
		}
		querytest.WantRows(t, "rows", m.tableOf("q"), m.tableOf("direct")...)
		m.stop()
	})
}

// TestReadingSurvives interrupts the node at each transaction. Every row is counted once.
func TestReadingSurvives(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, outcome := range []fakebus.Outcome{fakebus.KillBefore, fakebus.KillAfter} {
		for n, reached := 0, true; reached; n++ {
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, []string{`{"t":1,"v":1}`, `{"t":12,"v":2}`})
				m := startManager(t, b, "one")
				m.create(named("w", timedIn+`,"window":{"tumbling":10},`+sumBy))
				reached = false
				b.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
					reached = reached || call == n
					if call > n {
						return fakebus.KillBefore
					}
					return map[bool]fakebus.Outcome{true: outcome}[call == n]
				})
				_, _, _, _ = m.Changes.Create(t.Context(), []byte(named("q", perRange)))
				for _, record := range []string{`{"t":31,"v":4}`, `{"t":45,"v":8}`, `{"t":85,"v":0}`} {
					querytest.Append(t, b, 0, record)
					time.Sleep(time.Second)
				}
				m.stop()
				b.Interfere(nil)
				m = startManager(t, b, "two")
				m.create(named("q", perRange))
				querytest.WantRows(t, fmt.Sprintf("after transaction %d, outcome %d", n, outcome), m.rowsOf("q"),
					`{"n":3,"v":7,"window_start":0,"window_end":40}`, `{"n":1,"v":8,"window_start":40,"window_end":80}`)
				m.stop()
			})
		}
	}
}

// TestReaderAndTrimmedResults: a new reader gets all rows of a table, and no result is trimmed before it has been read.
func TestReaderAndTrimmedResults(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		m := startManager(t, b, "one", withRetention(b, bus.Retention{}))
		const brief = `,"results":{"ttl":"5s"}`
		m.create(named("w", tableIn+`,"filter":"v != 7"`+brief))
		m.create(named("stream", `"source":{"topic":"in"}`+brief))
		record := func(i int) string { return fmt.Sprintf(`{"id":%d,"v":%d}`, i%(20-i/4), i%9) }
		feed(t, b, 1, 40, record)
		wantFirst(t, b, "$results/1", 20, 40)
		m.create(named("q", fromW))
		_, warnings, _, err := m.Changes.Create(t.Context(), []byte(named("rest", `"source":{"query":"stream"}`)))
		if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], `first results of query "stream" have been deleted`) {
			t.Errorf("the reader of a stream: %q, %v", warnings, err)
		}
		querytest.WantRows(t, "at the start", m.tableOf("q"), m.tableOf("w")...)
		before := len(m.rowsOf("rest"))
		for _, name := range []string{"q", "rest"} {
			_ = m.Changes.Pause(t.Context(), name)
		}
		feed(t, b, 40, 70, record)
		if s := m.status("q"); s.Partitions[0].Query != "w" || s.Partitions[0].Lag < 20 {
			t.Errorf("the paused reader has %+v", s.Partitions)
		}
		for _, name := range []string{"q", "rest"} {
			_ = m.Changes.Resume(t.Context(), name)
		}
		querytest.WantRows(t, "after a pause", m.tableOf("q"), m.tableOf("w")...)
		if n := len(m.rowsOf("rest")); n != before+30 {
			t.Errorf("the reader of the stream has %d rows, want %d", n, before+30)
		}
		wantFirst(t, b, "$results/1", 50, 70)
		wantFirst(t, b, "$results/2", 60, 70)
		m.stop()
	})
}

// TestReaderStopsATrim: a trim that was decided before a reader was created does not take its rows.
func TestReaderStopsATrim(t *testing.T) {
	t.Parallel()
	for _, writer := range []string{`"source":{"topic":"in"}`, tableIn} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"id":1}`})
			slow := &slowTrims{Bus: b, goOn: make(chan struct{})}
			m := startManager(t, b, "one", withRetention(b, bus.Retention{}), func(c *manage.ManagerConfig) { c.Docs = slow })
			m.create(named("w", writer+`,"results":{"ttl":"5s"}`))
			b.SetTime(60_000)
			settle()
			m.create(named("q", fromW))
			close(slow.goOn)
			settle()
			if slow.fenced == 0 {
				t.Errorf("%s: no trim was stopped", writer)
			}
			querytest.WantRows(t, writer, m.rowsOf("q"), `{"id":1}`)
			m.stop()
		})
	}
}

// slowTrims holds back the transactions that trim the results of the first query.
type slowTrims struct {
	*fakebus.Bus
	goOn   chan struct{}
	fenced int
}

func (b *slowTrims) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	if len(t.Trims) == 0 || t.Trims[0].Topic != "$results/1" {
		return b.Bus.Transact(ctx, t)
	}
	<-b.goOn
	result, err := b.Bus.Transact(ctx, t)
	if bus.IsFenced(err) {
		b.fenced++
	}
	return result, err
}

// TestReaderFollowsAMoveAndARestore: the writer moves to another shard, and then the node is restored from a backup.
func TestReaderFollowsAMoveAndARestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"v":1}`})
		m := startManager(t, b, "one")
		m.create(named("w", timedIn+`,"filter":"v > 0"`))
		m.create(named("z", perRange))
		m.move(b, func() {})
		querytest.Append(t, b, 0, `{"t":41,"v":2}`, `{"t":81,"v":0}`)
		want := []string{`{"n":1,"v":1,"window_start":0,"window_end":40}`, `{"n":1,"v":2,"window_start":40,"window_end":80}`}
		querytest.WantRows(t, "after the move", m.rowsOf("z"), want...)
		m.stop()
		b, err := b.Restored()
		if err != nil {
			t.Fatal(err)
		}
		m = startManager(t, b, "two")
		querytest.Append(t, b, 0, `{"t":82,"v":3}`, `{"t":121,"v":0}`)
		querytest.WantRows(t, "after the restore", m.rowsOf("z"), append(want, `{"n":1,"v":3,"window_start":80,"window_end":120}`)...)
		m.stop()
	})
}

// TestPreviewOfAReader: it reads the last results of the writer, and closes all windows.
func TestPreviewOfAReader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"id":1,"v":1}`, `{"t":12,"id":2,"v":2}`, `{"t":25,"id":1,"v":0}`})
		m := startManager(t, b, "one")
		m.create(named("w", timedIn+`,"window":{"tumbling":10},`+sumBy))
		m.create(named("table", tableIn+`,"filter":"v > 0"`))
		for spec, want := range map[string]string{
			perRange:                     `{"n":2,"v":3,"window_start":0,"window_end":40}`,
			`"source":{"query":"table"}`: `{"t":12,"id":2,"v":2}`,
		} {
			if rows, _ := m.previewText(spec); rows != want {
				t.Errorf("%s gives %s, want %s", spec, rows, want)
			}
		}
		m.stop()
	})
}

// TestResultsCarryTheWatermark: a reader that is far behind takes the watermark from the rows, so its windows close as
// it advances.
func TestResultsCarryTheWatermark(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":30}`}, []string{`{"t":20}`})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks = b.Sinks() })
		m.create(named("w", timedIn))
		m.create(named("q", fromW+`,"sink":{"topic":"out"}`))
		settle()
		querytest.Append(t, b, 0, `{"t":25}`)
		settle()
		frames, _ := b.Read("$results/1", 0, 2, 1, nil)
		records := frames.Records(2)
		r, _ := records.Next()
		if s, _ := output.StampOf(r.Key, r.Headers); s != (operators.Stamp{Time: 25, Watermark: 30, Reached: 20}) {
			t.Errorf("the stamp is %+v", s)
		}
		if rows := querytest.Records(t, b, "out", 0); len(rows) != 3 || rows[2] != `-={"t":25}` {
			t.Errorf("the sink of the reader has %q", rows)
		}
		m.stop()
	})
}

// TestResultsOfRelease03: rows without a stored event time become dead letters only if the reader needs that time, and
// the advised remedy works.
func TestResultsOfRelease03(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		m := startManager(t, b, "one")
		m.create(named("w", timedIn))
		m.stop()
		_ = b.Append("$results/1", 0, []byte(`{"t":1,"v":1}`))
		m = startManager(t, b, "two")
		m.create(named("plain", fromW))
		querytest.WantRows(t, "without windows", m.rowsOf("plain"), `{"t":1,"v":1}`)
		_, warnings, _, err := m.Changes.Create(t.Context(), []byte(named("q", perRange)))
		settle()
		if err != nil || !strings.Contains(fmt.Sprint(warnings), "POST /queries/w/restart") || m.status("q").Rows.DeadLettered != 1 {
			t.Errorf("with windows: %q, %+v, %v", warnings, m.status("q").Rows, err)
		}
		querytest.Append(t, b, 0, `{"t":1,"v":1}`, `{"t":40}`)
		_ = m.Changes.Restart(t.Context(), "w")
		if rows := m.rowsOf("q"); len(rows) == 0 || rows[len(rows)-1] != `{"n":1,"v":1,"window_start":0,"window_end":40}` {
			t.Errorf("after the restart: %q", rows)
		}
		m.stop()
	})
}

// TestIdleAdvanceOfAWriter: a writer's watermark advances with the clock for its readers, even if it has no waiting
// rows itself.
func TestIdleAdvanceOfAWriter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"v":1}`})
		m := startManager(t, b, "one")
		m.create(named("w", `"source":{"topic":"in","event_time":"t","idle_timeout":"1s","idle_advance":true}`))
		m.create(named("q", perRange))
		b.Pass(5000)
		querytest.WantRows(t, "results", m.rowsOf("q"), `{"n":1,"v":1,"window_start":0,"window_end":40}`)
		m.stop()
	})
}

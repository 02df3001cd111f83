package queries

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/manage"
	"leat/queries/node/localstore"
	"leat/queries/querytest/fakebus"
	"leat/queries/source"
	"leat/queries/source/store"
)

// sourceScene has a manager and the topic shop.t, which the test writes as a source would.
type sourceScene struct {
	*managed
	writer *store.Writer
}

func (s *sourceScene) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func newSourceScene(t *testing.T, key []string, columns ...store.Column) *sourceScene {
	b := fakebus.New()
	s := &sourceScene{managed: startManager(t, b, "one", func(c *manage.ManagerConfig) {
		c.Spaces = &fakebus.Spaces{}
		c.SourceProgress = func(name string) (source.Progress, error) { // the source is up to date
			cut, err := store.LoadCut(b, fakebus.DataShard, name)
			now := time.Now().UnixMilli()
			return source.Progress{
				State: source.Following, Shard: fakebus.DataShard, Cut: cut, StoredMs: now, OffsetMs: now - cut.ClockMs,
			}, err
		}
	})}
	t.Cleanup(func() { s.stop() })
	_, err := b.CreateOwned(t.Context(), "shop.t", fakebus.DataShard)
	s.check(err)
	s.writer, err = store.Open(t.Context(), store.Config{
		Source: "shop", Shard: fakebus.DataShard, Tables: []string{"shop.t"}, Topics: b, Docs: b,
		Folder: localstore.NewFolder(localstore.Config{MemoryBytes: 8 << 20}), Logger: slog.New(slog.DiscardHandler),
	})
	s.check(err)
	t.Cleanup(s.writer.Close)
	s.describe(key, columns...)
	return s
}

func (s *sourceScene) describe(key []string, columns ...store.Column) {
	s.writer.Tables()[0].Describe(store.Table{Name: "public.t", State: store.Following, Key: key, Columns: columns})
	s.commit()
}

// commit stores a transaction. A change is a key and a row, separated by the first "=".
func (s *sourceScene) commit(changes ...string) {
	for _, c := range changes {
		key, row, _ := strings.Cut(c, "=")
		s.writer.Tables()[0].Put(nil, []byte(key), []byte(row))
	}
	s.check(s.writer.Commit("position", 1000))
	s.check(s.writer.Flush())
}

func (s *sourceScene) wantTable(name string, want ...string) {
	s.t.Helper()
	if got := s.tableOf(name); !slices.Equal(got, want) {
		s.t.Errorf("%s has\n%s\nwant\n%s", name, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (s *sourceScene) wantWarnings(name string, parts ...string) {
	s.t.Helper()
	settle()
	status := s.status(name)
	if !slices.EqualFunc(status.Warnings, parts, strings.Contains) {
		s.t.Errorf("%s has the warnings %q, want %q", name, status.Warnings, parts)
	}
}

const followed = `"source":{"topic":"shop.t","table":true}`

var (
	idKey    = []string{"id"}
	idColumn = store.Column{Name: "id", Type: store.Int}
)

// TestTypesOfASource runs each query over the table, over a stage, and over another query.
func TestTypesOfASource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn, store.Column{Name: "total", Type: store.Decimal},
			store.Column{Name: "at", Type: store.Timestamp}, store.Column{Name: "day", Type: store.Date},
			store.Column{Name: "doc", Type: store.JSON}, store.Column{Name: "fees", Type: store.Decimal, Array: true},
			store.Column{Name: "grid", Type: store.Int, Array: true}, store.Column{Name: "raw", Type: store.Bytes},
			store.Column{Name: "note", Type: store.Text})
		s.commit(`9007199254740993={"id":9007199254740993,"total":0.1,"at":"2026-03-05T09:30:00.000001Z",`+
			`"day":"2026-03-05","doc":{"a":[1]},"fees":[0.1,0.20],"grid":[[1,2]],"raw":"AP8=","note":"2026-03-05"}`,
			`2={"id":2,"total":123456789012345678901234567890.20,"at":"infinity","day":null,"doc":null,"fees":null,`+
				`"grid":null,"raw":null,"note":"__debezium_unavailable_value"}`)
		s.create(named("w", followed))
		const first = `"filter":"id > 2",`
		for _, c := range []struct{ rest, want string }{
			{`"aggregate":{"s":"sum(total)","n":"sum(id)"}`, `{"s":123456789012345678901234567890.30,"n":9007199254740995}`},
			{first + `"select":{"x":"total * 3","f":"sum(fees)"}`, `{"x":0.3,"f":0.30}`},
			{first + `"select":{"a":"doc.a[0]","raw":"raw"}`, `{"a":1,"raw":"AP8="}`},
			{first + `"select":{"ms":"at - day","d":"date(at)","h":"hour(at)"}`, `{"ms":34200000,"d":"2026-03-05","h":9}`},
			{`"filter":"at > '2026-03-05 10:30+01:00' and at < 1772703000001","select":{"at":"at"}`,
				`{"at":"2026-03-05T09:30:00.000001Z"}`},
			{`"filter":"note != '2026-03-05T00:00' and day == '2026-03-05T00:00'","select":{"n":"note"}`, `{"n":"2026-03-05"}`},
			{`"aggregate":{"last":"max(at)"}`, `{"last":"infinity"}`},
		} {
			for _, from := range []string{followed, `"with":{"w":{` + followed + `}},` + fromW, fromW} {
				s.create(named("q", from+","+c.rest))
				s.wantTable("q", c.want)
				s.check(s.Changes.Delete(t.Context(), "q"))
			}
		}
		s.create(named("q", followed+`,"select":{"x":"grid[0][1] ?? note"}`))
		s.wantTable("q", `{"x":"__debezium_unavailable_value"}`, `{"x":2}`)
		for rest, want := range map[string]string{
			followed + `,"filter":"totl > 1"`:                   `table public.t has no column totl; did you mean "total"?`,
			followed + `,"filter":"zzz > 1"`:                    "it has id, total",
			followed + `,"filter":"note.x > 1"`:                 "has no fields",
			followed + `,"filter":"operation() == 'c'"`:         `header("op")`,
			`"source":{"topic":"shop.t","envelope":"debezium"}`: `leave "envelope" out`,
			`"source":{"topic":"shop.t","format":"avro"}`:       `leave "format" out`,
		} {
			if _, err := s.Changes.Validate(t.Context(), []byte(named("x", rest))); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %s", rest, err, want)
			}
		}
	})
}

// TestNaNInASource: NaN is passed through unchanged, and a row that computes with it becomes a dead letter.
func TestNaNInASource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn, store.Column{Name: "d", Type: store.Decimal},
			store.Column{Name: "f", Type: store.Float})
		s.commit(`1={"id":1,"d":"NaN","f":"-Infinity"}`, `2={"id":2,"d":1.5,"f":1}`)
		s.create(named("copy", followed+`,"select":{"d":"d","f":"f"}`))
		s.wantTable("copy", `{"d":"NaN","f":"-Infinity"}`, `{"d":1.5,"f":1}`)
		for name, rest := range map[string]string{
			"sum": `"aggregate":{"x":"sum(d)"}`, "max": `"aggregate":{"x":"max(f)"}`, "product": `"select":{"x":"d * 2"}`,
			"order": `"filter":"f < 5"`,
		} {
			s.create(named(name, followed+","+rest))
			if rows := s.tableOf(name); len(rows) != 1 || s.status(name).DeadBytes == 0 {
				t.Errorf("%s has the rows %s, and %d bytes of dead letters", name, rows, s.status(name).DeadBytes)
			}
		}
		s.commit(`1={"id":1,"d":1,"f":2}`)
		s.wantTable("sum", `{"x":2.5}`)
		s.wantTable("max", `{"x":2}`)
	})
}

// TestComparisonOfMismatchedSourceTypes: values are compared as in SQL, or the comparison is refused with advice that
// works.
func TestComparisonOfMismatchedSourceTypes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn, store.Column{Name: "at", Type: store.Timestamp},
			store.Column{Name: "day", Type: store.Date}, store.Column{Name: "code", Type: store.Text, Width: 3},
			store.Column{Name: "name", Type: store.Text})
		s.commit(`1={"id":1,"at":"2026-03-05T00:00:00.000000Z","day":"2026-03-05","code":"DE ","name":"DE"}`)
		on := func(left, right string) string {
			const side = `{"topic":"shop.t","table":true}`
			return `"join":{"on":[["` + left + `","` + right + `"]],"left":` + side + `,"right":` + side + `}`
		}
		where := func(filter string) string { return followed + `,"filter":"` + filter + `"` }
		for rest, problem := range map[string]string{
			on("day", "epoch_ms(at)"): "is a number", on("id", "at"): "epoch_ms(id) and epoch_ms(at)",
			on("name", "code"):    "",
			where("code == 'DE'"): "", where("code in ['USA', 'DE']"): "",
			where("name == code"): "", on("id", "id") + `,"filter":"'DE' == right.code"`: "",

			`"with":{"a":{` + followed + `,"select":{"c":"code"}}},"source":{"query":"a"},"filter":"c == 'DE'"`: "",

			on("at", "day"): "", on("day", "date_trunc('day', at)"): "", on("date(at)", "at"): "",
			on("epoch_ms(at)", "epoch_ms(day)"): "", on("epoch_ms(day)", "epoch_ms(date_trunc('day', at))"): "",
			on("epoch_ms(date(at))", "epoch_ms(at)"): "", on("date(at)", "day"): "", on("at", "at"): "",
			on("name", "rtrim(code)"): "", on("code", "code"): "", where("rtrim(code) == 'DE'"): "",
			where("code != 'USA' and at == day"): "",
		} {
			text := named("q", rest+`,"aggregate":{"n":"count()"}`)
			warnings, err := s.Changes.Validate(t.Context(), []byte(text))
			if (err == nil) != (problem == "") || !strings.Contains(fmt.Sprint(err), problem) || len(warnings) > 0 {
				t.Errorf("%s gives %q, %v; want %q", rest, warnings, err, problem)
			}
			if problem == "" {
				s.create(text)
				s.wantTable("q", `{"n":1}`)
				s.check(s.Changes.Delete(t.Context(), "q"))
			}
		}
	})
}

func TestKeysOfASource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, store.Column{Name: "id", Type: store.Text}, store.Column{Name: "mail", Type: store.Text})
		s.create(named("q", followed))
		s.create(named("mail", `"source":{"topic":"shop.t","table":{"key":"mail"}}`))
		s.commit(`""={"id":"","mail":"e"}`, `"\"[1]\""={"id":"\"[1]\"","mail":"q"}`, `a={"id":"a","mail":"a"}`,
			`"[1, 2]"={"id":"[1, 2]","mail":"x"}`, `"[1,2]"={"id":"[1,2]","mail":"y"}`)
		// The first deletion is that of a row whose records have been compacted away.
		s.commit(`"[1]"=`, `""=`, `"[1,2]"=`, `a={"id":"a","mail":"b"}`)
		for _, name := range []string{"q", "mail"} {
			s.wantTable(name, `{"id":"[1, 2]","mail":"x"}`, `{"id":"\"[1]\"","mail":"q"}`, `{"id":"a","mail":"b"}`)
			s.wantWarnings(name)
		}
		// A Postgres sink takes its primary key from the identity of the rows.
		q, err := s.catalogue.Find("q")
		s.check(err)
		if key := q.Parsed.Identity(); len(key) != 1 || key[0].Name != "id" {
			t.Errorf("the rows are told apart by %+v", key)
		}
	})
}

// TestStreamOverAChangedTable: a query that reads the records as a stream stops if it names a column that is gone.
func TestStreamOverAChangedTable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn, store.Column{Name: "old", Type: store.Text})
		s.commit(`1={"id":1,"old":"a"}`)
		const stream = `"source":{"topic":"shop.t"}`
		s.create(named("all", stream))
		s.create(named("old", stream+`,"select":{"old":"old"}`))
		s.create(named("log", stream+`,"select":{"id":"id"}`))

		s.describe([]string{"id", "n"}, idColumn, store.Column{Name: "n", Type: store.Int})
		s.stop()
		s.managed = startManager(t, s.bus, "two")
		s.check(s.send(s.Changes.Edit, named("log", stream+`,"select":{"n":"n"}`)))
		s.commit(`[1,7]={"id":1,"n":7}`, `1=`)
		s.wantWarnings("all")
		s.wantWarnings("log")
		s.wantWarnings("old", "no longer has the column old")
		if got := strings.Join(s.rowsOf("log"), ""); got != `{"id":1}{"n":7}` {
			t.Errorf("the stream has %s", got)
		}
		if got := s.typeOf("all"); !strings.Contains(got, `"name":"n"`) {
			t.Errorf("a sink gets the type %s", got)
		}
		s.check(s.send(s.Changes.Rebuild, named("old", stream+`,"select":{"n":"n"}`)))
		s.wantWarnings("old")
	})
}

// TestLostChanges: after its source has lost changes, a reader of the rows continues. A reader of the changes waits
// until it is replaced.
func TestLostChanges(t *testing.T) {
	t.Parallel()
	const changes = `{"name":"q","source":{"topic":"shop.t"},"select":{"id":"id"}}`
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, []string{"id"}, store.Column{Name: "id", Declared: "integer", Type: store.Int})
		s.create(changes)
		s.create(`{"name":"rows","source":{"topic":"shop.t","table":true},"select":{"id":"id"}}`)
		s.commit(`1={"id":1}`)
		s.wantResults(`{"id":1}`)
		table := s.writer.Tables()[0].Table()
		table.MissedMs = 1000
		s.writer.Tables()[0].Describe(table)
		s.commit(`3={"id":3}`)
		time.Sleep(time.Minute)
		s.wantTable("rows", `{"id":1}`, `{"id":3}`)
		s.wantResults(`{"id":1}`)
		if stale := s.status("q").Stale; stale == nil || !strings.Contains(fmt.Sprint(*stale), "has lost changes") {
			t.Errorf("the query is stale: %+v", stale)
		}
		s.replace(t.Context(), changes)
		s.commit(`4={"id":4}`)
		if rows := s.rowsOf("q"); !slices.Contains(rows, `{"id":4}`) {
			t.Errorf("the replacement has the rows %q", rows)
		}
	})
}

package queries

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/internal/loss"
	"leat/internal/testenv"
	"leat/queries/manage"
	"leat/queries/source/store"
)

// tableState is the table shop.t at some time.
type tableState struct {
	key      string // the names of its columns, separated by spaces
	columns  string // like "id:int v:decimal(6,2)"
	newNames map[string]string
	rows     []string // as for sourceScene.commit
}

func (t tableState) described(state store.State) store.Table {
	d := store.Table{Name: "public.t", State: state, Key: strings.Fields(t.key), NewNames: t.newNames}
	for _, c := range strings.Fields(t.columns) {
		name, of, _ := strings.Cut(c, ":")
		of, digits, _ := strings.Cut(of, "(")
		column := store.Column{Name: name, Type: store.Type(of)}
		_, _ = fmt.Sscanf(digits, "%d,%d", &column.Precision, &column.Scale) // most types have none
		d.Columns = append(d.Columns, column)
	}
	return d
}

// copyTable stores what a source does after a migration: all rows, and then the deletions of the other keys.
func (s *sourceScene) copyTable(before, after tableState) {
	w := s.writer.Tables()[0]
	w.Describe(after.described(store.Copying))
	s.commit(after.rows...)
	synctest.Wait()
	var gone []string
	for _, row := range before.rows {
		key, _, _ := strings.Cut(row, "=")
		if !slices.ContainsFunc(after.rows, func(r string) bool { return strings.HasPrefix(r, key+"=") }) {
			gone = append(gone, key+"=")
		}
	}
	w.Describe(after.described(store.Following))
	s.commit(gone...)
}

func sceneOf(t *testing.T, first tableState) *sourceScene {
	d := first.described(store.Following)
	s := newSourceScene(t, d.Key, d.Columns...)
	s.commit(first.rows...)
	return s
}

// These are states of a table of orders. In each one after the first, the order 1 has another amount.
var (
	ordersAtFirst = tableState{"id", "id:int shop:int v:int status:text", nil, []string{
		`1={"id":1,"shop":1,"v":10,"status":"paid"}`, `2={"id":2,"shop":1,"v":20,"status":"open"}`}}
	ordersRestored = tableState{"id", ordersAtFirst.columns, nil, []string{`1={"id":1,"shop":1,"v":12,"status":"paid"}`}}
	ordersRenamed  = tableState{"id", "id:int shop:int v:int state:text", map[string]string{"status": "state"}, []string{
		`1={"id":1,"shop":1,"v":11,"state":"paid"}`, `2={"id":2,"shop":1,"v":20,"state":"open"}`}}
	ordersDropped = tableState{"id", "id:int shop:int v:int", nil, []string{`1={"id":1,"shop":1,"v":11}`}}
	ordersByShop  = tableState{"shop id", ordersAtFirst.columns, nil, []string{
		`[1,1]={"id":1,"shop":1,"v":11,"status":"paid"}`, `[2,1]={"id":1,"shop":2,"v":100,"status":"paid"}`}}
	ordersInDecimals = tableState{"id", "id:int shop:int v:decimal status:text", nil, []string{
		`1={"id":1,"shop":1,"v":0.1,"status":"paid"}`, `2={"id":2,"shop":1,"v":0.2,"status":"paid"}`}}
	ordersWithoutKey = tableState{"", ordersAtFirst.columns, nil, []string{
		`a-0={"id":1,"shop":1,"v":11,"status":"paid"}`, `a-1={"id":1,"shop":1,"v":11,"status":"paid"}`}}
	ordersInTexts = tableState{"id", "id:int shop:int v:text status:text", nil, []string{
		`1={"id":1,"shop":1,"v":"11","status":"paid"}`}}
)

const (
	paidSum  = `"filter":"status == 'paid'","aggregate":{"s":"sum(v)"}`
	editIt   = "PUT /queries/q?state=replace"
	renaming = "column status of table public.t has been renamed to state"
)

// TestQueriesFollowAMigrationOrStop: however a query reads a table, it either gets the new result, or keeps the last
// one and says why. It has the right result once the change is undone.
func TestQueriesFollowAMigrationOrStop(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const side = `{"topic":"shop.t","table":true}`
	ways := map[string]string{
		"directly": followed + "," + paidSum, "paused": followed + "," + paidSum, "reader": fromW + "," + paidSum,
		"stage": `"with":{"w":{` + followed + `}},` + fromW + "," + paidSum, "stop": followed + "," + paidSum + `,"on_error":"stop"`,
		"join": `"join":{"on":[["id","id"],["shop","shop"]],"left":` + side + `,"right":` + side + `},` +
			`"filter":"right.status == 'paid'","aggregate":{"s":"sum(left.v)"}`,
	}
	for name, c := range map[string]struct {
		after        tableState
		want, reason string
	}{
		"renamed": {ordersRenamed, `{"s":10}`, renaming}, "dropped": {ordersDropped, `{"s":10}`, "status"},
		"key": {ordersByShop, `{"s":111}`, ""}, "wider": {ordersInDecimals, `{"s":0.3}`, ""},
		"text":   {ordersInTexts, `{"s":10}`, "column v of table public.t has changed from int to"},
		"no key": {ordersWithoutKey, `{"s":22}`, ""},
	} {
		for way, members := range ways {
			c := c
			if name == "no key" && way == "join" {
				c.want = `{"s":44}` // each of the two equal rows has two partners
			}
			t.Run(name+"/"+way, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := sceneOf(t, ordersAtFirst)
					if way == "reader" {
						s.create(named("w", followed))
					}
					s.create(named("q", members))
					s.wantTable("q", `{"s":10}`)
					if way == "paused" {
						s.must(s.Changes.Pause)
					}
					s.copyTable(ordersAtFirst, c.after)
					s.must(s.Changes.Resume)
					s.wantTable("q", c.want)
					diagnostics := strings.Join(s.status("q").Warnings, "\n")
					advice := "state=replace"
					if way == "reader" && name != "text" { // its writer has been rebuilt, so it has no point of handover
						advice = rebuildQ
					}
					if !strings.Contains(diagnostics, c.reason) || strings.Contains(diagnostics, advice) != (c.reason != "") {
						t.Errorf("the status says %q, want %q", diagnostics, c.reason)
					}
					if stale := s.status("q").Stale; (stale != nil) != (c.reason != "") || stale != nil &&
						(stale.Reason != "table_changed" || !strings.Contains(stale.Message+stale.Advice, c.reason) ||
							!strings.Contains(stale.Advice, advice)) {
						t.Errorf("the result has the age %+v, want the cause %q", stale, c.reason)
					}
					s.copyTable(c.after, ordersRestored)
					s.wantTable("q", `{"s":12}`)
					s.wantWarnings("q")
					for _, row := range s.rowsOf("q") {
						if !slices.Contains([]string{`{"s":10}`, c.want, `{"s":12}`}, row) {
							t.Errorf("the results have %s", row)
						}
					}
				})
			})
		}
	}
}

// TestAdviceAfterAChange: the query does not follow a change if that may do harm, and the advice works.
func TestAdviceAfterAChange(t *testing.T) {
	t.Parallel()
	const byID, total = `"source":{"topic":"shop.t","table":{"key":"id"}},`, `"aggregate":{"s":"sum(v)"}`
	for _, c := range []struct {
		after                         tableState
		members, reason, edited, want string
	}{
		{ordersRenamed, followed + "," + paidSum, renaming, followed + "," + strings.Replace(paidSum, "status", "state", 1), `{"s":11}`},
		{ordersByShop, byID + total, `may now have the same "key" (id)`, followed + "," + total, `{"s":111}`},
		{ordersWithoutKey, byID + total, `may now have the same "key" (id)`, followed + "," + total, `{"s":22}`},
		{ordersWithoutKey, followed + `,"select":{"id":"id"},"sink":{"topic":"out","key":"id"}`, "key()",
			followed + `,"filter":"key() == 'a-1'","select":{"k":"key()"},"sink":{"topic":"out","key":"k"}`, `{"k":"a-1"}`},
		{ordersInTexts, followed + `,"filter":"v == 10",` + total, "its spec has a problem", followed + `,"aggregate":{"s":"sum(int(v))"}`, `{"s":11}`},
		{ordersByShop, followed + "," + total + `,"sink":{"topic":"out"}`, "all rows a second time", "", `{"s":111}`},
		{ordersByShop, followed + `,"select":{"id":"id"},"sink":{"topic":"out","key":"id"}`, "the key has to have shop too",
			followed + `,"filter":"v > 50","select":{"id":"id","shop":"shop"},"sink":{"topic":"out","key":"[shop, id]"}`, `{"id":1,"shop":2}`},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := sceneOf(t, ordersAtFirst)
			s.stop()
			s.managed = startManager(t, s.bus, "two", func(c *manage.ManagerConfig) { c.Sinks = s.bus.Sinks() })
			s.create(named("q", c.members))
			before := s.tableOf("q")
			s.copyTable(ordersAtFirst, c.after)
			s.wantTable("q", before...)
			if w := s.status("q").Waiting; len(w) != 1 || !strings.Contains(w[0].Advice, editIt) ||
				!strings.Contains(w[0].Message+w[0].Advice, c.reason) {
				t.Errorf("%s waits for %q, want %q", c.members, w, c.reason)
			}
			if c.edited == "" {
				c.edited = c.members
			}
			_, _, _, err := s.Changes.Replace(t.Context(), []byte(named("q", c.edited)))
			s.check(err)
			settle()
			s.wantTable("q", c.want)
			s.wantWarnings("q")
		})
	}
}

// TestWholeRowsFollow: a query that only passes a column on follows every change of it, without a rebuild unless the
// key changes. So does its reader.
func TestWholeRowsFollow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := sceneOf(t, ordersAtFirst)
		s.create(named("w", followed))
		s.create(named("q", fromW))
		now := ordersAtFirst
		for _, next := range []tableState{ordersRenamed, ordersDropped, ordersRestored, ordersInDecimals, ordersByShop,
			ordersWithoutKey, ordersAtFirst} {
			s.copyTable(now, next)
			now = next
			var rows []string
			for _, row := range now.rows {
				rows = append(rows, row[strings.IndexByte(row, '=')+1:])
			}
			for _, name := range []string{"w", "q"} {
				s.wantTable(name, rows...)
				s.wantWarnings(name)
				if rebuilt := s.status(name).ResultsFrom > 0; rebuilt && len(now.rows) == 1 {
					t.Errorf("%s has been rebuilt for the columns %s", name, now.columns)
				}
				if has := strings.Contains(s.typeOf(name), `"state"`); has != (now.newNames != nil) {
					t.Errorf("the sink of %s gets the type %s for the columns %s", name, s.typeOf(name), now.columns)
				}
			}
		}
	})
}

// TestMoreDigits: a numeric column with more digits only affects a query whose sink stores too few of them.
func TestMoreDigits(t *testing.T) {
	t.Parallel()
	const (
		pick    = `,"select":{"id":"id","v":"v"}`
		total   = `,"aggregate":{"s":"sum(v)"}`
		parquet = `,"sink":{"files":"lake"}`
		avro    = `,"sink":{"topic":"out","format":"avro"}`
	)
	for _, c := range []struct {
		members, digits string
		holds           bool
	}{
		{followed + pick + `,"sink":{"topic":"out"}`, "(8,2)", false},
		{followed + pick + `,"sink":{"topic":"out"}`, "", false},
		{followed + `,"sink":{"files":"lake","format":"csv"}`, "(8,2)", false},
		{`"source":{"topic":"shop.t"}` + pick, "(8,2)", false},
		{fromW + pick, "(8,2)", false},
		{followed + total + parquet, "(8,2)", false},
		{followed + `,"filter":"v > 0","select":{"id":"id"}` + avro, "(9,3)", false},
		{followed + total + parquet, "(9,3)", true},
		{followed + parquet, "(8,2)", true},
		{followed + pick + parquet, "", true},
		{followed + pick + avro, "(8,2)", true},
		{fromW + total + parquet, "(8,2)", false},
		{fromW + total + parquet, "(9,3)", true},
		{fromW + pick + avro, "(9,3)", true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := sceneOf(t, tableState{"id", "id:int v:decimal(6,2)", nil, []string{`1={"id":1,"v":1.50}`}})
			s.stop()
			s.managed = newLake(t).start(t, s.bus, func(c *manage.ManagerConfig) {
				c.Sinks, c.Formats = s.bus.Sinks(), formats.New(formatstest.New())
			})
			s.create(named("w", followed))
			s.create(named("q", c.members))
			before := len(s.rowsOf("q"))
			s.describe(idKey, tableState{columns: "id:int v:decimal" + c.digits}.described(store.Following).Columns...)
			s.commit(`2={"id":2,"v":123456.78}`)
			held, status := len(s.rowsOf("q")) == before, s.status("q")
			diagnostics := strings.Join(append(status.Warnings, s.status("w").Warnings...), "\n")
			if held != c.holds || strings.Contains(diagnostics, "from decimal(6,2) to decimal"+c.digits) != c.holds ||
				strings.Contains(diagnostics, "state=replace") != c.holds || status.ResultsFrom > 0 {
				t.Errorf("%s has the results %s after decimal%s, and the status %+v", c.members, s.rowsOf("q"), c.digits, status)
			}
			if strings.Contains(s.typeOf("q"), `"precision":6`) {
				t.Errorf("%s: a new sink would get the type %s", c.members, s.typeOf("q"))
			}
			if c.holds && strings.HasSuffix(c.members, avro) {
				stopped, call := named("q", c.members), s.Changes.Replace
				if strings.HasPrefix(c.members, fromW) { // a reader cannot be handed over after a migration
					stopped, call = named("w", followed), s.rebuildAnyway
					s.wantNoReplace(stopped, "rows_lost", "a second time")
				}
				s.check(s.send(call, stopped))
				s.wantTable("q", `{"id":1,"v":1.50}`, `{"id":2,"v":123456.78}`)
			}
			if err := s.Changes.Delete(loss.WithConsent(t.Context(), true), "q"); err != nil { // its sink may wait for more digits
				t.Fatal(err)
			}
			s.commit(`1=`)
			s.wantTable("w", `{"id":2,"v":123456.78}`)
		})
	}
}

// TestMoreDigitsInAStream: a query without cuts also stops before its sink would round a value.
func TestMoreDigitsInAStream(t *testing.T) {
	t.Parallel()
	for _, members := range []string{"", `,"select":{"v":"v"}`} {
		synctest.Test(t, func(t *testing.T) {
			s := sceneOf(t, tableState{"id", "id:int v:decimal(6,2)", nil, []string{`1={"id":1,"v":1.50}`}})
			s.stop()
			s.managed = newLake(t).start(t, s.bus, func(c *manage.ManagerConfig) {
				c.Sinks, c.Formats = s.bus.Sinks(), formats.New(formatstest.New())
			})
			s.create(named("q", `"source":{"topic":"shop.t"},"sink":{"topic":"out","format":"avro"}`+members))
			s.describe(idKey, tableState{columns: "id:int v:decimal(9,3)"}.described(store.Following).Columns...)
			s.commit(`2={"id":2,"v":1.234}`)
			rows := s.rowsOf("q")
			diagnostics := strings.Join(s.status("q").Warnings, "\n")
			if len(rows) != 1 || !strings.Contains(diagnostics, "to decimal(9,3)") || !strings.Contains(diagnostics, editIt) {
				t.Errorf("with %q, the results are %s, and the status says %q", members, rows, diagnostics)
			}
		})
	}
}

// TestHistoriesOfKeys: a topic has records for every primary key that its table has had. A query has the current rows
// and no dead letters, whether it was running, was paused or is new.
func TestHistoriesOfKeys(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	randomState := func() (state tableState, rows []string) {
		quote, of := "", "int"
		if r.IntN(3) == 0 {
			quote, of = `"`, "text"
		}
		state = tableState{key: []string{"a", "b", "a b", "c"}[r.IntN(4)], columns: "a:" + of + " b:int"}
		byKey := map[string]string{}
		for range 4 {
			a, b := r.IntN(4), r.IntN(4)
			row := fmt.Sprintf(`{"a":%s%d%[1]s,"b":%[3]d}`, quote, a, b)
			key := map[string]string{"a": fmt.Sprint(a), "a b": fmt.Sprintf("[%s%d%[1]s,%[3]d]", quote, a, b)}[state.key]
			if key == "" {
				key = fmt.Sprint(b)
			}
			byKey[key] = row
			if state.key == "c" {
				byKey[key] = strings.Replace(row, `"b"`, `"c"`, 1)
			}
		}
		if state.key == "c" {
			state.columns = "a:" + of + " c:int"
		}
		for _, key := range slices.Sorted(maps.Keys(byKey)) {
			state.rows = append(state.rows, key+"="+byKey[key])
		}
		return state, slices.Sorted(maps.Values(byKey))
	}
	synctest.Test(t, func(t *testing.T) {
		now, _ := randomState()
		s := sceneOf(t, now)
		s.create(named("q", followed+`,"on_error":"stop"`))
		for range 40 {
			if r.IntN(2) == 0 {
				s.must(s.Changes.Pause)
			}
			var rows []string
			for range 1 + r.IntN(3) {
				before := now
				now, rows = randomState()
				s.copyTable(before, now)
			}
			s.must(s.Changes.Resume)
			s.wantTable("q", rows...)
			if t.Failed() {
				t.Fatalf("with %+v, and the status %+v", now, s.status("q"))
			}
		}
	})
}

// TestColumnCalledWithdrawn: each query whose rows have the column gets a warning, and its advice works.
func TestColumnCalledWithdrawn(t *testing.T) {
	t.Parallel()
	const side = `{"topic":"shop.t","table":true}`
	const pairs = `"on":[["id","id"]],"left":` + side + `,"right":` + side + `}`
	first := tableState{"id", "id:int", nil, []string{`1={"id":1}`}}
	added := tableState{"id", "id:int withdrawn:bool", nil, []string{`1={"id":1,"withdrawn":true}`}}
	for _, members := range []string{followed, fromW, `"with":{"w":{` + followed + `}},` + fromW, `"join":{"type":"semi",` + pairs} {
		synctest.Test(t, func(t *testing.T) {
			s := sceneOf(t, first)
			s.create(named("w", followed))
			s.create(named("q", members))
			s.create(named("pairs", `"join":{`+pairs))
			s.wantWarnings("q")
			s.copyTable(first, added)
			s.wantWarnings("pairs") // the column is inside of "left" and "right"
			s.wantWarnings("q", "also marks deleted rows")
			warnings, err := s.Changes.Validate(t.Context(), []byte(named("new", members)))
			s.check(err)
			if len(warnings) != 1 {
				t.Fatalf("%s gets the warnings %q", members, warnings)
			}
			advice := regexp.MustCompile(`"select": (\{.*\})`).FindStringSubmatch(warnings[0])
			s.check(s.send(s.Changes.Rebuild, named("q", members+`,"select":`+advice[1])))
			s.wantTable("q", `{"id":1,"is_withdrawn":true}`)
			s.wantWarnings("q")
			s.commit(`1=`)
			if rows := s.rowsOf("q"); rows[len(rows)-1] != `{"id":1,"is_withdrawn":null,"withdrawn":true}` {
				t.Errorf("%s has the results %s", members, rows)
			}
		})
	}
}

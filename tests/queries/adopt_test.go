package queries

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
	"leat/queries/source/store"
)

// itemScene has the table shop.t with the columns id and v, and the stream sales, whose rows name an id.
type itemScene struct {
	*sourceScene
	table store.Table
}

func newItemScene(t *testing.T, v store.Column, values ...string) *itemScene {
	v.Name = "v"
	id := store.Column{Name: "id", Type: store.Int, Declared: "integer"}
	s := &itemScene{sourceScene: newSourceScene(t, idKey, id, v)}
	s.table = s.writer.Tables()[0].Table()
	s.wait()
	s.put(values...)
	s.fill("sales")
	s.declareView("plain", "SELECT id, v FROM shop.t")
	return s
}

// put sets column v of the items 1, 2 and so on to the given values.
func (s *itemScene) put(values ...string) {
	for i, v := range values {
		row := fmt.Appendf(nil, `{"id":%d,%q:%s}`, i+1, s.table.Columns[1].Name, v)
		s.writer.Tables()[0].Put(nil, fmt.Append(nil, i+1), row)
	}
	s.check(s.writer.Commit("position", time.Now().UnixMilli()))
	s.check(s.writer.Flush())
}

// migrate stores a new definition of the table, and copies its rows.
func (s *itemScene) migrate(change func(*store.Table), values ...string) {
	s.table = s.writer.Tables()[0].Table()
	s.table.Columns, s.table.State, s.table.Copied = slices.Clone(s.table.Columns), store.Copying, int64(len(values))
	change(&s.table)
	s.writer.Tables()[0].Describe(s.table)
	s.put(values...)
	settle()
	s.table.State = store.Following
	s.writer.Tables()[0].Describe(s.table)
	s.put()
}

// sell sells some items, and then moves the watermarks of both topics past these sales.
func (s *itemScene) sell(items ...int) {
	sell := func(item int) {
		s.produce("sales", fmt.Sprintf(`{"item":%d,"at":%q}`, item, time.Now().UTC().Format(time.RFC3339Nano)))
	}
	s.wait()
	for _, item := range items {
		sell(item)
	}
	s.wait()
	sell(0)
	s.writer.Tables()[0].Put(nil, []byte("9"), fmt.Appendf(nil, `{"id":9,%q:null}`, s.table.Columns[1].Name))
	s.writer.Tables()[0].Put(nil, []byte("9"), nil)
	s.put()
	s.wait()
}

// wait gives the next records a later append time.
func (s *itemScene) wait() {
	settle()
	s.bus.SetTime(time.Now().UnixMilli())
}

const salesTable = `"tables":{"sales":{"columns":{"item":"integer","at":"timestamptz"},"event_time":"at"}}`

// createVariant creates the query q, and its upstream query w if there is one. Each is given as SQL or as the fields of
// a spec, separated by " | ".
func (s *itemScene) createVariant(way, suffix string) {
	s.t.Helper()
	parts := strings.Split(way, " | ")
	for i, text := range parts {
		name := []string{"w", "q"}[2-len(parts)+i] + suffix
		s.create(specOfWay(name, strings.NewReplacer("FROM w", "FROM w"+suffix, `"query":"w"`, `"query":"w`+suffix+`"`).Replace(text)))
	}
}

func specOfWay(name, text string) string {
	switch {
	case strings.HasPrefix(text, `"`):
		return named(name, text)
	case strings.Contains(text, "sales"):
		return sqlSpec(name, text, salesTable)
	}
	return sqlSpec(name, text)
}

// result returns the sorted rows of a table or a stream. Numbers are normalized, so that equal ones have the same text.
func (s *itemScene) result(name string) string {
	s.t.Helper()
	q, err := s.catalogue.Find(name)
	s.check(err)
	read := s.rowsOf
	if q.Parsed.Rows.IsTable() {
		read = s.tableOf
	}
	rows := read(name)
	for i, text := range rows {
		var row any
		s.check(json.Unmarshal([]byte(text), &row))
		canonical, _ := json.Marshal(row)
		rows[i] = string(canonical)
	}
	slices.Sort(rows)
	return strings.Join(rows, " ")
}

// wantCurrent checks that a query is healthy, and has the same rows as a new query with its spec.
func (s *itemScene) wantCurrent(way, part string) {
	s.t.Helper()
	s.createVariant(way, "2")
	if got, want := s.result("q"), s.result("q2"); got != want || !strings.Contains(got, part) {
		s.t.Errorf("the query has\n%s\nwant\n%s\nwith %s", got, want, part)
	}
	if status := s.status("q"); status.Stale != nil || status.Error != "" || status.Rows.DeadLettered > 0 {
		s.t.Errorf("the result is stale with %+v, the error is %q, and the rows are %+v", status.Stale, status.Error, status.Rows)
	}
}

// wantStopped checks that a query has stopped with its old rows, and that its status says why.
func (s *itemScene) wantStopped(rows, reason string) {
	s.t.Helper()
	if got := s.result("q"); got != rows {
		s.t.Errorf("the query has\n%s\nwant\n%s", got, rows)
	}
	rebuilds := regexp.MustCompile(`PUT /queries/\w+\?state=replace|CREATE OR REPLACE MATERIALIZED VIEW \w`)
	if stale := s.status("q").Stale; stale == nil || stale.Reason != "table_changed" ||
		!strings.Contains(stale.Message+stale.Advice, reason) || !rebuilds.MatchString(stale.Advice) {
		s.t.Errorf("the result has the age %+v, want the cause %q", stale, reason)
	}
}

const (
	asOf     = "sales JOIN as_of(shop.t, sales.at) i ON i.id = item"
	withSale = "sales JOIN shop.t ON id = item"
	ttlJoin  = `"join":{"on":[["item","id"]],"left":{"topic":"sales","event_time":"at"},
		"right":{"topic":"shop.t","table":{"ttl":"36500d"}}},"select":{"v":"right.v"}`
)

// streamVariants are queries that read column v from the table's change stream.
var streamVariants = map[string]string{
	"as_of":             "SELECT item, v FROM " + asOf,
	"as_of in groups":   "SELECT v, count(*) AS n FROM " + asOf + " GROUP BY v",
	"as_of with reader": "SELECT item, v FROM " + asOf + " | SELECT v, count(*) AS n FROM w GROUP BY v",
	"join with ttl":     ttlJoin,
	"stream":            `"source":{"topic":"shop.t"},"select":{"v":"v"}`,
	"windows": `"source":{"topic":"shop.t","table":false},"filter":"id < 9","window":{"tumbling":"1s"},"emit":"changes",` +
		`"group_by":["v"],"aggregate":{"n":"count()"}`,
	"interval join": `"join":{"on":[["item","id"]],"window":{"before":"1d"},"left":{"topic":"sales","event_time":"at"},` +
		`"right":{"topic":"shop.t","table":false}},"select":{"v":"right.v"}`,
	"stream in SQL": `"tables":{"shop.t":{"table":false}},"sql":"SELECT v FROM shop.t"`,
}

// tableVariants are queries that read column v at cuts. Those that also read sales cannot be rebuilt.
var tableVariants = map[string]string{
	"table":           "SELECT * FROM shop.t",
	"join":            "SELECT item, v FROM " + withSale,
	"groups":          "SELECT v, count(*) AS n FROM " + withSale + " GROUP BY v",
	"extremes":        "SELECT item, max(v) AS v, min(v) AS least FROM " + withSale + " GROUP BY item",
	"subquery":        "SELECT item, (SELECT v FROM shop.t WHERE id = item) AS v FROM sales",
	"exists":          "SELECT v FROM shop.t WHERE EXISTS (SELECT FROM sales WHERE item = id)",
	"plain view":      "SELECT v FROM sales JOIN plain ON id = item",
	"union":           "SELECT v FROM shop.t UNION SELECT v FROM " + withSale,
	"window function": "SELECT v, rank() OVER (ORDER BY v) AS n FROM " + withSale,
	"first rows":      "SELECT v FROM " + withSale + " ORDER BY item DESC LIMIT 5",
	"joined windows":  "SELECT v, n FROM shop.t JOIN (SELECT item, count(*) AS n FROM tumble(sales, at, '1 s') GROUP BY item, window_start) x ON id = item",
	"reader":          "SELECT * FROM shop.t | SELECT v, count(*) AS n FROM w JOIN sales ON id = item GROUP BY v",
	"reader of spec":  followed + " | SELECT v FROM w JOIN sales ON id = item",
	"spec as reader":  "SELECT item, v FROM " + withSale + " | " + perValue,
	"stage as reader": followed + ` | "with":{"s":{"source":{"query":"w"}}},` +
		`"sql":"SELECT v FROM s JOIN sales ON id = item",` + salesTable,
	"stage": `"with":{"s":{` + followed + `}},"sql":"SELECT v FROM s JOIN sales ON id = item",` + salesTable,
}

func eachWay(t *testing.T, name string, test func(t *testing.T, way string), ways ...map[string]string) {
	for _, some := range ways {
		for label, way := range some {
			t.Run(name+"/"+label, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, way) })
			})
		}
	}
}

// TestWiderTypes: every kind of query keeps running when a column gets a wider type, and does not truncate the new
// values.
func TestWiderTypes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	text := func(declared string) store.Column { return store.Column{Type: store.Text, Declared: declared} }
	integer := func(declared string) store.Column { return store.Column{Type: store.Int, Declared: declared} }
	numeric := func(precision, scale int) store.Column {
		declared := fmt.Sprintf("numeric(%d,%d)", precision, scale)
		return store.Column{Type: store.Decimal, Declared: declared, Precision: precision, Scale: scale}
	}
	timestamp := func(digits string) store.Column {
		return store.Column{Type: store.Timestamp, Declared: "timestamp" + digits + " with time zone"}
	}
	array := func(c store.Column) store.Column {
		c.Array, c.Declared = true, c.Declared+"[]"
		return c
	}
	domain := func(c store.Column) store.Column {
		c.Declared = "amount"
		return c
	}
	sums := map[string]string{
		"sums":          "SELECT item, sum(v) AS v, avg(v) AS mean FROM " + withSale + " GROUP BY item HAVING sum(v) > 0",
		"sums of as_of": "SELECT item, sum(v) AS v FROM " + asOf + " GROUP BY item",
		"sums of sums":  "SELECT item, sum(v) AS v FROM " + withSale + " GROUP BY item | SELECT item, v FROM w ORDER BY v LIMIT 5",
		"running sums":  "SELECT sum(v) OVER (ORDER BY item DESC) AS v FROM " + withSale,
		"join key":      "SELECT b.v FROM " + withSale + " JOIN shop.t b ON b.v = t.v",
		"filter":        "SELECT v + 0 AS v FROM " + withSale + " WHERE v > 0 AND v <> item - 100",
	}
	const instant = `"2026-03-05T09:30:00.123000Z"`
	for name, c := range map[string]struct {
		from, to         store.Column
		old, again, wide string // again is the old value in the new type
	}{
		"varchar":   {text("character varying(3)"), text("character varying(50)"), `"tea"`, `"tea"`, `"green tea"`},
		"text":      {text("character varying(3)"), text("text"), `"tea"`, `"tea"`, `"green tea"`},
		"bigint":    {integer("integer"), integer("bigint"), "7", "7", "6000000000"},
		"integer":   {integer("smallint"), integer("integer"), "7", "7", "70000"},
		"precision": {numeric(4, 2), numeric(9, 2), "1.50", "1.50", "1234567.25"},
		"scale":     {numeric(8, 2), numeric(10, 4), "1.50", "1.5000", "1.2345"},
		"domain":    {domain(numeric(8, 2)), domain(numeric(10, 4)), "1.50", "1.5000", "1.2345"},
		"timestamp": {timestamp("(3)"), timestamp(""), instant, instant, `"2026-03-05T09:30:00.123456Z"`},
		"texts":     {array(text("character varying(3)")), array(text("text")), `["tea"]`, `["tea"]`, `["green tea"]`},
		"integers":  {array(integer("integer")), array(integer("bigint")), "[7]", "[7]", "[6000000000]"},
		"numerics":  {array(numeric(8, 2)), array(numeric(10, 4)), "[1.50]", "[1.5000]", "[1.2345]"},
	} {
		ways := []map[string]string{streamVariants, maps.Clone(tableVariants)}
		if name == "numerics" { // see TestMigrationWithIncompatibleState
			delete(ways[1], "extremes")
		}
		if !c.from.Array && (c.from.Type == store.Int || c.from.Type == store.Decimal) {
			ways = append(ways, sums)
		}
		eachWay(t, name, func(t *testing.T, way string) {
			s := newItemScene(t, c.from, c.old, c.old)
			s.createVariant(way, "")
			s.sell(1, 2)
			s.migrate(func(d *store.Table) { d.Columns[1], d.Columns[1].Name = c.to, "v" }, c.again, c.again)
			s.put(c.again, c.again, c.wide)
			s.sell(1, 3)
			s.put("null") // retracts a row from before the change
			s.wantCurrent(way, c.wide)
		}, ways...)
	}
}

// TestMoreDecimalPlaces: the rows of a group are retracted one by one, with more decimal places than they were added
// with.
func TestMoreDecimalPlaces(t *testing.T) {
	t.Parallel()
	finer := store.Column{Name: "v", Type: store.Decimal, Declared: "numeric(10,4)", Precision: 10, Scale: 4}
	perItem := func(list string) string { return "SELECT item, " + list + " FROM " + withSale + " GROUP BY item" }
	ways := map[string]string{
		"sums":         perItem("sum(v) AS v, avg(v) AS mean"),
		"products":     perItem("sum(v * 1) AS v, sum(v * v) AS squares, sum(v / 7) AS quotients, variance(v) AS spread"),
		"running sums": "SELECT sum(v) OVER (ORDER BY item) AS v FROM " + withSale,
	}
	cents := store.Column{Type: store.Decimal, Declared: "numeric(8,2)", Precision: 8, Scale: 2}
	eachWay(t, "sums", func(t *testing.T, way string) {
		s := newItemScene(t, cents, "7.00", "8.00")
		s.createVariant(way, "")
		s.sell(1, 1, 1, 2, 2)
		s.migrate(func(d *store.Table) { d.Columns[1] = finer }, "1.2345", "8.0000")
		s.sell(2)
		s.put("1.2345", "0.0001")
		s.wantCurrent(way, "3.7035")
	}, ways)
	finest := store.Column{Name: "v", Type: store.Decimal, Declared: "numeric(30,22)", Precision: 30, Scale: 22}
	eachWay(t, "quotients", func(t *testing.T, way string) {
		s := newItemScene(t, cents, "1.50")
		s.createVariant(way, "")
		s.sell(1, 1)
		s.migrate(func(d *store.Table) { d.Columns[1] = finest }, "3.5000000000000000000000")
		s.wantCurrent(way, "0.5")
	}, map[string]string{"of rows": "SELECT v / 7 AS v FROM " + withSale, "of groups": perItem("avg(v) / 7 AS v")})
}

// TestWiderKey: the key of a join becomes a bigint on one side only.
func TestWiderKey(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	eachWay(t, "bigint", func(t *testing.T, way string) {
		s := newItemScene(t, store.Column{Type: store.Text, Declared: "text"}, `"a"`, `"b"`)
		s.createVariant(way, "")
		s.sell(1, 2)
		s.migrate(func(d *store.Table) { d.Columns[0].Declared = "bigint" }, `"a"`, `"b"`)
		s.put(`"c"`)
		s.sell(1)
		s.wantCurrent(way, `"c"`)
	}, streamVariants, tableVariants)
}

// TestMigrationWithIncompatibleState: a query that can neither be rebuilt nor continue with its state stops.
func TestMigrationWithIncompatibleState(t *testing.T) {
	t.Parallel()
	cents := store.Column{Type: store.Decimal, Declared: "numeric(8,2)", Precision: 8, Scale: 2}
	finer := store.Column{Name: "v", Type: store.Decimal, Declared: "numeric(10,4)", Precision: 10, Scale: 4}
	finest := store.Column{Name: "v", Type: store.Decimal, Declared: "numeric(30,22)", Precision: 30, Scale: 22}
	for _, c := range []struct {
		from, to  store.Column
		statement string
	}{
		{cents, finest, "SELECT v / 9 AS v, count(*) AS n FROM " + withSale + " GROUP BY 1"},
		{cents, finest, "SELECT max(sqrt(v)) AS v FROM " + withSale},
		{cents, finer, "SELECT v::text AS v, count(*) AS n FROM " + withSale + " GROUP BY 1"},
		{cents, finer, "SELECT max(ARRAY[v]) AS v FROM " + withSale},
		{cents, store.Column{Name: "v", Type: store.Decimal, Declared: "numeric"}, "SELECT max(v) AS v FROM " + withSale},
		{store.Column{Type: store.Int, Declared: "integer"}, finer, "SELECT sum(v / 2) AS v FROM " + withSale},
		{cents, store.Column{Name: "v", Type: store.Text, Declared: "text"}, "SELECT v FROM " + asOf},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newItemScene(t, c.from, "7")
			s.createVariant(c.statement, "")
			s.sell(1)
			before := s.result("q")
			s.migrate(func(d *store.Table) { d.Columns[1] = c.to }, "9")
			s.sell(1)
			s.wantStopped(before, fmt.Sprintf("because column v of table public.t has changed from %s to %s", c.from.Declared, c.to.Declared))
			if stale := s.status("q").Stale; stale != nil && strings.Count(stale.Message, "has changed") != 1 {
				t.Errorf("the message repeats the change: %s", stale.Message)
			}
		})
	}
}

// TestStreamsOverRenamedColumns: a query over the change stream finds a column under each of its past names, and stops
// when the column is dropped.
func TestStreamsOverRenamedColumns(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rename := func(to string, formerNames ...string) func(*store.Table) {
		return func(d *store.Table) {
			d.Columns[1].Name, d.NewNames = to, map[string]string{}
			for _, former := range formerNames {
				d.NewNames[former] = to
			}
		}
	}
	begin := func(t *testing.T, way string) *itemScene {
		s := newItemScene(t, store.Column{Type: store.Text, Declared: "text"}, `"a"`)
		s.createVariant(way, "")
		s.sell(1)
		s.migrate(rename("title", "v"), `"b"`)
		s.sell(1)
		if got := s.result("q"); !strings.Contains(got, `"a"`) || !strings.Contains(got, `"b"`) {
			t.Errorf("after the column has been renamed, the query has %s", got)
		}
		return s
	}
	eachWay(t, "renamed back", func(t *testing.T, way string) {
		s := begin(t, way)
		s.migrate(rename("v", "title"), `"c"`)
		s.sell(1)
		s.wantCurrent(way, `"c"`)     // so a new query finds "b" too
		s.migrate(rename("v"), `"d"`) // another table has taken its place
		s.sell(1)
		if got := s.result("q"); !strings.Contains(got, `"d"`) {
			t.Errorf("after the table has been swapped, the query has %s", got)
		}
	}, streamVariants)
	eachWay(t, "swapped", func(t *testing.T, way string) {
		s := begin(t, way)
		s.migrate(rename("title"), `"c"`)
		s.sell(1)
		if got := s.result("q"); !strings.Contains(got, `"c"`) {
			t.Errorf("after the table has been swapped, the query has %s", got)
		}
	}, streamVariants)
	for reason, change := range map[string]func(*store.Table){
		"no longer has the column v": rename("other"),
		"another column has its name": func(d *store.Table) {
			d.Columns, d.NewNames = append(d.Columns, store.Column{Name: "v", Type: store.Text}), nil
		},
	} {
		eachWay(t, reason, func(t *testing.T, way string) {
			s := begin(t, way)
			before := s.result("q")
			s.migrate(change, `"c"`)
			s.sell(1)
			s.wantStopped(before, reason)
		}, streamVariants)
	}
}

// TestStreamWithoutState: a stateless query follows any change of a type, as long as its spec stays valid.
func TestStreamWithoutState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newItemScene(t, store.Column{Type: store.Int}, "7")
		s.createVariant(streamVariants["stream"], "")
		s.migrate(func(d *store.Table) { d.Columns[1].Type = store.Text }, `"seven"`)
		s.wantRows("q", `{"v":7}`, `{"v":"seven"}`)
	})
}

// relabel returns a migration that renames enum labels of column v. The arguments are pairs of old and new label.
func relabel(labels ...string) func(*store.Table) {
	return func(d *store.Table) {
		for pair := range slices.Chunk(labels, 2) {
			d.LabelChanges = append(d.LabelChanges, store.LabelChange{Column: "v", From: pair[0], To: pair[1]})
		}
	}
}

// TestRenamedLabels: a query that uses an enum label stops when the label is renamed. It continues when the rename is
// undone, or when its spec gets the new label.
func TestRenamedLabels(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const paid = "SELECT id FROM shop.t WHERE "
	ways := map[string]string{
		"equal": paid + "v = 'paid'", "in": paid + "v IN ('paid', 'sent')", "array": paid + "v = ANY ('{sent, paid}')",
		"elements":       paid + "v = ANY (ARRAY[$$paid$$])",
		"case":           "SELECT id, CASE v WHEN 'paid' THEN 1 END AS n FROM shop.t",
		"subquery":       "SELECT item FROM sales WHERE item IN (" + paid + "v = 'paid')",
		"reader":         "SELECT id, v AS state FROM shop.t | SELECT id FROM w WHERE state = 'paid'",
		"spec":           followed + `,"filter":"v in ['paid', 'sent']","select":{"id":"id"}`,
		"condition":      followed + `,"filter":[{"field":"v","op":"eq","value":"paid"}],"select":{"id":"id"}`,
		"spec as reader": followed + " | " + fromW + `,"select":{"id":"id","n":"v == 'paid' ? 1 : 0"}`,
	}
	enum := store.Column{Type: store.Text, Declared: "state"}
	for name, c := range map[string]struct {
		change, undo []string
		paid, open   string
	}{
		"renamed": {[]string{"paid", "settled"}, []string{"settled", "paid"}, "settled", "open"},
		"swapped": {[]string{"paid", "open", "open", "paid"}, []string{"paid", "open", "open", "paid"}, "open", "paid"},
	} {
		quoted := func(label string) string { return `"` + label + `"` }
		eachWay(t, name, func(t *testing.T, way string) {
			s := newItemScene(t, enum, `"paid"`, `"open"`)
			s.createVariant(way, "")
			s.sell(1, 2)
			before := s.result("q")
			stop := func() {
				s.migrate(relabel(c.change...), quoted(c.paid), quoted(c.open))
				s.wantStopped(before, fmt.Sprintf(`the value "paid" of column v of table public.t has been renamed to %q`, c.paid))
			}
			stop()
			results := len(s.rowsOf("q"))
			s.migrate(relabel(c.undo...), `"paid"`, `"open"`)
			s.wantCurrent(way, before)
			if len(s.rowsOf("q")) != results {
				t.Errorf("while the change was undone, the results have become %s", s.rowsOf("q"))
			}
			stop()
			last := way[strings.LastIndex(way, "|")+1:]
			s.check(s.send(s.Changes.Rebuild, specOfWay("q", strings.TrimSpace(strings.ReplaceAll(last, "paid", c.paid)))))
			if got := s.result("q"); got != before || s.status("q").Stale != nil {
				t.Errorf("after the edit, the query has %s and the age %+v, want %s", got, s.status("q").Stale, before)
			}
		}, ways)
	}

	others := maps.Clone(tableVariants)
	others["other label"] = "SELECT v FROM shop.t WHERE v <> 'open' AND v <> 'unpaid'"
	eachWay(t, "not named", func(t *testing.T, way string) {
		s := newItemScene(t, enum, `"paid"`, `"open"`)
		s.createVariant(way, "")
		s.createVariant("SELECT id FROM shop.t | SELECT id, 'paid' AS word FROM w", "3")
		s.sell(1, 2)
		s.migrate(relabel("paid", "settled"), `"settled"`, `"open"`)
		s.wantCurrent(way, "settled")
		if s.status("q3").Stale != nil {
			t.Errorf("a query without the column has the age %+v", s.status("q3").Stale)
		}
	}, others)
}

// TestLabelsOfOldRecords: undoing a rename does not help a query over the change stream, because some records have the
// other label. The query has to name both labels.
func TestLabelsOfOldRecords(t *testing.T) {
	t.Parallel()
	eachWay(t, "undone", func(t *testing.T, way string) {
		s := newItemScene(t, store.Column{Type: store.Text, Declared: "state"}, `"paid"`)
		s.createVariant(way, "")
		s.sell(1)
		before := s.result("q")
		s.migrate(relabel("paid", "settled"), `"settled"`)
		s.sell(1)
		s.wantStopped(before, "name both labels")
		s.migrate(relabel("settled", "paid"), `"paid"`)
		s.sell(1)
		s.wantStopped(before, `some records have the value "paid" of column v of table public.t as "settled"`)

		last := strings.TrimSpace(way[strings.LastIndex(way, "|")+1:])
		both := specOfWay("q", strings.ReplaceAll(last, "'paid'", "'paid', 'settled'"))
		_, warnings, _, err := s.Changes.Rebuild(t.Context(), []byte(both))
		s.check(err)
		if strings.Contains(strings.Join(warnings, "\n"), "adapted") {
			t.Errorf("the rebuild has the warnings %q", warnings)
		}
		settle()
		if got := s.result("q"); got != `{"n":3}` || s.status("q").Stale != nil {
			t.Errorf("after the edit, the query has %s and the age %+v", got, s.status("q").Stale)
		}
	}, map[string]string{
		"as_of":  "SELECT count(*) AS n FROM " + asOf + " WHERE v IN ('paid')",
		"reader": "SELECT item, v FROM " + asOf + " | SELECT count(*) AS n FROM w WHERE v IN ('paid')",
	})
}

// TestEditAfterARenamedLabel: a stream continues after an edit that names the new label. A rebuild with only the
// former label gets a warning.
func TestEditAfterARenamedLabel(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const stream = `"source":{"topic":"shop.t"},"select":{"id":"id"},"filter":`
		s := newItemScene(t, store.Column{Type: store.Text}, `"paid"`)
		s.declareView("paid", "SELECT id FROM shop.t WHERE v = 'paid'")
		s.create(named("q", stream+`"v == 'paid'"`))
		s.create(sqlSpec("through", "SELECT * FROM paid"))
		s.migrate(relabel("paid", "settled"), `"open"`, `"settled"`)
		s.check(s.send(s.Changes.Edit, named("q", stream+`"v == 'paid'","results":{"ttl":"1d"}`)))
		s.wantStopped(`{"id":1}`, `renamed to "settled"`)
		s.check(s.send(s.Changes.Edit, named("q", stream+`"v in ['paid', 'sent']"`)))
		s.wantStopped(`{"id":1}`, `renamed to "settled"`)
		s.check(s.send(s.Changes.Edit, named("q", stream+`"v in ['paid', 'settled']"`)))
		s.wantRows("q", `{"id":1}`, `{"id":2}`)

		s.wantTable("through", `{"id":1}`)
		_, warnings, _, err := s.Changes.Rebuild(t.Context(), []byte(sqlSpec("through", "SELECT * FROM paid")))
		s.check(err)
		if !strings.Contains(strings.Join(warnings, "\n"), "the spec has not been adapted") {
			t.Errorf("the rebuild has the warnings %q", warnings)
		}
	})
}

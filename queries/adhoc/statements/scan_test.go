package statements

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
	"leat/log"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
)

// historyStartMs is the time of the first record of a history. It is six hours before a change of daylight saving time
// in Berlin.
const historyStartMs = 1_792_868_400_000

// history has a table of events, some views of it and a table with a key. Its scans skip small zones.
type history struct {
	*node
	plain  *node // has the same tables, and reads all records
	random *rand.Rand
	rows   int
	read   atomic.Int64 // calls of Read
}

func startHistory(t *testing.T, seed uint64) *history {
	h := &history{random: rand.New(rand.NewPCG(seed, 0))}
	h.node = newNode(t, querytest.Bus(t, nil), Limits{}, func(c *manage.ManagerConfig) {
		c.ZoneBytes, c.Options.ReadBytes = 400, 400
	})
	h.run()
	h.plain = &node{New(Config{Queries: h.manager, Log: h.bus.SQL(), ReadsAll: true}), t, h.bus, h.manager}
	h.bus.before.Store(new(func(string) { h.read.Add(1) }))
	h.want(`CREATE TABLE events (id int, at timestamptz, local timestamp, day date, v int)
			WITH (event_time = 'at', partitions = 2, max_out_of_orderness = '30m', table = false);
		CREATE TABLE seconds (id int, s bigint) WITH (topic = 'events', event_time = 's', event_time_unit = 's', table = false);
		CREATE TABLE keyed (id int, at timestamptz, key text GENERATED ALWAYS AS (record_key()),
			nth timestamptz GENERATED ALWAYS AS (to_timestamp(1792868400 + 120 * record_offset())))
			WITH (topic = 'events', table = false);
		CREATE TABLE lenient (id int, at timestamptz, v int, share int GENERATED ALWAYS AS (6 / v))
			WITH (topic = 'events', bad_records = 'skip', table = false);
		CREATE TABLE sparse (id int, even_at timestamptz GENERATED ALWAYS AS (CASE WHEN id % 2 = 0 THEN at END), at timestamptz)
			WITH (topic = 'events', table = false);
		CREATE TABLE stock (id int PRIMARY KEY, v int);
		CREATE MATERIALIZED VIEW final AS SELECT v, window_start, count(*) AS n
			FROM tumble(events, at, INTERVAL '10 minutes') GROUP BY 1, 2;
		CREATE MATERIALIZED VIEW early WITH (emit = 'changes') AS SELECT v, window_start, count(*) AS n
			FROM tumble(events, at, INTERVAL '10 minutes') GROUP BY 1, 2;
		CREATE MATERIALIZED VIEW visits WITH (emit = 'changes') AS SELECT v, window_start, window_end, count(*) AS n
			FROM session(events, at, INTERVAL '4 minutes') GROUP BY 1, 2, 3`, "CREATE MATERIALIZED VIEW…")
	return h
}

// event returns the next record. Records are a minute apart. With odd, some are late or early, and some have no time.
func (h *history) event(odd bool) []byte {
	h.rows++
	r, at := h.random, time.UnixMilli(historyStartMs+60_000*int64(h.rows)).UTC()
	switch n := r.IntN(200); {
	case !odd:
	case n == 0:
		return fmt.Appendf(nil, `{"id":%d,"v":1}`, h.rows)
	case n < 4:
		at = at.Add(-time.Duration(r.IntN(h.rows)) * time.Minute)
	case n < 60:
		at = at.Add(time.Duration(r.IntN(600_000_000)-300_000_000) * time.Microsecond)
	}
	written := fmt.Sprint(at.UnixMilli())
	if r.IntN(2) == 0 {
		written = `"` + at.In(time.FixedZone("", 3600*(r.IntN(5)-2))).Format(time.RFC3339Nano) + `"`
	}
	return fmt.Appendf(nil, `{"id":%d,"at":%s,"local":%q,"day":%q,"s":%d,"v":%d}`, h.rows, written,
		at.Format("2006-01-02 15:04:05.000000"), at.Format(time.DateOnly), at.Unix(), r.IntN(3))
}

func (h *history) append(rows int, odd bool) {
	for end := h.rows + rows; h.rows < end; {
		var block log.Block
		for range 1 + h.random.IntN(6) {
			block.Add(fmt.Append(nil, h.rows%300), h.event(odd))
		}
		h.check(h.bus.AppendBlock("events", int32(h.random.IntN(2)), block))
		if h.random.IntN(4) == 0 {
			synctest.Wait() // the views commit, so their results have many frames
		}
	}
}

func (h *history) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// change appends events, and does one of the other things that can happen to a topic.
func (h *history) change() {
	r := h.random
	h.append(150, true)
	for range 10 {
		id := r.IntN(200)
		h.want(fmt.Sprintf(`INSERT INTO stock SELECT i, %d FROM generate_series(%d, %d) i
			ON CONFLICT (id) DO UPDATE SET v = excluded.v; DELETE FROM stock WHERE id %% 23 = %d`,
			r.IntN(5), id, id+r.IntN(30), r.IntN(23)), "DELETE…")
	}
	h.want(`SELECT 1 FROM final, early, visits LIMIT 1`, "…") // the views have read what may be deleted now
	topic := []string{"events", "stock"}[r.IntN(2)]
	switch r.IntN(4) {
	case 0:
		h.check(h.bus.Compact(topic))
	case 1:
		if r.IntN(4) > 0 { // after that, a table with a key is no longer scanned by its index
			topic = "events"
		}
		p, err := h.bus.Partition(topic, 0)
		h.check(cmp.Or(err, h.bus.Trim(topic, 0, p.First+(p.Next-p.First)/3)))
	default:
		end, err := h.bus.Begin("producer", topic, 0, h.event(true), h.event(true))
		h.check(err)
		h.compare(`SELECT * FROM events ORDER BY at DESC NULLS LAST, id LIMIT 3`, nil) // while the transaction is open
		end(topic == "events" && r.IntN(2) == 0)
	}
}

// statement returns a random statement whose rows have a defined order.
func (h *history) statement() string {
	r := h.random
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	moment := func() time.Time {
		return time.UnixMilli(historyStartMs + 60_000*int64(r.IntN(h.rows+20)-10)).UTC().Add(
			[]time.Duration{0, 0, time.Microsecond, -time.Microsecond, 1500 * time.Microsecond}[r.IntN(5)])
	}
	literal := func() string { return moment().Format("'2006-01-02 15:04:05.000000+00'") + pick("", "::timestamptz") }
	bound := func(sides ...string) string {
		side, op := pick(sides...), pick("<", "<=", ">", ">=", ">=", "=")
		return pick(side+" "+op+" "+literal(), literal()+" "+op+" "+side, side+" BETWEEN "+literal()+" AND "+literal(),
			"NOT "+side+" "+op+" "+literal(), side+" "+op+" "+literal()+" OR v = 2", "v < 2 AND "+side+" "+op+" "+literal())
	}
	ofEvents := func() string {
		return bound("at", "at", "local", "day", "at::date", "at::timestamp", "date_trunc('hour', at)",
			"local + interval '90 minutes'", "at - interval '1 month' + interval '30 days'",
			"(at AT TIME ZONE 'Europe/Berlin')", "(local AT TIME ZONE 'Europe/Berlin')", "date_trunc('hour', at, 'Europe/Berlin')")
	}
	order := func(column string) string {
		return fmt.Sprintf(" ORDER BY %s %s", column, pick("DESC", "DESC NULLS LAST", "ASC", "ASC NULLS FIRST"))
	}
	limit := fmt.Sprintf(" LIMIT %d OFFSET %d", 1+r.IntN(12), r.IntN(2)*r.IntN(9))
	view := pick("final", "early", "visits")
	return pick(
		"SELECT id FROM events WHERE "+ofEvents()+" ORDER BY 1",
		"SELECT count(*), sum(v) FROM events WHERE ("+ofEvents()+") AND ("+ofEvents()+")",
		"SELECT id FROM events WHERE "+ofEvents()+" UNION ALL SELECT -id FROM events WHERE "+ofEvents()+" ORDER BY 1",
		"SELECT e.id, s.v FROM events e LEFT JOIN stock s USING (id) WHERE e.at > "+literal()+" ORDER BY 1",
		"SELECT id FROM events WHERE "+pick("true", "v = 1", "id % 50 = 0", ofEvents())+order(pick("at", "local"))+", id"+limit,
		fmt.Sprintf("SELECT id FROM seconds WHERE s %s %d%s ORDER BY 1", pick("<", ">=", ">"), moment().Unix(), pick("", ".5")),
		"SELECT * FROM (SELECT window_start, window_end, min(v) AS v, count(*) FROM tumble(events, at, INTERVAL '1 hour') "+
			"GROUP BY 1, 2) w WHERE "+bound("window_start", "window_end")+" ORDER BY 1",
		"SELECT * FROM "+view+" WHERE "+bound("window_start")+" ORDER BY window_start, v",
		"SELECT * FROM "+view+order("window_start")+", v"+limit,
		"SELECT id, key FROM keyed WHERE id % 3 = 0 AND ("+strings.ReplaceAll(bound("at", "nth"), "v ", "id ")+") ORDER BY 1",
		"SELECT id, share FROM lenient WHERE "+bound("at")+" ORDER BY 1",
		"SELECT id FROM lenient"+order("at")+", id"+limit,
		"SELECT id FROM sparse WHERE "+pick("true", "id % 50 < 2", "even_at < "+literal())+order("even_at")+", id"+limit,
		"SELECT v, count(*), sum(id) FROM stock GROUP BY 1 ORDER BY 1",
		"SELECT * FROM stock a JOIN stock b ON a.id = b.id + 1 WHERE a.v > 1 ORDER BY a.id",
		"SELECT * FROM (SELECT id, at FROM events WHERE id % 40 = 0 OR at IS NULL"+order("at")+", id"+limit+") x"+order("at")+", id",
		"SELECT array_agg(id) FROM stock")
}

// compare runs a statement with and without skipping.
func (h *history) compare(text string, session *settings.Values) {
	h.t.Helper()
	r := Request{SQL: text, Settings: session}
	want, wantErr := h.plain.outcome(h.t.Context(), r)
	got, err := h.outcome(h.t.Context(), r)
	// The notice counts only the bad records that a statement has read.
	badRecords := regexp.MustCompile(`(; )?records of table "lenient" were skipped.*`)
	if badRecords.ReplaceAllString(got, "") != badRecords.ReplaceAllString(want, "") || err != nil || wantErr != nil {
		h.t.Fatalf("%s\n got %s (%v)\nwant %s (%v)", text, got, err, want, wantErr)
	}
}

// TestSkippingKeepsTheRows: random statements give the same rows as with scans that read every record, also after
// compaction, the deletion of old records and aborted transactions.
func TestSkippingKeepsTheRows(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for seed := range testenv.Seeds(t, testenv.Count(1, 10)) {
		synctest.Test(t, func(t *testing.T) {
			h := startHistory(t, seed)
			for range 5 {
				h.change()
				for range 40 {
					h.compare(h.statement(), []*settings.Values{nil, nil, berlin(t)}[h.random.IntN(3)])
				}
			}
		})
	}
}

// TestScansReadWhatTheyNeed: from the second time on, a statement reads a small part of a long history.
func TestScansReadWhatTheyNeed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := startHistory(t, 1)
		h.append(3000, false)
		since := time.UnixMilli(historyStartMs + 60_000*int64(h.rows-60)).UTC().Format("'2006-01-02 15:04:05+00'")
		reads := func(n *node, text string) int64 {
			h.compare(text, nil)
			time.Sleep(time.Minute) // the views come to rest
			before := h.read.Load()
			n.wantOf(Request{SQL: text, Settings: berlin(t)}, "…")
			return h.read.Load() - before
		}
		for _, text := range []string{
			"SELECT count(*) FROM events WHERE at >= " + since,
			"SELECT count(*) FROM events WHERE local >= " + since + "::timestamptz + INTERVAL '24 hours'", // see zoneMarginMs
			"SELECT count(*) FROM events WHERE date_trunc('minute', local) = " + since + "::timestamp",
			"SELECT count(*) FROM events WHERE at AT TIME ZONE 'Asia/Tokyo' >= " + since + "::timestamp + INTERVAL '34 hours'",
			"SELECT count(*) FROM events WHERE local AT TIME ZONE 'UTC' >= " + since + "::timestamptz + INTERVAL '25 hours'",
			"SELECT count(*) FROM events WHERE date_trunc('hour', at, 'UTC') >= " + since + "::timestamptz + INTERVAL '25 hours'",
			"SELECT count(key) FROM keyed WHERE at >= " + since,
			"SELECT count(*) FROM keyed WHERE nth < '2026-10-24 20:00+00'",
			"SELECT count(*) FROM lenient WHERE at >= " + since,
			"SELECT * FROM lenient ORDER BY at DESC LIMIT 10",
			"SELECT count(*) FROM sparse WHERE even_at >= " + since,
			"SELECT * FROM sparse ORDER BY even_at DESC NULLS LAST LIMIT 10",
			"SELECT * FROM events ORDER BY at DESC LIMIT 10",
			"SELECT * FROM events WHERE v = 1 ORDER BY at LIMIT 10",
			"SELECT * FROM seconds ORDER BY s DESC LIMIT 10",
			"SELECT count(*) FROM tumble(events, at, INTERVAL '1 minute') WHERE window_start >= " + since,
			"SELECT count(*) FROM final WHERE window_start >= " + since,
			"SELECT count(*) FROM early WHERE window_start >= " + since,
			"SELECT * FROM visits ORDER BY window_start DESC, v LIMIT 5",
		} {
			if some, all := reads(h.node, text), reads(h.plain, text); 10*some > all {
				t.Errorf("%s: %d reads, and %d without skipping", text, some, all)
			}
		}
	})
}

// TestBadRecordsAreSkippedOnlyForTheirTable: two tables read one column of a topic, and only one skips bad records.
func TestBadRecordsAreSkippedOnlyForTheirTable(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (at timestamptz) WITH (bad_records = 'skip')`, "CREATE TABLE")
	n.produce("t", nil, `{"at":"2026-01-01T00:00:00Z"}`)
	n.produce("t", nil, `{"at":"soon"}`)
	const recent = `SELECT count(*) FROM t WHERE at > '2026-02-01'`
	n.want(recent, "0")
	n.want(`ALTER TABLE t SET (bad_records = 'fail')`, "ALTER TABLE")
	if got, err := n.outcome(t.Context(), Request{SQL: recent}); !strings.Contains(hintOf(err), "at offset 1.") {
		t.Errorf("got %s, %v", got, err)
	}
}

// TestFirstRowsAreCheckedInTheirOwnOrder: the newest zones have one matching row, and nulls fill the limit there. That
// must not pass for the answer because an outer order puts these nulls first.
func TestFirstRowsAreCheckedInTheirOwnOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := startHistory(t, 1)
		h.produce("events", []byte("a"), `{"id":0}`)
		h.produce("events", []byte("b"), `{"id":0}`)
		h.append(600, false)
		h.compare(fmt.Sprintf(`SELECT id FROM (SELECT id, at FROM events WHERE id IN (0, 200, 300, %d)
			ORDER BY at DESC NULLS LAST LIMIT 3) x ORDER BY at DESC`, h.rows), nil)
	})
}

// TestFirstScanStartsOverAfterADeletion: retention removes records while a statement makes the zones.
func TestFirstScanStartsOverAfterADeletion(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (at timestamptz); INSERT INTO t VALUES ('2026-01-01'), ('2026-01-02')`, "INSERT 0 2")
	n.bus.before.Store(new(func(string) { _ = n.bus.Trim("t", 0, 1) }))
	n.want(`SELECT at::date FROM t ORDER BY t.at LIMIT 1`, "2026-01-02")
}

// TestScanBeginsWithWhatIsLeft: retention removes a record after the statement has chosen its offsets.
func TestScanBeginsWithWhatIsLeft(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE a (x int); CREATE TABLE b (x int); INSERT INTO a VALUES (0); INSERT INTO b VALUES (1), (2)`,
		"INSERT 0 2")
	n.bus.before.Store(new(func(topic string) {
		if topic == "b" {
			_ = n.bus.Trim("b", 0, 1)
		}
	}))
	n.want(`SELECT x FROM a UNION ALL SELECT x FROM b`, "0; 2")
}

// TestScanByIndex: a scan of a table with a key keeps no rows in memory, and names the real offset of a bad one. If the
// index cannot follow the records, the rows are still right.
func TestScanByIndex(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{MemoryBytes: 1 << 20})
	n.want(`CREATE TABLE t (id int PRIMARY KEY, v int, note text)`, "CREATE TABLE")
	note := strings.Repeat("x", 2000)
	for i := range 2000 {
		n.produce("t", fmt.Append(nil, i%1500), fmt.Sprintf(`{"id":%d,"v":%d,"note":%q}`, i%1500, i/1500, note))
	}
	n.want(`SELECT count(note), sum(v) FROM t`, "1500|500")
	n.produce("t", []byte("7"), `{"id":7,"v":"seven"}`)
	if _, err := n.outcome(t.Context(), Request{SQL: `SELECT sum(v) FROM t`}); !strings.Contains(hintOf(err), "at offset 2000.") {
		t.Errorf("a bad row gives %v, with the hint %q", err, hintOf(err))
	}
	n.want(`CREATE TABLE u (id int PRIMARY KEY, v int); INSERT INTO u VALUES (1, 1), (2, 2)`, "INSERT 0 2")
	n.want(`SELECT sum(v) FROM u`, "3")
	n.produce("u", []byte(`{"id":2}`), `{"id":2,"v":5}`)
	n.want(`SELECT sum(v) FROM u`, "6")
}

func hintOf(err error) string { return cmp.Or(sqlstate.As(err), &sqlstate.Error{}).Hint }

// berlin returns the settings of a session in that time zone.
func berlin(t *testing.T) *settings.Values {
	session, err := settings.New("leat", "leat", 1).With("TimeZone", "Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	return session
}

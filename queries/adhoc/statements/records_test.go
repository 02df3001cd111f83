package statements

import (
	"fmt"
	"testing"
)

const accessLog = `CREATE TABLE access (line text,
	at timestamptz NOT NULL GENERATED ALWAYS AS (to_timestamp(substring(line FROM '\[(.*?)\]'), 'DD/Mon/YYYY:HH24:MI:SS TZHTZM')),
	status int GENERATED ALWAYS AS (substring(line FROM '" (\d+) ')::int) STORED,
	host text GENERATED ALWAYS AS (record_key())
) WITH (format = 'text', event_time = 'at')`

func (n *node) logRequest(host, clock string, status int) {
	n.produce("access", []byte(host), fmt.Sprintf(`::1 - - [20/Dec/2026:%s +0100] "GET /" %d 12`+"\r\n", clock, status))
}

func TestLinesOfText(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(accessLog+`; CREATE MATERIALIZED VIEW minutes AS SELECT window_start, host, max(status)
		FROM tumble(access, at, INTERVAL '1 minute') GROUP BY 1, 2`, "CREATE MATERIALIZED VIEW…")
	n.logRequest("a", "06:30:00", 200)
	n.logRequest("a", "06:30:59", 404)
	n.produce("access", nil, "server restarted")
	n.logRequest("b", "06:32:00", 500)
	n.want(`SELECT count(line), sum(status) FROM access`, "4|1104")
	n.wantNamed(Request{SQL: `SELECT max(at) FROM access`}, "23502", `column "at"`, "offset 2",
		`ALTER TABLE access SET (bad_records = 'skip')`)
	n.want(`SELECT window_start::text, host, max FROM minutes`, "2026-12-20 05:30:00+00|a|404; view…")
	n.wantRebuilt(`ALTER TABLE access SET (bad_records = 'skip')`, "ALTER TABLE…", "minutes")
	n.want(`SELECT count(*) FROM access`, `3; records of table "access" were skipped because they cannot be read (1 in all)`)
	n.want(`SELECT host, right(line, 6) FROM access WHERE at > '2026-12-20 05:31'`, "b|500 12…")
	n.want(`SELECT 1 / (status - 200) FROM access`, "22012") // only the columns of the table count
	n.wantRebuilt(`ALTER TABLE access ALTER status SET EXPRESSION AS (length(line))`, "ALTER TABLE…", "minutes")
	n.want(`SELECT max FROM minutes`, "51…")
	n.want(`INSERT INTO access VALUES ('[01/Jan/2027:00:00:00 +0000] x'); SELECT max(at)::date::text FROM access`, "2027-01-01…")
	n.want(`INSERT INTO access (status) VALUES (1)`, "428C9 at status)")
	n.want(`INSERT INTO access VALUES ('')`, "22000")
	n.want(`INSERT INTO access VALUES (e'[01/Jan/2027:00:00:00 +0000]\n')`, "22000")
	n.want(`INSERT INTO access VALUES ('junk')`, "23502")
	n.want(`CREATE TABLE raw (line text) WITH (topic = 'access', format = 'text');
		SELECT count(*) FROM (SELECT line FROM raw UNION ALL SELECT line FROM access) AS twice`, "9; records of table…")
	n.want(`ALTER TABLE raw ADD long text GENERATED ALWAYS AS (repeat(line, 1000))`, "54000 at raw")
	n.want(`ALTER TABLE access ALTER at DROP NOT NULL; SELECT count(*) FROM access`, "4; records of table…")
	n.want(`SELECT column_name FROM information_schema.columns WHERE is_generated = 'ALWAYS' ORDER BY 1`, "at; host; status")
}

func TestRowsOfCSV(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (id int PRIMARY KEY, double int GENERATED ALWAYS AS (2 * id), zip text, tags text[], more jsonb, ok boolean)
		WITH (format = 'csv', delimiter = ';'); CREATE MATERIALIZED VIEW total AS SELECT sum(double) FROM t`, "CREATE MATERIALIZED VIEW")
	n.produce("t", []byte("1"), "\ufeff"+`1;007;{a,b};"{""n"": 1}";t`)
	n.want(`INSERT INTO t VALUES (2, e'x;"\n', '{c}', '"text"', false), (3, '', NULL, NULL, NULL)`, "INSERT 0 2")
	n.want(`SELECT double, zip, tags[1], more, ok FROM t ORDER BY id`, "2|007|a|{\"n\": 1}|t; 4|x;\"\n|c|\"text\"|f; 6||NULL|NULL|NULL")
	n.want(`UPDATE t SET id = 10 WHERE double = 2; DELETE FROM t WHERE id = 2; TABLE total`, "26")
	n.want(`ALTER TABLE t ADD note text`, "0A000…")
	for record, reason := range map[string]string{
		`4;a`: "the CSV record has 2", `4;"a;;;`: "line break", "4;\xff;;;": "UTF-8", `4;;;{;`: "jsonb", "4;;;;\n5;;;;": "more than one",
	} {
		n.produce("t", []byte("4"), record)
		n.wantNamed(Request{SQL: `TABLE t`}, reason)
	}
	n.want("COPY t (id) FROM STDIN (ON_CONFLICT replace);\n4\n\\.\n"+`SELECT count(more), count(*) FROM t`, "1|3")
	n.want(`CREATE TABLE tabs (a int, b text) WITH (format = 'csv', delimiter = '\t'); INSERT INTO tabs VALUES (1, 'x');
		TABLE tabs`, "1|x")
}

func TestRecordFunctions(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (user_ jsonb, name text GENERATED ALWAYS AS (upper(user_->>'name') || coalesce(record_header('h'), '?')),
		place text GENERATED ALWAYS AS (record_partition() || '/' || RECORD_OFFSET ( )), at timestamptz GENERATED ALWAYS AS (record_time()));
		INSERT INTO t VALUES ('{"name": "a"}'), ('{"name": "b"}');
		CREATE MATERIALIZED VIEW one AS SELECT max(place) FROM t; CREATE MATERIALIZED VIEW other AS SELECT min(place) FROM t;
		SELECT * FROM one, other`, "0/1|0/0")
	n.want(`SELECT name, place, at IS NOT NULL FROM t ORDER BY at, place`, "A?|0/0|t; B?|0/1|t")
	n.want(`CREATE TABLE keyed (id int PRIMARY KEY, at timestamptz NOT NULL GENERATED ALWAYS AS (record_time()));
		INSERT INTO keyed VALUES (1), (2)`, "INSERT 0 2")
	n.produce("keyed", []byte("1"), `{"id":1,"__deleted":"true"}`)
	n.want(`SELECT id FROM keyed WHERE at IS NOT NULL`, "2")
	n.want(`ALTER TABLE keyed SET (bad_records = 'skip')`, "0A000…")
	n.want(`SELECT record_key() FROM t`, "42883 at record_key()")
}

func TestDefaultForGeneratedColumn(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (a int DEFAULT 9, g int GENERATED ALWAYS AS (2 * a), b int, c int);
		INSERT INTO t VALUES (1, DEFAULT, 5, 6), (2, DEFAULT, DEFAULT, 7); INSERT INTO t VALUES (3, 5, 6);
		INSERT INTO t (g, a) VALUES (DEFAULT, 4); INSERT INTO t (g) VALUES (DEFAULT); TABLE t ORDER BY a`,
		"1|2|5|6; 2|4|NULL|7; 3|6|5|6; 4|8|NULL|NULL; 9|18|NULL|NULL")
	n.want(`INSERT INTO t (a, g) VALUES (1, DEFAULT), (2, 4)`, "428C9 at g)")
	n.want(`INSERT INTO t VALUES (1, 2, 5, 6)`, "42601…")
	n.want(`INSERT INTO t (g, a) VALUES (DEFAULT)`, "428C9…")
}

func TestRefusedGeneratedColumns(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for definition, want := range map[string]string{
		`g int GENERATED ALWAYS AS (record_offset() + w)`:                     "42703 at w))",
		`g int GENERATED ALWAYS AS (v), h int GENERATED ALWAYS AS (g + 1)`:    "42703 at g",
		`g timestamptz GENERATED ALWAYS AS (now())`:                           "42P17 at now…",
		`g int GENERATED ALWAYS AS ((SELECT 1))`:                              "42P17 at (SELECT",
		`g int GENERATED ALWAYS AS (sum(v))`:                                  "42P17 at sum…",
		`g int GENERATED ALWAYS AS (generate_series(1, v))`:                   "42P17 at generate…",
		`g int PRIMARY KEY GENERATED ALWAYS AS (v + 1)`:                       "42P16 at v",
		`g int DEFAULT 1 GENERATED ALWAYS AS (v + 1)`:                         "42P16 at v",
		`g date GENERATED ALWAYS AS (v + 1)`:                                  "42804…",
		`g text GENERATED ALWAYS AS (v)) WITH (format = 'text', schema = 's'`: "42P16…",
		`w text) WITH (format = 'text'`:                                       "42P16…",
		`w text) WITH (bad_records = 'drop'`:                                  "22023…",
	} {
		n.want(`CREATE TABLE t (v int, `+definition+`)`, want)
	}
	n.want(`CREATE TABLE t (v text, g int GENERATED ALWAYS AS (length(v) -- why
		)); INSERT INTO t VALUES ('x'); SHOW CREATE TABLE t`, "t|CREATE TABLE t (\n  v text,\n  g integer GENERATED ALWAYS AS (length(v))\n)")
	n.want(`ALTER TABLE t DROP v`, "42P16…")
	n.want(`ALTER TABLE t ALTER g SET EXPRESSION AS (v::int)`, "22P02…")
	n.want(`ALTER TABLE t ALTER v SET EXPRESSION AS (1)`, "55000…")
}

// TestBadRecordOfOneOfTwoTables: a record that lacks the format of one table is not held against the other.
func TestBadRecordOfOneOfTwoTables(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE lines (line text) WITH (topic = 'in', format = 'text');
		CREATE TABLE pairs (a int, b int) WITH (topic = 'in', format = 'csv', bad_records = 'skip')`, "CREATE TABLE")
	n.produce("in", nil, "1,2")
	n.produce("in", nil, "3")
	n.want(`SELECT (SELECT count(line) FROM lines), (SELECT sum(a) FROM pairs)`,
		`2|1; records of table "pairs" were skipped because they cannot be read (1 in all)`)
}

func TestLookupNamesItsBadRecord(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (id int PRIMARY KEY, ms int); INSERT INTO t VALUES (1, 5), (2, 1)`, "INSERT 0 2")
	n.produce("t", []byte("3"), `{"id":3,"ms":"fast"}`)
	for _, statement := range []string{`SELECT ms FROM t WHERE id IN (2, 3)`, `SELECT sum(ms) FROM t WHERE id = 3`} {
		n.wantNamed(Request{SQL: statement}, `topic "t", partition 0, at offset 2.`, "To replace it")
	}
}

// TestReplacedBadRecord: with and without the index, only the newest record of a key has to fit.
func TestReplacedBadRecord(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (id int PRIMARY KEY, ms int); INSERT INTO t VALUES (1, 5), (2, 1)`, "INSERT 0 2")
	statements := []string{`SELECT sum(ms) FROM t`, `SELECT sum(ms::float8) FROM t`, `SELECT ms FROM t WHERE id + 0 = 2 LIMIT 1`}
	for _, bad := range []string{`{"id":2,"ms":"fast"}`, `not JSON`} {
		n.produce("t", []byte("2"), bad)
		for _, statement := range statements {
			n.wantNamed(Request{SQL: statement}, "at offset", "To replace it")
		}
		n.produce("t", []byte("2"), `{"id":2,"ms":7}`)
		for i, want := range []string{"12", "12", "7"} {
			n.want(statements[i], want)
		}
	}
	n.produce("t", []byte("3"), `{"id":3,"ms":[]}`)
	n.produce("t", []byte("3"), ``)
	n.want(statements[1], "12")
	n.produce("t", []byte("customer"), `{"id":4,"ms":"fast"}`) // the next record has its key, but not that of its row
	n.produce("t", []byte("customer"), `{"id":5,"ms":1}`)
	n.want(statements[0], "22P02")
}

// TestSelectWidensInferredColumns: the records before the sample get the columns that they need.
func TestSelectWidensInferredColumns(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.produce("in", nil, `{"id":0,"p":1.5,"odd":"x","error":"disk full","code":28,"none":null}`)
	n.produce("in", nil, `{"id":1,"code":0.5}`)
	for i := range 1500 {
		n.produce("in", nil, fmt.Sprintf(`{"id":%d,"p":2,"odd":1}`, i+2))
	}
	for statement, want := range map[string]string{
		`SELECT sum(p) FROM "in"`:                             "3001.5",
		`SELECT round(sum(p), 2), min(round(p, 2)) FROM "in"`: "3001.50|1.50",
		`SELECT count(odd) FROM "in"`:                         "1501",
		`SELECT max(odd) FROM "in"`:                           "22P02",
		`SELECT * FROM "in" WHERE id = 0`:                     `0|1.5|"x"|disk full|28`,
		`SELECT * FROM "in" ORDER BY id OFFSET 1 LIMIT 1`:     "1|NULL|NULL|NULL|0.5",
	} {
		n.want(statement, want)
	}
	n.wantOf(Request{SQL: `SELECT sum(p)::text FROM "in"`, Described: true}, "3001.5")
	n.wantNamed(Request{SQL: `SELECT sum(p) FROM "in"`, Described: true}, `Declare "p" of "in" as double precision`)
}

// TestSelectStartsOverInABuffer: the rows in a buffer have not been sent, so they can still get another column.
func TestSelectStartsOverInABuffer(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	const records = 6000
	for i := range records {
		if i == records-1500 {
			n.produce("in", nil, `{"id":-1,"error":"disk full"}`)
		}
		n.produce("in", nil, fmt.Sprintf(`{"id":%d,"text":"%01000d"}`, i, 0))
	}
	b := &smallBuffer{most: records + 1}
	if err := n.Execute(t.Context(), Request{SQL: `SELECT * FROM "in"`}, b); err != nil {
		t.Fatal(err)
	}
	if got := b.done[0]; len(got.Columns) != 3 || len(got.Rows) != records+1 || len(got.Rows[0]) != 3 || got.Notices != nil {
		t.Errorf("%d rows with the columns %v, and the notices %q", len(got.Rows), got.Columns, got.Notices)
	}
}

func TestInferredColumnsWarn(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.produce("in", nil, `{"id":0,"error":"disk full"}`)
	for i := range 1000 {
		n.produce("in", nil, fmt.Sprintf(`{"id":%d}`, i+1))
	}
	n.wantNamed(Request{SQL: `SELECT * FROM "in" WHERE id = 0`, Described: true}, `leaves out the field "error"`,
		`CREATE TABLE "in" (id bigint, error text)`)
	n.wantNamed(Request{SQL: `SELECT max(id / 3) FROM "in"`}, "333; a division", `CREATE TABLE "in" (id bigint)`)
	n.wantNamed(Request{SQL: `SELECT max(n * 100 / 7) FROM (SELECT id + 1 AS n FROM "in" LIMIT 5) s`}, "a division")
	n.want(`SELECT max(id / 2.0)::int FROM "in"`, "500")
	n.produce("in", nil, `stray`)
	n.wantNamed(Request{SQL: `SELECT count(*) FROM "in"`}, `CREATE TABLE "in" () WITH (bad_records = 'skip')`)
	n.want(`CREATE TABLE "in" () WITH (bad_records = 'skip'); SELECT max(id / 3) FROM "in"`, "333; records of table…")
}

func TestDecodedRecordKey(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (n int, k jsonb GENERATED ALWAYS AS (record_decoded_key()),
		id numeric GENERATED ALWAYS AS ((record_decoded_key()->>'id')::numeric));
		CREATE MATERIALIZED VIEW v AS SELECT sum(id) FROM t`, "CREATE MATERIALIZED VIEW…")
	for i, key := range [][]byte{[]byte(`{"id":1700000000.123456781}`), []byte("Struct{id=1}"), []byte("7"), {0xff}, nil} {
		n.produce("t", key, fmt.Sprintf(`{"n":%d}`, i))
	}
	n.want(`TABLE v`, "1700000001.123456781")
	n.want(`SELECT jsonb_typeof(k), k #>> '{}' FROM t WHERE n > 1 ORDER BY n`, `string|7; string|\xff; NULL|NULL`)
}

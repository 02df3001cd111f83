package statements

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/querytest"
	"leat/queries/sql/sqlstate"
)

// replacing makes an upsert of an INSERT into a table with the columns id and n.
const replacing = ` ON CONFLICT (id) DO UPDATE SET n = excluded.n`

// keyedTables are read in different ways: by an index or by a scan, in one partition or in several.
var keyedTables = []string{
	`(id int PRIMARY KEY, n int)`, `(id int PRIMARY KEY, n int) WITH (partitions = 3)`, `(id real PRIMARY KEY, n int)`,
	`(id int PRIMARY KEY, n int) WITH (format = 'csv')`, `(id int PRIMARY KEY, n int) WITH (filter = 'id > 0')`,
}

func TestWritesReplaceNoOtherRow(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	for _, table := range keyedTables {
		n.want(`DROP TABLE IF EXISTS t; CREATE TABLE t `+table+`; INSERT INTO t VALUES (1, 1), (2, 2), (3, 3);
			DELETE FROM t WHERE id = 3`, "DELETE 1")
		for _, write := range []string{
			`INSERT INTO t VALUES (4, 0), (1, 0)`, `INSERT INTO t VALUES (4, 0), (5, 0), (4, 1)`, `INSERT INTO t TABLE t`,
			"COPY t FROM STDIN CSV;\n4,0\n2,0", "COPY t FROM STDIN (FORMAT csv, ON_CONFLICT error);\n4,0\n4,1",
			`UPDATE t SET id = 2 WHERE id = 1`, `UPDATE t SET id = 9`, `UPDATE t SET id = 2`,
			`INSERT INTO t VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET id = 2`,
		} {
			n.want(write, "23505")
			txn := n.begin(false)
			txn.want(write, "23505")
			txn.commit("")
			n.want(`TABLE t ORDER BY id`, "1|1; 2|2")
		}
		n.want(`INSERT INTO t VALUES (3, 3); UPDATE t SET id = id + 1; TABLE t ORDER BY id`, "2|1; 3|2; 4|3")
		n.overtaken(`INSERT INTO t VALUES (9, 9)`).want(`UPDATE t SET id = 9 WHERE id = 4`, "23505")
		n.overtaken(`INSERT INTO t VALUES (8, 8)`).want(`INSERT INTO t VALUES (8, 0)`, "23505")
		n.overtaken(`INSERT INTO t VALUES (7, 7)`).want(`INSERT INTO t VALUES (6, 6)`, "INSERT 0 1")
		n.want(`INSERT INTO t VALUES (2, 0), (2, 1)`+replacing, "21000")
		n.want(`INSERT INTO t VALUES (2, 20), (5, 5)`+replacing, "INSERT 0 2")
		n.want("COPY t FROM STDIN (FORMAT csv, ON_CONFLICT replace);\n3,0\n3,30",
			`COPY 2; 1 row was replaced by later rows of the statement with the same key, such as 3…`)
		n.want(`SELECT string_agg(n::text, ' ' ORDER BY id) FROM t`, "20 30 3 5 6 7 8 9")
	}
	n.want(`INSERT INTO t VALUES (-1, 0)`, "INSERT 0 1") // the filter hides it
	n.want(`INSERT INTO t VALUES (-1, 1) ON CONFLICT DO NOTHING`, "23505")
	n.want(`COPY t FROM STDIN (ON_CONFLICT skip)`, "22023 at ON_CONFLICT")
	n.want(`CREATE TABLE s (n int); INSERT INTO s VALUES (1), (1)`, "INSERT 0 2")
}

func TestDuplicateKeyHasTheWordsOfPostgres(t *testing.T) {
	t.Parallel()
	_, err := start(t, Limits{}).Run(t.Context(), Request{SQL: `CREATE TABLE shop.t (a text, b date, PRIMARY KEY (b, a));
		INSERT INTO shop.t VALUES ('x', '2026-01-05'); INSERT INTO shop.t VALUES ('x', '2026-01-05')`})
	if e := sqlstate.As(err); e == nil || e.Message != `duplicate key value violates unique constraint "t_pkey"` ||
		e.Detail != "Key (b, a)=(2026-01-05, x) already exists." || e.Constraint != "t_pkey" {
		t.Errorf("got %#v", e)
	}
}

// TestInsertFindsTheRowsOfProducers: producers need no record keys, and have several ways to delete a row.
func TestInsertFindsTheRowsOfProducers(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE "in" (id int PRIMARY KEY)`, "CREATE TABLE")
	for id := range 4 {
		n.produce("in", nil, fmt.Sprintf(`{"id":%d}`, id))
	}
	n.want(`INSERT INTO "in" VALUES (0)`, "23505")
	n.produce("in", nil, `{"id":1,"__deleted":"true"}`)
	n.produce("in", []byte(`{"id":2}`), ``)
	n.produce("in", []byte(`3`), `null`)
	n.want(`INSERT INTO "in" VALUES (0)`, "23505")
	n.want(`INSERT INTO "in" VALUES (1), (2), (3); SELECT count(*) FROM "in"`, "4")
}

// TestInsertScansNoTable counts the reads of single-row statements, once the index has been built.
func TestInsertScansNoTable(t *testing.T) {
	t.Parallel()
	n := newNode(t, querytest.Bus(t, nil), Limits{})
	var scanned atomic.Bool
	n.bus.first.Store(&scanned)
	for of, key := range map[string]string{
		"int": "?", "text": "?::text", "char(9)": "?::text", "bytea": "?::text::bytea", "real": "? / 8.0", "numeric": "? / 8.0",
		"jsonb": "to_jsonb(?)", "int[]": "ARRAY[?]", "interval": "? * interval '1 hour'", "uuid": "md5(?::text)::uuid",
		"timestamptz": "to_timestamp(?)",
	} {
		insert := func(from, to int) string {
			return fmt.Sprintf(`INSERT INTO t SELECT %s FROM generate_series(%d, %d) i`, strings.ReplaceAll(key, "?", "i"), from, to)
		}
		n.want(`DROP TABLE IF EXISTS t; CREATE TABLE t (k `+of+` PRIMARY KEY);`+insert(1, 100)+";"+insert(101, 101), "INSERT 0 1")
		scanned.Store(false)
		n.want(insert(102, 102), "INSERT 0 1")
		n.want(insert(50, 50), "23505")
		if scanned.Load() {
			t.Errorf("an INSERT has scanned the table with a key of type %s", of)
		}
	}
}

// TestConcurrentInsertsShareCommits: of the clients that insert one key, one succeeds.
func TestConcurrentInsertsShareCommits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE t (id int PRIMARY KEY, n int)`, "CREATE TABLE")
		var commits, stored atomic.Int64
		slow := n.withLog(&interrupted{afterLock: func() {}, beforeTxn: func() {
			commits.Add(1)
			time.Sleep(time.Millisecond)
		}})
		var clients sync.WaitGroup
		for i := range 60 {
			clients.Go(func() {
				got, _ := slow.outcome(t.Context(), Request{SQL: fmt.Sprintf(`INSERT INTO t VALUES (%d, 1)`, i%20)})
				if got == "INSERT 0 1" {
					stored.Add(1)
				} else if got != "23505" {
					t.Errorf("got %s", got)
				}
			})
		}
		clients.Wait()
		if at, _ := n.bus.Partition("t", 0); stored.Load() != 20 || at.Next != 20 || commits.Load() > 3 {
			t.Errorf("%d statements have stored %d records with %d commits", stored.Load(), at.Next, commits.Load())
		}
	})
}

func TestUpdateKeepsUndeclaredFields(t *testing.T) {
	t.Parallel()
	const fields = `"e\u006dail":"a@b","more":{"n": [1.10, 12345678901234567890123]}}`
	for _, c := range [][3]string{
		{`UPDATE t SET n = 2`, "1", `{"id":1,"n":2,` + fields},
		{`UPDATE t SET n = 2; UPDATE t SET id = 5 WHERE id = 1`, "5", `{"id":5,"n":2,` + fields},
		{`UPDATE t SET id = 3 - id`, "2", `{"id":2,"n":1,` + fields},
		{`UPDATE t SET id = 3 - id`, "1", `{"id":1,"n":0}`},
		{`INSERT INTO t VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n`, "1", `{"id":1,"n":6,` + fields},
		{`INSERT INTO t VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET id = 7`, "7", `{"id":7,"n":1,` + fields},
		{`INSERT INTO t VALUES (1, 5)` + replacing, "1", `{"id":1,"n":5}`},
		{`DELETE FROM t; INSERT INTO t VALUES (1, 5); UPDATE t SET n = 6`, "1", `{"id":1,"n":6}`},
	} {
		for _, indexed := range []bool{true, false} {
			for _, txn := range []*Transaction{nil, {}} {
				n := newNode(t, querytest.Bus(t, nil), Limits{})
				n.want(`CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (2, 0)`, "INSERT 0 1")
				if !indexed {
					n.produce("t", []byte("9"), `{"id":9,"__deleted":true}`)
				}
				n.produce("t", []byte("1"), `{"n":1, "id":1, `+fields)
				r := Request{SQL: c[0], Transaction: txn}
				if _, err := n.Run(t.Context(), r); err != nil || n.Commit(t.Context(), r) != nil {
					t.Fatalf("%s: %v", c[0], err)
				}
				if got := n.newestRecord("t", c[1]); got != c[2] {
					t.Errorf("%s, indexed %t, in a transaction %t:\n got %s\nwant %s", c[0], indexed, txn != nil, got, c[2])
				}
			}
		}
	}
}

func (n *node) newestRecord(topic, key string) (value string) {
	at, _ := n.bus.Partition(topic, 0)
	for offset := at.First; offset < at.Next; offset++ {
		frames, _ := n.bus.Read(topic, 0, offset, 1, nil)
		records := frames.Records(offset)
		if r, _ := records.Next(); string(r.Key) == key {
			value = string(r.Value)
		}
	}
	return value
}

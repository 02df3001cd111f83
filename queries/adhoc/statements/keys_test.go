package statements

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"testing"

	"leat/log/bus"
	"leat/queries/querytest"
)

// TestKeysAreEqualAsInSQL: "|" separates different keys, and "=" the notations of one. Each key has one row in the table
// and in a view, also after compaction, and a DELETE removes only that row, without a notice.
func TestKeysAreEqualAsInSQL(t *testing.T) {
	t.Parallel()
	const long = "0.12345678901234567890123"
	const longArrays = `{` + long + `}={` + long + `0}|{` + long + `4}|{0.12345678901234568}`
	for name, values := range map[string]string{
		"jsonb": `1=1.0=1e0|"1"|"01"|true|"true"|1.5=1.50|"1.5"|"a"|""|[1]=[1.0]|"[1]"|{"k":1}|{"k":"1"}|{"k":{"k":1}}|` +
			`{"a":1,"b":2}={"b":2.0,"a":1}|{"schema":null,"payload":1}|` + long + `|"` + long + `"|` +
			long + `4|{"id":` + long + `}|{"id":` + long + `4}|[` + long + `]|[` + long + `4]|0.12345678901234568`,
		"bpchar":  `a=a =a  | a|= |1=1 `,
		"char(4)": `a=a | a|`,
		"text":    `a|a |1|01|1.0||[1]|[1.0]`,
		"float8":  `0=-0|NaN=nan|Infinity|-Infinity|1=1.0|1e300|0.1`,
		"float4":  `0=-0|NaN|0.1|1e30|2`,
		"numeric": `1=1.00|0=-0.0|NaN|1e30=1000000000000000000000000000000.0|` + long + `=` + long + `0|` + long +
			`4|0.12345678901234568`,
		"interval":   `1 day=24 hours|1 month=30 days|0=1 day -24 hours`,
		"timetz":     `12:00+01=12:00:00.0+01:00|11:00+00`,
		"timestamp":  `2020-01-01|infinity|0044-03-15 BC|2020-01-01 12:00:00.5`,
		"bytea":      `\x00|a=\x61|\x|b`,
		"bpchar[]":   `{a}={"a "}|{a,NULL}|{}`,
		"interval[]": `{1 day}={24 hours}|{1 hour}`,
		"numeric[]":  `{1}={1.0}|{NaN}|{{1}}|` + longArrays,
		"float8[]":   `{0}={-0}|{NaN}|{1}`,
		"jsonb[]":    `{1}={1.0}|{"\"1\""}|` + longArrays,
	} {
		for _, key := range []string{"k", "k, other"} {
			t.Run(name+" "+key, func(t *testing.T) {
				t.Parallel()
				start(t, Limits{}).checkKeys(name, key, strings.Split(values, "|"))
			})
		}
	}
}

func (n *node) checkKeys(of, key string, groups []string) {
	n.want(fmt.Sprintf(`CREATE TABLE t (k %s, other int DEFAULT 0, id int, n int, PRIMARY KEY (%s));
		CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n, sum(id) AS ids FROM t`, of, key), "CREATE MATERIALIZED VIEW")
	sum := 0
	for id, group := range groups {
		notations := strings.Split(group, "=")
		for _, k := range notations {
			n.want(fmt.Sprintf(`INSERT INTO t (k, id, n) VALUES ('%s', %d, 1) ON CONFLICT (%s) DO UPDATE SET n = t.n + 1`,
				k, id, key), "INSERT 0 1")
		}
		n.want(fmt.Sprintf(`SELECT n FROM t WHERE id = %d`, id), fmt.Sprint(len(notations)))
		n.want(fmt.Sprintf(`INSERT INTO t (k, id) VALUES ('%s', %d)`, notations[len(notations)-1], id), "23505")
		sum += id
	}
	for id := range len(groups) - 1 {
		want := fmt.Sprintf("%d|%d", len(groups)-id, sum)
		n.want(`TABLE v`, want)
		if err := n.bus.Compact("t"); err != nil {
			n.t.Fatal(err)
		}
		n.want(`SELECT count(*), sum(id) FROM t`, want)
		n.want(fmt.Sprint(`DELETE FROM t WHERE id = `, id), "DELETE 1")
		sum -= id
	}
	n.want(`SELECT id, v.n FROM t, v`, fmt.Sprint(len(groups)-1, "|1"))
}

// dropCanonicalKeys stores the declarations of all tables as release 0.5 did. The tables must be empty.
func (n *node) dropCanonicalKeys() {
	txn := bus.Txn{Shard: bus.MetaShard}
	for _, doc := range n.bus.Stored(bus.MetaShard, "sql-table/") {
		txn.Puts = append(txn.Puts, bus.Doc{Key: doc.Key, Value: bytes.Replace(doc.Value, []byte(`,"canonical_keys":true`), nil, 1)})
	}
	if _, err := n.bus.Transact(n.t.Context(), txn); err != nil {
		n.t.Fatal(err)
	}
}

// TestTopicsKeepTheirRecordKeys: a table that release 0.5 may have written gets a warning instead of other keys.
func TestTopicsKeepTheirRecordKeys(t *testing.T) {
	t.Parallel()
	n := newNode(t, querytest.Bus(t, nil), Limits{})
	n.run()
	const warning = `; the key "1" may be ambiguous in the records of "old"…`
	n.want(`CREATE TABLE padded (k bpchar PRIMARY KEY); CREATE TABLE sized (k char(2) PRIMARY KEY);
		CREATE TABLE old (k jsonb PRIMARY KEY)`, "CREATE TABLE")
	n.dropCanonicalKeys()
	n.want(`INSERT INTO padded VALUES ('a'), ('b ')`, `INSERT 0 2; the key "b " may be…`)
	n.want(`INSERT INTO sized VALUES ('b ')`, "INSERT 0 1")
	n.want(`INSERT INTO old VALUES ('"1"')`, "INSERT 0 1"+warning)
	n.want(`ALTER TABLE old ADD n int; INSERT INTO old VALUES ('2'), ('"a"')`, `INSERT 0 2; the key "2" may be…`)
	n.want(`INSERT INTO padded VALUES ('b') ON CONFLICT DO NOTHING`, `INSERT 0 1; the key "b" may be…`)
	n.want(`INSERT INTO old VALUES ('1')`, "23505")
	n.want(`INSERT INTO old VALUES ('1') ON CONFLICT (k) DO UPDATE SET n = excluded.n`, "INSERT 0 1"+warning)
	n.want(`DELETE FROM old WHERE k = '1'; INSERT INTO old VALUES ('"1"')`, "INSERT 0 1"+warning)
	n.want(`DELETE FROM old WHERE k = '"1"'`, "DELETE 1"+warning)
	n.want(`CREATE TABLE fresh (k jsonb PRIMARY KEY); ALTER TABLE fresh ADD n int; INSERT INTO fresh VALUES ('1'), ('"1"');
		CREATE TABLE same (k jsonb PRIMARY KEY) WITH (topic = 'fresh'); DELETE FROM same WHERE k = '"1"'`, "DELETE 1")
	for topic, want := range map[string]string{"old": `2; "a"`, "fresh": "1"} {
		if err := n.bus.Compact(topic); err != nil {
			t.Fatal(err)
		}
		n.want(`SELECT k FROM `+topic+` ORDER BY k DESC`, want)
	}
	if err := cmp.Or(n.bus.DeleteTopic(t.Context(), "fresh"), n.bus.CreateTopic("fresh", 1)); err != nil {
		t.Fatal(err)
	}
	n.want(`CREATE TABLE later (k jsonb PRIMARY KEY) WITH (topic = 'fresh'); INSERT INTO fresh VALUES ('1'), ('"1"');
		DELETE FROM later WHERE k = '"1"'; SELECT k FROM fresh`, "1")
}

// TestProducerWithAmbiguousKeys: a DELETE would write another record key, and so leave the row.
func TestProducerWithAmbiguousKeys(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (k jsonb PRIMARY KEY) WITH (partitions = 1)`, "CREATE TABLE")
	n.produce("t", []byte("1"), `{"k":"1"}`)
	n.want(`DELETE FROM t`, "55000…")
}

func TestJoinWithVersionsKeepsKeysApart(t *testing.T) {
	t.Parallel()
	start(t, Limits{}).want(`CREATE TABLE p (k jsonb PRIMARY KEY, at timestamptz, price int) WITH (event_time = 'at');
		CREATE TABLE o (k jsonb, at timestamptz) WITH (event_time = 'at');
		INSERT INTO p VALUES ('"1"', '2020-01-01', 20), ('1', '2020-01-01', 1), ('2', '2020-01-01', 300),
			('"2"', '2020-01-01', 4000);
		DELETE FROM p WHERE price IN (20, 300);
		INSERT INTO o SELECT k::jsonb, now() + interval '1 hour' FROM unnest(ARRAY['1', '"1"', '2', '"2"']) AS k;
		SELECT sum(price) FROM o JOIN as_of(p, o.at) USING (k)`, "4001; topic…")
}

func TestKeyKeepsTheNameOfItsConstraint(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (a int CONSTRAINT my_key PRIMARY KEY); ALTER TABLE t ADD b int;
		INSERT INTO t VALUES (1) ON CONFLICT ON CONSTRAINT my_key DO NOTHING`, "INSERT 0 1")
	n.want(`SELECT conname, constraint_name FROM pg_constraint, information_schema.table_constraints
		WHERE conindid = 'my_key'::regclass AND constraint_type = 'PRIMARY KEY'`, "my_key|my_key")
	n.want(`SELECT definition LIKE '%CONSTRAINT my_key PRIMARY KEY (a)%' FROM leat_catalog.objects WHERE name = 't'`, "t")
	n.want(`CREATE TABLE u (a int CONSTRAINT my_key PRIMARY KEY);
		SELECT conname FROM pg_constraint WHERE contype = 'p' ORDER BY 1`, "my_key; u_pkey")
	n.want(`INSERT INTO u VALUES (1) ON CONFLICT ON CONSTRAINT my_key DO NOTHING`, "INSERT 0 1")
}

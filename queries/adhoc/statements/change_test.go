package statements

import "testing"

func TestInsertUpdateDelete(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{RecordBytes: 200})
	n.want(`CREATE TABLE t (id int PRIMARY KEY, a varchar(300) DEFAULT 'x' || 'y' NOT NULL, b numeric(4,1))
		WITH (partitions = 3)`, "CREATE TABLE")
	n.want(`INSERT INTO t VALUES (1, 'a', 1.25), ('2', DEFAULT, NULL)`, "INSERT 0 2")
	n.want(`UPDATE t SET a = 'b', b = '3' WHERE id = 1`, "UPDATE 1")
	n.want(`INSERT INTO t (b, id) SELECT 1.25, id + 2 FROM t`, "INSERT 0 2")
	n.want(`INSERT INTO t VALUES (5), (NULL)`, "23502")
	n.want(`INSERT INTO t VALUES (5, repeat('a', 250))`, "54000")
	n.want(`INSERT INTO t VALUES (5, 'a', 1, 1)`, "42601 at t")
	n.want(`INSERT INTO t (id, a) VALUES (5)`, "42601 at a)")
	n.want(`INSERT INTO t (id, c) VALUES (5, 1)`, "42703 at c)")
	n.want(`UPDATE t SET b = 1 / (id - 4)`, "22012")
	n.want(`UPDATE t SET id = 9`, "23505")
	n.want(`SELECT * FROM t ORDER BY id`, "1|b|3.0; 2|xy|NULL; 3|xy|1.3; 4|xy|1.3")
	n.want(`UPDATE t SET id = id + 1`, "UPDATE 4")
	n.want(`UPDATE t u SET (a, b) = (DEFAULT, u.b + 1) FROM (VALUES (2), (2)) v (id) WHERE u.id = v.id`, "UPDATE 1")
	n.want(`DELETE FROM t USING t o WHERE t.id = 4`, "DELETE 1")
	n.want(`SELECT * FROM t ORDER BY b DESC, id`, "3|xy|NULL; 2|xy|4.0; 5|xy|1.3")
	n.want(`UPDATE t SET b = generate_series(7, 9)`, "0A000…")
	n.want(`UPDATE t SET b = row_number() OVER ()`, "42P20 at row_number()")
	n.want(`UPDATE t SET b = (SELECT row_number() OVER ())`, "UPDATE 3")

	n.want(`CREATE TABLE s (at date DEFAULT now()); INSERT INTO s DEFAULT VALUES; SELECT at <= now() FROM s`, "t")
	n.want(`DELETE FROM s`, "0A000 at s")
	n.want(`CREATE VIEW v AS TABLE t; DELETE FROM v`, "42809 at v")
	n.want(`CREATE TABLE u (a int DEFAULT 1 + b)`, "42703 at b)")
}

func TestCopy(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want("CREATE TABLE t (a int, b text); COPY t FROM STDIN;\n1\t\\N\n2\t'\\t\\x41\\101\\\\;\n\\.\nTABLE t",
		"1|NULL; 2|'\tAA\\;")
	n.wantOf(Request{
		SQL: "COPY t (b, a) FROM STDIN (FORMAT csv, HEADER)", CopyData: "b,a\r\n,3\r\n\"\",4\r\n\"\"\",\n\",5",
	}, "COPY 3")
	for data, code := range map[string]string{"6": "22P04", "6,a,b": "22P04", `6,"a`: "22P04", "x,a": "22P02", "6,\xff": "22021"} {
		n.want("COPY t FROM STDIN CSV;\n7,fine\n"+data, code)
	}
	n.want("SELECT * FROM t WHERE a > 2", "3|NULL; 4|; 5|\",\n")
}

func TestRowsUnderOtherRecordKeysAreNotChanged(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.produce("in", []byte("user-1"), `{"id":1}`)
	n.want(`CREATE TABLE "in" (id int PRIMARY KEY); DELETE FROM "in"`, `55000 at "in"`)
	n.want(`CREATE TABLE own (id int PRIMARY KEY); INSERT INTO own TABLE "in"; DELETE FROM own`, "DELETE 1")
}

func TestColumnsFindMembersAsTheyAreSpelled(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (ID int, couponCode text, Other int, sentAt timestamptz) WITH (event_time = 'sentAt');
		CREATE MATERIALIZED VIEW v AS SELECT sum(id), max(couponcode) FROM t`, "CREATE MATERIALIZED VIEW")
	n.produce("t", nil, `{"id":1,"other":5,"sentAt":1}`)
	n.produce("t", nil, `{"id":2,"couponCode":"x","sentAt":2}`)
	n.want(`TABLE v`, "3|x")
	n.want(`SELECT max(couponCode), max(Other) FROM t`, "x|5")
}

func TestInsertGeneratesRecordKeys(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (a int) WITH ("table" = true); INSERT INTO t VALUES (1), (1); TABLE t`, "1; 1")
	n.want(`CREATE TABLE "in" (a int) WITH ("table" = true)`, "CREATE TABLE")
	n.want(`INSERT INTO "in" VALUES (1)`, `55000 at "in"`)
}

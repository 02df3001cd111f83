package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"leat/codecs"
)

var long = strings.Repeat("n", 62)

// ownTables: a table that the sink has created follows the rows, and loses nothing of them.
var ownTables = []script{
	{"values widen columns", keyed("id", "zip", "n", "flag", "x"), []step{
		write(`{"id":1,"zip":10115,"n":1,"flag":true,"x":7}`, `{"id":2,"zip":"10117","n":2,"flag":false,"x":8}`),
		columns("id bigint,zip bigint,n bigint,flag boolean,x bigint"),
		write(`{"id":3,"zip":"01067","n":99999999999999999999.25,"flag":"yes","x":{"a":1}}`),
		columns("id bigint,zip text,n numeric,flag text,x jsonb"),
		has(`1|10115|1|true|7; 2|10117|2|false|8; 3|01067|99999999999999999999.25|yes|{"a": 1}`),
	}},
	{"null decides no type", keyed("id", "a", "b", "c"), []step{
		write(`{"id":1,"a":null,"b":null,"c":null}`),
		sql("update out set c = 'mine'"),
		write(`{"id":2,"a":1.5,"b":"x","c":3}`), write(`{"id":3,"a":2,"b":4,"c":5}`),
		columns("id bigint,a numeric,b text,c text"), has("1|||mine; 2|1.5|x|3; 3|2|4|5"),
	}},
	{"a view keeps a column from widening", keyed("id", "n"), []step{
		write(`{"id":1,"n":1}`), sql("create view v as select n from out"),
		write(`{"id":2,"n":"007"}`, `{"id":3,"n":3}`), skips("does not fit the type bigint"),
		waits("view v depends on", `{"id":4,"n":4.5}`), sql("drop view v"), write(), has("1|1; 3|3; 4|4.5"),
	}},
	{"the type of the user stays", keyed("id", "n"), []step{
		write(`{"id":1,"n":1}`), sql("alter table out alter n type smallint"),
		write(`{"id":2,"n":"two"}`, `{"id":3,"n":3}`), skips("two"), columns("id bigint,n smallint"),
	}},
	{"columns are renamed and dropped", keyed("id", "city", "n"), []step{
		write(`{"id":1,"city":"Hull","n":1}`),
		sql("alter table out rename city to town; alter table out rename id to nr; alter table out drop n"),
		write(`{"id":2,"city":"York","n":2}`), columns("nr bigint,town text,n bigint"), has("1|Hull|; 2|York|2"),
		sql("comment on table out is null"), waits(`add column "id"`, `{"id":3,"city":"Bath","n":3}`),
	}},
	{"the table is dropped and truncated", keyed("id", "n"), []step{
		write(`{"id":1,"n":1}`), sql("drop table out"), write(`{"id":2,"n":2}`), has("2|2"),
		sql("truncate out"), write(`{"id":3,"n":3}`, `-{"id":2,"n":null}`), has("3|3"),
		sql("drop table out; create table out (n text, id int primary key)"), write(`{"id":4,"n":5}`), has("5|4"),
	}},
	{"another key", keyed("id", "n"), []step{
		write(`{"id":1,"n":1}`), sql("alter table out drop constraint out_pkey, add primary key (n)"),
		waits("has the key (n), not (id)", `{"id":2,"n":1}`), sql("alter table out rename to old"), write(), has("2|1"),
	}},
	{"no schema", `"source":{"topic":"in"},"sink":{"postgres":"warehouse","table":"New Shop.Out"}`, []step{
		waits("create schema", `{"n":1}`), obey, write(), gives(`select * from "New Shop"."Out"`, "1"),
	}},
	{"whole rows", wholeRows, []step{
		write(`{"name":"a","id":1}`), write(`{"name":"b","id":2,"vip":true,"Name":null}`),
		columns("name text,id bigint,vip boolean,Name text"), reopen,
		write(`{"name":"b","id":2}`, `-{"name":"a","id":1,"withdrawn":true}`, `[1]`, `{"id":3,"junk":"\u0000"}`),
		skips("not an object", "U+0000"), has("b|2||"), columns("name text,id bigint,vip boolean,Name text"),
	}},
	{"the source changes its types", wholeRows, []step{
		declare(map[string]*codecs.Type{"d": typeOf(codecs.String, codecs.LogicalDate), "f": typeOf(codecs.Float, 0),
			"u": typeOf(codecs.String, codecs.LogicalUUID)}),
		write(`{"id":1,"d":"2024-03-05","f":0.30000000000000004,"u":null}`, `{"id":9,"u":"none"}`), skips("uuid"),
		declare(map[string]*codecs.Type{"d": typeOf(codecs.String, codecs.LogicalLocalTimestamp),
			"f": typeOf(codecs.Decimal, 0), "u": typeOf(codecs.String, 0), "new": typeOf(codecs.String, codecs.LogicalTime)}),
		write(`{"id":2,"d":"2024-03-05T14:07:00.123456","f":0.12345678901234567891,"u":"x","new":null}`),
		columns("id bigint,d timestamp without time zone,f numeric,u text,new time without time zone"),
		has("1|2024-03-05 00:00:00|0.30000000000000004||; 2|2024-03-05 14:07:00.123456|0.12345678901234567891|x|"),
	}},
	{"the schema of the source gets a version", wholeRows, []step{
		declare(map[string]*codecs.Type{"n": typeOf(codecs.Int, 0)}),
		declareLater(map[string]*codecs.Type{"n": typeOf(codecs.Int, 0).With(codecs.Kinds(codecs.Float)),
			"raw": typeOf(codecs.Bytes, 0), "f": typeOf(codecs.Float, 0)}),
		write(`{"id":1,"n":1}`), columns("id bigint,n bigint"),
		write(`{"id":2,"n":1.5,"raw":"/w==","f":2}`), columns("id bigint,n numeric,raw bytea,f double precision"),
		has(`1|1||; 2|1.5|\xff|2`),
	}},
	{"a TIME of MySQL is no time of day", wholeRows, []step{
		declare(map[string]*codecs.Type{"t": typeOf(codecs.String, codecs.LogicalTime)}),
		write(`{"id":1,"t":"14:07:00.000000"}`), columns("id bigint,t time without time zone"),
		write(`{"id":2,"t":"-838:59:58.500000"}`), write(`{"id":3,"t":"24:00:01.000000"}`, `{"id":4,"t":"00:00:01.000000"}`),
		columns("id bigint,t interval"), has("1|14:07:00; 2|-838:59:58.5; 3|24:00:01; 4|00:00:01"),
	}},
	{"a key is replaced by an equal interval", wholeRows, []step{
		sql("create table out (id interval primary key, n int)"), write(`{"id":"P1M","n":1}`),
		write(`-{"id":"P1M","n":null}`, `{"id":"P30D","n":2}`), has("30 days|2"),
	}},
	{"names", keyed("id", long+"ä1", long+"ä2", "xmin", `a"b'c\`, "n", "gone"), []step{
		write(`{"id":1,"` + long + `ä1":1,"` + long + `ä2":2,"xmin":3,"a\"b'c\\":4,"n":5,"gone":6}`), reopen,
		write(`{"id":2,"` + long + `ä1":7,"` + long + `ä2":8,"xmin":9,"a\"b'c\\":1.5,"n":2,"gone":3}`),
		has("1|1|2|3|4|5|6; 2|7|8|9|1.5|2|3"), gives("select "+long+", xmin_ from out where id = 1", "1|3"),
	}},
	{"times of functions", `"source":{"topic":"in"},"select":{"d":"date(t)","s":"rfc3339(t)","h":"date_trunc('hour', t)",` +
		`"p":"parse_time(s, 'yyyy', 'UTC')","ms":"epoch_ms(t)","at":"append_time()"},` +
		`"sink":{"postgres":"warehouse","table":"out"}`, []step{
		write(`{"d":"2013-01-31","s":"2013-01-31T09:05:00.001Z","h":-1,"p":-62167219200000,"ms":1,"at":0}`),
		has("2013-01-31|2013-01-31 09:05:00.001+00|1969-12-31 23:59:59.999+00|0001-01-01 00:00:00+00 BC|1|1970-01-01 00:00:00+00"),
	}},
	{"renamed bounds of windows", `"source":{"topic":"in","event_time":"t"},"window":{"tumbling":"1h"},` +
		`"aggregate":{"n":"count()"},"select":{"hour":"window_start","n":"n"},"sink":{"postgres":"warehouse","table":"out"}`,
		[]step{write(`{"hour":0,"n":1}`), columns("hour timestamp with time zone,n bigint")}},
}

// tablesOfUsers: the sink writes what the present columns can hold, and never alters them.
var tablesOfUsers = []script{
	{"altered types", keyed("id", "rate", "at", "name", "n"), []step{
		sql("create table out (id int primary key, rate numeric(8,1), at date, name varchar(2), n real)"),
		write(`{"id":1,"rate":1.5,"at":0,"name":"ab","n":1}`),
		sql("alter table out alter rate type numeric(10,3), alter at type timestamptz, alter n type float8"),
		write(`{"id":2,"rate":1.234,"at":1500,"name":"ab","n":0.123456789012}`),
		sql("alter table out alter name type varchar(5)"),
		write(`{"id":3,"name":"abcde"}`, `{"id":4,"name":"abcdef"}`), skips("too long"),
		has("1|1.500|1970-01-01 00:00:00+00|ab|1; 2|1.234|1970-01-01 00:00:01.5+00|ab|0.123456789012; 3|||abcde|"),
	}},
	{"missing columns", keyed("id", "n"), []step{
		sql("create table out (id int primary key, n int)"), write(`{"id":1,"n":1}`), sql("alter table out rename n to m"),
		waits(`no column "n"`, `{"id":2,"n":2}`), obey, write(), has("1|1|; 2||2"),
		sql("alter table out add must int not null default 0; alter table out alter must drop default"),
		waits("give the column a default", `{"id":3,"n":3}`), sql("alter table out alter must set default 7"), write(),
		gives("select must from out where id = 3", "7"),
	}},
	{"identity, generated and default", keyed("id", "nr", "n", "twice"), []step{
		sql(`create table out (id int generated always as identity primary key, nr int generated always as identity,
			n int, twice int generated always as (2 * n) stored, note text default 'new')`),
		write(`{"id":7,"nr":70,"n":1,"twice":2}`), sql("update out set note = 'seen'"),
		write(`{"id":7,"nr":70,"n":2.0,"twice":4}`, `{"id":8,"nr":80,"n":1e1,"twice":20}`, `{"id":9,"nr":90,"n":1.5}`),
		skips("1.5"), has("7|70|2|4|seen; 8|80|10|20|new"),
	}},
	{"domains and enums", keyed("id", "name", "at", "names"), []step{
		sql(`create type mood as enum ('sad', 'glad'); create domain feeling as mood; create domain short as varchar(3);
			create domain label as short not null; create domain moment as timestamptz;
			create table out (id feeling primary key, name label, at moment, names short[])`),
		write(`{"id":"sad","name":"a"}`, `{"id":"glad","name":"b","at":0,"names":["x"]}`, `{"id":"mad","name":"c"}`,
			`{"id":"glad","name":"long"}`, `{"id":"glad","name":"b","names":["long"]}`, `{"id":"glad","name":null}`),
		skips("mad", "too long", "too long", "does not allow null"), write(`-{"id":"sad","name":null}`),
		has("glad|b|1970-01-01 00:00:00+00|{x}"),
	}},
	{"arrays, records and documents", keyed("id", "grid", "times", "blobs", "pair", "doc"), []step{
		declare(map[string]*codecs.Type{"doc": typeOf(0, codecs.LogicalJSON)}),
		sql(`create type pair as (a int, b text); create table out (id int primary key, grid int[], times date[],
			blobs bytea[], pair pair, doc jsonb not null)`),
		write(`{"id":1,"grid":[[1,2],[3,null]],"times":[86400000],"blobs":["aGk="],"pair":{"a":1,"b":"\\u0000"},"doc":null}`),
		has(`1|{{1,2},{3,NULL}}|{1970-01-02}|{"\\x6869"}|(1,"\\u0000")|null`),
	}},
	{"names without quotes", keyed("userId", long+"xyz"), []step{
		sql("create table out (userId int primary key, " + long + "xyz int)"),
		write(`{"userId":1,"` + long + `xyz":2}`), has("1|2"),
	}},
	{"whole rows of a user", wholeRows, []step{
		sql("create table out (id int primary key, a text, b text not null default 'none', mine text)"),
		write(`{"id":1,"a":"x","b":"y","later":null}`, `{"id":2}`), sql("update out set mine = 'kept'"), reopen,
		write(`{"id":1}`), has("1||none|kept; 2||none|kept"),
		waits(`add column "later" bigint`, `{"id":3,"later":1}`), obey, write(),
		sql("alter table out drop a"), write(`{"id":3}`), has("1|none|kept|; 2|none|kept|; 3|none||"),
	}},
	{"triggers", keyed("id", "n"), []step{
		sql(`create table out (id int primary key, n int);
			create function judge() returns trigger language plpgsql as $$ begin
				if new.n = 1 then raise 'no ones'; end if;
				if new.n = 2 then raise 'no twos' using errcode = 'U0002'; end if;
				return new; end $$;
			create trigger a before insert on out for each row execute function judge()`),
		write(`{"id":1,"n":1}`, `{"id":2,"n":2}`, `{"id":3,"n":3}`), skips("no ones", "no twos"), has("3|3"),
	}},
	{"deferred constraints", keyed("id", "parent"), []step{
		sql("create table out (id int primary key, parent int references out deferrable initially deferred)"),
		write(`{"id":1,"parent":4}`, `{"id":2,"parent":99}`, `{"id":3,"parent":null}`, `{"id":4,"parent":3}`),
		skips("out_parent_fkey"), has("1|4; 3|; 4|3"),
		write(`-{"id":4}`, `{"id":5,"parent":99}`, `{"id":1,"parent":3}`), skips("out_parent_fkey"), has("1|3; 3|"),
	}},
	{"many refused rows", keyed("id", "n"), []step{
		sql("create table out (id int primary key, n int check (n > 0))"),
		write(numbered(100, func(i int) string { return fmt.Sprintf(`{"id":%d,"n":%d}`, i, i%2) })...),
		skips(numbered(50, func(int) string { return "out_n_check" })...), gives("select count(*) from out", "50"),
	}},
}

// testEveryType: the values of a table that is followed through Debezium are equal in its copies.
func testEveryType(t *testing.T, s *schema) {
	text, document := typeOf(codecs.String, 0), typeOf(0, codecs.LogicalJSON)
	means := func(l codecs.Logical) *codecs.Type { return typeOf(codecs.String, l) }
	array := func(of *codecs.Type) *codecs.Type { return &codecs.Type{Kinds: codecs.Kinds(codecs.Array), Items: of} }
	const zoned, local = "timestamp with time zone", "timestamp without time zone"
	cases := []struct {
		source, created string
		of              *codecs.Type
		values          []string // in the row, and as Postgres prints it
	}{
		{"smallint", "bigint", typeOf(codecs.Int, 0), []string{`-32768`, "-32768"}},
		{"bigint", "bigint", typeOf(codecs.Int, 0), []string{`9223372036854775807`, "9223372036854775807"}},
		{"numeric", "numeric", typeOf(codecs.Decimal, 0), []string{`1.500`, "1.500", `"NaN"`, "NaN"}},
		{"real", "double precision", typeOf(codecs.Float, 0), []string{`0.1`, "0.1", `"-Infinity"`, "-Infinity"}},
		{"float8", "double precision", typeOf(codecs.Float, 0), []string{`4.9E-324`, "5e-324", `"NaN"`, "NaN", `-0.0`, "-0"}},
		{"boolean", "boolean", typeOf(codecs.Bool, 0), []string{`false`, "f"}},
		{"text", "text", text, []string{`"😀\"\\\t"`, "😀\"\\\t", `"null"`, "null"}},
		{"bytea", "bytea", typeOf(codecs.Bytes, 0), []string{`"AP8="`, `\x00ff`, `""`, `\x`}},
		{"date", "date", means(codecs.LogicalDate), []string{`"0044-03-15 BC"`, "0044-03-15 BC", `"infinity"`, "infinity"}},
		{"date", "date", typeOf(codecs.Int, codecs.LogicalDate), []string{`-86400000`, "1969-12-31"}},
		{"time", "time without time zone", means(codecs.LogicalTime), []string{`"24:00:00.000000"`, "24:00:00"}},
		{"time", "time without time zone", typeOf(codecs.Int, codecs.LogicalTime), []string{`3600001`, "01:00:00.001"}},
		{"timetz", "time with time zone", means(codecs.LogicalZonedTime), []string{`"14:07:00.123Z"`, "14:07:00.123+00"}},
		{"timestamp", local, means(codecs.LogicalLocalTimestamp),
			[]string{`"10000-03-05T14:07:00.123456"`, "10000-03-05 14:07:00.123456", `"-infinity"`, "-infinity"}},
		{"timestamptz", zoned, means(codecs.LogicalTimestamp),
			[]string{`"0001-03-05T14:07:00.000001Z BC"`, "0001-03-05 14:07:00.000001+00 BC"}},
		{"interval", "interval", means(codecs.LogicalInterval),
			[]string{`"P1Y2M-3DT4H5M6.78S"`, "1 year 2 mons -3 days +04:05:06.78", `"PT-0.000001S"`, "-00:00:00.000001"}},
		{"uuid", "uuid", means(codecs.LogicalUUID),
			[]string{`"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"`, "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"}},
		{"json", "jsonb", document, []string{`"{}"`, `"{}"`, `[1.10]`, "[1.10]"}},
		{"jsonb", "jsonb", document, []string{`{"a":"\n"}`, `{"a": "\n"}`, `7`, "7", `true`, "true"}},
		{"int[]", "bigint[]", array(typeOf(codecs.Int, 0)), []string{`[1,null]`, "{1,NULL}", `[]`, "{}"}},
		{"text[]", "text[]", array(text), []string{`["a,b","NULL",""]`, `{"a,b","NULL",""}`}},
		{"timestamptz[]", zoned + "[]", array(means(codecs.LogicalTimestamp)), []string{`["infinity"]`, "{infinity}"}},
		{"jsonb[]", "jsonb[]", array(document), []string{`[[1],"a\"",null]`, `{[1],"\"a\\\"\"",NULL}`}},
		{"mood", "text", text, []string{`"glad"`, "glad"}},
		{"inet", "text", text, []string{`"10.0.0.0/8"`, "10.0.0.0/8"}},
		{"bit(4)", "text", text, []string{`"0101"`, "0101"}},
	}
	types, rows, want := map[string]*codecs.Type{}, make([]string, 3), make([]string, 3)
	source, created := "id int primary key", "id bigint"
	for i, c := range cases {
		name := fmt.Sprint("c", i)
		types[name], source, created = c.of, source+","+name+" "+c.source, created+","+name+" "+c.created
		for k := range rows {
			pair := append(c.values, "null", "", "null", "")[2*k:]
			rows[k], want[k] = rows[k]+`,"`+name+`":`+pair[0], want[k]+"|"+pair[1]
		}
	}
	for k := range rows {
		rows[k], want[k] = fmt.Sprintf(`{"id":%d%s}`, k, rows[k]), fmt.Sprint(k, want[k])
	}
	equal := has(strings.Join(want, "; "))
	script{query: wholeRows, steps: []step{
		declare(types), write(rows[2]), write(rows...), columns(created), equal,
		sql("drop table out; create type mood as enum ('glad'); create table out (" + source + ")"), write(rows...), equal,
	}}.run(t, s)
}

package protocols

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// copiedColumn is a column of the table that copyEveryType follows.
type copiedColumn struct {
	name, declared string
	created        string    // its type in the table that the sink creates; "" = the declared one
	values         [2]string // SQL for an ordinary value and an extreme one
	compared       string    // SQL for what has to be equal, with %s for the value; "" = the value
}

// longText is stored out of line, so that Postgres leaves it out of updates that do not change it.
const longText = "(select string_agg(md5(i::text), ' ') from generate_series(1, 400) i)"

func copiedColumns() []copiedColumn {
	return []copiedColumn{
		{"tiny", "smallint", "bigint", [2]string{"7", "-32768"}, ""},
		{"whole", "integer", "bigint", [2]string{"70000", "-2147483648"}, ""},
		{"large", "bigint", "", [2]string{"9007199254740993", "9223372036854775807"}, ""},
		{"price", "numeric(10,2)", "numeric", [2]string{"12.50", "-99999999.99"}, ""},
		{"exact", "numeric", "", [2]string{"1.234", "-123456789012345678901234567890.0123456789"}, ""},
		{"single", "real", "double precision", [2]string{"1.1", "'NaN'"}, ""},
		{"double", "double precision", "", [2]string{"0.1", "'-Infinity'"}, ""},
		{"flag", "boolean", "", [2]string{"true", "false"}, ""},
		{"code", "char(5)", "text", [2]string{"'01067'", "'a'"}, ""},
		{"name", "varchar(40)", "text", [2]string{"'Zoë'", `E'''; "a"\\\n😀'`}, ""},
		{"body", "text", "", [2]string{longText, "''"}, ""},
		{"blob", "bytea", "", [2]string{longText + "::bytea", `'\x00ff'`}, ""},
		{"day", "date", "", [2]string{"'2026-12-28'", "'1582-10-04'"}, ""},
		{"clock", "time without time zone", "", [2]string{"'14:07:00.123456'", "'00:00'"}, ""},
		{"zoned_clock", "time with time zone", "", [2]string{"'14:07:00.123456+00'", "'23:59:59+00'"}, ""},
		{"local", "timestamp without time zone", "", [2]string{"'2026-12-26 02:03:18.123154'", "'infinity'"}, ""},
		{"coarse", "timestamp(3) without time zone", "timestamp without time zone",
			[2]string{"'2026-12-26 02:03:18.123'", "'1969-12-31 23:59:59.999'"}, ""},
		{"instant", "timestamp with time zone", "", [2]string{"'2026-12-26 02:03:18.000001+05:30'", "'-infinity'"}, ""},
		// With its default settings, Debezium sends only the length of an interval.
		{"span", "interval", "", [2]string{"'3 days 04:05:06.789012'", "'-0.000001 seconds'"}, "extract(epoch from %s)"},
		{"token", "uuid", "", [2]string{"'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'", "'00000000-0000-0000-0000-000000000000'"}, ""},
		{"doc", "jsonb", "", [2]string{"jsonb_build_object('n', 1.10, 'long', " + longText + ")", `'"a text"'`}, ""},
		{"plain_doc", "json", "jsonb", [2]string{`'{"a": [1, null, {"b": true}]}'`, "'12345678901234567890.5'"}, "%s::jsonb"},
		{"numbers", "integer[]", "bigint[]", [2]string{"'{1,null,3}'", "'{}'"}, ""},
		{"tags", "text[]", "", [2]string{"string_to_array(" + longText + ", ' ')", `'{"a,b","\"",NULL,""}'`}, ""},
		{"days", "date[]", "", [2]string{"'{2026-01-01,2026-01-02}'", "'{NULL}'"}, ""},
		{"mood", "mood", "text", [2]string{"'happy'", "'sad'"}, ""},
		{"address", "inet", "text", [2]string{"'192.0.2.1'", "'2001:db8::/32'"}, ""},
	}
}

// tableCopy is a table in one Postgres and its two copies in another: "created", which the sink creates, and "declared",
// which has the definition of the original.
type tableCopy struct {
	from, to *testenv.Postgres
	node     *nodetest.Client
	columns  []copiedColumn
}

// copyEveryType follows a table with a column of every common type into a second Postgres, which the node calls "copy".
// After each change, both copies are equal to the original.
func copyEveryType(t *testing.T, connect *worker, node *nodetest.Client, from, to *testenv.Postgres) {
	c := &tableCopy{from: from, to: to, node: node, columns: copiedColumns()}
	var declared, ordinary, extreme []string
	for _, column := range c.columns {
		declared = append(declared, column.name+" "+column.declared)
		ordinary, extreme = append(ordinary, column.values[0]), append(extreme, column.values[1])
	}
	const mood = "create type mood as enum ('sad', 'happy');"
	definition := "(id integer primary key, " + strings.Join(declared, ", ") + ")"
	insert := func(id int, values []string) string {
		return fmt.Sprintf("insert into wide.things values (%d, %s);", id, strings.Join(values, ", "))
	}
	from.Query(t, mood+"create schema wide; create table wide.things "+definition+";"+
		insert(1, ordinary)+insert(2, extreme)+"insert into wide.things (id) values (3)")
	to.Query(t, mood+"create table declared "+definition)
	connector := debeziumSettings(t, from, "wide")
	connector["schema.include.list"], connector["slot.name"] = "wide", "wide"
	connector["skipped.operations"] = "none" // by default, Debezium leaves out TRUNCATE
	connect.start(t, "wide", connector)
	testenv.Succeeds(t, "the table has a topic", func() error {
		_, err := node.Topic(t.Context(), "wide.wide.things")
		return err
	})
	for _, table := range []string{"created", "declared"} {
		node.MustStart(t, []byte(`{"name":"`+table+`","source":{"topic":"wide.wide.things",
			"table":{"envelope":"debezium","key":"id"}},"sink":{"postgres":"copy","table":"`+table+`","key":"id"}}`))
	}
	c.awaitEqual(t, "the snapshot")
	c.change(t, "inserts", insert(4, ordinary)+insert(5, extreme))
	c.change(t, "updates beside the long values", "update wide.things set whole = id, day = day + 1")
	c.change(t, "updates of the long values", "update wide.things set body = body || '.', doc = null where id = 1")
	c.change(t, "changed keys", "update wide.things set id = id + 100 where id in (2, 4)")
	c.change(t, "a deletion", "delete from wide.things where id = 5")

	const alter = " add column paid date, alter column id type bigint, alter column price type numeric(12,4);"
	to.Query(t, "alter table declared"+alter)
	c.columns[3].declared = "numeric(12,4)"
	c.columns = append(c.columns, copiedColumn{name: "paid", declared: "date"})
	c.change(t, "ALTER TABLE", "alter table wide.things"+alter+
		"update wide.things set paid = '2026-12-24', price = 1.2345 where id in (1, 104)")
	c.checkTypes(t)
	c.change(t, "TRUNCATE", "truncate wide.things;"+insert(1, extreme))
}

func (c *tableCopy) change(t *testing.T, what, statements string) {
	t.Helper()
	c.from.Query(t, statements)
	c.awaitEqual(t, what)
}

// awaitEqual waits until both copies are equal to the original.
func (c *tableCopy) awaitEqual(t *testing.T, after string) {
	t.Helper()
	want := c.from.Query(t, c.cells("wide.things"))
	for _, table := range []string{"created", "declared"} {
		testenv.Succeeds(t, "table "+table+" is equal after "+after, func() error {
			got, err := c.to.TryQuery(c.cells(table))
			if err == nil && got == want {
				return nil
			}
			status, _ := c.node.Queries().Get(t.Context(), table)
			return fmt.Errorf("it has\n%s\ninstead of\n%s\nThe status of the query is %s",
				linesNotIn(got, want), linesNotIn(want, got), status.JSON())
		})
	}
}

// cells returns SQL for one line for each cell of a table. Long values are shortened and get a checksum.
func (c *tableCopy) cells(table string) string {
	var cells []string
	for _, column := range c.columns {
		value := fmt.Sprintf(cmp.Or(column.compared, "%s"), column.name+"::"+column.declared)
		cells = append(cells, fmt.Sprintf("('%s', (%s)::text)", column.name, value))
	}
	return "select id, label, quote_nullable(left(cell, 60)), md5(cell) from " + table +
		", lateral (values " + strings.Join(cells, ", ") + ") cells (label, cell) order by id, label"
}

// checkTypes checks the types of the columns that the sink has created.
func (c *tableCopy) checkTypes(t *testing.T) {
	t.Helper()
	got := c.to.Query(t, `select attname, format_type(atttypid, null) from pg_attribute
		where attrelid = 'created'::regclass and attnum > 0`)
	want := "id|bigint"
	for _, column := range c.columns {
		want += "\n" + column.name + "|" + cmp.Or(column.created, column.declared)
	}
	if missing := linesNotIn(want, got); missing != "" {
		t.Errorf("the sink has created\n%s\ninstead of\n%s", linesNotIn(got, want), missing)
	}
}

// linesNotIn returns the lines of text that other does not have.
func linesNotIn(text, other string) string {
	var lines []string
	for line := range strings.SplitSeq(text, "\n") {
		if !strings.Contains("\n"+other+"\n", "\n"+line+"\n") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

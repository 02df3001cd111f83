package sql

import (
	"fmt"
	"slices"
	"strings"
)

// kind is a family of types whose values can be compared with each other. Templates name it by its letter.
type kind byte

const (
	integer   kind = 'i'
	numeric   kind = 'n'
	float     kind = 'f'
	text      kind = 's'
	boolean   kind = 'b'
	date      kind = 'd'
	timestamp kind = 't'
	interval  kind = 'v'
	array     kind = 'a' // of int
	jsonb     kind = 'j'
)

// domains has a type of each kind, and its values. They are few, so that joins find partners and groups have several
// rows. Floats are multiples of 1/4, whose sums do not depend on their order. Intervals have no months: one month
// equals 30 days, so a group may show either, but they give different dates.
var domains = map[kind]struct {
	name   string
	values []string
}{
	integer: {"int", []string{"1", "2", "0", "3", "1", "2", "4", "-1", "7"}},
	numeric: {"numeric", []string{"1.5", "1.0", "2.00", "0.1", "-0.25", "1.50", "19.99", "0.0"}},
	float:   {"float8", []string{"1", "1.5", "0", "2", "-0.25", "100.75"}},
	text:    {"text", []string{"a", "b", "ab", "a", "", "B", "é", "1", "a b", "null"}},
	boolean: {"boolean", []string{"true", "false"}},
	date:    {"date", []string{"2024-01-31", "2024-02-29", "2024-03-01", "2024-02-01", "1969-12-31"}},
	timestamp: {"timestamp", []string{
		"2024-01-31 00:00", "2024-02-29 12:30", "2024-02-29 12:30:00.5", "2024-03-01 00:00", "2024-02-29 23:59:59.999999",
		"1969-12-31 23:00",
	}},
	interval: {"interval", []string{"1 day", "24 hours", "90 minutes", "0", "-2 hours", "10 days 0.5 seconds"}},
	array:    {"int[]", []string{"{1}", "{1,2}", "{}", "{2,2,3}", "{10,1}", "{0,NULL}"}},
	jsonb:    {"jsonb", []string{`{"k":1}`, `{"k":2,"l":[1,"a",null]}`, `{"k":null,"l":[]}`, `{"l":[2,2]}`, `{}`}},
}

type tableColumn struct {
	name, declaration string
	kind              kind
}

// table is a table with a key, whose rows change, or else a topic to which rows are appended.
type table struct {
	name    string
	key     int // so many of the first columns
	columns []tableColumn
}

var tables = []table{
	{"t", 1, []tableColumn{
		{"id", "int", integer}, {"a", "int", integer}, {"b", "bigint", integer}, {"s", "text", text},
		{"n", "numeric(8,2)", numeric}, {"d", "date", date}, {"ok", "boolean", boolean},
	}},
	{"u", 1, []tableColumn{
		{"id", "bigint", integer}, {"a", "smallint", integer}, {"s", "varchar(10)", text}, {"n", "numeric", numeric},
		{"f", "float8", float}, {"ts", "timestamp", timestamp}, {"iv", "interval", interval}, {"xs", "int[]", array},
	}},
	{"pairs", 2, []tableColumn{
		{"a", "int", integer}, {"s", "text", text}, {"b", "int NOT NULL", integer}, {"ts", "timestamptz", timestamp},
		{"doc", "jsonb", jsonb},
	}},
	{"events", 0, []tableColumn{
		{"a", "int", integer}, {"b", "int NOT NULL", integer}, {"s", "text", text}, {"n", "numeric(6,3)", numeric},
		{"ts", "timestamptz", timestamp}, {"d", "date", date}, {"xs", "int[]", array},
	}},
	{"tags", 0, []tableColumn{{"a", "int", integer}, {"s", "text", text}}}, // often has equal rows
}

func (t table) create() string {
	var parts, key []string
	for i, c := range t.columns {
		parts = append(parts, c.name+" "+c.declaration)
		if i < t.key {
			key = append(key, c.name)
		}
	}
	if t.key > 0 {
		parts = append(parts, "PRIMARY KEY ("+commas(key)+")")
	}
	return "CREATE TABLE " + t.name + " (" + commas(parts) + ")"
}

// value returns a literal for a column.
func (t table) value(c *chooser, column int) string {
	of := t.columns[column]
	switch {
	case of.name == "id":
		return fmt.Sprint(c.below(10))
	case column >= t.key && !strings.HasSuffix(of.declaration, "NOT NULL") && c.chance(18):
		return "NULL"
	case of.kind == integer:
		return pick(c, domains[integer].values)
	}
	return "'" + pick(c, domains[of.kind].values) + "'"
}

// change is a statement that writes to a table.
type change struct {
	table, text string
}

// insert returns an upsert, if the table has a key.
func (t table) insert(c *chooser) change {
	var values, key, set []string
	for i, column := range t.columns {
		values, set = append(values, t.value(c, i)), append(set, column.name+" = excluded."+column.name)
		if i < t.key {
			key = append(key, column.name)
		}
	}
	text := "INSERT INTO " + t.name + " VALUES (" + commas(values) + ")"
	if key != nil {
		text += " ON CONFLICT (" + commas(key) + ") DO UPDATE SET " + commas(set)
	}
	return change{t.name, text}
}

func (t table) delete(where string) string { return "DELETE FROM " + t.name + " WHERE " + where }

func (t table) change(c *chooser) change {
	if t.key == 0 || c.chance(45) {
		return t.insert(c)
	}
	by, set := c.below(2), t.key+c.below(len(t.columns)-t.key)
	where := t.columns[by].name + " IS NOT DISTINCT FROM " + t.value(c, by)
	if c.chance(45) {
		return change{table: t.name, text: t.delete(where)}
	}
	update := fmt.Sprintf("UPDATE %s SET %s = %s WHERE %s", t.name, t.columns[set].name, t.value(c, set), where)
	return change{table: t.name, text: update}
}

// restart says how the node ends before it starts again.
type restart int

const (
	noRestart restart = iota
	shutdown
	crash
)

// round is some changes, perhaps a restart, and then a comparison of all views.
type round struct {
	changes []change
	restart restart
}

// rounds is the number of rounds in a history.
const rounds = 3

// history is what happens to the tables.
type history struct {
	partitions int
	initial    []change // before the views are created
	rounds     []round
	asked      int // the round after which the statements also run as single SELECTs
}

func newHistory(c *chooser) history {
	h := history{partitions: 1 + c.below(2), rounds: make([]round, rounds), asked: c.below(rounds)}
	for _, t := range tables {
		for range 3 + 2*min(t.key, 1) + c.below(5) {
			h.initial = append(h.initial, t.insert(c))
		}
	}
	for i := range h.rounds {
		for range 4 + c.below(16) {
			h.rounds[i].changes = append(h.rounds[i].changes, pick(c, tables).change(c))
		}
	}
	if c.chance(40) {
		h.initial, h.rounds[0].changes = nil, h.initial
	}
	t := pick(c, tables[:3])
	if c.chance(35) {
		emptied := &h.rounds[c.below(rounds)]
		emptied.changes = append(emptied.changes, change{table: t.name, text: t.delete("true")})
	}
	h.rounds[1+c.below(rounds-1)].restart = restart(c.below(3))
	return h
}

// without returns the history without some of its changes.
func (h history) without(drop func(change) bool) history {
	h.initial, h.rounds = slices.DeleteFunc(slices.Clone(h.initial), drop), slices.Clone(h.rounds)
	for i, r := range h.rounds {
		h.rounds[i].changes = slices.DeleteFunc(slices.Clone(r.changes), drop)
	}
	return h
}

// reduce returns a shorter history for which fails is still true.
func (h history) reduce(fails func(history) bool) history {
	try := func(other history) {
		if fails(other) {
			h = other
		}
	}
	for _, t := range tables {
		try(h.without(func(c change) bool { return c.table == t.name }))
	}
	calm, changes := history{partitions: 1, initial: h.initial, asked: h.asked}, slices.Clone(h.initial)
	for _, r := range h.rounds {
		calm.rounds, changes = append(calm.rounds, round{changes: r.changes}), append(changes, r.changes...)
	}
	try(calm)
	for _, dropped := range slices.Backward(changes) {
		try(h.without(func(c change) bool { return c == dropped }))
	}
	return h
}

// script writes down the history of a view for Leat.
func (h history) script(query string) string {
	var lines []string
	add := func(changes []change) {
		for _, c := range changes {
			lines = append(lines, c.text+";")
		}
	}
	for _, t := range tables {
		if reads(query, t.name) {
			lines = append(lines, h.create(t)+";")
		}
	}
	add(h.initial)
	lines = append(lines, "CREATE MATERIALIZED VIEW v AS "+query+";")
	for i, r := range h.rounds {
		add(r.changes)
		if len(r.changes) > 0 || r.restart != noRestart {
			how := [...]string{shutdown: ", after a restart", crash: ", after a crash"}[r.restart]
			lines = append(lines, fmt.Sprintf("SELECT * FROM v; -- round %d%s", i+1, how))
		}
	}
	return strings.Join(lines, "\n")
}

func (h history) create(t table) string {
	if h.partitions == 1 {
		return t.create()
	}
	return fmt.Sprintf("%s WITH (partitions = %d)", t.create(), h.partitions)
}

func reads(query, table string) bool { return strings.Contains(query, table+" AS r") }

func commas(list []string) string { return strings.Join(list, ", ") }

package pgcatalog

import (
	_ "embed"
	"maps"
	"slices"
	"strings"
	"sync"

	"leat/codecs"
	"leat/queries/sql/sqltype"
)

// builtinsText describes the built-in types, and the functions, operator classes and access methods that belong to
// them. Each paragraph has the name of a table and some of its columns, a colon, and then a line for each row. The
// values are those of Postgres 15, because drivers recognize types by them. Functions come first, and later
// paragraphs refer to them by OID.
//
// Besides the types of package sqltype, there is json, which a parameter may have, and there are the pseudo-types that
// the functions take and return.
//
//go:embed builtins.txt
var builtinsText string

// builtinTable has the rows of one paragraph of builtinsText. Their values are of type codecs.Value.
type builtinTable struct {
	rows   []row
	byOID  map[uint32]row
	byName map[string]row
}

// builtins returns the paragraphs by the names of their tables. The result is immutable.
var builtins = sync.OnceValue(func() map[string]builtinTable {
	tables := map[string]builtinTable{}
	for paragraph := range strings.SplitSeq(builtinsText, "\n\n") {
		head, lines, _ := strings.Cut(paragraph, ":\n")
		names := strings.Fields(head)
		tables[names[0]] = parseBuiltins(systemTable(systemSchema, names[0]), names[1:], lines, tables["pg_proc"])
	}
	return tables
})

// parseBuiltins reads rows whose first two columns are the OID and the name.
func parseBuiltins(of *relation, names []string, lines string, functions builtinTable) builtinTable {
	table, columns := builtinTable{byOID: map[uint32]row{}, byName: map[string]row{}}, of.details().Columns
	for line := range strings.Lines(lines) {
		r := row{}
		for i, text := range strings.Fields(line) {
			at := slices.IndexFunc(columns, func(c Column) bool { return c.Name == names[i] })
			r[names[i]] = parseBuiltin(columns[at].Type, text, functions)
		}
		table.rows = append(table.rows, r)
		table.byOID[r.oid(names[0])] = r
		table.byName[r.text(names[1])] = r
	}
	return table
}

func parseBuiltin(t sqltype.Type, text string, functions builtinTable) codecs.Value {
	isFunction := t.Is(sqltype.RegProc)
	if isFunction {
		t = sqltype.Of(sqltype.OID)
	}
	v, err := t.Parse(strings.ReplaceAll(text, ",", " "))
	switch {
	case err != nil:
		panic(err)
	case !isFunction:
		return v
	case v.Int() == 0:
		return codecs.NullValue()
	}
	oid := uint32(v.Int())
	return sqltype.Reference(oid, functions.byOID[oid].text("proname"))
}

func (r row) oid(column string) uint32 { return uint32(valueOf(r[column]).Int()) }

// text returns "" for a nil row.
func (r row) text(column string) string { return valueOf(r[column]).Str }

// with returns a copy of r that also has the values of other.
func (r row) with(other row) row {
	both := maps.Clone(r)
	maps.Copy(both, other)
	return both
}

// builtinRows makes the rows of a table in builtinsText. shared has the values that they all have.
func builtinRows(table string, shared row) contents {
	return contents{all: func(b *builder) {
		for _, r := range builtins()[table].rows {
			b.add(r.with(shared))
		}
	}}
}

func (b *builder) procedures() {
	for _, r := range builtins()["pg_proc"].rows {
		b.add(r.with(row{
			"pronamespace": systemOID, "proowner": userOID, "prolang": languageOID, "procost": codecs.FloatValue(1),
			"prorows": codecs.FloatValue(0), "prokind": "f", "proparallel": "s", "prosrc": r["proname"],
		}))
	}
}

// operatorClassOf returns the OID of the class by which an index compares the values of a type.
func operatorClassOf(t sqltype.Type) int {
	name := typeName(t)
	switch {
	case t.Is(sqltype.Varchar):
		name = sqltype.Text.Name()
	case t.Array && name != "oidvector":
		name = "array"
	}
	return int(builtins()["pg_opclass"].byName[name+"_ops"].oid("oid"))
}

package pgcatalog

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"sync"

	"leat/codecs"
	"leat/queries/sql/logical"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// tablesText has a paragraph for each table: its name, OID and kind, and then groups of columns with their type. A type
// with ! is not null. The columns are those of Postgres 15.
//
//go:embed tables.txt
var tablesText string

var systemTables = sync.OnceValue(func() (list []*relation) {
	for paragraph := range strings.SplitSeq(tablesText, "\n\n") {
		var d Details
		r := &relation{Entry: Entry{Plain: true}, details: func() Details { return d }}
		head, groups, _ := strings.Cut(paragraph, "\n")
		_, err := fmt.Sscan(head, &r.Name, &r.oid, &r.Kind)
		r.schema, r.table, _ = strings.Cut(r.Name, ".")
		for group := range strings.SplitSeq(groups, ",") {
			words := strings.Fields(group)
			typeName, notNull := strings.CutSuffix(words[len(words)-1], "!")
			c := Column{NotNull: notNull}
			if err = cmp.Or(err, c.Type.UnmarshalText([]byte(typeName))); err != nil {
				panic(err)
			}
			for _, c.Name = range words[:len(words)-1] {
				d.Columns = append(d.Columns, c)
			}
		}
		r.rowType = firstTypeOID + 2*uint32(len(list)) + 1
		list = append(list, r)
	}
	return list
})

func systemTable(schema, table string) *relation {
	for _, r := range systemTables() {
		if r.table == table && r.schema == schema {
			return r
		}
	}
	return nil
}

// contents says how the rows of a table are made. A table without it has no rows.
type contents struct {
	all func(*builder)
	// each adds the rows about a relation. It is not called if the statement needs only other values than those of the
	// relation in the columns oid and name, either of which may be "".
	each      func(*builder, *relation)
	oid, name string
	indexes   bool // each is also called for indexes
}

// Table returns a table of the catalogue, or nil if the name is not one of them. schema may be "". c is nil for a
// continuous query. Each call returns another pointer, so that each mention gets only the rows that it needs.
func (c *Catalog) Table(schema, table string) (*logical.Table, error) {
	if schema != systemSchema && schema != standardSchema && (schema != "" || !strings.HasPrefix(table, "pg_")) {
		return nil, nil
	}
	r := systemTable(cmp.Or(schema, systemSchema), table)
	if c != nil {
		c.asked = true
	} else if r != nil {
		return nil, errContinuous(r.Name)
	}
	if r == nil {
		return nil, nil
	}
	t := &logical.Table{Name: r.Name}
	for i, column := range r.details().Columns {
		t.Columns = append(t.Columns, logical.TableColumn{Name: column.Name, Type: column.Type, NotNull: column.NotNull})
		if column.Name == "oid" && table != "pg_attrdef" { // two defaults may have the same OID
			t.Key = []int{i}
		}
	}
	made := systemContents[table]
	if schema == standardSchema {
		made = standardContents[table]
	}
	t.Empty = made.all == nil && made.each == nil
	t.Constants = func(columns []int, needed map[int][]codecs.Value) ([][]codecs.Value, error) {
		return (&builder{Catalog: c, table: t, columns: columns, needed: needed}).build(made)
	}
	return t, nil
}

func errContinuous(what string) error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s is not supported in a continuous query", what).
		WithHint("It depends on the catalogue or the session. Use it in a SELECT that runs once.")
}

// maxCells limits the values in all tables of the catalogue that one statement reads.
const maxCells = 2 << 20

// cellBytes is about the memory for one of them.
const cellBytes = 48

// builder makes the rows for logical.Table.Constants.
type builder struct {
	*Catalog
	table   *logical.Table
	columns []int
	needed  map[int][]codecs.Value
	rows    [][]codecs.Value
}

func (b *builder) build(made contents) ([][]codecs.Value, error) {
	err := b.proceed()
	if err == nil && made.all != nil {
		made.all(b)
		err = b.proceed()
	}
	if made.each == nil {
		return b.rows, err
	}
	hasOID, hasName := b.filter(made.oid), b.filter(made.name)
	indexes := made.indexes && b.filter("relkind")(index)
	for i := 0; err == nil && i < len(b.objects().relations); i++ {
		r := b.objects().relations[i]
		if hasOID(r.oid) && hasName(r.table) {
			made.each(b, r)
		}
		if indexes && hasOID(r.oid+ofIndex) && hasName(r.keyName()) && r.index() != nil {
			made.each(b, r.index())
		}
		err = b.proceed()
	}
	return b.rows, err
}

func (b *builder) proceed() error {
	if b.cells > maxCells {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "a statement can read at most %d values of the catalogue",
			maxCells).WithHint("Select fewer columns, or name the tables, as in WHERE table_name = 'orders'.")
	}
	return b.source.Proceed(b.cells * cellBytes)
}

// filter returns the test whether the statement may need the rows with a value in a column.
func (b *builder) filter(column string) func(value any) bool {
	at := slices.IndexFunc(b.table.Columns, func(c logical.TableColumn) bool { return c.Name == column })
	if b.needed[at] == nil {
		return func(any) bool { return true }
	}
	sorted := slices.SortedFunc(slices.Values(b.needed[at]), codecs.Compare)
	return func(value any) bool {
		_, found := slices.BinarySearchFunc(sorted, valueOf(value), codecs.Compare)
		return found
	}
}

// row has what valueOf takes, by the names of columns. The other columns are null, or zero if they cannot be null.
type row map[string]any

func (b *builder) add(r row) {
	values := make([]codecs.Value, len(b.columns))
	for i, at := range b.columns {
		c := &b.table.Columns[at]
		if values[i] = valueOf(r[c.Name]); values[i].IsNull() && c.NotNull {
			values[i] = zeroOf(c.Type)
		}
	}
	b.rows, b.cells = append(b.rows, values), b.cells+1+len(values)
}

// valueOf converts a value of Go. A function stands for a costly value, which is computed only if its column is read.
func valueOf(value any) codecs.Value {
	switch v := value.(type) {
	case nil:
		return codecs.NullValue()
	case func() any:
		return valueOf(v())
	case bool:
		return codecs.BoolValue(v)
	case string:
		return codecs.StringValue(v)
	case Kind:
		return codecs.StringValue(string(v))
	case int:
		return codecs.IntValue(int64(v))
	case int64:
		return codecs.IntValue(v)
	case uint32:
		return codecs.IntValue(int64(v))
	case []int:
		return arrayOf(sqltype.Int8, v)
	case []string:
		return arrayOf(sqltype.Text, v)
	}
	return value.(codecs.Value)
}

func arrayOf[T any](element sqltype.Base, list []T) codecs.Value {
	values := make([]codecs.Value, len(list))
	for i, v := range list {
		values[i] = valueOf(v)
	}
	return sqltype.Of(element).ArrayOf().Pack(sqltype.List(values))
}

func zeroOf(t sqltype.Type) codecs.Value {
	switch {
	case t.IsText():
		return codecs.StringValue("")
	case t.IsReference():
		return sqltype.Reference(0, noObject)
	case t.Is(sqltype.Bool):
		return codecs.BoolValue(false)
	}
	return codecs.IntValue(0)
}

// when returns a value if a condition holds, and otherwise null.
func when(condition bool, value any) any {
	if condition {
		return value
	}
	return nil
}

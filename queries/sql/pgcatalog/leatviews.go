package pgcatalog

import (
	"leat/codecs"
	"leat/queries/sql/logical"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// leatSchema has the views about what Postgres has no catalogue for. They are not listed in pg_class, so that programs
// which go through all tables do not find them among those of the user.
const leatSchema = "leat_catalog"

// LeatView is the name of a view in leat_catalog.
type LeatView string

// The views of leat_catalog.
const (
	Objects      LeatView = "objects"
	Dependencies LeatView = "dependencies"
	Status       LeatView = "status"
	DeadLetters  LeatView = "dead_letters"
	LateRows     LeatView = "late_rows"
)

// columns returns nil if there is no such view. The first column is always the name of an object.
func (v LeatView) columns() (list []logical.TableColumn) {
	add := func(t sqltype.Base, names ...string) {
		for _, name := range names {
			list = append(list, logical.TableColumn{Name: name, Type: sqltype.Of(t)})
		}
	}
	switch v {
	case Objects:
		add(sqltype.Text, "name", "kind", "definition")
	case Dependencies:
		add(sqltype.Text, "name", "reads")
	case Status:
		add(sqltype.Text, "name", "state")
		add(sqltype.Bool, "rebuilding")
		add(sqltype.Int8, "lag")
		add(sqltype.TimestampTZ, "watermark")
		add(sqltype.Int8, "rows_in", "rows_out", "late", "dead_letters")
		add(sqltype.Text, "reason", "message")
	case DeadLetters, LateRows:
		add(sqltype.Text, "name", "topic")
		add(sqltype.Int4, "record_partition")
		add(sqltype.Int8, "record_offset")
		add(sqltype.Text, "record", "reason")
	}
	return list
}

// Listing takes the rows of a view in leat_catalog.
type Listing interface {
	// Needs reports whether the statement may need the rows about an object.
	Needs(name string) bool
	// Add adds a row, by the names of its columns. A value is nil, a bool, a string, an int64, a codecs.Value, or a
	// func() any that is called only if its column is read. An error ends the statement.
	Add(map[string]any) error
}

// Inspector adds the rows of a view about the objects that the client may read.
type Inspector func(LeatView, Listing) error

// Inspect sets where the rows of leat_catalog come from. Without it, its views are empty.
func (c *Catalog) Inspect(with Inspector) { c.inspector = with }

// IsLeatView reports whether a name is that of a view in leat_catalog.
func IsLeatView(schema, table string) bool {
	return schema == leatSchema && LeatView(table).columns() != nil
}

// LeatView is like Table for a name for which IsLeatView is true.
func (c *Catalog) LeatView(v LeatView) (*logical.Table, error) {
	t := &logical.Table{Name: leatSchema + "." + string(v), Columns: v.columns()}
	if c == nil {
		return nil, errContinuous(t.Name)
	}
	c.asked = true
	t.Constants = func(columns []int, needed map[int][]codecs.Value) ([][]codecs.Value, error) {
		l := &leatRows{builder: builder{Catalog: c, table: t, columns: columns, needed: needed}}
		l.hasName = l.filter("name")
		err := l.proceed()
		if err == nil && c.inspector != nil {
			err = c.inspector(v, l)
		}
		return l.rows, err
	}
	return t, nil
}

// maxTextBytes limits the texts in all views of leat_catalog that one statement reads, because records may be large.
const maxTextBytes = 64 << 20

// leatRows implements Listing.
type leatRows struct {
	builder
	hasName func(any) bool
}

func (l *leatRows) Needs(name string) bool { return l.hasName(name) }

func (l *leatRows) Add(r map[string]any) error {
	l.add(r)
	for _, v := range l.rows[len(l.rows)-1] {
		l.textBytes += len(v.Str)
	}
	if l.textBytes > maxTextBytes || l.cells > maxCells {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "a statement can read at most %d values and %d MiB of %s",
			maxCells, maxTextBytes>>20, leatSchema).
			WithHint("Select fewer columns, or name the views, as in WHERE name = 'totals'.")
	}
	return l.source.Proceed(l.cells*cellBytes + l.textBytes)
}

package sink

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"leat/codecs"
	"leat/log"
)

// create creates a table if it is missing.
func (t *tableWriter) create(ctx context.Context, table pgx.Identifier, statement func() (string, error)) error {
	var there bool
	err := t.pool.QueryRow(ctx, "select to_regclass($1) is not null", table.Sanitize()).Scan(&there)
	if err != nil || there {
		return err
	}
	text, err := statement()
	if err != nil {
		return err
	}
	if _, err = t.pool.Exec(ctx, text); err != nil {
		return fmt.Errorf("%w; the sink needs this: %s", err, text)
	}
	return nil
}

// prepare creates the table if it is missing, and makes the statement for its columns.
func (t *tableWriter) prepare(ctx context.Context) error {
	err := t.create(ctx, t.table, func() (string, error) {
		types, err := t.columnTypes(ctx)
		if err != nil {
			return "", err
		}
		var columns []string
		for _, name := range t.Sink.Members {
			columns = append(columns, quoted(name)+" "+types[name])
		}
		if t.Sink.Keys != nil {
			columns = append(columns, "primary key ("+strings.Join(t.keyColumns(), ", ")+")")
		}
		return "create table " + t.table.Sanitize() + " (" + strings.Join(columns, ", ") + ")", nil
	})
	if err != nil {
		return err
	}
	rows, err := t.pool.Query(ctx, `select a.attname, format_type(a.atttypid, a.atttypmod), t.typcategory = 'D'
		from pg_attribute a join pg_type t on t.oid = a.atttypid
		where a.attrelid = to_regclass($1) and a.attnum > 0 and not a.attisdropped`, t.table.Sanitize())
	if err != nil {
		return err
	}
	columns := map[string]tableColumn{}
	var c tableColumn
	if _, err := pgx.ForEachRow(rows, []any{&c.name, &c.typeName, &c.isTime}, func() error {
		columns[c.name] = c
		return nil
	}); err != nil {
		return err
	}
	var used []tableColumn
	for _, name := range t.Sink.Members {
		if _, there := columns[name]; !there {
			types, err := t.columnTypes(ctx)
			if err != nil {
				return err
			}
			return fmt.Errorf("the table has no column %q; the sink needs this: alter table %s add column %s %s", name,
				t.table.Sanitize(), quoted(name), types[name])
		}
		used = append(used, columns[name])
	}
	t.statement = t.statementFor(used)
	return nil
}

// tableColumn is a column of a table.
type tableColumn struct {
	name, typeName string
	isTime         bool // a date, a time or both
}

func quoted(name string) string { return pgx.Identifier{name}.Sanitize() }

func (t *tableWriter) keyColumns() (names []string) {
	for i := range t.Sink.Keys {
		names = append(names, quoted(t.Sink.Keys[i].Text))
	}
	return names
}

// columnTypes returns the types of columns for the members of the rows. Those that the query does not determine follow
// from the first rows.
func (t *tableWriter) columnTypes(ctx context.Context) (map[string]string, error) {
	row, err := t.RowType(ctx)
	if err != nil {
		return nil, err
	}
	seen := map[string]string{}
	for i := range t.rows {
		var members map[string]json.RawMessage
		if err := json.Unmarshal(t.rows[i].value, &members); err != nil {
			return nil, fmt.Errorf("row %d of the results: %w", t.at+log.Offset(i), err)
		}
		for name, value := range members {
			is, known := map[byte]string{'"': "text", 't': "boolean", 'f': "boolean", '{': "jsonb", '[': "jsonb"}[value[0]]
			if !known {
				is = "numeric"
			}
			switch before := seen[name]; {
			case value[0] == 'n':
			case before == "":
				seen[name] = is
			case before != is:
				seen[name] = "text"
			}
		}
	}
	types := map[string]string{}
	for _, f := range row.Fields {
		types[f.Name] = columnType(f.Type)
	}
	for _, name := range t.Sink.Members {
		types[name] = cmp.Or(types[name], seen[name], "text")
	}
	for _, bound := range []string{"window_start", "window_end"} {
		if types[bound] == "bigint" {
			types[bound] = "timestamp with time zone"
		}
	}
	return types, nil
}

// columnType returns the type of a column for values of a type, "" if it has to be seen from them.
func columnType(t *codecs.Type) string {
	kinds := t.Cells().Values()
	for _, c := range []struct {
		kinds codecs.KindSet
		name  string
	}{
		{0, ""},
		{codecs.Kinds(codecs.Bool), "boolean"},
		{codecs.Kinds(codecs.Int), "bigint"},
		{codecs.Kinds(codecs.Float), "double precision"},
		{codecs.AnyInt | codecs.Kinds(codecs.Float, codecs.Decimal), "numeric"},
		{codecs.Kinds(codecs.String), "text"},
		{codecs.Kinds(codecs.Bytes), "bytea"},
		{codecs.Kinds(codecs.Object, codecs.Array), "jsonb"},
	} {
		if kinds&^c.kinds == 0 {
			return c.name
		}
	}
	return ""
}

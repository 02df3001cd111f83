package sql

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"leat/queries/sql/sqltext"
)

// mirror keeps tables and views in Leat equal to those in Postgres. So a suite may fill its tables in any way that
// Postgres knows. A relation is mirrored from when a statement first names it.
type mirror struct {
	pg   *reference
	leat *node
	// appends says that no row is ever updated or deleted. Tables without a key are then plain topics. Otherwise they are
	// views of tables whose key is the place of the row in Postgres.
	appends   bool
	catalogue []definition
	relations []*mirrored // in the order of their creation
}

// definition describes a table or a view of Postgres. The lists are SQL.
type definition struct{ oid, name, columns, names, key, query string }

type mirrored struct {
	definition
	drop string            // the statements that remove it from Leat
	err  error             // why Leat does not have it
	rows map[string]string // of a table: the literals of each row, by those of its key
}

const catalogueQuery = `
SELECT c.oid, relname,
  string_agg(format('%I %s', attname, regexp_replace(format_type(atttypid, atttypmod), '^name$', 'text')) ||
    CASE WHEN attnotnull THEN ' NOT NULL' ELSE '' END, ', ' ORDER BY attnum),
  string_agg(quote_ident(attname), ', ' ORDER BY attnum),
  coalesce(string_agg(quote_ident(attname), ', ' ORDER BY attnum) FILTER (WHERE attnum = ANY (conkey)), ''),
  coalesce(pg_get_viewdef(c.oid), '')
FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped
  LEFT JOIN pg_constraint ON conrelid = c.oid AND contype = 'p' AND NOT relhassubclass
WHERE c.oid >= 16384 AND relkind IN ('r', 'p', 'v') AND pg_table_is_visible(c.oid)
GROUP BY 1, 2 ORDER BY 1`

// refresh follows the statements that Postgres has run.
func (m *mirror) refresh() {
	m.catalogue = nil
	for _, row := range m.pg.must(catalogueQuery).rows {
		m.catalogue = append(m.catalogue, definition{row[0], row[1], row[2], row[3], row[4], row[5]})
	}
	for i, r := range slices.Backward(m.relations) {
		if !slices.Contains(m.catalogue, r.definition) {
			m.relations = slices.Delete(m.relations, i, i+1)
			if r.err == nil {
				m.leat.must(r.drop)
			}
		}
	}
}

// named returns the relations whose names occur in a statement or in the views that it names, the oldest first.
func (m *mirror) named(statement string) (list []definition) {
	words := map[string]bool{}
	read := func(text string) {
		for token := range sqltext.Tokens(text, 0) {
			words[strings.ToLower(strings.Trim(token.Text, `"`))] = true
		}
	}
	read(statement)
	for _, d := range slices.Backward(m.catalogue) {
		if words[strings.ToLower(d.name)] {
			list = slices.Insert(list, 0, d)
			read(d.query)
		}
	}
	return list
}

var errRows = errors.New("writing the rows of a table")

// provide creates the relations of a statement in Leat, and brings their rows up to date. It returns why one of them
// is missing, or errRows.
func (m *mirror) provide(statement string) (err error) {
	for _, d := range m.named(statement) {
		i := slices.IndexFunc(m.relations, func(r *mirrored) bool { return r.definition == d })
		if i < 0 {
			i = len(m.relations)
			m.declare(d)
		}
		r := m.relations[i]
		err = cmp.Or(err, r.err)
		if r.err == nil && r.query == "" {
			if err := m.copyRows(r); err != nil {
				return fmt.Errorf("%w: %w", errRows, err)
			}
		}
	}
	return err
}

func (m *mirror) declare(d definition) {
	create, drop := `CREATE TABLE "$name" ($columns)`, `DROP TABLE "$name"`
	switch {
	case d.query != "":
		create, drop = `CREATE VIEW "$name" AS `+d.query, `DROP VIEW "$name"`
	case d.key != "":
		create = `CREATE TABLE "$name" ($columns, PRIMARY KEY (` + d.key + `))`
	case !m.appends:
		create = `CREATE TABLE "$name_rows" ($columns, row_place text PRIMARY KEY);` +
			`CREATE VIEW "$name" AS SELECT ` + d.names + ` FROM "$name_rows"`
		drop = `DROP VIEW "$name"; DROP TABLE "$name_rows"`
	}
	fill := strings.NewReplacer("$name", d.name, "$columns", d.columns)
	m.create(d, fill.Replace(create), fill.Replace(drop))
}

func (m *mirror) create(d definition, create, drop string) *mirrored {
	r := &mirrored{definition: d, drop: drop}
	_, r.err = m.leat.run(create)
	m.relations = append(m.relations, r)
	return r
}

// copyRows writes the rows that have changed.
func (m *mirror) copyRows(r *mirrored) error {
	table, key, keyInPostgres, columns := r.name, r.key, r.key, "*"
	if key == "" {
		key, keyInPostgres = "row_place", "tableoid::text || ctid::text"
		if !m.appends {
			table, columns = table+"_rows", "*, "+keyInPostgres
		}
	}
	var written, deleted []string
	rows, width := map[string]string{}, strings.Count(key, ",")+1
	for _, row := range m.pg.must(fmt.Sprintf(`SELECT %s, %s FROM "%s"`, keyInPostgres, columns, r.name)).rows {
		k, values := literals(row[:width]), literals(row[width:])
		rows[k] = values
		if r.rows[k] != values {
			written = append(written, values)
		}
	}
	for k := range r.rows {
		if rows[k] == "" {
			deleted = append(deleted, "("+key+") = "+k)
		}
	}
	for some := range slices.Chunk(deleted, 100) {
		m.leat.must(`DELETE FROM "` + table + `" WHERE ` + strings.Join(some, " OR "))
	}
	upsert := ""
	if r.key != "" || !m.appends {
		empty, err := m.leat.run(`TABLE "` + table + `" LIMIT 0`)
		if err != nil {
			return err
		}
		var set []string
		for _, name := range empty.names {
			set = append(set, fmt.Sprintf(`"%s" = excluded."%[1]s"`, name))
		}
		upsert = " ON CONFLICT (" + key + ") DO UPDATE SET " + commas(set)
	}
	for some := range slices.Chunk(written, 200) {
		if _, err := m.leat.run(`INSERT INTO "` + table + `" VALUES ` + commas(some) + upsert); err != nil {
			return err
		}
	}
	r.rows = rows
	return nil
}

func literals(row []string) string {
	list := make([]string, len(row))
	for i, value := range row {
		list[i] = "NULL"
		if value != null {
			list[i] = "'" + strings.ReplaceAll(value, "'", "''") + "'"
		}
	}
	return "(" + commas(list) + ")"
}

// dependsOnStorage reports whether Postgres gives another answer when its tables have their rows in another order.
func (m *mirror) dependsOnStorage(query string, want answer, ordered bool) bool {
	begin, rollback := "BEGIN;", "ROLLBACK"
	if m.pg.conn.TxStatus() == 'T' {
		begin, rollback = "SAVEPOINT shuffle;", "ROLLBACK TO shuffle"
	}
	for i := range 20 {
		order := fmt.Sprintf("md5(ctid::text || %d)", i)
		script := begin + "SET LOCAL enable_indexscan = off;"
		for _, d := range m.named(query) {
			if d.query == "" {
				script += fmt.Sprintf(`CREATE TEMP TABLE shuffled AS SELECT * FROM "%s" ORDER BY %s; TRUNCATE "%[1]s";
					INSERT INTO "%[1]s" TABLE shuffled; DROP TABLE shuffled;`, d.name, order)
			}
		}
		other, err := m.pg.run(script + query)
		m.pg.must(rollback)
		if err == nil && difference(other, want, ordered) != "" {
			return true
		}
	}
	return false
}

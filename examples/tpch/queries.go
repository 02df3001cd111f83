package tpch

import (
	"embed"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"leat/internal/lists"
)

// Questions is the number of questions. The first has the number 1.
const Questions = 22

//go:embed q*.json
var specs embed.FS

//go:embed statements.sql
var statements string

// Query is a question for a node.
type Query struct {
	Name string
	JSON []byte
}

// Spec returns a question as a spec with steps.
func Spec(question int) Query {
	text, _ := specs.ReadFile(fmt.Sprintf("q%d.json", question)) // each question has a file
	return Query{fmt.Sprint("tpch_q", question), text}
}

// SQL returns a question as a spec with its statement from statements.sql.
func SQL(question int) Query {
	name := fmt.Sprint("tpch_sql_q", question)
	_, rest, _ := strings.Cut(statements, name+" AS\n")
	statement, _, _ := strings.Cut(rest, ";")
	return withTables(name, statement)
}

// withTables returns the spec for a statement. It declares the tables that the statement reads.
func withTables(name, statement string) Query {
	var tables []string
	for _, t := range Tables() {
		prefix, _, _ := strings.Cut(t.Columns[0].Name, "_")
		if !regexp.MustCompile(`\b`+prefix+`_`).MatchString(statement) || !strings.Contains(statement, t.Name) {
			continue
		}
		tables = append(tables, fmt.Sprintf(`%q: { "topic": %[1]q, "key": [%s], "columns": {%s} }`, t.Name,
			listed(t.Columns[:t.KeySize], "%[1]q"), listed(t.Columns, `%q: "%s not null"`)))
	}
	text, _ := json.Marshal(statement) // it cannot fail for a string
	return Query{name, fmt.Appendf(nil, `{"name": %q, "sql": %s, "tables": {%s}}`, name, text, strings.Join(tables, ", "))}
}

// Declaration returns the CREATE TABLE for Postgres and for Leat.
func (t Table) Declaration() string {
	return fmt.Sprintf("CREATE TABLE %s (%s, PRIMARY KEY (%s));\n", t.Name, listed(t.Columns, "%s %s NOT NULL"), t.key())
}

func (t Table) key() string { return listed(t.Columns[:t.KeySize], "%[1]s") }

// listed formats the name and the type of each column, with commas between the columns.
func listed(columns []Column, form string) string {
	return lists.Join(columns, ", ", func(c Column) string { return fmt.Sprintf(form, c.Name, c.Type) })
}

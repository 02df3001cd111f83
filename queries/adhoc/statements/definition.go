package statements

import (
	"slices"
	"strings"

	"leat/internal/lists"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqltext"
)

// This file makes the definitions that the catalogue shows. Tools save them as CREATE VIEW name AS definition, without
// a list of columns. So a definition has to give the columns of its view by itself.

// withColumnNames puts these texts around a SELECT.
const beforeRenamed, afterRenamed = "SELECT * FROM (", ") AS renamed ("

// withColumnNames returns a SELECT whose first columns have other names.
func withColumnNames(text string, names []string) string {
	return beforeRenamed + text + afterRenamed + quotedList(names) + ")"
}

func quotedList(names []string) string {
	return lists.Join(names, ", ", func(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` })
}

func definitionOfView(d *sqltable.Definition) string {
	text := sqltext.Bare(d.Select)
	if len(d.Columns) == 0 {
		return text
	}
	return withColumnNames(text, namesOf(d.Columns))
}

// definitionOfQuery returns the definition of a materialized view. tables are the present ones.
func (r *relations) definitionOfQuery(d *sqltable.Definition, tables sql.Catalog) string {
	stored := r.queries.SQL.StatementOf(r.ctx, d.Name)
	text := sqltext.Bare(stored.Text)
	switch {
	case text == "":
		return ""
	case stored.Tables == nil:
		return `/* needs "tables" or "with" from the spec of its query */ ` + text
	case !mayHaveStar(text):
		return text
	}
	// A list of column names applies by position, so the columns have to be chosen before they are renamed.
	text, names := withoutColumnNames(text)
	original, present := outputNames(r.outputsOf(text, stored.Tables)), outputNames(r.outputsOf(text, tables))
	if original != nil && present != nil && !slices.Equal(original, present) {
		text = "SELECT " + quotedList(original) + " FROM (" + text + ") AS original"
	}
	if names != nil {
		return withColumnNames(text, names)
	}
	return text
}

func outputNames(outputs []sql.Output) (names []string) {
	for _, c := range outputs {
		names = append(names, c.Name)
	}
	return names
}

// mayHaveStar is false if a statement is certain to name each of its columns.
func mayHaveStar(text string) bool {
	var previous sqltext.Token
	for t := range sqltext.Tokens(text, 0) {
		if t.Is("table") || t.Is("*") && !previous.Is("(") {
			return true
		}
		previous = t
	}
	return false
}

func namesOf(columns []sqltable.Column) (names []string) {
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return names
}

package statements

import (
	"slices"
	"strings"

	"leat/queries/sql"
	"leat/queries/sql/sqltext"
	"leat/queries/sqltable"
)

// This file makes the definitions that the catalogue shows. Tools save them as CREATE VIEW name AS definition, without
// a list of columns. So a definition has to give the columns of its view by itself.

const beforeRenamed = "SELECT * FROM ("

// withColumnNames returns a SELECT whose first columns have other names.
func withColumnNames(text string, names []string) string {
	return beforeRenamed + text + ") AS renamed (" + quotedList(names) + ")"
}

func quotedList(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
	}
	return strings.Join(quoted, ", ")
}

// bareStatement removes the comments and semicolons around a statement, so that other text can follow it.
func bareStatement(text string) string {
	for piece := range sqltext.Split(text) {
		return piece.Text
	}
	return ""
}

func definitionOfView(d *sqltable.Definition) string {
	text := bareStatement(d.Select)
	if len(d.Columns) == 0 {
		return text
	}
	return withColumnNames(text, namesOf(d.Columns))
}

// definitionOfQuery names the columns of a materialized view if * now stands for others than at its creation.
func (r *relations) definitionOfQuery(d *sqltable.Definition, tables sql.Catalog) string {
	text := bareStatement(r.queries.StatementOf(r.ctx, d.Name))
	if !mayHaveStar(text) {
		return text
	}
	own, present := namesOf(d.Columns), r.outputsOf(text, tables)
	if present == nil || slices.EqualFunc(present, own, func(c sql.Output, name string) bool { return c.Name == name }) {
		return text
	}
	return "SELECT " + quotedList(own) + " FROM (" + text + ") AS original"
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

package sqltable

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/internal/lists"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqltext"
)

// This file writes the statements that make tables and views again. Equal definitions give equal texts.

// QuoteTable returns the name of a table as a statement has to write it.
func QuoteTable(name string) string {
	schema, table, _ := strings.Cut(name, ".")
	if table == "" || schema == settings.PublicSchema || schema == "pg_catalog" || schema == "information_schema" {
		return scalar.QuoteName(name)
	}
	return scalar.QuoteName(schema) + "." + scalar.QuoteName(table)
}

// CreateTable returns the statement that declares a table whose topic has some partitions.
func (d *Definition) CreateTable(partitions int32) string {
	var elements []string
	for i := range d.Columns {
		c := &d.Columns[i]
		text := c.spelling() + " " + c.Type.String()
		if c.NotNull {
			text += " NOT NULL"
		}
		if c.Generated != "" {
			text += " GENERATED ALWAYS AS (" + c.Generated + ")"
		}
		if c.Default != "" {
			text += " DEFAULT " + sqltext.Bare(c.Default)
		}
		elements = append(elements, text)
	}
	if d.Key != nil && d.KeyName != "" {
		elements = append(elements, "CONSTRAINT "+scalar.QuoteName(d.KeyName)+" PRIMARY KEY "+nameList(d.Key))
	} else if d.Key != nil {
		elements = append(elements, "PRIMARY KEY "+nameList(d.Key))
	}
	options := d.clone().Options
	if partitions > 1 {
		options["partitions"] = strconv.AppendInt(nil, int64(partitions), 10)
	}
	return "CREATE TABLE " + QuoteTable(d.Name) + " " + block(elements) + withClause(options)
}

// CreateTableLine returns CreateTable on one line, for a message about a topic without a declaration.
func (d *Definition) CreateTableLine() string {
	own := d.clone()
	if d.Changes && d.Key == nil {
		own.Options["table"] = []byte("true")
	}
	return strings.NewReplacer("(\n  ", "(", ",\n  ", ", ", "\n)", ")").Replace(own.CreateTable(1))
}

// SetOptions returns the statement that gives the table of a topic some options, which are written as in WITH (…). It
// declares the topic if that has no declaration yet. The statement also removes the options in reset.
func (d *Definition) SetOptions(options string, reset ...string) string {
	reset = slices.DeleteFunc(slices.Clone(reset), func(name string) bool { return d.Options[name] == nil })
	if d.Kind == Declared && len(reset) > 0 {
		return "ALTER TABLE " + QuoteTable(d.Name) + " RESET (" + strings.Join(reset, ", ") + "), SET (" + options + ")"
	}
	if d.Kind == Declared {
		return "ALTER TABLE " + QuoteTable(d.Name) + " SET (" + options + ")"
	}
	return "CREATE TABLE " + QuoteTable(d.Name) + " () WITH (" + options + ")"
}

// spelling returns the name of a column for CREATE TABLE, which keeps mixed case without quotes as that of its member.
func (c *Column) spelling() string {
	name := scalar.QuoteName(c.Name)
	if strings.ToLower(c.Member) == name && c.Member != strings.ToUpper(c.Member) {
		return c.Member
	}
	return name
}

// CreateView returns the statement that makes a view.
func (d *Definition) CreateView() string {
	text := createView(sql.KindView, d.Name, d.ColumnNames(), nil, d.Select)
	if d.Broken != "" {
		return "-- This view has to be replaced: " + d.Broken + "\n" + text
	}
	return text
}

// CreateMaterializedView returns the statement that makes a materialized view. options are the other members of its
// spec.
func CreateMaterializedView(name string, columns []string, options map[string]json.RawMessage, text string) string {
	return createView(sql.KindMaterializedView, name, columns, options, text)
}

func createView(
	kind sql.ObjectKind, name string, columns []string, with map[string]json.RawMessage, text string,
) string {
	head := "CREATE " + string(kind) + " " + QuoteTable(name)
	if columns != nil {
		head += " " + nameList(columns)
	}
	return head + withClause(with) + " AS\n" + sqltext.Bare(text)
}

func nameList(names []string) string {
	return "(" + lists.Join(names, ", ", scalar.QuoteName) + ")"
}

// block puts each element of a list on a line, so that a change of one is a change of one line.
func block(elements []string) string {
	if elements == nil {
		return "()"
	}
	return "(\n  " + strings.Join(elements, ",\n  ") + "\n)"
}

// withClause reverses sql.WithOptions. It returns "" if there are no options.
func withClause(options map[string]json.RawMessage) string {
	var elements []string
	for _, name := range slices.Sorted(maps.Keys(options)) {
		members := flatMembers(options[name])
		if members == nil {
			elements = append(elements, scalar.QuoteName(name)+" = "+optionValue(options[name]))
		}
		for _, member := range slices.Sorted(maps.Keys(members)) {
			elements = append(elements, scalar.QuoteName(name)+"."+scalar.QuoteName(member)+" = "+optionValue(members[member]))
		}
	}
	if elements == nil {
		return ""
	}
	return " WITH " + block(elements)
}

// flatMembers returns the members of an object that means the same if they are written as options with a dot. Those
// are sorted by name. It returns nil for any other value.
func flatMembers(value json.RawMessage) (members map[string]json.RawMessage) {
	if json.Unmarshal(value, &members) != nil || len(members) == 0 {
		return nil
	}
	for name := range members {
		if name == "" || strings.Contains(name, ".") {
			return nil
		}
	}
	if sorted, _ := codecs.MarshalJSON(members); !bytes.Equal(sorted, value) { // it has been valid JSON before
		return nil
	}
	return members
}

func optionValue(value json.RawMessage) string {
	var text string
	switch value[0] {
	case '"':
		_ = json.Unmarshal(value, &text) // it is a valid string
	case '{', '[':
		text = string(value)
	default:
		return string(value)
	}
	return "'" + strings.ReplaceAll(text, "'", "''") + "'"
}

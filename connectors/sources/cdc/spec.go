package cdc

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"leat/log/bus"
	"leat/queries/source"
)

// The limits of a spec, besides source.MaxTables.
const (
	maxColumns = 1600 // in a list of columns
	maxSchemas = 500
	maxExcept  = 2000
)

// selection implements source.Selection.
type selection struct {
	Options map[string]string `json:"options,omitempty"`
	Tables  []TableSpec       `json:"tables"`
	// Schemas are followed with all of their tables, but for those that match an element of Except.
	Schemas []string `json:"schemas,omitempty"`
	Except  []string `json:"except,omitempty"`
}

// TableSpec is an element of the field "tables".
type TableSpec struct {
	Table string `json:"table"`
	As    string `json:"as,omitempty"` // the part of the topic's name after the name of the source and a dot
	// See Table for these.
	Columns    []string `json:"columns,omitempty"`
	Exclude    []string `json:"exclude,omitempty"`
	InsertOnly bool     `json:"insert_only,omitempty"`
}

// table returns the table as its Database sees it, under a name and without a topic.
func (t TableSpec) table(name string) Table {
	return Table{Name: name, Columns: t.Columns, Exclude: t.Exclude, InsertOnly: t.InsertOnly}
}

func (t TableSpec) same(other TableSpec) bool {
	return t.Table == other.Table && t.As == other.As && t.sameRows(other)
}

// sameRows reports whether two elements would give the same records for the same table.
func (t TableSpec) sameRows(other TableSpec) bool {
	return sameSet(t.Columns, other.Columns) && sameSet(t.Exclude, other.Exclude) && t.InsertOnly == other.InsertOnly
}

func sameSet(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func (s *selection) AppendWritten(out []byte) []byte {
	for _, name := range slices.Sorted(maps.Keys(s.Options)) {
		out = fmt.Appendf(out, ",%s:%s", bus.EncodeDoc(name), bus.EncodeDoc(s.Options[name]))
	}
	if s.Schemas != nil {
		out = fmt.Appendf(out, `,"schemas":%s`, bus.EncodeDoc(s.Schemas))
	}
	if s.Except != nil {
		out = fmt.Appendf(out, `,"except":%s`, bus.EncodeDoc(s.Except))
	}
	tables := make([]any, len(s.Tables))
	for i, t := range s.Tables {
		tables[i] = t
		if t.same(TableSpec{Table: t.Table}) {
			tables[i] = t.Table
		}
	}
	return fmt.Appendf(out, `,"tables":%s`, bus.EncodeDoc(tables))
}

func (s *selection) Same(as source.Selection) bool {
	other, ok := as.(*selection)
	return ok && s.changedOption(other) == "" && s.sameTables(other) &&
		sameSet(s.Schemas, other.Schemas) && sameSet(s.Except, other.Except)
}

// changedOption returns an option in which two specs differ, or "" if there is none.
func (s *selection) changedOption(other *selection) string {
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(s.Options)), slices.Sorted(maps.Keys(other.Options))) {
		if s.Options[name] != other.Options[name] {
			return name
		}
	}
	return ""
}

// sameTables reports whether two specs list the same tables, in any order.
func (s *selection) sameTables(other *selection) bool {
	return len(s.Tables) == len(other.Tables) &&
		!slices.ContainsFunc(s.Tables, func(t TableSpec) bool { return !slices.ContainsFunc(other.Tables, t.same) })
}

func (s *selection) ParseMember(p *source.Parser, m source.Member, pointer string) {
	switch m.Name {
	case "tables":
		s.parseTables(p, m.Value, p.Has("schemas"))
	case "schemas":
		s.Schemas = p.Names(m, pointer, 1, maxSchemas)
	case "except":
		s.Except = p.Names(m, pointer, 0, maxExcept)
		if !p.Has("schemas") {
			p.Problem(pointer, `"except" needs "schemas": it lists the tables of these schemas to leave out`)
		}
	default:
		if s.Options == nil {
			s.Options = map[string]string{}
		}
		s.Options[m.Name] = p.Text(m, pointer)
	}
}

func (s *selection) Finish(p *source.Parser) {
	if !p.Has("tables") && !p.Has("schemas") {
		p.Problem("/tables", `the spec needs "tables", such as ["orders","sales.customers"], or "schemas", such as `+
			`["public"]`)
	}
}

func (s *selection) parseTables(p *source.Parser, value json.RawMessage, mayBeEmpty bool) {
	var elements []json.RawMessage
	if json.Unmarshal(value, &elements) != nil || len(elements) == 0 && !mayBeEmpty {
		p.Problem("/tables", `"tables" has to be an array with at least one table, such as ["orders"]`)
		return
	}
	if len(elements) > source.MaxTables {
		p.Problem("/tables", "a source can have up to %d tables, not %d: divide them among several sources", source.MaxTables,
			len(elements))
		return
	}
	for i, element := range elements {
		t := parseTable(p, element, tablePointer(i))
		if t.Table != "" && slices.ContainsFunc(s.Tables, func(other TableSpec) bool { return other.Table == t.Table }) {
			p.Problem(tablePointer(i), "table %q is listed twice", t.Table)
		}
		s.Tables = append(s.Tables, t)
	}
}

func tablePointer(i int) string { return "/tables/" + strconv.Itoa(i) }

func parseTable(p *source.Parser, element json.RawMessage, pointer string) (t TableSpec) {
	const forms = `a table has to be a name, or an object such as {"table":"sales.orders","as":"orders"}`
	if element[0] == '"' {
		return TableSpec{Table: p.Text(source.Member{Name: "table", Value: element}, pointer)}
	}
	if element[0] != '{' {
		p.Problem(pointer, forms)
		return t
	}
	members, _ := p.Object(element, pointer, "a table")
	for _, m := range members {
		at := source.PointerTo(pointer, m.Name)
		switch m.Name {
		case "table":
			t.Table = p.Text(m, at)
		case "as":
			t.As = p.Alias(m, at)
		case "columns":
			t.Columns = p.Names(m, at, 1, maxColumns)
		case "exclude":
			t.Exclude = p.Names(m, at, 0, maxColumns)
		case "insert_only":
			if json.Unmarshal(m.Value, &t.InsertOnly) != nil {
				p.Problem(at, `"insert_only" has to be true or false`)
			}
		default:
			p.Unknown(m.Name, at, []string{"table", "as", "columns", "exclude", "insert_only"})
		}
	}
	if t.Columns != nil && t.Exclude != nil {
		p.Problem(pointer, `a table can have "columns" or "exclude", but not both`)
	}
	if !slices.ContainsFunc(members, func(m source.Member) bool { return m.Name == "table" }) {
		p.Problem(pointer, forms)
	}
	return t
}

package plan

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/rowformat"
	"leat/queries/sink"
	"leat/queries/spec"
)

// Effect says how much of a query a change of a table invalidates. A greater one includes the lesser ones.
type Effect uint8

// The effects of a change.
const (
	Unaffected Effect = iota
	Reshaped          // whole rows, which the query only passes on, have gained or lost a column
	Retyped           // a column that the query only passes on has another type
	Outdated          // the key has changed, or a column that the query names is missing or has another type
)

// TableChange is the difference between the tables that a plan was made for and the present ones, as far as it concerns
// the query.
type TableChange struct {
	Effect Effect
	// Retypes means that a column has another type, and Converts that this is not just a wider one.
	Retypes, Converts bool
	outgrown          bool     // a decimal has more digits than a sink stores
	details           []string // of the changes with the greatest effect
}

// maxDetails limits the changes that a message lists.
const maxDetails = 5

// String describes the changes with the greatest effect. It is empty for Unaffected.
func (c TableChange) String() string {
	if more := len(c.details) - maxDetails; more > 0 {
		return fmt.Sprintf("%s, and there are %d more changes", strings.Join(c.details[:maxDetails], ", and "), more)
	}
	return strings.Join(c.details, ", and ")
}

func (c *TableChange) add(e Effect, format string, args ...any) {
	if e > c.Effect {
		c.Effect, c.details = e, nil
	}
	if text := fmt.Sprintf(format, args...); e == c.Effect && !slices.Contains(c.details, text) {
		c.details = append(c.details, text)
	}
}

// Compare adds the changes that concern a source. now is the description of its table, and may be nil.
func (c *TableChange) Compare(s *Source, now *spec.SourceTable) {
	if s.described == nil || now == nil {
		return
	}
	if s.byPrimaryKey && !slices.Equal(s.described.Key, now.Key) {
		c.add(Outdated, "the key of table %s has changed from %s to %s", now.Name, keyNames(s.described), keyNames(now))
	}
	was, is := columnTypes(s.described), columnTypes(now)
	for _, path := range s.Paths {
		if steps := path.Steps(); len(steps) > 0 {
			c.compareColumn(s, now, steps[0].Member, was, is, true)
		}
	}
	if !s.passesRows() {
		return
	}
	for _, name := range slices.Concat(rowformat.ColumnNames(s.described.Row), rowformat.ColumnNames(now.Row)) {
		c.compareColumn(s, now, name, was, is, false)
	}
}

// compareColumn adds the change of one column. named means that the query does more than pass it on in whole rows.
func (c *TableChange) compareColumn(
	s *Source, now *spec.SourceTable, name string, was, is map[string]*codecs.Type, named bool,
) {
	missing, retyped := Reshaped, Retyped
	if named {
		missing, retyped = Outdated, Outdated
	}
	switch before, after := was[name], is[name]; {
	case before == nil && after != nil:
		c.add(Reshaped, "table %s has the new column %s", now.Name, columnText(name))
	case before == nil:
	case after == nil && now.NewNames[name] != "":
		c.add(missing, "%s", RenamedText(now, name))
	case after == nil:
		c.add(missing, "table %s no longer has the column %s", now.Name, columnText(name))
	case !alike(before, after) || s.outgrowsSink(before, after):
		c.outgrown = c.outgrown || alike(before, after)
		c.Retypes, c.Converts = true, c.Converts || !widens(before, after)
		c.add(retyped, "column %s of table %s has changed from %s to %s", columnText(name), now.Name, typeName(before),
			typeName(after))
	}
}

// RenamedText says which name a column has now. former is a key of t.NewNames.
func RenamedText(t *spec.SourceTable, former string) string {
	return fmt.Sprintf("column %s of table %s has been renamed to %s", columnText(former), t.Name,
		columnText(t.NewNames[former]))
}

func columnText(name string) string { return expr.FieldText(relation.MemberPath(name)) }

func keyNames(t *spec.SourceTable) string {
	if len(t.Key) == 0 {
		return "none"
	}
	return "(" + strings.Join(t.Key, ", ") + ")"
}

func columnTypes(t *spec.SourceTable) map[string]*codecs.Type {
	types := map[string]*codecs.Type{}
	for _, f := range t.Row.Fields {
		types[f.Name] = f.Type
	}
	return types
}

// passesRows reports whether the query reads the whole rows of a source, and not only the columns that it names.
func (s *Source) passesRows() bool {
	return slices.ContainsFunc(s.Paths, func(p codecs.Path) bool { return len(p.Steps()) == 0 })
}

// alike reports whether a query computes the same with two types of a column. The digits of a decimal do not matter.
func alike(a, b *codecs.Type) bool {
	if a.Items != nil && b.Items != nil {
		return alike(a.Items, b.Items)
	}
	decimal := codecs.Kinds(codecs.Decimal)
	return a.Kinds.Values() == decimal && b.Kinds.Values() == decimal || typeName(a) == typeName(b)
}

// SinkDigits returns the least precision with which a sink of the query stores a decimal; 0 if none has a limit.
func (p *Plan) SinkDigits() int {
	if !slices.ContainsFunc(p.Sinks, func(s sink.Sink) bool { return s.StoresDigits() }) {
		return 0
	}
	return leastDigits(p.Row, map[*codecs.Type]bool{})
}

// ConsiderReaders makes the sinks of other queries count when a decimal gets more digits. digits returns the least
// SinkDigits of the queries that depend on the results, or 0. It is only called after such a change.
func (p *Plan) ConsiderReaders(digits func() int) {
	for i := range p.Sources {
		p.Sources[i].readerDigits = digits
	}
}

// outgrowsSink is outgrows for the sinks of the query and of its readers.
func (s *Source) outgrowsSink(from, to *codecs.Type) bool {
	return outgrows(from, to, s.sinkDigits) ||
		s.readerDigits != nil && outgrows(from, to, 1) && outgrows(from, to, s.readerDigits())
}

// outgrows reports whether a decimal column has got more digits than a sink may be able to store. The types are alike,
// and sinkDigits is Source.sinkDigits.
func outgrows(from, to *codecs.Type, sinkDigits int) bool {
	if from.Items != nil {
		return outgrows(from.Items, to.Items, sinkDigits)
	}
	return sinkDigits > 0 && from.Precision > 0 && (to.Precision == 0 || to.Scale > from.Scale ||
		to.Precision-to.Scale > max(from.Precision, sinkDigits)-from.Scale)
}

// leastDigits returns the least precision of the decimals in a type, or 0 if none has one. seen has the types that have
// been visited, because they may form cycles.
func leastDigits(t *codecs.Type, seen map[*codecs.Type]bool) int {
	if t == nil || seen[t] {
		return 0
	}
	seen[t] = true
	least, parts := t.Precision, append([]*codecs.Type{t.Items, t.Values, t.Second}, t.Branches...)
	for _, f := range t.Fields {
		parts = append(parts, f.Type)
	}
	for _, part := range parts {
		if n := leastDigits(part, seen); least == 0 || n > 0 && n < least {
			least = n
		}
	}
	return least
}

// withDigitsOf returns the row of a table in which the decimals have the digits that they have now.
func withDigitsOf(pinned, now *spec.SourceTable) *codecs.Type {
	row, present := copyOfRow(pinned.Row), columnTypes(now)
	for i, f := range row.Fields {
		if t := present[f.Name]; t != nil && alike(f.Type, t) {
			row.Fields[i].Type = t
		}
	}
	return row
}

// typeName names the type of a column.
func typeName(t *codecs.Type) string {
	switch {
	case t.Items != nil:
		return "array of " + typeName(t.Items)
	case t.Precision > 0:
		return fmt.Sprintf("decimal(%d,%d)", t.Precision, t.Scale)
	case t.Logical == codecs.NoLogical:
		return t.Kinds.Values().String()
	}
	return t.Logical.String()
}

// widens reports whether an expression over a column keeps its meaning when the column gets another type. That is so
// among numbers, and among dates and timestamps.
func widens(from, to *codecs.Type) bool {
	if from.Items != nil && to.Items != nil {
		return widens(from.Items, to.Items)
	}
	isNumber := func(t *codecs.Type) bool {
		return t.Kinds.Values()&^codecs.Kinds(codecs.Int, codecs.Float, codecs.Decimal) == 0
	}
	return isNumber(from) && isNumber(to) || temporal.HasDate(from.Logical) && temporal.HasDate(to.Logical)
}

// ChangeOfTables compares the tables that the query reads at cuts with their present descriptions.
func (p *Plan) ChangeOfTables(present spec.SourceTables) (c TableChange, _ error) {
	for i := range p.Sources {
		if s := &p.Sources[i]; s.Cuts && s.described != nil {
			now, err := present.SourceTable(s.Topic)
			if err != nil {
				return c, err
			}
			c.Compare(s, now)
		}
	}
	return c, nil
}

// WithPresentColumns returns SourceTables with the present columns of the tables whose whole rows the query reads at
// cuts. A plan for the result has the state of this one, unless the effect of the change is Outdated.
func (p *Plan) WithPresentColumns(present spec.SourceTables) (spec.PinnedTables, error) {
	tables := slices.Clone(p.SourceTables())
	for i := range tables {
		t := &tables[i]
		if !slices.ContainsFunc(p.Sources, func(s Source) bool { return s.Topic == t.Topic && s.Cuts && s.passesRows() }) {
			continue
		}
		now, err := present.SourceTable(t.Topic)
		if err != nil {
			return nil, err
		}
		if now != nil {
			t.Row = now.Row
		}
	}
	return tables, nil
}

// LostKey describes a "key" in the spec that was the key of its table for an earlier plan, and does not tell the rows
// apart for this one. It returns "" if there is none.
func (p *Plan) LostKey(earlier *Plan) string {
	for i := range min(len(p.Sources), len(earlier.Sources)) {
		was, s := &earlier.Sources[i], &p.Sources[i]
		if !was.byPrimaryKey || !s.namesKey || s.described == nil {
			continue
		}
		isNew := func(name string) bool { return !slices.Contains(was.described.Key, name) }
		if len(s.described.Key) == 0 || slices.ContainsFunc(s.described.Key, isNew) {
			return fmt.Sprintf(`several rows of table %s may now have the same "key" %s, and "table": true would use the `+
				`key of the table`, s.described.Name, keyNames(was.described))
		}
	}
	return ""
}

// NoticeTables returns the warnings about the tables of a running query. A query that reads a table without cuts cannot
// stop before a change, so it gets a warning about that.
func (p *Plan) NoticeTables(present spec.SourceTables) (warnings spec.Warnings) {
	var c TableChange
	for i := range p.Sources {
		if s := &p.Sources[i]; s.described != nil && !s.Cuts {
			now, _ := present.SourceTable(s.Topic) // after an error there is nothing to compare with
			c.Compare(s, now)
		}
	}
	if c.Effect == Outdated || c.outgrown {
		harm := "reads null for a missing column"
		if c.outgrown {
			harm = "a sink may round or refuse values with more digits"
		}
		warnings = append(warnings, fmt.Sprintf(`%s, but the query still expects the table as it was, and %s: `+
			`"leat query edit %s --rebuild" computes the results again, with or without a change of the spec`, c, harm, p.Name))
	}
	if text := p.MarkerWarning(); text != "" {
		warnings = append(warnings, text)
	}
	return warnings
}

// IsOutdated reports whether a table has changed in a way that concerns the query, however it reads that table.
func (p *Plan) IsOutdated(present spec.SourceTables) bool {
	var c TableChange
	for i := range p.Sources {
		now, _ := present.SourceTable(p.Sources[i].Topic) // after an error there is nothing to compare with
		c.Compare(&p.Sources[i], now)
	}
	return c.Effect >= Retyped
}

package plan

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/codecs/temporal"
	"leat/queries/expr"
	"leat/queries/lower"
	"leat/queries/sample"
	"leat/queries/spec"
)

// The topic of a source has the rows of a table, see spec.SourceTable. A query decodes them with the types that the
// table had when its plan was made, see TableChange. A value of another type stays as the record has it.

// SourceTables returns the descriptions of the topics of sources that the query reads; nil if there are none.
func (p *Plan) SourceTables() spec.PinnedTables { return p.query.SourceTables }

// hasPrimaryKey reports whether a source reads the topic of a source as a table with the key of its records.
func hasPrimaryKey(s *spec.Source) bool {
	return s.Described != nil && s.Table != nil && len(s.Described.Key) > 0 && slices.EqualFunc(lower.DeclaredKey(s),
		s.Described.Key, func(f spec.Field, name string) bool { return f.Expr == "" && onlyMember(f.Path) == name })
}

// readTable describes a source that reads the topic of a source.
func (c *catalog) readTable(s *topicSource) {
	fields, table := &s.fields, s.described
	f := &tableFormat{name: table.Name, row: table.Row}
	if c.PresentTypes && c.Tables != nil {
		if now, err := c.Tables.SourceTable(table.Topic); err != nil {
			c.addFault(s.spec.At, err)
		} else if now != nil && s.spec.Table != nil { // a table only has rows that fit the plan
			f.present = withDigitsOf(table, now)
		} else if now != nil {
			f.present = now.Row
		}
	}
	id, _ := json.Marshal(table.Row.Stored()) // it has only numbers and strings
	s.Format, s.FormatID, fields.Format = f, "table "+string(id), f
	if fields.Zone == nil {
		fields.Zone = time.UTC
	}
	fields.Envelope = &expr.Changes{OfSource: true, OfTables: true, Milliseconds: true, Zone: fields.Zone}
}

// tableFormat is the codecs.Format of the topic of a source.
type tableFormat struct {
	name    string
	row     *codecs.Type
	present *codecs.Type // nil without Names.PresentTypes
}

// String implements codecs.Format.
func (f *tableFormat) String() string { return "the rows of table " + f.name }

// Pin implements codecs.Format.
func (f *tableFormat) Pin() string { return "" }

// TypeAt implements codecs.Format.
func (f *tableFormat) TypeAt(path codecs.Path) (*codecs.Type, error) {
	return presentType(f.typeIn, f.row, f.present, path)
}

// presentType returns the type at a path of rows whose type has changed from pinned to present, which may be nil. The
// query has been checked against pinned, and older rows still have that type. So its paths and kinds remain possible.
func presentType(
	typeIn func(*codecs.Type, codecs.Path) (*codecs.Type, error), pinned, present *codecs.Type, path codecs.Path,
) (*codecs.Type, error) {
	t, err := typeIn(pinned, path)
	if err != nil || present == nil {
		return t, err
	}
	now, err := typeIn(present, path)
	if err != nil {
		return t, nil
	}
	if temporal.HasDate(t.Logical) && !temporal.HasDate(now.Logical) { // see expr.Changes.FieldKinds
		now = now.WithExtra(codecs.Kinds(codecs.Int))
	}
	return now.WithExtra(t.Cells()), nil
}

func (f *tableFormat) typeIn(row *codecs.Type, path codecs.Path) (*codecs.Type, error) {
	t, err := row.At(path)
	if err == nil {
		return t, nil
	}
	steps := path.Steps()
	switch column := columnOf(row, steps[0].Member); {
	case column == nil:
		names := columnNames(row)
		hint := codecs.Meant(steps[0].Member, names)
		if hint == "" {
			hint = "; it has " + sample.ShortList(names)
		}
		return nil, fmt.Errorf("table %s has no column %s%s", f.name, expr.FieldText(codecs.NewPath(steps[0])), hint)
	case column.Items != nil && !slices.ContainsFunc(steps[1:], func(s codecs.Step) bool { return !s.IsIndex }):
		return codecs.UnknownType(), nil // the type of an array does not say how many dimensions it has
	}
	return nil, fmt.Errorf("in table %s, %w", f.name, err)
}

// columnOf returns the type of a column, nil if the table has none with the name.
func columnOf(row *codecs.Type, name string) *codecs.Type {
	if i := slices.IndexFunc(row.Fields, func(f codecs.TypeField) bool { return f.Name == name }); i >= 0 {
		return row.Fields[i].Type
	}
	return nil
}

// copyOfRow returns a copy of the type of rows whose list of columns may be changed.
func copyOfRow(row *codecs.Type) *codecs.Type {
	own := *row
	own.Fields = slices.Clone(row.Fields)
	return &own
}

func columnNames(row *codecs.Type) (names []string) {
	for _, f := range row.Fields {
		names = append(names, f.Name)
	}
	return names
}

// Decoder implements codecs.Format.
func (f *tableFormat) Decoder(paths []codecs.Path) codecs.FramedDecoder {
	return tableDecoder{jsoncodec.NewTyped(paths, f.row)}
}

// tableDecoder implements codecs.FramedDecoder for records that have no frames.
type tableDecoder struct{ *jsoncodec.Typed }

func (tableDecoder) Prepare(context.Context, [][]byte) error { return nil }
func (tableDecoder) Misfits() []string                       { return nil }

// EditedTables implements spec.SourceTables for an edit. The query keeps the keys and the types that its state was
// computed with, and learns the columns that have been added since.
type EditedTables struct {
	Pinned  spec.PinnedTables
	Present spec.SourceTables
}

// SourceTable implements spec.SourceTables.
func (e EditedTables) SourceTable(topic string) (*spec.SourceTable, error) {
	now, err := e.Present.SourceTable(topic)
	pinned, _ := e.Pinned.SourceTable(topic)
	if pinned == nil || err != nil {
		return now, err
	}
	if now == nil {
		return pinned, nil
	}
	both := *pinned
	both.Row = copyOfRow(pinned.Row)
	for _, f := range now.Row.Fields {
		if columnOf(both.Row, f.Name) == nil {
			both.Row.Fields = append(both.Row.Fields, f)
		}
	}
	return &both, nil
}

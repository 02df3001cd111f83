package rowformat

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/queries/expr"
	"leat/queries/plan/sample"
	"leat/queries/spec"
)

// tableFormat is the codecs.Format of the topic of a source.
type tableFormat struct {
	name    string
	row     *codecs.Type
	present *codecs.Type // may be nil
}

// Table returns the format of the topic of a table. present is the type that its rows have now, or nil.
func Table(t *spec.SourceTable, present *codecs.Type) codecs.Format {
	return &tableFormat{name: t.Name, row: t.Row, present: present}
}

// String implements codecs.Format.
func (f *tableFormat) String() string { return "the rows of table " + f.name }

// Pin implements codecs.Format.
func (f *tableFormat) Pin() string { return "" }

// TypeAt implements codecs.Format.
func (f *tableFormat) TypeAt(path codecs.Path) (*codecs.Type, error) {
	return presentType(f.typeIn, f.row, f.present, path)
}

func (f *tableFormat) typeIn(row *codecs.Type, path codecs.Path) (*codecs.Type, error) {
	t, err := row.At(path)
	if err == nil {
		return t, nil
	}
	steps := path.Steps()
	switch column := Column(row, steps[0].Member); {
	case column == nil:
		names := ColumnNames(row)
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

// Decoder implements codecs.Format.
func (f *tableFormat) Decoder(paths []codecs.Path) codecs.FramedDecoder {
	return tableDecoder{jsoncodec.NewTyped(paths, f.row)}
}

// tableDecoder implements codecs.FramedDecoder for records that have no frames.
type tableDecoder struct{ *jsoncodec.Typed }

func (tableDecoder) Prepare(context.Context, [][]byte) error { return nil }
func (tableDecoder) Misfits() []string                       { return nil }

// Column returns the type of a column, nil if the table has none with the name.
func Column(row *codecs.Type, name string) *codecs.Type {
	if i := slices.IndexFunc(row.Fields, func(f codecs.TypeField) bool { return f.Name == name }); i >= 0 {
		return row.Fields[i].Type
	}
	return nil
}

// ColumnNames returns the names of the columns of a row.
func ColumnNames(row *codecs.Type) (names []string) {
	for _, f := range row.Fields {
		names = append(names, f.Name)
	}
	return names
}

// ColumnName returns the name in a path of one member, "" for other paths.
func ColumnName(path codecs.Path) string {
	if steps := path.Steps(); len(steps) == 1 {
		return steps[0].Member
	}
	return ""
}

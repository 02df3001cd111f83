package rowformat

import (
	"slices"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/queries/spec"
)

// Changes is like Table for a reader of all records. A record has the names that the columns had when it was written,
// so the decoders find a column under each of its names.
func Changes(t *spec.SourceTable, present *codecs.Type) codecs.Format {
	return changesFormat{Table(t, present), t}
}

type changesFormat struct {
	codecs.Format
	table *spec.SourceTable
}

// Decoder implements codecs.Format.
func (f changesFormat) Decoder(paths []codecs.Path) codecs.FramedDecoder {
	d := &renamedDecoder{}
	all, row := slices.Clone(paths), *f.table.Row
	row.Fields = slices.Clone(row.Fields)
	for column, path := range paths {
		steps := path.Steps()
		if len(steps) == 0 {
			continue
		}
		of := Column(f.table.Row, steps[0].Member)
		for _, name := range f.table.OtherNames(steps[0].Member) {
			if of != nil && Column(&row, name) == nil {
				row.Fields = append(row.Fields, codecs.TypeField{Name: name, Type: of})
			}
			other := codecs.MemberPath(name).Concat(codecs.NewPath(steps[1:]...))
			at := slices.IndexFunc(all, other.Equal)
			if at < 0 {
				at, all = len(all), append(all, other)
			}
			d.substitutes = append(d.substitutes, substitute{column, at})
		}
	}
	if d.substitutes == nil {
		return f.Format.Decoder(paths)
	}
	d.tableDecoder, d.columns = tableDecoder{jsoncodec.NewTyped(all, &row)}, len(paths)
	return d
}

// renamedDecoder decodes further columns for the other names, and takes their cells where a column is missing.
type renamedDecoder struct {
	tableDecoder
	columns     int // without the further ones
	substitutes []substitute
}

type substitute struct{ column, other int }

// Decode implements codecs.Decoder.
func (d *renamedDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	bad := d.tableDecoder.Decode(values, into)
	for _, s := range d.substitutes {
		cells := &into.Cols[s.column]
		for row, kind := range cells.Kinds {
			if kind == codecs.Missing {
				cells.Set(row, into.Cols[s.other].Value(row))
			}
		}
	}
	into.Reshape(into.Rows, d.columns) // it keeps the cells, because no column is added
	return bad
}

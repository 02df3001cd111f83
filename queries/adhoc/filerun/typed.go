package filerun

import (
	"context"

	"leat/codecs"
	"leat/codecs/jsoncodec"
)

// typedRows is the codecs.Format of a Parquet file, whose rows are JSON of a known type.
type typedRows struct{ row *codecs.Type }

// String implements codecs.Format.
func (typedRows) String() string { return "parquet" }

// Pin implements codecs.Format.
func (typedRows) Pin() string { return "" }

// TypeAt implements codecs.Format.
func (f typedRows) TypeAt(path codecs.Path) (*codecs.Type, error) {
	t, err := f.row.At(path)
	if err != nil && path.Equal(deleted) && f.row.Leads(operation) {
		return codecs.ScalarType(codecs.Kinds(codecs.String, codecs.Missing)), nil // see recordfile.Options.MarkDeletions
	}
	return t, err
}

// Decoder implements codecs.Format.
func (f typedRows) Decoder(paths []codecs.Path) codecs.FramedDecoder {
	return typedDecoder{jsoncodec.NewTyped(paths, f.row).ReadFloatNames()}
}

// typedDecoder implements codecs.FramedDecoder for records that have no frames.
type typedDecoder struct{ *jsoncodec.Typed }

// Prepare implements codecs.FramedDecoder.
func (typedDecoder) Prepare(context.Context, [][]byte) error { return nil }

// Misfits implements codecs.FramedDecoder.
func (typedDecoder) Misfits() []string { return nil }

package server

import (
	"context"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/registry"
)

// schemaFormats finds the format for a spec, with the registered schemas that the spec may use.
type schemaFormats struct{ all *formats.Library }

func newSchemaFormats(r *registry.Registry) *schemaFormats {
	return &schemaFormats{all: formats.New(r)}
}

// Source returns the format of a source's records.
func (f *schemaFormats) Source(ctx context.Context, spec codecs.FormatSpec) (codecs.Format, error) {
	return f.all.Within(spec.SchemasOf).Source(ctx, spec)
}

// Sink returns the format in which rows are written.
func (f *schemaFormats) Sink(ctx context.Context, spec codecs.FormatSpec, row *codecs.Type) (codecs.RowFormat, error) {
	return f.all.Within(spec.SchemasOf).Sink(ctx, spec, row)
}

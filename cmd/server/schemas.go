package server

import (
	"context"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/queries/sink/topic"
	"leat/queries/stored/catalogue"
)

// schemaFormats finds the format for a spec, with the registered schemas that the spec may use.
type schemaFormats struct {
	all  *formats.Library
	node *runningNode // its manager of sources may be created later
}

func (e *runningNode) newSchemaFormats(r *registry.Registry) *schemaFormats {
	return &schemaFormats{e.schemas.Library(r), e}
}

// Source returns the format of a source's records.
func (f *schemaFormats) Source(ctx context.Context, spec codecs.FormatSpec) (codecs.Format, error) {
	if f.node.sources.IsTranslated(spec.Topic) {
		return f.all.Within(spec.SchemasOf).TranslatedSource(ctx, spec)
	}
	return f.all.Within(spec.SchemasOf).Source(ctx, spec)
}

// Sink returns the format in which rows are written.
func (f *schemaFormats) Sink(ctx context.Context, spec codecs.FormatSpec, row *codecs.Type) (codecs.RowFormat, error) {
	return f.all.Within(spec.SchemasOf).Sink(ctx, spec, row)
}

var _ codecs.Enforcers = (*schemaFormats)(nil)

// Enforcer needs no limit on the schemas, because the caller may write to the topic.
func (f *schemaFormats) Enforcer(ctx context.Context, topic string) (codecs.Enforcer, error) {
	in, err := f.node.node.Forwarding.Storage.Intake(topic)
	if fault.KindOf(err) == fault.NotFound { // the write reports it
		return nil, nil
	}
	if err != nil || !in.EnforceSchema {
		return nil, err
	}
	e, err := f.all.Enforcer(ctx, topic)
	if err != nil {
		return nil, err
	}
	return e, nil
}

var _ catalogue.DeletionWarner = (*schemaFormats)(nil)

// DeletionWarning needs no limit on the schemas, because the pin is one that the query already has.
func (f *schemaFormats) DeletionWarning(ctx context.Context, pin string) string {
	return f.all.DeletionWarning(ctx, pin)
}

var _ topic.KeySchemas = (*schemaFormats)(nil)

// CopyKeySchemas needs no limit on the schemas, because the query reads one of the topics and writes the other.
func (f *schemaFormats) CopyKeySchemas(ctx context.Context, from, to string) (refusals []error, _ error) {
	return f.all.CopyKeySchemas(ctx, from, to)
}

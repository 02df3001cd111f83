package plan

import (
	"context"
	"errors"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
)

// Extensions and the contents of an Any add fields to Protobuf messages. This file decides which of them a query sees.

// sinkFit records during a compilation whether the sink can store these extra fields.
type sinkFit struct {
	optional     bool // the query has a sink, and fields that PlainProtobuf can leave out
	missingField bool // the sink's schema lacks a field for some part of the output rows
}

// CompileDraft is like Compile, for a query that may have no text. A new query gets PlainProtobuf if its rows
// fit the sink only with that setting.
func (n Names) CompileDraft(ctx context.Context, draft spec.Draft) (*Plan, spec.Warnings, spec.Problems) {
	if n.Existing || n.Pins != nil || n.PlainProtobuf {
		return n.compileDraft(ctx, draft)
	}
	n.fit = &sinkFit{}
	p, warnings, problems := n.compileDraft(ctx, draft)
	if !n.fit.optional || p != nil && !n.fit.missingField || len(problems) > 0 && fault.Retryable(problems.Fault()) {
		return p, warnings, problems
	}
	n.fit, n.PlainProtobuf, n.SQLTables = &sinkFit{}, true, sqltable.WithoutExtensions(n.SQLTables)
	plain, plainWarnings, _ := n.compileDraft(ctx, draft)
	if plain == nil || p != nil && n.fit.missingField {
		return p, warnings, problems
	}
	return plain, append(plainWarnings, "Protobuf extensions are left out, and so are the fields inside an Any, because "+
		"the sink has no place for them"), nil
}

// bindProtobuf is like bindAny, but makes whole messages uniform if the query compares them. Other queries pass them on
// as they were written.
func (n Names) bindProtobuf(ctx context.Context, q *Query) bound {
	b := n.bindAny(ctx, q)
	if b.Found() > 0 || q.Flawed || comparedMessages(b.Binding) == nil {
		return b
	}
	n.unpacksAny, n.uniformMessages = b.UnpackAny, true
	b = n.bind(ctx, q)
	refuseUnlikeMessages(b.Binding)
	return b
}

// bindAny is like bind, but unpacks every Any if the query reads inside one. It does not unpack them for other
// queries, because that changes the value of the whole Any.
func (n Names) bindAny(ctx context.Context, q *Query) bound {
	b := n.bind(ctx, q)
	if n.PlainProtobuf {
		return b
	}
	hasAny, hasExtensions := b.ProtobufFeatures()
	needed := hasAny && b.StatementReadsAny()
	if needed || hasAny && b.Found() > 0 {
		n.unpacksAny = true
		if other := n.bind(ctx, q); needed || other.Found() <= b.Found() {
			b = other
		}
	}
	if n.fit != nil {
		n.fit.optional = q.Sink != nil && !needed && (hasExtensions || b.UnpackAny)
	}
	return b
}

// namedFields returns the fields that the spec names, by topic. It finds them by binding the spec to untyped formats
// that record each path.
func (n Names) namedFields(ctx context.Context, q *Query) map[string][]codecs.Path {
	named := map[string][]codecs.Path{}
	n.Formats = fieldRecorder{n.Formats, named}
	n.History, n.Records, n.Sinks, n.Brokers = nil, nil, nil, nil
	n.bind(ctx, q)
	return named
}

// fieldRecorder implements Formats for namedFields.
type fieldRecorder struct {
	formats Formats
	named   map[string][]codecs.Path
}

func (r fieldRecorder) Source(ctx context.Context, q codecs.FormatSpec) (codecs.Format, error) {
	untyped, err := r.formats.Source(ctx, codecs.FormatSpec{Topic: q.Topic, Name: codecs.FormatJSON})
	if err != nil || q.Message != "" || q.Keys {
		return untyped, err
	}
	return recordingFormat{untyped, func(path codecs.Path) {
		if !slices.ContainsFunc(r.named[q.Topic], path.Equal) {
			r.named[q.Topic] = append(r.named[q.Topic], path)
		}
	}}, nil
}

func (fieldRecorder) Sink(context.Context, codecs.FormatSpec, *codecs.Type) (codecs.RowFormat, error) {
	return nil, errors.ErrUnsupported
}

// recordingFormat calls record for each path whose type is looked up.
type recordingFormat struct {
	codecs.Format
	record func(codecs.Path)
}

func (f recordingFormat) TypeAt(path codecs.Path) (*codecs.Type, error) {
	f.record(path)
	return f.Format.TypeAt(path)
}

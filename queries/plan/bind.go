package plan

import (
	"context"
	"sync"

	"leat/codecs"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/plan/sinkbind"
	"leat/queries/sink"
	"leat/queries/spec"
)

// bound is a query whose sources and sinks have been bound.
type bound struct {
	*sourcebind.Binding
	sinks sinkbind.Result
}

// bind lowers a query with the types of its topics, and checks its sinks. If the spec already has problems, it still
// looks for further ones.
func (n Names) bind(ctx context.Context, q *Query) bound {
	sources := n.bindSources(ctx, q)
	return bound{sources, sinkbind.Bind(ctx, n.sinkConfig(), sources)}
}

func (n Names) bindSources(ctx context.Context, q *Query) *sourcebind.Binding {
	return sourcebind.Bind(ctx, sourcebind.Config{
		Topics: n.Topics, Formats: n.Formats, Records: n.Records, History: n.History, Tables: n.Tables,
		PresentRows: n.PresentRows, Pins: n.Pins, SchemasOf: n.SchemasOf, PresentTypes: n.PresentTypes,
		Existing: n.Existing, PlainProtobuf: n.PlainProtobuf, KeySchemas: n.KeySchemas, KeySubjects: n.KeySubjects,
		Details: sinkbind.DetailUse(n.SinkKinds, q, n.Details), UnpackAny: n.unpacksAny, UniformMessages: n.uniformMessages,
		NamedFields:    sync.OnceValue(func() map[string][]codecs.Path { return n.namedFields(ctx, q) }),
		DescribesTable: n.describesTable, Request: n.request, AllVersions: n.AllVersions, Added: n.Places.isAdded,
	}, q)
}

func (n Names) sinkConfig() sinkbind.Config {
	c := sinkbind.Config{
		Kinds: n.SinkKinds, Topics: n.Topics, Formats: n.Formats, Brokers: n.Brokers, Targets: n.Sinks, Pins: n.Pins,
		SchemasOf: n.SchemasOf, Existing: n.Existing, AsksBrokers: n.AsksBrokers,
	}
	if fit := n.fit; fit != nil {
		c.NoteMissingField = func(missing bool) { fit.missingField = missing }
	}
	return c
}

// SinksOf returns the sinks of a query, and the problems with them. It uses only SinkKinds.
func (n Names) SinksOf(q *Query) ([]sink.Sink, spec.Problems) {
	return sinkbind.Parse(n.SinkKinds, q)
}

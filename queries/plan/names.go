package plan

import (
	"context"

	"leat/codecs"
	"leat/queries/plan/rowformat"
	"leat/queries/plan/sample"
	"leat/queries/plan/sinkbind"
	"leat/queries/plan/sourcebind"
	"leat/queries/plan/statecompat"
	"leat/queries/results/output"
	"leat/queries/sink"
	"leat/queries/spec"
	"leat/queries/sql/sqltable"
)

// Topics is the table of topics that specs are checked against.
type Topics = sample.Topics

// Formats finds the formats of records. Errors are faults, Invalid if the spec is wrong.
type Formats interface {
	Source(ctx context.Context, q codecs.FormatSpec) (codecs.Format, error)
	// Sink returns the format for writing rows of a type. The type is ignored for a pinned format.
	Sink(ctx context.Context, q codecs.FormatSpec, row *codecs.Type) (codecs.RowFormat, error)
}

// Names resolves the names in a spec.
type Names struct {
	Topics  Topics
	Formats Formats // nil: all records are JSON, without frames
	// Records reads sample records, against which the query is checked for warnings. If it is nil, these checks are
	// skipped.
	Records output.Reader
	// PresentTypes takes the types of the rows in envelopes from the newest Records, for Plan.Row. Then there are no
	// warnings about records.
	PresentTypes bool
	// Pins is the result of Plan.Pins from the creation of the query. It selects the same formats, even if other
	// schemas have been registered since. nil selects the current ones.
	Pins []string
	// History is what the messages of Protobuf schemas are inferred from; nil selects the first of each file.
	History sourcebind.History
	// Zones is the result of Plan.Zones from the creation of the query; nil selects the current rules.
	Zones codecs.ZoneRules
	// Columns is the result of Plan.Columns or Plan.Order for an earlier spec of the query, whose state it has.
	Columns []string
	// StatefulNodes is the result of Plan.StatefulNodes from the creation of the query. The operators get these numbers,
	// and Plan.Build fails if they would store other rows. With nil, they are numbered by their places in the graph.
	StatefulNodes []statecompat.StatefulNode
	// SchemasOf limits the schemas of all formats: see codecs.FormatSpec.
	SchemasOf []string
	// SinkKinds reads the member "sink". It is required for compiling a spec that may have one.
	SinkKinds sink.Kinds
	// Sinks checks the targets of new queries; nil: they are not checked.
	Sinks sinkbind.TargetCheck
	// Brokers is for sinks with a connection; nil: their brokers are not checked, and their formats not resolved.
	Brokers sinkbind.Brokers
	// Writers spares warnings about topics that queries write; nil: there are none.
	Writers WriterCheck
	// Others are the queries that a spec may read; nil: there are none. PresentRows may be nil too.
	Others      spec.Others
	PresentRows rowformat.PresentRows
	// Tables describes the topics of sources; nil: they are read like other topics. A spec that has been parsed has its
	// own descriptions, and only PresentTypes looks at these.
	Tables spec.SourceTables
	// SQLTables finds the tables that "sql" names; nil: there are only the topics in the member "tables".
	SQLTables sqltable.Resolver
	// Details says that the caller stores the results with types, and can use their codecs.Detail.
	Details bool
	// Limited is spec.Environment.Limited.
	Limited bool
	// Semantics is that of the stored query.
	Semantics
	// Existing is for a stored query. An older release may have accepted what is now refused, such as a filter that never
	// holds.
	Existing bool

	describesTable bool     // the plan only serves to find the columns of a table
	unpacksAny     bool     // see bindProtobuf
	fit            *sinkFit // nil unless PlainProtobuf is being chosen
	// request is set while the columns of a table are found. It says who reads the table, and which columns.
	request *sqltable.Request
}

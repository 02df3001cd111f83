// Package sourcebind binds the sources of a query to their topics. It resolves the format of each topic and the types
// of its fields, builds the query's operator tree with those types, and creates the decoders for the records.
package sourcebind

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"leat/codecs"
	"leat/codecs/recordkey"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/expr"
	"leat/queries/output"
	"leat/queries/plan/internal/rowformat"
	"leat/queries/spec"
	"leat/queries/spec/lower"
	"leat/queries/spec/sqltable"
)

// Formats resolves the formats of topics. Its errors have a fault.Kind, which is Invalid if the spec is wrong.
type Formats interface {
	Source(ctx context.Context, q codecs.FormatSpec) (codecs.Format, error)
}

// Config is what Bind needs besides the query.
type Config struct {
	// The environment in which topics, formats and tables are looked up. These fields are copied from plan.Names, which
	// documents them.
	Topics                 bus.TopicReader
	Formats                Formats
	Records                output.Reader
	History                History
	Tables                 spec.SourceTables
	PresentRows            rowformat.PresentRows
	Pins, SchemasOf        []string
	PresentTypes, Existing bool
	AllVersions            bool
	Added                  func(stage string, aggregate int) bool // see lower.Options

	// What an existing query keeps. These fields come from plan.Semantics, which documents them.
	PlainProtobuf bool
	KeySchemas    []string
	KeySubjects   map[string]recordkey.Subjects

	// Details determines whether the decoders keep extra information about values (codecs.Detail), such as the
	// sub-millisecond digits of timestamps.
	Details DetailUse
	// UnpackAny makes the decoders unpack each Protobuf Any.
	UnpackAny bool
	// UniformMessages is that of codecs.FormatSpec.
	UniformMessages bool
	// NamedFields returns the fields that the spec refers to, by topic. It is called only to infer which Protobuf message
	// type a topic contains.
	NamedFields func() map[string][]codecs.Path
	// DescribesTable means that the query will not run: it is compiled only to find the columns of a SQL table.
	DescribesTable bool
	// Request identifies the SQL query that needs the table's columns, and lists the columns that it uses. Request may be
	// nil, and is ignored unless DescribesTable is set.
	Request *sqltable.Request
}

// DetailUse says what kind of destination the results are written to. That determines which extra information about
// values (codecs.Detail) is worth decoding.
type DetailUse struct {
	Records bool // the destination has Avro or Protobuf records, which can store every codecs.Detail
	Columns bool // the destination has typed columns, which can store the extra precision of times and floats
}

// Binding is a query whose sources have been bound. In its tree, each relation.Scan.From is a *Source.
type Binding struct {
	Config
	*spec.Reporter                  // collects the problems that are found
	Query          *lower.Query     // the query, type-checked against the schemas of its topics
	Zones          codecs.ZoneRules // the rules of all time zones that the query names

	ctx    context.Context
	parsed *lower.Query

	topics  []*spec.Source       // the sources that read topics, in all stages
	sources map[int]*topicSource // the bound sources, keyed by their index in the field topics

	// Change data capture envelopes can declare column types for the inputs of the last stage. withoutRowTypes makes the
	// binding ignore those types, and hasRowTypes records whether it used any. Both fields exist for
	// ResultTypeWithoutEnvelopes.
	withoutRowTypes, hasRowTypes bool
}

// Bind binds the sources of a parsed query. The query may already have problems; Bind then reports any further problems
// that it finds.
func Bind(ctx context.Context, config Config, parsed *lower.Query) *Binding {
	b := &Binding{Config: config, ctx: ctx, parsed: parsed}
	b.lower()
	return b
}

// lower builds the operator tree of the parsed query, using the field types of its topics. It sets Query, Zones and
// Reporter.
func (b *Binding) lower() {
	b.Reporter, b.Zones = b.parsed.Reporter(), maps.Clone(b.parsed.Zones)
	b.topics, b.sources = b.parsed.Topics(), map[int]*topicSource{}
	settings := expr.Settings{Rules: b.Zones}
	options := lower.Options{Settings: settings, Catalog: b, Existing: b.Existing, Added: b.Added}
	b.Query = b.parsed.WithTypes(options, b.Reporter)
}

// topicSource is a Source while it is being bound, with its spec and the field types that expressions see.
type topicSource struct {
	Source
	spec   *spec.Source
	fields expr.Fields
}

// Describe implements lower.Catalog.
func (b *Binding) Describe(stage *spec.Query, source int, fields *expr.Fields) any {
	from := &stage.Sources[source]
	index := slices.IndexFunc(b.topics, func(t *spec.Source) bool {
		return t == from || t.Shared != "" && t.Shared == from.Shared
	})
	if s := b.sources[index]; s != nil {
		*fields = s.fields
		return &s.Source
	}
	s := &topicSource{Source: Unbound(from), spec: from, fields: *fields}
	if from.SQLName != "" {
		s.SQLTable = b.parsed.Statement.Tables.Named(from.SQLName)
	}
	s.Index = index
	switch {
	case s.SQLTable != nil && s.SQLTable.IsServed():
	case from.Writer != nil:
		b.bindQueryResults(s)
	case from.Described != nil:
		b.findTopic(s)
		b.bindDatabaseTable(s)
	default:
		b.findTopic(s)
		b.bindFormat(s)
		b.bindKeyFormat(s)
		b.bindEnvelope(s, stage == b.parsed.Query && from.Shared == "" && !s.ConvertsColumns())
	}
	if s.ConvertsColumns() {
		s.typeColumns()
	}
	b.sources[index], *fields = s, s.fields
	return &s.Source
}

// findTopic looks up the topic of a source.
func (b *Binding) findTopic(s *topicSource) {
	if s.Topic == "" {
		return // the parser has already reported the missing topic name
	}
	topic, ok := b.Topics.Topic(s.Topic)
	if !ok || topic.Internal {
		hint := ""
		if b.parsed.At.Member("with").Member(s.Topic) != nil {
			hint = fmt.Sprintf(`: the stage of that name is read with {"query": %q}`, s.Topic)
		}
		b.Add(s.spec.TopicNode(), fault.NotFound, spec.CodeUnknownTopic, "there is no topic %q%s", s.Topic, hint)
		return
	}
	s.Info = topic
	s.ByTimestamp = topic.Mirrored && s.spec.EventTime == nil && !s.Static && !s.spec.Timeless
	if s.Start.Kind != spec.StartOffset {
		return
	}
	for _, m := range s.spec.At.Member("start").Member("offset").Children {
		partition, err := strconv.ParseInt(m.Name, 10, 32)
		if err == nil && int32(partition) >= topic.Partitions {
			b.AddName(m, fault.Invalid, spec.CodeInvalid, "topic %q has no partition %d: it has %d, from 0", topic.Name,
				partition, topic.Partitions)
		}
	}
}

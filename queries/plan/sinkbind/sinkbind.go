// Package sinkbind binds the sinks of a query to its output rows. It resolves the key and the format of each sink, and
// reports the sinks that could not store the rows correctly.
package sinkbind

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/suggest"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/relation"
	"leat/queries/sink"
	"leat/queries/sink/topic"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// Config holds the environment and the compatibility settings for Bind. The fields without a comment are copied from
// plan.Names, which documents them.
type Config struct {
	Kinds           sink.Kinds // the kinds of sinks, used to parse the spec's field "sink"
	Topics          bus.TopicReader
	Formats         sink.Formats
	Brokers         Brokers
	AsksBrokers     bool
	Targets         TargetCheck // decides where the query may write; nil allows every target
	Pins, SchemasOf []string
	Existing        bool
	// NoteMissingField is an optional callback. missing is true if the sink's schema lacks a field that the output rows
	// need. It is called only for SQL queries whose inputs have Protobuf extensions.
	NoteMissingField func(missing bool)
}

// Result has the bound sinks of a query.
type Result struct {
	Sinks []sink.Sink
	// RowFormats holds the formats of the sink that receives the query's results: first the value format, then the key
	// format, if any.
	RowFormats []codecs.RowFormat
	Warnings   spec.Warnings // warnings for the user who creates the query
}

// binder checks the sinks of a query against the query's operator tree.
type binder struct {
	Config
	Result
	*spec.Reporter
	ctx     context.Context
	sources *sourcebind.Binding
	query   *lower.Query // the query, type-checked against the schemas of its topics
}

// Bind resolves the keys and formats of a query's sinks. sources is the result of sourcebind.Bind for the same query.
// Problems are reported to sources.Reporter.
func Bind(ctx context.Context, config Config, sources *sourcebind.Binding) Result {
	b := &binder{Config: config, Reporter: sources.Reporter, ctx: ctx, sources: sources, query: sources.Query}
	b.bindSinks()
	b.checkRetractions()
	b.checkGroupKey()
	return b.Result
}

// Parse returns the sinks of a query. Unlike Bind, it resolves only their keys, not their formats.
func Parse(kinds sink.Kinds, q *lower.Query) ([]sink.Sink, spec.Problems) {
	r := &spec.Reader{Reporter: q.Reporter()}
	return parseSinks(kinds, q, r), r.Problems()
}

// DetailUse reports whether the destination of q's results can store extra precision (codecs.Detail), such as the
// sub-millisecond digits of a time. typedCaller is true if the client that runs the query stores the results in typed
// columns.
func DetailUse(kinds sink.Kinds, q *lower.Query, typedCaller bool) sourcebind.DetailUse {
	if q.Flawed || q.Sink == nil {
		return sourcebind.DetailUse{Columns: typedCaller && !q.Flawed}
	}
	to, _ := kinds.Read(&spec.Reader{Reporter: q.Reporter()}, q.Sink) // Bind reports any errors in the sink
	return sourcebind.DetailUse{Records: to.Format.Name != "", Columns: typedCaller || to.Columns || to.Parquet}
}

func parseSinks(kinds sink.Kinds, q *lower.Query, r *spec.Reader) (sinks []sink.Sink) {
	taken := map[string]bool{}
	for _, s := range q.Topics() {
		taken[s.Topic] = true
	}
	add := func(of output.Log, at *spec.Node, to sink.Target) {
		if to.Name == "" {
			return // the invalid target was reported when the sink was parsed
		}
		if to.Topic != "" && taken[to.Topic] {
			r.Invalid(at.Member("topic"), "topic %q is already read or written by this query", to.Topic)
		}
		taken[to.Topic] = true
		s := sink.Sink{Log: of, Target: to, Members: q.Rows.Members}
		byKey := to.Connection != "" && to.Keys != nil
		s.Follow = to.WritesRecords() && !byKey && (of != output.Results || followsPartitions(q))
		rows := q.Rows
		if of == output.Results {
			s.Changes, s.Withdraws = rows.Changes != relation.AppendOnly, rows.Changes == relation.Retract
			s.AllKeys, s.Unique = rows.HasView(), s.Changes && rows.OverTables()
		}
		if !bindKeptKey(q, &s, r) {
			bindKey(q, &s, r)
		}
		checkKeptHeaders(q, &s, r)
		checkKeyFields(&s, r)
		checkNeeds(&s, r)
		sinks = append(sinks, s)
	}
	if q.Sink != nil {
		if to, ok := kinds.Read(r, q.Sink); ok {
			add(output.Results, q.Sink, to)
		}
	}
	if q.Late != nil {
		add(output.Late, q.Late.At, topic.Target(q.Late.Topic))
	}
	if q.OnError != nil {
		add(output.Dead, q.OnError.At, topic.Target(q.OnError.Topic))
	}
	return sinks
}

// checkNeeds reports an error for each field that a sink option refers to but that the output rows lack.
func checkNeeds(s *sink.Sink, r *spec.Reader) {
	for _, n := range s.Needs {
		if name := n.Value.Str; s.Members != nil && !slices.Contains(s.Members, name) {
			r.Invalid(n, "the output row has no field %q%s", name, suggest.OneOf(name, s.Members))
		}
	}
}

// followsPartitions reports whether the query has a single input, and each result row derives from just one of its
// partitions.
func followsPartitions(q *lower.Query) bool {
	return !q.Rows.HasView() && !q.Rows.OverTables() && !q.MayCombineRows()
}

// bindSinks resolves the sinks of the query. A sink's topic need not exist yet; it is created later.
func (b *binder) bindSinks() {
	b.Sinks = parseSinks(b.Kinds, b.query, &spec.Reader{Reporter: b.Reporter})
	for i := range b.Sinks {
		s := &b.Sinks[i]
		b.refuseOwned(s)
		if s.Log != output.Results {
			continue
		}
		s.SetPins(b.Pins[min(len(b.query.Topics()), len(b.Pins)):])
		if s.Connection != "" {
			b.bindBroker(s)
			continue
		}
		b.bindFormat(s, b.Formats)
		b.warnLongNames(s)
		if s.Keyed() && s.Keys == nil && !b.query.Flawed && b.Found() == 0 {
			s.Identity = b.rowIdentity()
		}
		if b.Targets == nil {
			continue
		}
		if err := b.Targets.Check(b.query.Name, s.Target); err != nil {
			b.AddName(b.query.Sink.Member(s.Kind), fault.Unprocessable, spec.CodeUnsupported, "%v", err)
		}
	}
}

// refuseOwned rejects sink s if it writes to a topic that a source connector owns. Existing queries are exempt, because
// they may predate the connector. Such a query keeps running, and only its sink fails.
func (b *binder) refuseOwned(s *sink.Sink) {
	topic, _ := b.Topics.Topic(s.Topic)
	if topic.Source() == "" || b.Existing {
		return
	}
	rule := bus.NoWriters
	if topic.Mirrored {
		rule = bus.NoMirrorWriters
	}
	at := b.query.Sink
	switch s.Log {
	case output.Late:
		at = b.query.Late.At
	case output.Dead:
		at = b.query.OnError.At
	}
	b.sources.AddFault(at.Member("topic"), bus.OwnedError(s.Topic, rule))
}

// warnLongNames warns about field names that are too long for a column, and so get shortened.
func (b *binder) warnLongNames(s *sink.Sink) {
	for _, name := range s.Members {
		if s.Columns && len(name) > s.MaxName {
			b.Warnings = append(b.Warnings, fmt.Sprintf(`the name %q has more than %d bytes, so its column `+
				`gets a shorter one; to choose it, rename the field in "select"`, name, s.MaxName))
		}
	}
}

// TargetCheck decides where a query may write.
type TargetCheck interface {
	// Check returns an error if this node does not allow the named query to write to the target.
	Check(query string, to sink.Target) error
}

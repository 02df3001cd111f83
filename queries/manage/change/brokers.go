package change

import (
	"cmp"
	"context"
	"fmt"

	"leat/codecs"
	"leat/internal/fault"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/source/mirrors"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// brokers implements sinkbind.Brokers. It reaches external Kafka brokers through the sink drivers of this node.
type brokers struct {
	catalogue *catalogue.Catalogue
	kinds     sink.Kinds
	sources   mirrors.Sources // nil if there are no Kafka sources
	dryRun    bool            // if true, no Kafka topic is created and no schema is registered
}

func (b brokers) driver(to *sink.Target) sink.BrokerDriver {
	return b.kinds.Driver(to).(sink.BrokerDriver)
}

// stored returns the sink of the named query as stored in the catalogue. It returns nil if there is no such query, or
// if its sink does not write to the given target.
func (b brokers) stored(query string, to *sink.Target) *sink.Sink {
	q, err := b.catalogue.Find(query)
	if err != nil {
		return nil
	}
	for _, v := range q.Jobs() {
		if len(v.Sinks) > 0 && v.Sinks[0].String() == to.String() {
			return &v.Sinks[0]
		}
	}
	return nil
}

// isUnchanged reports whether the named query is already stored with sink s. If so, the Kafka broker need not be
// contacted, and the query can be changed even while that broker is down.
func (b brokers) isUnchanged(query string, s *sink.Sink) bool {
	old := b.stored(query, &s.Target)
	return old != nil && old.Text() == s.Text()
}

// Probe implements sinkbind.Brokers.
func (b brokers) Probe(ctx context.Context, query string, s *sink.Sink, inputs []string) ([]string, error) {
	if err := b.checkLoop(s, inputs); err != nil {
		return nil, err
	}
	if b.isUnchanged(query, s) {
		return nil, nil
	}
	return b.driver(&s.Target).Probe(ctx, query, s)
}

// checkLoop returns an error if one of the inputs is a mirror of the topic that sink s writes.
func (b brokers) checkLoop(s *sink.Sink, inputs []string) error {
	if b.sources == nil {
		return nil
	}
	for _, input := range inputs {
		kind, connection, name, ok := b.sources.Origin(input)
		if ok && kind == s.Kind && connection == s.Connection && name == s.Format.Topic {
			return fmt.Errorf("the query would read its own results, because its input %q is a copy of the topic %q: "+
				"write to another topic", input, name)
		}
	}
	return nil
}

// prepare creates the Kafka topics that the sinks of a new plan write to.
func (b brokers) prepare(ctx context.Context, p *plan.Plan) error {
	for i := range p.Sinks {
		s := &p.Sinks[i]
		if s.Connection == "" || b.dryRun || b.isUnchanged(p.Name, s) {
			continue
		}
		if err := b.driver(&s.Target).Prepare(ctx, s); err != nil {
			return fault.New(fault.Unprocessable, spec.CodeInvalid, "%v", err).With("pointer", "/sink/topic")
		}
	}
	return nil
}

// Formats implements sinkbind.Brokers.
func (b brokers) Formats(query string, to *sink.Target) sink.Formats {
	return brokerFormats{b.driver(to).Formats(to), cmp.Or(b.stored(query, to), &sink.Sink{}), b.dryRun}
}

// brokerFormats looks up the record formats for a Kafka sink in the external cluster's schema registry.
type brokerFormats struct {
	formats sink.Formats
	stored  *sink.Sink // the sink of the existing query, with the schema versions that it uses
	dryRun  bool
}

func (f brokerFormats) Sink(ctx context.Context, q codecs.FormatSpec, row *codecs.Type) (codecs.RowFormat, error) {
	pin := f.stored.Format.Pin
	if q.Keys {
		pin = f.stored.KeyFormat.Pin
	}
	if q.Hints != nil {
		q.Hints = &codecs.MessageHints{Previous: func() string { return pin }, Named: q.Hints.Named}
	}
	format, err := f.formats.Sink(ctx, q, row)
	switch {
	case fault.KindOf(err) == fault.Conflict:
		return nil, fault.New(fault.Unprocessable, fault.CodeOf(err), "%v", err)
	case err == nil && f.dryRun:
		return unregistered{format}, nil
	}
	return format, err
}

// unregistered is a format for dry runs: its schema is checked, but not registered.
type unregistered struct{ codecs.RowFormat }

func (unregistered) Register(context.Context) (pin string, err error) { return "", nil }

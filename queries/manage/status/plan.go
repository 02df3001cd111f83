package status

import (
	"context"
	"encoding/json"
	"slices"

	"leat/codecs/formats"
	"leat/internal/fault"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/plan/explain"
	"leat/queries/results"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
)

// Plan returns the plan of a query, annotated with the statistics of its last epoch. format is "json", "text" or
// "mermaid". With the format "types", Plan instead returns the type of the query's rows as a codecs.StoredType. Plan
// may wait for the schema registry.
func (sr *Reader) Plan(ctx context.Context, name, format string) ([]byte, error) {
	q, err := sr.catalogue.Find(name)
	if err != nil {
		return nil, err
	}
	if format == "types" {
		row, err := sr.catalogue.RowType(ctx, q)
		if err != nil {
			return nil, err
		}
		return json.Marshal(row.Stored())
	}
	p, err := sr.catalogue.Compile(ctx, q)
	if err != nil {
		return nil, err
	}
	sinks, err := sr.sinkStatus(q, nil)
	if err != nil {
		return nil, err
	}
	figures, err := sr.stepStats(q, sinks)
	if err != nil {
		return nil, err
	}
	p = p.Live(figures)
	switch format {
	case "json", "":
		return p.JSON(), nil
	case "text":
		return []byte(p.String()), nil
	case "mermaid":
		return []byte(p.Mermaid()), nil
	}
	return nil, fault.New(fault.Invalid, "invalid_parameter", "format must be json, text or mermaid, not %q", format)
}

// stepStats returns the statistics of each plan step of q. sinks holds the status of the sinks that have started.
func (sr *Reader) stepStats(q *catalogue.Query, sinks []SinkStatus) (map[string]explain.Figures, error) {
	saved, _, err := sr.LatestCheckpoint(q)
	if err != nil {
		return nil, err
	}
	list := map[string]explain.Figures{}
	now := sr.node.Clock.Now()
	for name, s := range saved.Steps {
		list[name] = explain.Figures{
			RowsIn: s.RowsIn, RowsOut: s.RowsOut, Busy: new(saved.BusyAt(now, name)), StateBytes: s.StateBytes,
			Watermark: s.Watermark,
		}
	}
	for _, to := range q.Sinks {
		list[plan.SinkStep(to.Log)] = explain.Figures{}
	}
	for _, s := range sinks {
		in := saved.Rows.Out
		switch s.Log {
		case output.Late:
			in = saved.Rows.Late
		case output.Dead:
			in = saved.Rows.DeadLettered + saved.Rows.FailedPanes
		}
		at := slices.IndexFunc(q.Sinks, func(to sink.Sink) bool { return to.Log == s.Log })
		parts, err := results.PartsOfSink(sr.docs, q, &q.Sinks[at])
		if err != nil {
			return nil, err
		}
		// The statistics exclude the rows that the query's earlier versions wrote to the log.
		earlier := parts.Last().Base
		list[plan.SinkStep(s.Log)] = explain.Figures{RowsIn: in, RowsOut: max(0, int64(s.Written-earlier))}
	}
	return list, nil
}

// InferredMessages returns the Protobuf message types inferred for the inputs of version v, by topic. It omits a type
// that is the first message in its .proto file. It returns nil if v does not compile.
func (sr *Reader) InferredMessages(ctx context.Context, v *catalogue.Query) map[string]string {
	if !slices.ContainsFunc(v.Formats, func(pin string) bool { return formats.PinnedMessage(pin) != "" }) {
		return nil
	}
	p, err := sr.catalogue.Compile(ctx, v)
	if err != nil {
		return nil
	}
	messages := map[string]string{}
	for i := range p.Sources {
		if name := p.Sources[i].Protobuf().Inferred; name != "" {
			messages[p.Sources[i].Topic] = name
		}
	}
	return messages
}

package runner

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/results"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
)

// sinkQuery implements sink.Query.
type sinkQuery struct {
	runner *Runner
	catalogue.Sink
	id string // that of the version, or of its difference
}

func (f sinkQuery) Base() (log.Offset, error) {
	q, err := f.runner.catalogue.Find(f.Version.Name)
	if err != nil {
		return 0, fault.New(fault.Unavailable, "not_ready", "look up the query: %v", err)
	}
	parts, err := results.PartsOfSink(f.runner.docs, q, &f.To)
	if err != nil {
		return 0, err
	}
	for _, part := range parts {
		if part.ID == f.id {
			return part.Base, nil
		}
	}
	return 0, fault.New(fault.Unavailable, "not_ready", "the earlier versions of the query have not ended yet")
}

func (f sinkQuery) Earlier() (list []sink.Version) {
	q, err := f.runner.catalogue.Find(f.Version.Name)
	if err != nil || !q.Has(f.Version.ID) {
		return nil // this version no longer exists, so its pump is about to be stopped
	}
	for _, v := range q.WithDiscarded() {
		at := slices.IndexFunc(v.Sinks, func(to sink.Sink) bool { return to.Log == f.To.Log && to.String() == f.To.String() })
		for _, id := range []string{catalogue.DifferenceID(v.ID), v.ID} {
			if id == f.id {
				return list
			}
			if at >= 0 && f.runner.node.HasLeader(v.Shard) && (id == v.ID || v.GetsDifference(&v.Sinks[at])) {
				list = append(list, sink.Version{ID: id, Shard: v.Shard, Sink: v.Sinks[at]})
			}
		}
	}
	return list
}

// flush implements sink.Config.Flush.
func (f sinkQuery) flush() (before log.Offset, changed <-chan struct{}) {
	changed = f.runner.catalogue.Changed()
	if q, err := f.runner.catalogue.Find(f.Version.Name); err == nil && q.ID == f.id {
		before = q.FlushBefore
	}
	return before, changed
}

func (f sinkQuery) Identity(ctx context.Context) (*sink.Identity, error) {
	p, err := f.runner.catalogue.Compile(ctx, f.Version)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(p.Sinks, func(to sink.Sink) bool { return to.Log == f.To.Log })
	return p.Sinks[at].Identity, nil
}

// sampleTimeout limits how long a file sink waits for sample rows, from which it infers the columns of its first files.
const sampleTimeout = 10 * time.Second

func (f sinkQuery) Sample(ctx context.Context) []json.RawMessage {
	ctx, stop := context.WithTimeout(ctx, sampleTimeout)
	defer stop()
	rows, err := f.runner.config.Sample(ctx, f.Version.Spec)
	if err != nil {
		f.runner.node.Logger.Info("queries: files get their columns without a sample", "query", f.Version.Name, "err", err)
	}
	return rows
}

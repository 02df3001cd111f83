package queries

import (
	"context"
	"slices"
	"sync"
	"time"

	"leat/log"
	"leat/queries/plan"
	"leat/queries/spec"
)

// columnWatch compares a running query with the newest changes of its sources that have an envelope, so that its status
// warns for as long as the table lacks a column. It is safe for concurrent use.
type columnWatch struct {
	ctx   context.Context // of the run
	names plan.Names
	plan  *plan.Plan

	mu       sync.Mutex
	end      log.Offset // sum of the ends of the partitions when warnings was set
	warnings spec.Warnings
}

// newColumnWatch returns nil if no source of the query has an envelope.
func (c *ManagerConfig) newColumnWatch(ctx context.Context, p *plan.Plan) *columnWatch {
	if !slices.ContainsFunc(p.Sources, func(s plan.Source) bool { return s.Debezium }) {
		return nil
	}
	return &columnWatch{ctx: ctx, names: plan.Names{Topics: c.Topics, Records: c.Topics}, plan: p}
}

// schemaWait is how long a status waits for a schema that this node does not have yet.
const schemaWait = time.Second

// current returns the warnings. It reads records only if the sources have grown since the last call. w may be nil.
func (w *columnWatch) current() spec.Warnings {
	if w == nil {
		return nil
	}
	var end log.Offset
	for _, name := range w.plan.Topics() {
		topic, _ := w.names.Topics.Topic(name)
		for p := range topic.Partitions {
			if part, err := w.names.Topics.Partition(name, p); err == nil {
				end += part.Next
			}
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if end != w.end {
		ctx, cancel := context.WithTimeout(w.ctx, schemaWait)
		defer cancel()
		if warnings := w.names.NoticeChanges(ctx, w.plan); ctx.Err() == nil {
			w.end, w.warnings = end, warnings
		}
	}
	return w.warnings
}

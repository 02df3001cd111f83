package monitor

import (
	"context"
	"slices"
	"sync"
	"time"

	"leat/log"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/spec"
)

// recordWatch compares a running query with the newest records of its sources, so that its status warns for as long as
// a table lacks a column, or values have the wrong kind. It is safe for concurrent use.
type recordWatch struct {
	names plan.Names
	plan  *plan.Plan

	mu       sync.Mutex
	end      log.Offset // sum of the ends of the partitions when warnings was set
	warnings spec.Warnings
	settled  bool // the kinds of values have been found right, see plan.Names.NoticeValues
}

// WatchRecords makes the report warn of source records that do not fit the plan of the job.
func (m *Monitor) WatchRecords(topics engine.SourceTopics, p *plan.Plan) {
	var w *recordWatch // stays nil if no record can lead to a warning
	if p.ExpectsKinds() || slices.ContainsFunc(p.Sources, func(s plan.Source) bool { return s.Debezium }) {
		w = &recordWatch{names: plan.Names{Topics: topics, Records: topics}, plan: p}
	}
	m.records.Store(w)
}

// schemaWait is how long a status waits for a schema that this node does not have yet.
const schemaWait = time.Second

// current returns the warnings. It reads records only if the sources have grown since the last call. w may be nil.
func (w *recordWatch) current(ctx context.Context) spec.Warnings {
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
		ctx, cancel := context.WithTimeout(ctx, schemaWait)
		defer cancel()
		var values spec.Warnings
		if !w.settled {
			values, w.settled = w.names.NoticeValues(ctx, w.plan)
		}
		if warnings := w.names.NoticeChanges(ctx, w.plan); ctx.Err() == nil {
			w.end, w.warnings = end, append(warnings, values...)
		}
	}
	return w.warnings
}

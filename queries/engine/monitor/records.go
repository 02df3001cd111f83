package monitor

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"leat/internal/iolock"
	"leat/log"
	"leat/log/bus"
	"leat/queries/plan"
	"leat/queries/spec"
)

// recordWatch compares a running query with the newest records of its sources, so that its status has a warning for as
// long as a table lacks a column or values have the wrong type.
type recordWatch struct {
	names plan.Names
	plan  *plan.Plan

	warnings atomic.Pointer[spec.Warnings] // never nil; not guarded by mu, so that a report does not wait for a check

	mu      iolock.Mutex  // held while records are read
	records spec.Warnings // those of warnings that follow from the records
	end     log.Offset    // sum of the ends of the partitions when records was set
	settled bool          // the types of values need no further check, see plan.Names.NoticeValues
}

// WatchRecords makes the report warn of source records that do not fit the plan of the job.
func (m *Monitor) WatchRecords(topics bus.TopicReader, p *plan.Plan) {
	var w *recordWatch // stays nil if no record can lead to a warning
	if p.ExpectsKinds() || p.SourceTables() != nil || p.MarkerWarning() != "" ||
		slices.ContainsFunc(p.Sources, func(s plan.Source) bool { return s.Debezium }) {
		w = &recordWatch{names: plan.Names{Topics: topics, Records: topics}, plan: p}
		w.warnings.Store(new(spec.Warnings))
	}
	m.records.Store(w)
	m.plan.Store(p)
}

// schemaWait is how long a check waits for a schema that this node does not have yet.
const schemaWait = time.Second

// CheckRecords updates the warnings about source records if the topics have grown since the last call. It may wait up
// to a second for a schema; if that is not enough, the previous warnings stay.
func (m *Monitor) CheckRecords(ctx context.Context) {
	w := m.records.Load()
	if w == nil {
		return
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
		warnings := w.names.NoticeChanges(ctx, w.plan)
		if ctx.Err() == nil {
			w.end, w.records = end, append(warnings, values...)
		}
	}
	warnings := slices.Clone(w.records)
	if text := w.plan.MarkerWarning(); text != "" {
		warnings = append(warnings, text)
	}
	w.warnings.Store(&warnings)
}

package status

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"leat/queries/stored/catalogue"
)

// The history of a query covers the last hour.
const (
	sampleInterval = 15 * time.Second
	maxSamples     = int(time.Hour / sampleInterval)
)

// Sample holds the counters of a query at one point in time. checkpoint.RowCounts describes the row counters.
type Sample struct {
	TimeMs       int64 `json:"time_ms"`
	In           int64 `json:"in"`
	Late         int64 `json:"late"`
	DeadLettered int64 `json:"dead_lettered"`
	FailedPanes  int64 `json:"failed_panes"`
	Out          int64 `json:"out"`
	Lag          int64 `json:"lag"` // records left to read
}

// history keeps samples of all queries in memory. Each node has its own history, which starts empty when the node
// starts.
type history struct {
	mu      sync.Mutex
	samples map[string][]Sample // the samples of each query, keyed by query ID
}

// History returns the samples of a query, oldest first. The last sample holds the current counters. For a query created
// in the last hour, a zero sample is prepended, so that a chart also shows the rows read before the first real sample.
func (sr *Reader) History(name string) ([]Sample, error) {
	q, err := sr.catalogue.Find(name)
	if err != nil {
		return nil, err
	}
	last, err := sr.sample(q)
	if err != nil {
		return nil, err
	}
	var samples []Sample
	if last.TimeMs-q.CreatedMs < time.Hour.Milliseconds() {
		samples = append(samples, Sample{TimeMs: q.CreatedMs})
	}
	sr.history.mu.Lock()
	defer sr.history.mu.Unlock()
	return append(append(samples, sr.history.samples[q.ID]...), last), nil
}

func (sr *Reader) sample(q *catalogue.Query) (Sample, error) {
	status, err := sr.StatusOf(q, false)
	s := Sample{
		TimeMs: sr.node.Clock.Now().UnixMilli(), In: status.Rows.In, Late: status.Rows.Late,
		DeadLettered: status.Rows.DeadLettered, FailedPanes: status.Rows.FailedPanes, Out: status.Rows.Out,
	}
	for _, p := range status.Partitions {
		s.Lag += p.Lag
	}
	return s, err
}

// RunHistory periodically takes a sample of every query until ctx ends. It skips queries that cannot be read.
func (sr *Reader) RunHistory(ctx context.Context) {
	sr.node.Repeat(ctx, sampleInterval, slog.LevelDebug, "queries: the history of a query has a gap", func() error {
		list, failed := sr.catalogue.All()
		next := make(map[string][]Sample, len(list))
		for _, q := range list {
			s, err := sr.sample(q)
			if err != nil {
				failed = fmt.Errorf("query %q: %w", q.Name, err)
				continue
			}
			kept := sr.history.samples[q.ID] // no lock: only this goroutine writes the map
			next[q.ID] = append(slices.Clip(kept[max(0, len(kept)-maxSamples+1):]), s)
		}
		sr.history.mu.Lock()
		defer sr.history.mu.Unlock()
		sr.history.samples = next
		return failed
	})
}

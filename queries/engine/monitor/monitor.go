// Package monitor explains why a query does not advance, or has no new rows.
package monitor

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/stored/checkpoint"
)

// Report says what keeps a run from advancing, and what else seems to be wrong. It is usually empty.
type Report struct {
	Waits []Wait            `json:"waits,omitempty"`
	Error string            `json:"error,omitempty"` // why the job is being retried
	Sinks map[string]string `json:"sinks,omitempty"` // by SinkKey: why the sink is being retried
	// Warnings are about a run that works as specified, but probably not as intended.
	Warnings []string `json:"warnings,omitempty"`
	// Restoring is true while the job reads its state. Waits says so only if that takes long.
	Restoring bool `json:"restoring,omitempty"`
	// Held means that the query keeps its last result because columns have changed. The first of Waits says how.
	Held bool `json:"held,omitempty"`
}

// SinkKey identifies a sink among those of all versions of a query.
func SinkKey(to sink.Sink) string { return string(to.Log) + " " + to.String() }

// Monitor records what the job and the sinks of a run are doing. It is safe for concurrent use.
type Monitor struct {
	query   Subject
	clock   bus.Clock
	records atomic.Pointer[recordWatch] // may be nil
	plan    atomic.Pointer[plan.Plan]   // nil before the first job

	mu         sync.Mutex
	activity   activity.Activity
	phaseSince time.Time
	holdSince  time.Time
	lullSince  time.Time
	cutSince   time.Time
	writer     string                 // the query that has to catch up before the job starts; "" = none
	mirror     bus.Topic              // see AwaitsMirror
	rested     bool                   // a job has had nothing to read
	failed     bool                   // no job has been started since err
	ended      bool                   // the job has completed or failed
	err        error                  // the error of the last job, until another job has made progress
	sinks      map[string]waitingSink // by SinkKey

	changeAdvice string // see AdviseOnChange
	viewWarning  string // see WarnOfView
}

// waitingSink is a sink that has not written since it was started, or since an error.
type waitingSink struct {
	to    sink.Sink
	since time.Time
	err   error
}

// New returns the monitor of a run that is starting now.
func New(query Subject, clock bus.Clock) *Monitor {
	return &Monitor{query: query, clock: clock, phaseSince: clock.Now(), sinks: map[string]waitingSink{}}
}

// Plan returns the plan that was last passed to WatchRecords, or nil.
func (m *Monitor) Plan() *plan.Plan { return m.plan.Load() }

// JobIs records what the job is doing.
func (m *Monitor) JobIs(a activity.Activity) {
	now := m.clock.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if a.Hold != m.activity.Hold {
		m.holdSince = now
	}
	if a.Cut != m.activity.Cut {
		m.cutSince = now
	}
	if a.Cut.Change != m.activity.Cut.Change {
		m.changeAdvice = ""
	}
	if a.Lull.Watermark != m.activity.Lull.Watermark && a.Phase == activity.Resting {
		m.lullSince = now
	} else if a.Phase == activity.Working {
		a.Lull = m.activity.Lull // the job also wakes up without a new record
	}
	if a.Phase == activity.Committed || a.Phase == activity.Resting {
		m.err = nil
	}
	if a.Phase != activity.Starting || m.activity.Phase != activity.Starting { // retries do not reset the time
		m.phaseSince = now
	}
	if a.Unsaved == nil { // its commit may still be in progress
		a.Unsaved = m.activity.Unsaved
	}
	m.activity, m.rested, m.failed = a, m.rested || a.Phase == activity.Resting, false
}

// Settled reports whether the job has emitted all rows that follow from the records it had read by an epoch.
func (m *Monitor) Settled(epoch uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.activity.Settled != nil && *m.activity.Settled >= epoch
}

// Latest returns the progress of the job: the stored checkpoint, or a later one that the job has not committed yet.
func (m *Monitor) Latest(stored checkpoint.Checkpoint) checkpoint.Checkpoint {
	m.mu.Lock()
	defer m.mu.Unlock()
	return *m.activity.Latest(&stored)
}

// Activity returns what the job has last reported.
func (m *Monitor) Activity() activity.Activity {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.activity
}

// AwaitsWriter records that the job starts when another query has caught up; "" if that is over.
func (m *Monitor) AwaitsWriter(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writer = name
}

// JobFailed records why the job is started again.
func (m *Monitor) JobFailed(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.err, m.failed = err, true
}

// JobEnded records that no other job follows.
func (m *Monitor) JobEnded() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ended = true
}

// SinkWaits records that a sink has been started, if err is nil, or why it is started again.
func (m *Monitor) SinkWaits(to sink.Sink, err error) {
	now := m.clock.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sinks[SinkKey(to)] = waitingSink{to, now, err}
}

// SinkWorks records that a sink has written, or has nothing to write.
func (m *Monitor) SinkWorks(to sink.Sink) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.sinks) > 0 {
		delete(m.sinks, SinkKey(to))
	}
}

// HasCaughtUp reports whether the job has ended or has reached the end of its sources at least once, and whether each
// sink has either written or reported an error.
func (m *Monitor) HasCaughtUp() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.sinks {
		if s.err == nil {
			return false
		}
	}
	return m.rested || m.ended
}

// WarnOfView sets the warning about the size of the query's view; "" if there is none.
func (m *Monitor) WarnOfView(text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.viewWarning = text
}

// Report returns the present report. Its warnings about source records are those of the last CheckRecords.
func (m *Monitor) Report() (r Report) {
	if w := m.records.Load(); w != nil {
		r.Warnings = slices.Clone(*w.warnings.Load())
	}
	now := m.clock.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	hold, held := m.activity.Hold, now.Sub(m.holdSince)
	slow, isSlow := phaseWait(m.query.Name, m.activity.Phase, now.Sub(m.phaseSince))
	source, lacksCut := sourceWait(m.activity.Cut, now.Sub(m.cutSince))
	r.Restoring = m.activity.Phase == activity.Restoring && !m.ended && !m.failed
	switch {
	case m.ended:
	case m.activity.Unreadable != nil && !m.failed:
		r.Waits = []Wait{ErrorWait(m.activity.Unreadable)}
	case r.Restoring && isSlow: // the job has got past the error of an earlier one, at least so far
		r.Waits = []Wait{slow}
	case m.err != nil:
		r.Error, r.Waits = errorText(m.err), []Wait{ErrorWait(m.err)}
	case isSlow && m.mirror.Name != "":
		r.Waits = []Wait{mirrorWait(m.mirror)}
	case isSlow && m.writer != "":
		r.Waits = []Wait{writerWait(m.writer)}
	case isSlow:
		r.Waits = []Wait{slow}
	case m.activity.Cut.Change != "":
		r.Waits = []Wait{m.changeWait()}
	case lacksCut:
		r.Waits = []Wait{source}
	case hold.Topic != "" && (held >= holdReportedAfter || hold.Stops && held >= stopReportedAfter):
		r.Waits = []Wait{holdWait(m.query, hold)}
	}
	cut := m.activity.Cut
	if len(r.Waits) > 0 && r.Waits[0].Reason == waitSource {
		r.Held = cut.PendingColumns != "" || cut.State == "" // the state of the table does not explain the wait
	}
	lull, isLull := lullWarning(m.query, m.Plan(), m.activity.Lull, now, now.Sub(m.lullSince))
	if isLull && !m.ended && r.Waits == nil {
		r.Warnings = append(r.Warnings, lull)
	}
	if m.viewWarning != "" && !m.ended {
		r.Warnings = append(r.Warnings, m.viewWarning)
	}
	for _, key := range slices.Sorted(maps.Keys(m.sinks)) {
		s := m.sinks[key]
		if s.err != nil || now.Sub(s.since) >= startReportedAfter {
			r.Waits = append(r.Waits, sinkWait(m.query, s.to, s.err))
		}
		if s.err != nil {
			if r.Sinks == nil {
				r.Sinks = map[string]string{}
			}
			r.Sinks[key] = errorText(s.err)
		}
	}
	return r
}

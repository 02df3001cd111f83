package queries

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/sink"
)

// report says what keeps a run from advancing, and what else seems to be wrong. It is usually empty.
type report struct {
	Waits []Wait            `json:"waits,omitempty"`
	Error string            `json:"error,omitempty"` // why the job is being retried
	Sinks map[string]string `json:"sinks,omitempty"` // by sinkKey: why the sink is being retried
	// Warnings are about a run that works as specified, but probably not as intended.
	Warnings []string `json:"warnings,omitempty"`
}

// sinkKey tells the sinks of all versions of a query apart.
func sinkKey(to sink.Sink) string { return string(to.Log) + " " + to.String() }

// monitor follows the job and the sinks of a run. It is safe for concurrent use.
type monitor struct {
	query   string
	clock   engine.Clock
	records atomic.Pointer[recordWatch] // may be nil

	mu         sync.Mutex
	activity   engine.Activity
	phaseSince time.Time
	holdSince  time.Time
	lullSince  time.Time
	rested     bool                   // a job has had nothing to read
	ended      bool                   // the job has completed or failed
	err        error                  // of the last job, until another one has made progress
	sinks      map[string]waitingSink // by sinkKey
}

// waitingSink is a sink that has not written since it was started, or since an error.
type waitingSink struct {
	to    sink.Sink
	since time.Time
	err   error
}

func newMonitor(query string, clock engine.Clock) *monitor {
	return &monitor{query: query, clock: clock, phaseSince: clock.Now(), sinks: map[string]waitingSink{}}
}

// jobIs records what the job is doing.
func (m *monitor) jobIs(a engine.Activity) {
	now := m.clock.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if a.Hold != m.activity.Hold {
		m.holdSince = now
	}
	if a.Lull.Watermark != m.activity.Lull.Watermark && a.Phase == engine.Resting {
		m.lullSince = now
	} else if a.Phase == engine.Working {
		a.Lull = m.activity.Lull // the job also wakes up without a new record
	}
	if a.Phase == engine.Committed || a.Phase == engine.Resting {
		m.err = nil
	}
	if a.Phase != engine.Starting || m.activity.Phase != engine.Starting { // attempts to start add up
		m.phaseSince = now
	}
	m.activity, m.rested = a, m.rested || a.Phase == engine.Resting
}

// settled reports whether the job holds back no output of the records that it had read by an epoch.
func (m *monitor) settled(epoch uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.activity.Settled != nil && *m.activity.Settled >= epoch
}

// jobFailed records why the job is started again.
func (m *monitor) jobFailed(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.err = err
}

// jobEnded records that no other job follows.
func (m *monitor) jobEnded() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ended = true
}

// sinkWaits records that a sink has been started, if err is nil, or why it is started again.
func (m *monitor) sinkWaits(to sink.Sink, err error) {
	now := m.clock.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sinks[sinkKey(to)] = waitingSink{to, now, err}
}

// sinkWorks records that a sink has written, or has nothing to write.
func (m *monitor) sinkWorks(to sink.Sink) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.sinks) > 0 {
		delete(m.sinks, sinkKey(to))
	}
}

func (m *monitor) report() (r report) {
	r.Warnings = slices.Clone(m.records.Load().current())
	now := m.clock.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	hold, held := m.activity.Hold, now.Sub(m.holdSince)
	slow, isSlow := phaseWait(m.query, m.activity.Phase, now.Sub(m.phaseSince))
	switch {
	case m.ended:
	case m.err != nil:
		r.Error, r.Waits = errorText(m.err), []Wait{errorWait(m.err)}
	case isSlow:
		r.Waits = []Wait{slow}
	case hold.Topic != "" && (held >= holdReportedAfter || hold.Stops && held >= stopReportedAfter):
		r.Waits = []Wait{holdWait(m.query, hold)}
	}
	if text, ok := lullWarning(m.query, m.activity.Lull, now, now.Sub(m.lullSince)); ok && !m.ended && r.Waits == nil {
		r.Warnings = append(r.Warnings, text)
	}
	for _, key := range slices.Sorted(maps.Keys(m.sinks)) {
		s := m.sinks[key]
		if s.err != nil || now.Sub(s.since) >= startReportedAfter {
			r.Waits = append(r.Waits, sinkWait(s.to, s.err))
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

// reportRecord is the document "waiting/{id}" in the shard of the query. It exists while the report of the run is not
// empty, and passes the report to the other nodes.
type reportRecord struct {
	report
	// The record is valid while the checkpoint has this generation, or an owner with this prefix. So it does not outlast
	// its run if a node of an older version, which does not delete it, takes over.
	Generation uint64 `json:"generation"`
	Owner      string `json:"owner"`
}

func reportKey(id string) string { return "waiting/" + id }

// publishEvery is how often the report of a run is compared with its document.
const publishEvery = 2 * time.Second

// publish keeps the document with the report of a run up to date until the run is stopped. It writes nothing as long as
// the query advances.
func (u *runner) publish(r *queryRun) {
	key := reportKey(r.query.ID)
	var stored []byte // value of the document, if known
	known := false
	for {
		if !known {
			doc, err := u.Docs.Doc(r.query.Shard, key)
			stored, known = doc.Value, err == nil
		}
		// With Frees it is also accepted on a full disk, which is one of the things to report.
		txn := bus.Txn{Shard: r.query.Shard, Frees: true, Deletes: []string{key}}
		var next []byte
		if now := r.monitor.report(); len(now.Waits)+len(now.Warnings) > 0 {
			next = bus.EncodeDoc(reportRecord{now, r.found.Load(), u.ownerOf(r.query.ID)})
			txn.Deletes, txn.Puts = nil, []bus.Doc{{Key: key, Value: next}}
		}
		if known && !bytes.Equal(next, stored) {
			_, err := u.Docs.Transact(r.ctx, txn)
			stored, known = next, err == nil
		}
		select {
		case <-r.ctx.Done():
			return
		case <-u.Clock.After(publishEvery):
		}
	}
}

// reportOf returns the report that the node which runs a query has published. saved is the checkpoint of the query.
func (c *ManagerConfig) reportOf(q *storedQuery, saved *engine.Checkpoint) (report, error) {
	doc, err := c.Docs.Doc(q.Shard, reportKey(q.ID))
	if err != nil || doc.Version == 0 {
		return report{}, err
	}
	record, err := bus.DecodeDoc[reportRecord](doc)
	if err != nil || record.Generation != saved.Generation && !strings.HasPrefix(saved.Owner, record.Owner) {
		return report{}, err
	}
	return record.report, nil
}

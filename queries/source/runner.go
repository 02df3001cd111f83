package source

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log/bus"
	"leat/queries/node/supervisor"
)

// report is the document in which the node that runs a source tells the others how it is doing.
type report struct {
	Token      string `json:"token"`
	Revision   uint64 `json:"revision"` // of the entry that runs
	ReportedMs int64  `json:"reported_ms"`
	Reading    bool   `json:"reading,omitempty"` // the run has reported that it waits for nothing
	Waiting    string `json:"waiting,omitempty"`
	Error      string `json:"error,omitempty"`
	RunWarning string `json:"run_warning,omitempty"`

	Measured
	MeasureError string `json:"measure_error,omitempty"`
}

func reportKey(source string) string { return bus.SourcePrefix(source) + "report" }

// loadReport returns the last report of a source, or the zero value if there is none.
func loadReport(docs bus.DocReader, shard uint64, e *Entry) (report, error) {
	r, _, err := bus.LoadDoc[report](docs, shard, reportKey(e.Spec.Name))
	if err != nil || r.Token != e.Token {
		return report{}, err
	}
	return r, nil
}

// OneLine returns the text of an error for a status. A driver may give each address that it has tried a line.
func OneLine(err error) string {
	return strings.NewReplacer(":\n\t", ": ", "\n\t", "; ", "\n", "; ").Replace(err.Error())
}

// measureTime limits a measurement.
const measureTime = 10 * time.Second

// runner is the task of one revision of a source on the leader of its shard. It runs the source unless that is paused,
// measures it, and reports.
type runner struct {
	*Manager
	entry  *Entry
	shard  uint64
	logger *slog.Logger

	changed chan struct{} // signals that the report has to be written
	reached chan struct{} // signals that the run has begun to read, so that it can be measured

	mu     sync.Mutex
	report report
	since  time.Time // when the current attempt began to read; zero if it has not
}

func (m *Manager) newRunner(e *Entry, shard uint64) *runner {
	return &runner{
		Manager: m, entry: e, shard: shard, logger: m.Node.Logger.With("source", e.Spec.Name),
		changed: make(chan struct{}, 1), reached: make(chan struct{}, 1),
	}
}

// run returns when ctx has ended.
func (r *runner) run(ctx context.Context) {
	last, _ := loadReport(r.Docs, r.shard, r.entry) // the next measurement replaces one that cannot be read
	r.update(func(now *report) {
		*now = report{Token: r.entry.Token, Revision: r.entry.Revision, Measured: last.Measured}
	})
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { r.publish(ctx) })
	running.Go(func() { r.measureRepeatedly(ctx) })
	var logged string
	_ = r.Node.Retry(ctx, supervisor.Attempts{ // it fails only when ctx ends
		Name: fmt.Sprintf("source %q", r.entry.Spec.Name),
		Try: func() (progressed bool, err error) {
			err = r.attempt(ctx)
			r.mu.Lock()
			defer r.mu.Unlock()
			if progressed = !r.since.IsZero() && r.Node.Clock.Now().Sub(r.since) > supervisor.MaxBackoff; progressed {
				logged = ""
			}
			return progressed, err
		},
		Failed: func(err error, backoff time.Duration) time.Duration {
			// These errors are normal when a source moves or its shard elects a leader, unless they last.
			passing := bus.IsMoving(err) || bus.IsFenced(err) || fault.KindOf(err) == fault.NotLeader
			show := !passing || backoff == supervisor.MaxBackoff
			r.update(func(now *report) {
				now.Reading, now.Waiting, r.since = false, "", (time.Time{})
				if show {
					now.Error = OneLine(err)
				}
			})
			if show && err.Error() != logged {
				logged = err.Error()
				r.logger.Warn("sources: a source has failed and is started again", "err", err)
			}
			if passing {
				return min(backoff, 5*supervisor.FirstBackoff)
			}
			return backoff
		},
	})
}

// update changes the report, and has it written.
func (r *runner) update(change func(*report)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.report)
	tick.Signal(r.changed)
}

// attempt runs the source until an error occurs. It returns nil only for a paused source.
func (r *runner) attempt(ctx context.Context) error {
	driver := r.drivers[r.entry.Spec.Kind]
	if driver == nil {
		return r.CheckConnection(&r.entry.Spec)
	}
	return driver.Run(ctx, Run{Entry: r.entry, Shard: r.shard, Logger: r.logger, Report: r.setCondition})
}

// setCondition implements Run.Report.
func (r *runner) setCondition(c Condition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	reading := c.Waiting == "" && c.Error == ""
	failure := cmp.Or(c.Error, r.report.Error) // an error is shown until the run reads again
	if r.report.Reading == reading && r.report.Waiting == c.Waiting && r.report.Error == failure &&
		r.report.RunWarning == c.Warning {
		return
	}
	r.report.Reading, r.report.Waiting, r.report.Error, r.report.RunWarning = reading, c.Waiting, failure, c.Warning
	if reading {
		r.report.Error = ""
		if r.since.IsZero() {
			r.since = r.Node.Clock.Now()
		}
		tick.Signal(r.reached)
	}
	tick.Signal(r.changed)
}

// publish writes the report after each change, until ctx ends.
func (r *runner) publish(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.changed:
		}
		r.mu.Lock()
		now := r.report
		r.mu.Unlock()
		now.ReportedMs = r.Node.Clock.Now().UnixMilli()
		writing, cancel := context.WithTimeout(ctx, StepTime)
		_, err := r.Docs.Transact(writing, bus.Txn{
			Shard: r.shard, Puts: []bus.Doc{{Key: reportKey(r.entry.Spec.Name), Value: bus.EncodeDoc(now)}},
			Frees: true, // it replaces the last one, and has to be able to say that the disk is full
		})
		cancel()
		if err != nil && r.Node.Sleep(ctx, 5*supervisor.FirstBackoff) {
			tick.Signal(r.changed)
		}
	}
}

func (r *runner) measureRepeatedly(ctx context.Context) {
	for {
		measured, err := r.measure(ctx)
		if ctx.Err() != nil {
			return
		}
		r.update(func(now *report) {
			if err != nil {
				now.MeasureError = OneLine(err)
				return
			}
			now.Measured, now.MeasureError = measured, ""
		})
		select {
		case <-ctx.Done():
			return
		case <-r.reached:
		case <-r.Node.Clock.After(r.MeasureEvery):
		}
	}
}

func (r *runner) measure(ctx context.Context) (_ Measured, err error) {
	defer r.Node.Recover(fmt.Sprintf("measurement of source %q", r.entry.Spec.Name), &err)
	if err := r.CheckConnection(&r.entry.Spec); err != nil {
		return Measured{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, measureTime)
	defer cancel()
	return r.drivers[r.entry.Spec.Kind].Measure(ctx, r.entry, r.shard)
}

package source

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine/supervisor"
	"leat/queries/source/store"
)

// report is the document in which the node that runs a source tells the others how it is doing.
type report struct {
	Token      string `json:"token"`
	Revision   uint64 `json:"revision"` // of the entry that runs
	ReportedMs int64  `json:"reported_ms"`
	Reading    bool   `json:"reading,omitempty"` // the run has reported that it waits for nothing
	Waiting    string `json:"waiting,omitempty"`
	Error      string `json:"error,omitempty"`

	Database     *Measurement `json:"database,omitempty"`
	Warnings     []string     `json:"warnings,omitempty"` // of Database
	MeasureError string       `json:"measure_error,omitempty"`
	// ClockOffsetMs is how far the node's clock was ahead of the database's at the last measurement. Release 0.4 does
	// not write it.
	ClockOffsetMs *int64 `json:"clock_offset_ms,omitempty"`
}

func reportKey(source string) string { return bus.SourcePrefix(source) + "report" }

// loadReport returns the last report of a source, or the zero value if there is none.
func loadReport(docs store.DocReader, shard uint64, e *entry) (report, error) {
	doc, err := docs.Doc(shard, reportKey(e.Spec.Name))
	if err != nil || doc.Version == 0 {
		return report{}, err
	}
	r, err := bus.DecodeDoc[report](doc)
	if err != nil || r.Token != e.Token {
		return report{}, err
	}
	return r, nil
}

// oneLine returns the text of an error for a status. A driver may give each address that it has tried a line.
func oneLine(err error) string {
	return strings.NewReplacer(":\n\t", ": ", "\n\t", "; ", "\n", "; ").Replace(err.Error())
}

// measureTime limits a measurement.
const measureTime = 10 * time.Second

// runner is the task of one revision of a source on the leader of its shard. It runs the source unless that is paused,
// measures it, and reports.
type runner struct {
	*Manager
	entry  *entry
	shard  uint64
	logger *slog.Logger

	changed chan struct{} // signals that the report has to be written
	reached chan struct{} // signals that the run has begun to read, so that its slot can be measured

	mu     sync.Mutex
	report report
	since  time.Time // when the current attempt began to read; zero if it has not
}

func (m *Manager) newRunner(e *entry, shard uint64) *runner {
	return &runner{
		Manager: m, entry: e, shard: shard, logger: m.node.Logger.With("source", e.Spec.Name),
		changed: make(chan struct{}, 1), reached: make(chan struct{}, 1),
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// run returns when ctx has ended.
func (r *runner) run(ctx context.Context) {
	last, _ := loadReport(r.config.Docs, r.shard, r.entry) // the next measurement replaces one that cannot be read
	r.update(func(now *report) {
		*now = report{Token: r.entry.Token, Revision: r.entry.revision, Database: last.Database, Warnings: last.Warnings}
		now.ClockOffsetMs = last.ClockOffsetMs
	})
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { r.publish(ctx) })
	running.Go(func() { r.measureRepeatedly(ctx) })
	var logged string
	_ = r.node.Retry(ctx, supervisor.Attempts{ // it fails only when ctx ends
		Name: fmt.Sprintf("source %q", r.entry.Spec.Name),
		Try: func() (progressed bool, err error) {
			err = r.attempt(ctx)
			r.mu.Lock()
			defer r.mu.Unlock()
			if progressed = !r.since.IsZero() && r.node.Clock.Now().Sub(r.since) > supervisor.MaxBackoff; progressed {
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
					now.Error = oneLine(err)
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
	signal(r.changed)
}

// attempt runs the source until an error occurs. It returns nil only for a paused source.
func (r *runner) attempt(ctx context.Context) error {
	e := r.entry
	if err := r.awaitTopics(ctx, e); err != nil || e.Paused {
		return err
	}
	kind, err := r.connected(&e.Spec)
	if err != nil {
		return err
	}
	if err := r.checkCurrent(ctx, e); err != nil {
		return err
	}
	w, err := store.Open(ctx, store.Config{
		Source: e.Spec.Name, Shard: r.shard, Tables: e.topics(), Topics: r.config.Topics, Docs: r.config.Docs,
		Folder: r.config.Stores, Memory: r.config.Memory, Logger: r.logger,
	})
	if err != nil {
		return err
	}
	defer w.Close()
	// The run of any later revision opens its Writer after this point, and so fences this one.
	if err := r.checkCurrent(ctx, e); err != nil {
		return err
	}
	s, err := r.catalogue.source(ctx, e)
	if err != nil {
		return err
	}
	r.noteRun(e)
	err = kind.Run(w.Context(), Run{
		Source: s, Writer: w, MaxRecordBytes: r.config.MaxRecordBytes, Logger: r.logger, Report: r.setWaiting,
	})
	if cause := context.Cause(w.Context()); cause != nil {
		return cause
	}
	if err == nil {
		return errors.New("the database has ended the stream of changes")
	}
	return err
}

// checkCurrent returns the error Conflict "fenced" if an entry has been replaced or deleted.
func (m *Manager) checkCurrent(ctx context.Context, e *entry) error {
	ctx, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	now, err := m.catalogue.latest(ctx, e.Spec.Name)
	if err == nil && (now == nil || now.revision != e.revision) {
		return errChanged(e.Spec.Name)
	}
	return err
}

// setWaiting implements Run.Report.
func (r *runner) setWaiting(waiting string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	reading := waiting == ""
	if r.report.Reading == reading && r.report.Waiting == waiting {
		return
	}
	r.report.Reading, r.report.Waiting = reading, waiting
	if reading {
		r.report.Error = ""
		if r.since.IsZero() {
			r.since = r.node.Clock.Now()
		}
		signal(r.reached)
	}
	signal(r.changed)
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
		now.ReportedMs = r.node.Clock.Now().UnixMilli()
		writing, cancel := context.WithTimeout(ctx, stepTime)
		_, err := r.config.Docs.Transact(writing, bus.Txn{
			Shard: r.shard, Puts: []bus.Doc{{Key: reportKey(r.entry.Spec.Name), Value: bus.EncodeDoc(now)}},
			Frees: true, // it replaces the last one, and has to be able to say that the disk is full
		})
		cancel()
		if err != nil && r.node.Sleep(ctx, 5*supervisor.FirstBackoff) {
			signal(r.changed)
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
				now.MeasureError = oneLine(err)
				return
			}
			now.Database, now.Warnings, now.MeasureError = &measured, measured.Warnings, ""
			now.ClockOffsetMs = new(measured.MeasuredMs - measured.ClockMs)
		})
		select {
		case <-ctx.Done():
			return
		case <-r.reached:
		case <-r.node.Clock.After(r.config.MeasureEvery):
		}
	}
}

func (r *runner) measure(ctx context.Context) (m Measurement, err error) {
	name := r.entry.Spec.Name
	defer r.node.Recover(fmt.Sprintf("measurement of source %q", name), &err)
	kind, err := r.connected(&r.entry.Spec)
	if err != nil {
		return m, err
	}
	position, err := store.LoadPosition(r.config.Docs, r.shard, name)
	if err != nil {
		return m, err
	}
	ctx, cancel := context.WithTimeout(ctx, measureTime)
	defer cancel()
	s, err := r.catalogue.source(ctx, r.entry)
	if err != nil {
		return m, err
	}
	if m.Health, err = kind.Measure(ctx, s, position); err != nil {
		return m, err
	}
	cut, err := store.LoadCut(r.config.Docs, r.shard, name)
	if m.LagBytes > 0 && cut.ClockMs != 0 {
		m.LagMs = max(0, m.ClockMs-cut.ClockMs)
	}
	m.MeasuredMs = r.node.Clock.Now().UnixMilli()
	return m, err
}

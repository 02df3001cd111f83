// Package queries manages queries: it creates, changes, pauses, inspects and deletes them. The
// Manager stores them in a catalogue, runs those that belong to this node, and reads their
// results.
package queries

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/sink"
	"leat/queries/spec"
)

// ManagerConfig has what a manager needs. Topics, Docs, Clock and Owner are required.
type ManagerConfig struct {
	Topics Topics
	Docs   Documents
	Sinks  sink.Topics     // topics for sinks; nil if no query has one
	Spaces sink.Namespaces // namespaces for sinks; nil if no query has one
	Values engine.Values   // namespaces for lookups; nil if no query has one
	sink.Outside
	// Formats are the available record formats; nil if there is only JSON.
	Formats plan.Formats
	// Leaders decides which queries run on this node; nil if all do.
	Leaders Leaders
	// Peers compute portions of the queries of this node. Their Compute has to call that of another Manager. nil = none.
	Peers  engine.Peers
	Clock  engine.Clock
	Logger *slog.Logger // nil = silent
	// Owner must be unique among all managers ever created, also across restarts.
	Owner string
	// Storage enforces the retention of the logs of queries; nil keeps everything.
	Storage Storage
	// Results is the retention of a query's logs if its spec has none.
	Results bus.Retention
	// Crashes tells whether the node crashed, so that a query that causes crashes is paused; nil = none ever is.
	Crashes CrashLog
	// Options apply to all jobs. They may be zero.
	Options engine.Options
	// StateBytes limits the memory for the state of all queries on this node together. A query
	// that would exceed it fails. 0 means no common limit.
	StateBytes int64
}

// leads reports whether this node is responsible for a shard.
func (c *ManagerConfig) leads(shard uint64) bool { return c.Leaders == nil || c.Leaders.Leads(shard) }

func (c *ManagerConfig) names(pins, schemasOf []string) plan.Names {
	return plan.Names{Topics: c.Topics, Formats: c.Formats, Pins: pins, SchemasOf: schemasOf}
}

// compile makes the plan of a stored query.
func (c *ManagerConfig) compile(ctx context.Context, q *storedQuery) (*plan.Plan, error) {
	return compileWith(ctx, q, c.names(q.Formats, q.SchemasOf))
}

// rowType returns the present type of the results of a stored query. The types in envelopes change with their tables.
func (c *ManagerConfig) rowType(ctx context.Context, q *storedQuery) (*codecs.Type, error) {
	names := c.names(q.Formats, q.SchemasOf)
	names.Records, names.PresentTypes = c.Topics, true
	p, err := compileWith(ctx, q, names)
	if err != nil {
		return nil, err
	}
	return p.Row, nil
}

func compileWith(ctx context.Context, q *storedQuery, names plan.Names) (*plan.Plan, error) {
	if q.unreadable != nil {
		return nil, q.unreadable
	}
	names.Columns, names.Existing, names.StrictSessions = q.Columns, true, q.Sessions == 0
	names.Dialect = q.dialect()
	p, _, problems := names.CompileSpec(ctx, q.spec)
	if len(problems) > 0 {
		return nil, problems.Fault()
	}
	return p, nil
}

// Manager runs the queries of the catalogue while Run runs. It is safe for concurrent use.
type Manager struct {
	config    ManagerConfig
	budget    *engine.Budget // nil = none
	catalogue *catalogue
	runner    *runner
	views     *views
	trimmer   *trimmer // nil = everything is kept
	history   *history
	logs      *semaphore.Weighted // excludes trimming while a deleted query is cleaned up, as trimming may create a topic
	progress  progressReader
	tasks     *semaphore.Weighted // of other nodes that are being computed
}

// NewManager makes a manager. Nothing runs before Run is called.
func NewManager(c ManagerConfig) *Manager {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Webhooks == nil {
		c.Webhooks = &sink.Receivers{}
	}
	m := &Manager{config: c, catalogue: newCatalogue(c.Topics, c.Docs), logs: semaphore.NewWeighted(1)}
	m.progress = progressReader{topics: c.Topics, clock: c.Clock}
	m.tasks = semaphore.NewWeighted(maxTasks)
	m.views = newViews(c.StateBytes)
	if c.StateBytes > 0 {
		m.budget = engine.NewBudget(c.StateBytes)
	}
	m.runner = newRunner(c, m.budget, m.catalogue)
	m.history = &history{catalogue: m.catalogue, status: m.status, clock: c.Clock}
	if c.Storage != nil {
		m.trimmer = newTrimmer(c, m.catalogue, m.logs)
	}
	return m
}

// Run keeps a job running for each query that belongs to this node, and cleans up after deleted
// ones, until ctx ends. All jobs have ended when it returns. It may be called once.
//
// Two nodes may briefly run the same query. The one that claimed it last continues; writes of the
// other are refused.
func (m *Manager) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	var background sync.WaitGroup
	defer background.Wait()
	defer m.runner.stopOthers(nil)
	defer stop()
	if m.trimmer != nil {
		background.Go(func() { m.trimmer.run(ctx) })
	}
	background.Go(func() { (&rebuilder{m.config, m.catalogue, m.status}).run(ctx) })
	background.Go(func() { m.history.run(ctx) })
	background.Go(func() { (&strays{m.config, m.catalogue}).run(ctx) })
	background.Go(func() { m.runner.guard.countCrash(ctx) })
	for {
		changed := m.config.Docs.DocsChanged(bus.MetaShard)
		var moved <-chan struct{}
		if m.config.Leaders != nil {
			moved = m.config.Leaders.LeadersChanged()
		}
		var again <-chan time.Time
		if err := m.reconcile(ctx); err != nil && ctx.Err() == nil {
			m.config.Logger.Error("queries: the catalogue could not be followed", "err", err)
			again = m.config.Clock.After(maxRunBackoff)
			changed = nil // while the shard cannot be read, it may be closed at once
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-moved:
		case <-again:
		}
	}
}

// reconcile starts and stops jobs so that each query has one, and then cleans up. A document that
// cannot be read does not affect other queries.
func (m *Manager) reconcile(ctx context.Context) error {
	list, failed := m.catalogue.all()
	wanted, running := map[string]bool{}, map[string]*storedQuery{}
	for _, q := range list {
		for _, v := range q.withDiscarded() {
			wanted[v.ID] = true
		}
		if q.Paused || !m.config.leads(q.Shard) {
			continue
		}
		for _, v := range q.jobs() {
			running[v.ID] = v
			m.runner.start(ctx, v)
		}
	}
	for _, id := range m.runner.stopOthers(running) {
		if running[id] != nil {
			m.runner.start(ctx, running[id])
		}
	}
	if err := m.cleanUp(ctx, wanted); err != nil {
		failed = err
	}
	return errors.Join(failed, m.cleanUpDiscarded(ctx, list))
}

// newNames returns the names for checking a new spec. The names include the last records of the sources, which may show
// that the spec does not mean what its author intends.
func (m *Manager) newNames(ctx context.Context) plan.Names {
	names := m.config.names(nil, schemasOf(ctx))
	names.Records, names.Sinks, names.Writers = m.config.Topics, sinkCheck{m}, m.runner.writers
	return names
}

// sinkCheck implements plan.SinkCheck.
type sinkCheck struct{ *Manager }

func (m sinkCheck) Check(query string, to sink.Target) error {
	var before []sink.Target
	if q, err := m.catalogue.find(query); err == nil {
		for i := range q.sinks {
			before = append(before, q.sinks[i].Target)
		}
	}
	return to.Check(&m.config.Outside, before)
}

// Validate checks a spec like Create, and fails with an error of the same kind. The code is
// always "invalid_query".
func (m *Manager) Validate(ctx context.Context, body []byte) (spec.Warnings, error) {
	_, warnings, problems := m.newNames(ctx).Compile(ctx, body)
	if len(problems) > 0 {
		f := *problems.Fault()
		f.Code = spec.CodeInvalid
		_, warnings, _, err := m.sentAgain(ctx, resendCreate, body, &f)
		return warnings, err
	}
	return warnings, nil
}

// Plan returns the plan of a query, with the figures of the last epoch, in the format json, text or
// mermaid. It may wait for registered schemas.
func (m *Manager) Plan(ctx context.Context, name, format string) ([]byte, error) {
	q, err := m.catalogue.find(name)
	if err != nil {
		return nil, err
	}
	p, err := m.config.compile(ctx, q)
	if err != nil {
		return nil, err
	}
	sinks, err := m.sinkStatus(q, nil)
	if err != nil {
		return nil, err
	}
	figures, err := m.config.figures(q, sinks)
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
	return nil, fault.New(fault.Invalid, "invalid_parameter", "format is json, text or mermaid, not %q", format)
}

// figures returns the statistics of the steps in a query's plan. sinks has the status of the sinks that have started.
func (c *ManagerConfig) figures(q *storedQuery, sinks []SinkStatus) (map[string]plan.Figures, error) {
	saved, _, err := engine.LoadCheckpoint(c.Docs, q.Shard, q.ID)
	if err != nil {
		return nil, err
	}
	list := map[string]plan.Figures{}
	now := c.Clock.Now()
	for name, s := range saved.Steps {
		list[name] = plan.Figures{
			RowsIn: s.RowsIn, RowsOut: s.RowsOut, Busy: new(saved.BusyAt(now, name)), StateBytes: s.StateBytes,
			Watermark: s.Watermark,
		}
	}
	for _, to := range q.sinks {
		list[plan.SinkStep(to.Log)] = plan.Figures{}
	}
	for _, s := range sinks {
		in := saved.Rows.Out
		switch s.Log {
		case output.Late:
			in = saved.Rows.Late
		case output.Dead:
			in = saved.Rows.DeadLettered + saved.Rows.FailedPanes
		}
		parts, err := c.partsOf(q, s.Log)
		if err != nil {
			return nil, err
		}
		earlier := parts[len(parts)-1].base // rows of versions whose steps are not counted
		list[plan.SinkStep(s.Log)] = plan.Figures{RowsIn: in, RowsOut: max(0, int64(s.Written-earlier))}
	}
	return list, nil
}

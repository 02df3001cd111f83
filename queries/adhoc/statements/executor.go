package statements

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"leat/codecs"
	"leat/internal/fault"
	"leat/internal/loss"
	"leat/internal/memory"
	"leat/internal/readscope"
	"leat/log"
	"leat/queries/adhoc/internal/tablewrite"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/node/workload"
	"leat/queries/plan/sample"
	"leat/queries/sql"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/scalar"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Config has what an Executor needs. Queries, Log and Records are required.
type Config struct {
	Queries   *manage.Manager
	Log       tablewrite.Log
	Records   Records
	Sources   Sources          // nil if there are none
	Enforcers codecs.Enforcers // nil if no topic enforces a schema
	Limits    Limits
	Scheduler *workload.Scheduler // nil = one without a limit on memory
	Clock     func() time.Time    // the node's time, for now(); nil = time.Now
	Logger    *slog.Logger        // for panics, and failed statements about the catalogue; nil = slog.Default
	// ReadsAll disables the skipping of records in scans. Tests use it as a reference for the scans that skip.
	ReadsAll bool
}

// Records deletes records for TRUNCATE.
type Records interface {
	DeleteBefore(ctx context.Context, topic string, partition int32, before log.Offset) (records, freed int64, err error)
}

// Limits bound what statements may use. A zero field means its default.
type Limits struct {
	Wait time.Duration // for views to process earlier writes: 5 seconds
	// MemoryBytes limits the state of a statement's operators; the default is 1 GiB. The rows that the statement buffers
	// for sorting or writing may take another quarter of that.
	MemoryBytes int64
	RecordBytes int // of the record for one row: 1 MiB
}

// Executor executes statements. It is safe for concurrent use.
type Executor struct {
	config Config
	recent recentLookups
	writer *tablewrite.Writer
}

// New returns an executor.
func New(c Config) *Executor {
	l := &c.Limits
	l.Wait = cmp.Or(l.Wait, 5*time.Second)
	l.MemoryBytes, l.RecordBytes = cmp.Or(l.MemoryBytes, 1<<30), cmp.Or(l.RecordBytes, 1<<20)
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Scheduler == nil {
		c.Scheduler = workload.New(workload.Config{})
	}
	return &Executor{config: c, writer: tablewrite.New(c.Log)}
}

// Request is a script of statements.
type Request struct {
	SQL string
	// Params are the values of $1, $2 and so on, for all statements. scalar.Text makes an untyped one.
	Params  []*scalar.Expr
	Guard   Guard         // nil allows everything
	Timeout time.Duration // 0 = DefaultTimeout
	// AwaitSources makes each statement wait until the sources that it reads have caught up with their databases.
	AwaitSources bool
	// AllowLoss is the consent for package loss. The setting leat.allow_loss has the same effect.
	AllowLoss bool
	// FromNow is change.Redefinition.FromNow. The setting leat.from_now has the same effect.
	FromNow bool
	// MadeTopic is for Converge: the ID of the topic that the caller has created for the table of a CREATE TABLE.
	MadeTopic uint64
	// CopyData has the rows for a COPY … FROM STDIN whose data is not inline in SQL.
	CopyData string
	Settings *settings.Values // of the session; nil if there is none
	// ListCursors returns the cursors of the session, and must be safe for concurrent use. It is nil without a session.
	ListCursors func() []pgcatalog.Cursor
	// Transaction gets the writes of the statements. If it is nil, each statement commits its own.
	Transaction *Transaction
	// Described means that the client has been told the columns of the result, so records cannot change them.
	Described bool
	// CopyColumns are the columns that were announced to the client for CopyData; nil if none were.
	CopyColumns []Column
	// Skipped, unless it is nil, is called for a statement that does nothing because of IF EXISTS or IF NOT EXISTS.
	Skipped func()
	// Interrupt makes a blocked call of the Receiver fail. Another goroutine calls it to abort the statement when its
	// memory is needed. It must not block, and may be nil.
	Interrupt func()
	// Changes counts the changes that a subscription has read and not yet passed on. If it is nil, they count as memory
	// of the statement.
	Changes memory.Meter

	endless bool // Timeout applies only to steps of the request
}

// DefaultTimeout is the time after which a request is cancelled.
const DefaultTimeout = time.Minute

// execution is the state of one call of Execute.
type execution struct {
	*Executor
	Request
	queries *manage.Manager
	to      Receiver
	// definer is the request's original guard. Guard is definer.Reading(), except while a definition is being changed.
	definer     Guard
	converged   *change.Redefined // gets the result of Converge; nil for any other call
	target      *sql.Object       // the table that the current statement changes, if any
	task        *workload.Task
	trees       *workload.Account  // see holdTrees; nil until then
	systemRows  *workload.Account  // for the rows of system; nil until there are any
	scanned     bool               // a plan has run since it was last reset
	now         time.Time          // at which the current statement began
	described   []sqltype.Type     // sql.Options.Describe
	statement   string             // the text of the current one
	system      *pgcatalog.Catalog // of the current statement; nil until it is bound
	writes      bool               // the current statement changes rows
	readsNewest bool               // it does not read at the moment of its transaction
	current     []uint64           // the IDs of the topics whose sources the current statement has waited for
	sought      []string           // the unknown tables that it has waited for
	analysis    *analysis          // nil unless it is EXPLAIN ANALYZE
	keeping     bool               // it is being bound for a keptPlan
}

// Execute executes the statements of r in order, and stops at the first that fails. The earlier ones are not rolled
// back. If any statement has a syntax error, none is executed. The error wraps a *sqlstate.Error, whose position refers
// to the script. It also wraps a fault if the cause is the node or the token rather than the statement.
func (x *Executor) Execute(ctx context.Context, r Request, to Receiver) error {
	return x.do(ctx, r, to, func(ctx context.Context, e *execution) error {
		if buffer, ok := to.(Buffer); ok {
			e.to = &meteredBuffer{Buffer: buffer, ctx: ctx, task: e.task}
		}
		return e.script(ctx)
	})
}

// do runs a step within the limits of a request, and attaches a SQLSTATE to its error.
func (x *Executor) do(
	ctx context.Context, r Request, to Receiver, step func(context.Context, *execution) error,
) (err error) {
	definer := cmp.Or[Guard](r.Guard, unguarded{})
	r.Timeout, r.Guard = cmp.Or(r.Timeout, DefaultTimeout), definer.Reading()
	ctx = loss.WithConsent(Limited(ctx, r.Guard), r.AllowLoss || r.Settings.AllowsLoss())
	var cancel context.CancelFunc
	if r.endless {
		ctx, cancel = context.WithCancel(ctx)
	} else {
		ctx, cancel = context.WithTimeout(ctx, r.Timeout)
	}
	defer cancel()
	e := &execution{Executor: x, Request: r, queries: x.config.Queries, to: to, definer: definer}
	e.task = x.config.Scheduler.Begin(ctx, cancel, r.Interrupt)
	defer func() {
		if p := recover(); fault.LogPanic(x.config.Logger, "a statement", p) {
			err = fault.New(fault.Internal, "internal", "%v", p)
		}
		// Keep the error of a write with an unknown outcome, because the client must know that it may be stored.
		if shortage := e.task.End(); shortage != nil && err != nil && fault.CodeOf(err) != codeUnknownOutcome {
			err = shortage
		}
		if err != nil {
			err = e.explain(ctx, e.hideForeign(err))
			e.logCatalogFailure(err)
		}
	}()
	if err := e.holdTrees(len(e.SQL)); err != nil {
		return err
	}
	return step(sample.WithMeter(ctx, e.task.NewMeter(sample.Copies)), e)
}

func (e *execution) beginStatement(ctx context.Context, text string) error {
	err := cmp.Or(ctx.Err(), e.queries.Snapshots.AwaitCatalogue(ctx))
	e.now, e.statement, e.system, e.writes, e.target = e.config.Clock(), text, nil, false, nil
	e.current, e.sought, e.readsNewest = nil, nil, false
	e.systemRows.Release()
	sample.Release(ctx)
	return err
}

func (e *execution) script(ctx context.Context) error {
	ctx = readscope.With(ctx, readscope.None)
	tag, begun, err := e.answerRecent(ctx)
	if err != nil {
		return err
	} else if tag != "" {
		return e.to.Complete(tag)
	}
	list, err := sql.Parse(e.SQL)
	if err != nil {
		return err
	}
	for i, s := range list {
		if i > 0 {
			ctx = readscope.Without(ctx) // each statement has its own
		}
		ctx := e.withReadScope(ctx, &Prepared{Statement: s})
		if err := e.beginStatement(ctx, s.Text); err != nil {
			return err
		}
		if !begun {
			e.to.Begin(len(list) - 1 - i)
		}
		tag, err := e.command(ctx, s.Command)
		if err == nil {
			err = e.to.Complete(tag)
		}
		if err != nil {
			if len(list) > 1 { // the reader has to know at least which statement it is
				err = sqlstate.At(err, 0)
			}
			return sqlstate.Moved(err, s.Offset)
		}
	}
	return nil
}

func (e *execution) command(ctx context.Context, command any) (tag string, err error) {
	switch c := command.(type) {
	case *sql.Select:
		return e.answer(ctx, c)
	case *sql.Explain:
		return "EXPLAIN", e.describePlan(ctx, c)
	case *sql.ShowCreate:
		return "SHOW", e.showCreate(ctx, c)
	case *sql.Refresh:
		return "REFRESH MATERIALIZED VIEW", e.refresh(ctx, c)
	case *sql.CreateTableAs:
		return e.copyTable(ctx, c)
	case *sql.Truncate:
		return "TRUNCATE TABLE", e.truncate(ctx, c)
	case *sql.Insert:
		return e.writeReturning(ctx, "INSERT 0", c.Object, c.Returning, func(w *writer) error { return w.insert(ctx, c) })
	case *sql.Update:
		return e.writeReturning(ctx, "UPDATE", c.Object, c.Returning, func(w *writer) error { return w.update(ctx, c) })
	case *sql.Delete:
		return e.writeReturning(ctx, "DELETE", c.Object, c.Returning, func(w *writer) error { return w.delete(ctx, c) })
	case *sql.CopyFrom:
		return e.write(ctx, "COPY", c.Object, func(w *writer) error { return w.copyFrom(ctx, c) })
	}
	return e.define(ctx, command)
}

func (e *execution) changedNothing() {
	if e.Skipped != nil {
		e.Skipped()
	}
}

func (e *execution) notify(notices ...string) {
	for _, text := range notices {
		e.to.Notice(e.audience().Text(text))
	}
}

// warn is like notify for warnings.
func (e *execution) warn(warnings ...string) {
	to, ok := e.to.(Warner)
	if !ok {
		e.notify(warnings...)
		return
	}
	for _, text := range warnings {
		to.Warn(sqlstate.Errorf(sqlstate.Warning, "%s", e.audience().Text(text)))
	}
}

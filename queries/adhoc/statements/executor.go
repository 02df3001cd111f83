// Package statements executes SQL statements, whatever protocol has brought them. A statement gives typed columns,
// rows, notices and a command tag, or an error with a SQLSTATE.
package statements

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/queries"
	"leat/queries/adhoc/tablewrite"
	"leat/queries/sql"
	"leat/queries/sql/pgcatalog"
	"leat/queries/sql/scalar"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Config has what an Executor needs. Queries, Log and Records are required.
type Config struct {
	Queries *queries.Manager
	Log     tablewrite.Log
	Records Records
	Sources Sources // nil if there are none
	Limits  Limits
	Logger  *slog.Logger // for panics, and failed statements about the catalogue; nil = slog.Default
	// ReadsAll makes scans read every record. Tests compare the rows of other scans with theirs.
	ReadsAll bool
}

// Records deletes records for TRUNCATE.
type Records interface {
	DeleteBefore(ctx context.Context, topic string, partition int32, before log.Offset) (records, freed int64, err error)
}

// Limits bound what statements may use. A zero field means its default.
type Limits struct {
	// Running is the number of requests that scan tables or have a long text at the same time: 4. Others wait. As many
	// further places are reserved for statements that have their turn to write, so that no SELECT holds up a table.
	Running int
	Paused  int           // such requests that wait for their cursors to be read: 32. Others fail.
	Wait    time.Duration // for views to process earlier writes: 5 seconds
	// MemoryBytes limits the state of a statement's operators: 1 GiB. The rows that it holds in order to sort or to write
	// them may take another quarter of that. So may those of all writes together that have given up their places.
	MemoryBytes int64
	RecordBytes int // of the record for one row: 1 MiB
}

// Executor executes statements. It is safe for concurrent use.
type Executor struct {
	config  Config
	running chan struct{} // has an element for each request that counts for Limits.Running
	writing chan struct{} // likewise for the reserved places
	paused  chan struct{} // likewise for Limits.Paused
	yielded atomic.Int64  // the sum of writer.yieldedBytes
	recent  recentLookups
	writer  *tablewrite.Writer
}

// New returns an executor.
func New(c Config) *Executor {
	l := &c.Limits
	l.Running, l.Wait = cmp.Or(l.Running, 4), cmp.Or(l.Wait, 5*time.Second)
	l.MemoryBytes, l.RecordBytes = cmp.Or(l.MemoryBytes, 1<<30), cmp.Or(l.RecordBytes, 1<<20)
	l.Paused = cmp.Or(l.Paused, 32)
	return &Executor{
		config: c, running: make(chan struct{}, l.Running), paused: make(chan struct{}, l.Paused),
		writing: make(chan struct{}, l.Running), writer: tablewrite.New(c.Log),
	}
}

// Request is a script of statements.
type Request struct {
	SQL string
	// Params are the constants for $1, $2 and so on, in all statements. scalar.Text makes one that has no type yet.
	Params  []*scalar.Expr
	Guard   Guard         // nil allows everything
	Timeout time.Duration // 0 = DefaultTimeout
	// AwaitSources makes each statement wait until the sources that it reads have what their databases had committed.
	AwaitSources bool
	// AllowLoss is queries.Redefinition.AllowLoss. The setting leat.allow_loss has the same effect.
	AllowLoss bool
	// MadeTopic is for Converge: the ID of the topic that the caller has created for the table of a CREATE TABLE.
	MadeTopic uint64
	// CopyData has the rows for a COPY … FROM STDIN that no rows follow in SQL.
	CopyData string
	Settings *settings.Values // of the session; nil if there is none
	// ListCursors returns the cursors of the session, and must be safe for concurrent use. It is nil without a session.
	ListCursors func() []pgcatalog.Cursor
	// Transaction is nil unless the statements are part of a transaction that keeps its moment.
	Transaction *Transaction
	// CopyColumns are those for which the client has sent CopyData; nil if it has not been told any.
	CopyColumns []Column
	// Skipped, unless it is nil, is called for a statement that does nothing because of IF EXISTS or IF NOT EXISTS.
	Skipped func()

	endless bool // Timeout applies only to steps of the request
}

// DefaultTimeout is the time after which a request is cancelled.
const DefaultTimeout = time.Minute

// execution is one call of Execute.
type execution struct {
	*Executor
	Request
	queries *queries.Manager
	to      Receiver
	// definer is the guard as the request has given it. Guard is definer.Reading(), except while a definition is changed.
	definer   Guard
	converged *queries.Redefined // gets the result of Converge; nil for any other call
	target    *sql.Object        // the table that the current statement changes, if any
	place     chan struct{}      // running or writing if it has been admitted, and otherwise nil
	hasTurn   func() bool        // nil unless the records of a write are being computed
	now       time.Time          // at which the current statement began
	described []sqltype.Type     // sql.Options.Describe
	statement string             // the text of the current one
	system    *pgcatalog.Catalog // of the current statement; nil until it is bound
	writes    bool               // the current statement changes rows
	current   []uint64           // the IDs of the topics whose sources the current statement has waited for
	sought    []string           // the unknown tables that it has waited for
	analysis  *analysis          // nil unless it is EXPLAIN ANALYZE
	keeping   bool               // it is being bound for a keptPlan
}

// longTextBytes is the length from which parsing and binding a text take much memory.
const longTextBytes = 16 << 10

// Execute executes the statements of a request in order, and stops at the first that fails. The earlier ones keep their
// effect. None is executed if one cannot be parsed. The error has a *sqlstate.Error, whose position refers to the
// script. It also has a fault if the cause is in the node or the token, not in the statement.
func (x *Executor) Execute(ctx context.Context, r Request, to Receiver) error {
	return x.do(ctx, r, to, func(ctx context.Context, e *execution) error { return e.script(ctx) })
}

// do runs a step within the limits of a request, and gives its error a SQLSTATE.
func (x *Executor) do(
	ctx context.Context, r Request, to Receiver, step func(context.Context, *execution) error,
) (err error) {
	definer := cmp.Or[Guard](r.Guard, unguarded{})
	r.Timeout, r.Guard = cmp.Or(r.Timeout, DefaultTimeout), definer.Reading()
	ctx = Limited(ctx, r.Guard)
	if !r.endless {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.Timeout)
		defer cancel()
	}
	e := &execution{Executor: x, Request: r, queries: x.config.Queries, to: to, definer: definer}
	defer func() {
		if p := recover(); fault.LogPanic(x.config.Logger, "a statement", p) {
			err = fault.New(fault.Internal, "internal", "%v", p)
		}
		e.leave()
		if err != nil {
			err = e.explain(ctx, e.hideForeign(err))
			e.logCatalogFailure(err)
		}
	}()
	if len(e.SQL)+len(e.CopyData) >= longTextBytes {
		if err := e.admit(ctx); err != nil {
			return err
		}
	}
	return step(ctx, e)
}

func (e *execution) beginStatement(ctx context.Context, text string) error {
	err := cmp.Or(ctx.Err(), e.queries.Snapshots().AwaitCatalogue(ctx))
	e.now, e.statement, e.system, e.writes, e.target = time.Now(), text, nil, false, nil
	e.current, e.sought = nil, nil
	return err
}

func (e *execution) script(ctx context.Context) error {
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
		return e.write(ctx, "INSERT 0", c.Object, func(w *writer) error { return w.insert(ctx, c) })
	case *sql.Update:
		return e.write(ctx, "UPDATE", c.Object, func(w *writer) error { return w.update(ctx, c) })
	case *sql.Delete:
		return e.write(ctx, "DELETE", c.Object, func(w *writer) error { return w.delete(ctx, c) })
	case *sql.CopyFrom:
		return e.write(ctx, "COPY", c.Object, func(w *writer) error { return w.copyFrom(ctx, c) })
	}
	return e.define(ctx, command)
}

// admit waits until the request may do much work. It then may until it ends.
func (e *execution) admit(ctx context.Context) error {
	if e.place != nil {
		return nil
	}
	if err := ctx.Err(); err != nil { // it has not waited, so the node is not overloaded
		return err
	}
	var reserved chan struct{}
	if e.hasTurn != nil && e.hasTurn() {
		reserved = e.writing
	}
	select {
	case e.running <- struct{}{}:
		e.place = e.running
		return nil
	case reserved <- struct{}{}:
		e.place = reserved
		return nil
	case <-ctx.Done():
		if context.Cause(ctx) != context.DeadlineExceeded {
			return ctx.Err()
		}
		return fault.New(fault.Unavailable, codeOverloaded,
			"the node runs %d statements at a time, and none of them has ended while this one waited", cap(e.running))
	}
}

// leave reverses admit.
func (e *execution) leave() {
	if e.place != nil {
		<-e.place
		e.place = nil
	}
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

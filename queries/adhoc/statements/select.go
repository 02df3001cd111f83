package statements

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/queries/plan/sample"
	"leat/queries/results/snapshot"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// bound is a SELECT with the tables to which its names refer.
type bound struct {
	*sql.Query
	catalog *sqltable.Catalog
	changed changedTopic
	keys    [][]byte         // see snapshot.Table.Keys; only for a SELECT of one table
	moment  *snapshot.Moment // nil until its tables have been awaited
	buffer  Buffer           // see output.buffer
	// pending returns snapshot.Table.Pending for a topic. It is nil if only committed rows are read.
	pending func(topic string) *snapshot.Pending
	// onMoment, unless it is nil, is called when the moment has been fixed.
	onMoment    func(context.Context, *snapshot.Moment) error
	takesFields func() bool // see snapshot.Run
}

// changedTopic is the topic to which a statement writes. The statement has already waited for it when its SELECT runs.
// It is zero for a SELECT that is not part of a write, and in a transaction.
type changedTopic struct {
	name string
	ends map[int32]log.Offset // see snapshot.Table.Ends
}

func (c changedTopic) has(t snapshot.Table) bool { return c.name != "" && t.Topic == c.name }

// bind binds a SELECT that runs once. assign is sql.Options.Assign.
func (e *execution) bind(ctx context.Context, s *sql.Select, assign []sqltype.Type) (bound, error) {
	return e.bindWith(ctx, s, sql.Options{Assign: assign})
}

// bindWith is like bind. It adds the options of the execution to o.
func (e *execution) bindWith(ctx context.Context, s *sql.Select, o sql.Options) (bound, error) {
	if !e.awaitsSources() || s.Subscribes() {
		return e.bindNow(ctx, s, o)
	}
	for given := slices.Clone(e.described); ; copy(e.described, given) { // each binding infers the types anew
		q, failure := e.bindNow(ctx, s, o)
		if again, err := e.awaitBound(ctx, q.catalog, failure != nil); !again {
			return q, cmp.Or(err, failure)
		}
	}
}

// bindNow is like bindWith, but does not wait for sources.
func (e *execution) bindNow(ctx context.Context, s *sql.Select, o sql.Options) (bound, error) {
	catalog := e.queries.SQL.Tables(ctx, true)
	o.Catalog, o.System, o.Once, o.Now = catalog, e.systemCatalog(ctx), true, e.now
	o.Params, o.Describe, o.Path, o.Target = e.Params, e.described, sql.PathOf(e.Settings), e.target
	o.Settings, o.Subscribes = e.Settings, e.Settings != nil && o.Assign == nil && o.Written == nil
	q, err := sql.Bind(s, o)
	sample.Release(ctx)
	if err == nil {
		q.Warnings = append(q.Warnings, catalog.Warnings()...)
	}
	b := bound{Query: q, catalog: catalog}
	if e.Transaction.HasWrites() {
		b.pending = e.pendingIn
	}
	return b, catalog.Advise(err)
}

// bindAnswer binds a SELECT whose rows are sent to the client.
func (e *execution) bindAnswer(ctx context.Context, s *sql.Select) (bound, error) {
	if err := e.Guard.Check(Read, ""); err != nil {
		return bound{}, err
	}
	return e.bind(ctx, s, nil)
}

func (q bound) columns() []Column {
	columns := make([]Column, len(q.Columns))
	for i, c := range q.Columns {
		columns[i] = Column{c.Name, c.Member, c.Type}
	}
	return columns
}

// answer runs s, and sends its rows to the receiver. If a view is rebuilt, an enum gains a label or a record needs
// other inferred columns before the first row is sent, the statement is bound again. That may change its columns, so
// they are sent only with the first row.
func (e *execution) answer(ctx context.Context, s *sql.Select) (tag string, _ error) {
	buffer, _ := e.to.(Buffer)
	keepsFields := e.Described
	q, err := e.bindAnswer(ctx, s)
	for attempt := 1; err == nil; attempt++ {
		described := false
		describe := func() error {
			if described {
				return nil
			}
			described = true
			return e.to.Columns(q.columns())
		}
		mayWiden := func() bool { return (!described || buffer != nil) && attempt < maxBindings }
		q.takesFields = func() bool { return !keepsFields && mayWiden() }
		count, failure := e.answerBound(ctx, s, q, describe)
		if misfit, is := errors.AsType[*snapshot.MisfitError](failure); is && mayWiden() {
			wider, ok := q.holding(misfit.Misfits)
			if ok && (!e.Described || slices.Equal(wider.columns(), q.columns())) {
				q = wider
			} else if misfit.Cause != nil {
				return "", cmp.Or(describe(), failure)
			}
			keepsFields = keepsFields || !ok
			if described {
				buffer.DropRows()
			}
			continue
		}
		if failure == nil || described || attempt == maxBindings ||
			!errors.Is(failure, errLabelsChanged) && !e.isReplaced(q) {
			return "SELECT " + strconv.FormatInt(count, 10), cmp.Or(describe(), failure)
		}
		q, err = e.bindAnswer(ctx, s)
	}
	return "", err
}

// holding binds q again with the columns that some records need. As in a continuous query, a column becomes text or
// jsonb only if the statement merely passes it on, and numeric if the statement is invalid with double precision.
func (q bound) holding(misfits []sqltable.Misfit) (_ bound, ok bool) {
	m, catalog := misfits[0], q.catalog.Holding(misfits)
	if catalog == nil || sqltable.ChangesMeaning(slices.Values(q.catalog.Found()), m) && !q.OnlyPasses(m.Column) {
		return q, false
	}
	again, err := q.BindWith(catalog)
	switch {
	case err != nil && len(misfits) == 1 && m.Type == sqltype.Float8:
		m.Type = sqltype.Numeric
		return q.holding([]sqltable.Misfit{m})
	case err != nil:
		return q, false
	}
	again.Warnings = append(again.Warnings, catalog.Warnings()...)
	q.Query, q.catalog = again, catalog
	return q, true
}

// maxBindings limits the attempts of answer. Each view that the statement reads may switch at another time.
const maxBindings = 16

// isReplaced reports whether a view that a SELECT reads has been rebuilt or edited since it was bound.
func (e *execution) isReplaced(q bound) bool {
	return hasState(e.queries.Snapshots.CheckVersions(q.tables()), sqlstate.SerializationFailure)
}

var errLabelsChanged = sqlstate.Errorf(sqlstate.SerializationFailure,
	"the labels of an enum changed while the statement was reading").WithHint("Run the statement again.")

// checkLabels returns an error if the rows of q may have an enum label that its plan does not know, and so cannot sort.
// A source stores a label before the rows that have it, so the check must come after the rows have been chosen.
func (q bound) checkLabels() error {
	if slices.ContainsFunc(q.Compared, (*sqltype.UserType).IsEnum) && !q.catalog.HasPresentLabels() {
		return errLabelsChanged
	}
	return nil
}

// answerBound runs q, which was bound from s. It calls describe before it sends anything else to the receiver.
func (e *execution) answerBound(
	ctx context.Context, s *sql.Select, q bound, describe func() error,
) (count int64, err error) {
	if q.Sets == nil && q.Subscription == nil {
		q.buffer, _ = e.to.(Buffer)
		return e.rows(ctx, q, func(row []codecs.Value) error {
			if err := describe(); err != nil {
				return err
			}
			return e.to.Row(row)
		})
	}
	err = describe()
	stream, _ := e.to.(Stream) // the binder allows Sets and a Subscription only in a session
	for i := 0; i < len(q.Sets) && err == nil; i++ {
		err = stream.Set(q.Sets[i])
	}
	switch {
	case err != nil:
		return 0, err
	case q.Subscription != nil:
		return e.subscribe(ctx, s, q, stream)
	}
	return e.rows(ctx, q, e.to.Row)
}

func (e *execution) await(
	ctx context.Context, tables []snapshot.Table, notices *snapshot.Notices,
) (snapshot.Moment, error) {
	if err := e.awaitMomentSources(ctx, tables); err != nil {
		return snapshot.Moment{}, err
	}
	e.Transaction.noteRead(tables)
	patience := snapshot.Patience{Most: e.patience(), Writes: e.writes, Populated: true, Past: e.keptMoment().IsChosen()}
	return e.queries.Snapshots.Await(ctx, tables, patience, notices)
}

// patience returns how long a statement waits for its tables.
func (e *execution) patience() time.Duration { return min(e.config.Limits.Wait, e.Timeout/2) }

// maxAttempts limits the attempts of a SELECT whose records are removed by compaction or retention before it has
// returned a row.
const maxAttempts = 3

// firstNotices returns the notices that are known before q reads its tables.
func (q bound) firstNotices(tables []snapshot.Table) snapshot.Notices {
	notices := slices.Clone(q.Warnings)
	if q.pending != nil && slices.ContainsFunc(tables, func(t snapshot.Table) bool { return t.Kind == sqltable.Query }) {
		return append(notices, "materialized views show the writes of this transaction only after its commit")
	}
	return notices
}

// rows runs q, and calls take with the SQL values of each row, in the order of the result.
func (e *execution) rows(ctx context.Context, q bound, take func([]codecs.Value) error) (count int64, err error) {
	tables := q.tables()
	notices := q.firstNotices(tables)
	for _, t := range tables {
		if t.Kind == sqltable.Namespace {
			err = cmp.Or(err, e.Guard.Check(ReadKeys, t.Name))
		}
	}
	if err != nil {
		return 0, err
	}
	if q.Limit == 0 {
		return 0, e.chooseMoment(ctx)
	}
	began := e.analysis.now()
	moment, err := e.await(ctx, slices.DeleteFunc(slices.Clone(tables), q.changed.has), &notices)
	if err != nil {
		return 0, err
	}
	defer moment.Close()
	q.moment = &moment
	if err = moment.Fix(ctx, e.momentFor(tables)); err == nil && q.onMoment != nil {
		err = q.onMoment(ctx, &moment)
	}
	if err != nil {
		return 0, err
	}
	e.analysis.waitedSince(began)
	// The notices that are already known are sent before the rows.
	notified := 0
	notify := func() {
		e.notify(notices[notified:]...)
		notified = len(notices)
	}
	var checkLabels func() error
	notifyAndTake := func(row []codecs.Value) error {
		if err := checkLabels(); err != nil {
			return err
		}
		if q.buffer == nil { // otherwise the scan may start over, and find its notices again
			notify()
		}
		return take(row)
	}
	for attempt := 1; ; attempt++ {
		checkLabels = sync.OnceValue(q.checkLabels)
		out := newOutput(q.Query, notifyAndTake, e.holdRows("Add a LIMIT, select fewer columns, or leave out ORDER BY."))
		out.buffer = q.buffer
		if err = e.compute(ctx, q, tables, out, &notices); err == nil {
			err = e.analysis.finish(ctx, out)
		}
		out.forgetSorted()
		if changed := checkLabels(); changed != nil {
			return 0, changed
		}
		if err == nil || errors.Is(err, errEnough) {
			e.explainEmptyViews(ctx, tables, &notices)
			notify()
			return out.count, nil
		}
		if out.count > 0 || attempt == maxAttempts || !hasState(err, sqlstate.SerializationFailure) {
			return 0, err
		}
		if err := moment.Retake(ctx); err != nil {
			return 0, err
		}
	}
}

// compute passes the rows of a SELECT to out. Constants and lookups by key need no operators, and so no plan.
func (e *execution) compute(
	ctx context.Context, q bound, tables []snapshot.Table, out *output, notices *snapshot.Notices,
) error {
	if rows, ok := q.Constants(); ok {
		for _, row := range rows {
			if err := out.addCells(row); err != nil {
				return err
			}
		}
		return nil
	}
	if s := q.Simple(); s != nil {
		if s.Table == nil {
			return newProjection(ctx, s).add(out)
		}
		switch rows, found, err := e.queries.Snapshots.Lookup(ctx, tables[0], q.moment); {
		case err != nil:
			return err
		case found:
			if len(rows.Bytes) > uncountedBytes {
				account := e.task.NewAccount()
				defer account.Release()
				if err := account.Set(int64(cap(rows.Bytes))); err != nil {
					return err
				}
			}
			return newProjection(ctx, s).addRecords(tables[0].Definition, rows, out)
		}
	}
	if err := e.Guard.Check(Read, ""); err != nil {
		return err
	}
	e.scanned = true
	earlier := len(*notices)
	return e.task.Attempt(ctx, func(ctx context.Context) error {
		out.forget()
		*notices = (*notices)[:earlier]
		err := e.scan(ctx, q, out, notices)
		if ctx.Err() != nil && !errors.Is(err, errEnough) { // the rows must not stay in memory until the next attempt
			out.forget()
			return cmp.Or(err, ctx.Err())
		}
		return err
	})
}

// runPlan runs the plan of a statement, within an attempt of its task. It waits for the copy or backfill of a table.
func (e *execution) runPlan(ctx context.Context, run snapshot.Run, notices *snapshot.Notices) error {
	reader, until := e.queries.Snapshots, time.Now().Add(e.patience())
	e.analysis.watch(&run)
	for {
		run.Alone = e.task.MayRunParallel()
		err := reader.Run(ctx, run, notices)
		if !snapshot.IsIncomplete(err) {
			return err
		}
		if kept := e.keptMoment(); kept != nil { // this statement has chosen it, and nothing has been read at it
			kept.Release()
		}
		if err := reader.AwaitComplete(ctx, run, until); err != nil {
			return err
		}
		if err := run.Moment.Retake(ctx); err != nil {
			return err
		}
	}
}

// projection evaluates the filter and the outputs of a sql.Simple for one row at a time.
type projection struct {
	filter  dataflow.Expr // nil if there is none
	outputs []dataflow.Expr
	read    []scalar.ColumnID // the columns of the table that are in batch
	paths   []codecs.Path     // of these
	decoder codecs.Decoder    // nil before the first record
	batch   dataflow.Batch
	cells   []codecs.Value
}

func newProjection(ctx context.Context, s *sql.Simple) *projection {
	p := &projection{batch: dataflow.Batch{Rows: 1}, cells: make([]codecs.Value, len(s.Outputs))}
	p.batch.StopAt(ctx.Done())
	number := func(id scalar.ColumnID) int {
		c := s.Table.Columns[id]
		if !slices.Contains(p.read, id) {
			if len(c.Path.Steps()) == 0 {
				c.Path = codecs.MemberPath(c.Name)
			}
			p.read, p.paths = append(p.read, id), append(p.paths, c.Path)
		}
		return slices.Index(p.read, id)
	}
	if s.Filter != nil {
		p.filter = scalar.Compile(s.Filter, number).Filter()
	}
	for _, e := range s.Outputs {
		p.outputs = append(p.outputs, scalar.Compile(e, number).Value())
	}
	return p
}

// forget drops the references to the last record.
func (p *projection) forget() {
	p.decoder, p.batch.Columns = nil, codecs.Columns{}
	clear(p.cells)
}

func (p *projection) addRecords(table *sqltable.Definition, rows snapshot.Found, out *output) error {
	records, row := rows.Records(0, 0), 0
	for r, ok := records.Next(); ok; r, ok = records.Next() {
		if reason := p.decode(table, r.Value); reason != "" {
			return rows.BadRow(table, row, reason)
		}
		if err := p.add(out); err != nil {
			return err
		}
		row++
	}
	return records.Err()
}

// addRecord is like addRecords for a row of a view.
func (p *projection) addRecord(view *sqltable.Definition, row []byte, out *output) error {
	if reason := p.decode(view, row); reason != "" {
		return sqlstate.OfRow(reason)
	}
	return p.add(out)
}

// decode decodes row into the batch. It returns the reason if row does not fit table.
func (p *projection) decode(table *sqltable.Definition, row []byte) (reason string) {
	if p.decoder == nil {
		p.decoder = table.Decoder(p.paths)
	}
	if bad := p.decoder.Decode([][]byte{row}, &p.batch.Columns); len(bad) > 0 {
		return bad[0].Reason
	}
	return ""
}

// addValues is like addRecord for a row of SQL values. The columns of the table have no Stored type.
func (p *projection) addValues(row []codecs.Value, out *output) error {
	p.batch.Columns.Reset(1, len(p.read))
	for i, id := range p.read {
		p.batch.Columns.Cols[i].Set(0, row[id])
	}
	return p.add(out)
}

// add passes the row in the batch to out, if it satisfies the filter.
func (p *projection) add(out *output) error {
	holds, err := p.evaluate(uncountedWork)
	if errors.Is(p.batch.Spend(0), dataflow.ErrTooMuchWork) {
		account := out.held.task.NewAccount()
		defer account.Release()
		if err := account.Estimate(dataflow.MaxIndivisibleBytes); err != nil {
			return err
		}
		holds, err = p.evaluate(dataflow.MaxRowWork)
	}
	if err != nil || !holds {
		return err
	}
	return out.addCells(p.cells)
}

// evaluate evaluates the filter and, if it is true, the output cells. steps limits the work.
func (p *projection) evaluate(steps int) (bool, error) {
	p.batch.BeginRow()
	holds, err := codecs.BoolValue(true), p.batch.Spend(dataflow.MaxRowWork-steps)
	if err == nil && p.filter != nil {
		holds, err = p.filter.Eval(&p.batch, 0)
	}
	for i, size := 0, 0; i < len(p.outputs) && err == nil && holds.Bool(); i++ {
		p.cells[i], err = p.outputs[i].Eval(&p.batch, 0)
		if size += len(p.cells[i].Str); size > dataflow.MaxIndivisibleBytes {
			return false, sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "a row can have at most %d MiB",
				dataflow.MaxIndivisibleBytes>>20)
		}
	}
	if err != nil {
		return false, sqlstate.OfRow(err.Error())
	}
	return holds.Bool(), nil
}

// describePlan executes EXPLAIN.
func (e *execution) describePlan(ctx context.Context, c *sql.Explain) error {
	if c.Analyze {
		return e.analyze(ctx, c.Command.(*sql.Select))
	}
	var q bound
	err := e.Guard.Check(Read, "")
	if view, continuous := c.Command.(*sql.CreateView); err == nil && continuous {
		if err = e.awaitViewSources(ctx, view); err == nil {
			q.Query, _, err = e.bindView(ctx, view.Select, sql.PathOf(e.Settings), false)
		}
		if err == nil && view.Replace {
			e.noticeEffects(ctx, view)
		} else if hasState(err, sqlstate.UndefinedColumn) && view.Replace && e.noticeEffects(ctx, view) {
			return e.sendPlan("") // an edit may use names that the present tables lack
		}
	} else if err == nil {
		q, err = e.bind(ctx, c.Command.(*sql.Select), nil)
	}
	if err != nil {
		return err
	}
	e.notify(q.Warnings...)
	return e.sendPlan(q.Explain())
}

// sendPlan sends each line of text to the receiver as a row.
func (e *execution) sendPlan(text string) error {
	err := e.to.Columns(planColumns())
	for line := range strings.Lines(text) {
		if err == nil {
			err = e.to.Row([]codecs.Value{codecs.StringValue(strings.TrimSuffix(line, "\n"))})
		}
	}
	return err
}

func planColumns() []Column { return []Column{{"QUERY PLAN", "QUERY PLAN", sqltype.Of(sqltype.Text)}} }

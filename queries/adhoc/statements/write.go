package statements

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"iter"
	"slices"

	"leat/codecs"
	"leat/internal/readscope"
	"leat/log"
	"leat/log/bus"
	"leat/queries/adhoc/internal/tablewrite"
	"leat/queries/results/snapshot"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
	"leat/queries/stored/authz"
)

// writer computes the records of a statement, and implements tablewrite.Statement. They are stored only when all rows
// have been computed, so that an error in a row changes nothing, and the statement does not read its own rows.
type writer struct {
	*execution
	table          *sqltable.Definition // without its generated columns
	declared       *sqltable.Definition // with them
	checkGenerated func(record []byte) error
	name           sql.Object
	topic          bus.Topic
	columns        []sqltable.Column // the columns of a row: those of table, then the generated ones
	encode         *scalar.RowCoder
	collect        func(*writer) error // passes the rows of the statement to the writer
	awaited        bool                // the node has the records of the table that were acknowledged before the statement
	checksKeys     bool                // a key of the table may be ambiguous
	rebind         bool                // an attempt has failed because a view that it reads has been rebuilt
	truncates      bool                // the statement is TRUNCATE, which also deletes what others change meanwhile
	offered        []Column            // the columns of RETURNING, once they have been sent to the receiver
	decoder        codecs.Decoder      // decodes columns; nil before the first call of decode
	cells          codecs.Columns      // the output of decoder

	attempt
}

// attempt is the state of a writer that is reset when the statement is retried.
type attempt struct {
	records *tablewrite.Attempt
	held    heldRows
	count   int64             // number of rows affected
	seen    map[string]bool   // the keys of the rows that the statement has read and changed
	oldKeys map[string]string // of the updated rows that have got other keys, by their new ones
	inserts bool              // the keys that are not in seen must have no rows, see requireNewKeys
	basis   []log.Offset      // see expectation; nil outside a transaction, and if the table has not been read
	notices []string
	// replaced is a notice about rows that replace others. The client gets it only if the records are stored.
	replaced string
	// ambiguous is the record key that the warning about ambiguous keys shows, or nil if there is no warning.
	ambiguous []byte
	returning returning
}

// write executes a statement that changes the table name. collect is called once for each attempt, and passes the rows
// of the statement to the writer.
func (e *execution) write(
	ctx context.Context, verb string, name sql.Object, collect func(*writer) error,
) (tag string, _ error) {
	w, err := e.newWriter(ctx, name)
	if err != nil {
		return "", err
	}
	e.scanned = false
	w.collect = func(w *writer) error { // it needs the read scope of ctx, which Compute does not get
		if err := collect(w); err != nil {
			return err
		}
		return w.evaluateReturning(ctx)
	}
	defer w.held.release()
	for attempt := 1; attempt == 1 || w.rebind && attempt <= maxAttempts; attempt++ {
		w.rebind = false
		if e.Transaction != nil {
			err = withoutWrapper(w.writePending(ctx))
		} else {
			err = e.writer.Write(readscope.Without(ctx), w.topic, w)
		}
	}
	for _, text := range w.notices {
		e.to.Notice(text)
	}
	if err == nil && w.replaced != "" {
		e.to.Notice(w.replaced)
	}
	if err == nil {
		w.warnOfAmbiguousKey()
	}
	if err == nil && w.count > 0 {
		err = w.sendReturned()
	}
	return fmt.Sprint(verb, " ", w.count), err
}

func (e *execution) newWriter(ctx context.Context, name sql.Object) (*writer, error) {
	e.writes = true
	name, err := e.locate(ctx, name)
	if err != nil {
		return nil, err
	}
	e.target = &name
	table, err := e.writable(ctx, name.Name)
	if err != nil {
		return nil, sqlstate.At(err, name.At)
	}
	topic, exists := e.config.Log.Topic(table.Topic)
	if !exists {
		return nil, sqlstate.At(sqltable.Unknown(table.Topic, nil), name.At)
	}
	w := &writer{execution: e, table: table.Stored(), declared: table, name: name, topic: topic}
	w.columns = slices.Clone(w.table.Columns)
	for _, c := range table.Columns {
		if c.Generated != "" {
			w.columns = append(w.columns, c)
		}
	}
	w.encode, w.checkGenerated = scalar.NewRowEncoder(typesOf(w.table.Columns)), table.GeneratedCheck()
	w.checksKeys = !table.CanonicalKeys && table.NeedsCanonicalKeys()
	return w, nil
}

func typesOf(columns []sqltable.Column) (types []sqltype.Type) {
	for _, c := range columns {
		types = append(types, c.Type)
	}
	return types
}

// writable looks up a table and checks that the client may write to it. It does not require the right to read it.
func (e *execution) writable(ctx context.Context, name sql.Name) (*sqltable.Definition, error) {
	if err := e.Guard.Check(Write, ""); err != nil {
		return nil, err
	}
	catalog := e.queries.SQL.Tables(authz.WithAccess(ctx, func(name string, t authz.Touched) (err error) {
		if !t.Table {
			return e.Guard.CheckTouched(name, t)
		}
		for _, topic := range t.Topics {
			err = cmp.Or(err, e.Guard.Check(Write, topic))
		}
		return err
	}), true)
	found, err := catalog.Table(name)
	if err != nil {
		return nil, catalog.Advise(err)
	}
	table := catalog.Definition(found)
	if len(table.Columns) == 0 && table.Kind == sqltable.Topic {
		return nil, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "the columns of %q are not known", table.Name).
			WithHint("Declare them with CREATE TABLE.")
	}
	if err := table.Writable(); err != nil {
		return nil, err
	}
	return table, e.queries.Snapshots.CheckRecordKeys(table)
}

// Compute implements tablewrite.Statement.
func (w *writer) Compute(ctx context.Context, a *tablewrite.Attempt) error {
	w.held.release()
	w.attempt = attempt{
		records: a, seen: map[string]bool{}, oldKeys: map[string]string{},
		held: w.holdRows("Write the rows with several statements."),
	}
	client := w.to
	defer func() { w.to = client }()
	w.to = heldNotices{client, &w.notices}
	if err := w.collect(w); err != nil {
		return err
	}
	if err := w.checkSchema(ctx); err != nil {
		return err
	}
	return w.offerReturned(client)
}

// IsCheap implements tablewrite.Statement.
func (w *writer) IsCheap() bool { return !w.scanned && len(w.SQL)+len(w.CopyData) < longTextBytes }

// RowKeys implements tablewrite.Statement.
func (w *writer) RowKeys() func(*log.Record) []byte {
	if w.table.Key == nil {
		return nil
	}
	return snapshot.RowKeys(w.table)
}

// heldNotices is a Receiver that buffers the notices of an attempt, because the client gets only those of the last
// attempt.
type heldNotices struct {
	Receiver
	list *[]string
}

func (h heldNotices) Notice(text string) {
	if !slices.Contains(*h.list, text) {
		*h.list = append(*h.list, text)
	}
}

// read runs q, a SELECT within the statement, and calls take with each row. It records in the attempt which parts of
// the target table q reads.
func (w *writer) read(ctx context.Context, q bound, take func([]codecs.Value) error) error {
	if w.Transaction == nil {
		q.changed.name, q.changed.ends = w.topic.Name, w.records.Ends()
	}
	for _, t := range q.tables() {
		switch {
		case t.Topic != w.topic.Name || q.Limit == 0:
		case w.Transaction != nil:
			q.onMoment = w.noteBasis
		default:
			if err := w.beginRead(ctx, t); err != nil {
				return err
			}
		}
	}
	if w.records.IsDelayed() { // reads of other tables must see the writes that it waited for
		readscope.Restart(ctx)
	}
	_, err := w.rows(ctx, q, take)
	w.rebind = err != nil && w.isReplaced(q)
	return err
}

// beginRead must be called before the statement reads t, which is a table over the topic that it writes to.
func (w *writer) beginRead(ctx context.Context, t snapshot.Table) error {
	if err := w.awaitTable(ctx); err != nil {
		return err
	}
	if keys, ok := t.NeededKeys(); ok && t.Name == w.table.Name {
		return w.records.ReadKeys(ctx, keys)
	}
	return w.records.ReadAll(ctx)
}

// awaitTable returns when the node has the records of the table that were acknowledged before the statement.
func (w *writer) awaitTable(ctx context.Context) (err error) {
	if !w.awaited {
		tables, patience := []snapshot.Table{{Definition: w.declared}}, snapshot.Patience{Most: w.patience(), Writes: true}
		_, err = w.queries.Snapshots.Await(ctx, tables, patience, new(snapshot.Notices)) // writes get no notices
		w.awaited = err == nil
	}
	return err
}

// record encodes row, which consists of SQL values, as the key and the value of a record.
func (w *writer) record(row []codecs.Value) (key, value []byte, err error) {
	cells, err := w.encode.Convert(row)
	if err != nil {
		return nil, nil, err
	}
	w.checkKey(cells)
	key, value, err = w.table.Record(cells)
	if err == nil {
		err = w.checkGenerated(value)
	}
	return key, value, err
}

// decode returns the SQL values that a reader would get for record. They are valid until the next call. Generated
// columns that call functions such as record_time() are null.
func (w *writer) decode(record []byte) (row []codecs.Value, err error) {
	if w.decoder == nil {
		var paths []codecs.Path
		for _, c := range w.columns {
			paths = append(paths, c.Path())
		}
		w.decoder = w.declared.Decoder(paths)
	}
	if bad := w.decoder.Decode([][]byte{record}, &w.cells); len(bad) > 0 {
		return nil, sqlstate.OfRow(bad[0].Reason)
	}
	row = make([]codecs.Value, len(w.columns))
	for i := 0; i < len(row) && err == nil; i++ {
		row[i] = codecs.NullValue()
		if cell := w.cells.Cols[i].Value(0); !cell.IsNull() {
			row[i], err = scalar.DecodeCell(w.columns[i].Type, cell)
		}
	}
	return row, err
}

// project evaluates the select list of q for each of rows, and calls take with the result. simple is q.Simple().
func (w *writer) project(
	ctx context.Context, q bound, simple *sql.Simple, rows iter.Seq[[]codecs.Value], take func([]codecs.Value) error,
) error {
	w.notify(q.Warnings...)
	p, out := newProjection(ctx, simple), newOutput(q.Query, take, heldRows{})
	for row := range rows {
		if err := p.addValues(row, out); err != nil {
			return err
		}
	}
	return nil
}

// put encodes row and adds its record to the attempt. It returns the record key. selected has the values of
// returning.selected.
func (w *writer) put(row []codecs.Value, selected ...codecs.Value) (key []byte, _ error) {
	key, value, err := w.record(row)
	if err != nil {
		return nil, err
	}
	if w.table.GeneratesKeys() {
		key = []byte("row-" + rand.Text())
	}
	if err := w.hold(len(key) + len(value)); err != nil {
		return nil, err
	}
	w.records.Put(key, value)
	w.count++
	return key, w.addReturned(value, selected)
}

// remove adds a tombstone for key to the attempt.
func (w *writer) remove(key []byte) error {
	if err := w.hold(len(key)); err != nil {
		return err
	}
	w.records.Delete(key)
	return nil
}

// hold checks that a record of size bytes is within the size limit, and accounts for its memory.
func (w *writer) hold(size int) error {
	if err := w.checkSize(size); err != nil {
		return err
	}
	return w.held.add(size + size/4)
}

func (w *writer) checkSize(size int) error {
	if most := w.config.Limits.RecordBytes; size > most {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "row is too big: size %d, maximum size %d", size, most)
	}
	return nil
}

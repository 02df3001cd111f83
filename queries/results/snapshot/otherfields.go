package snapshot

import (
	"slices"
	"strings"
	"sync"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
	"leat/log"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqltype"
)

// MisfitError ends a run whose records contradict the columns that were inferred.
type MisfitError struct {
	Misfits []sqltable.Misfit
	// Cause is the error of a value that does not fit its column. It is nil for further fields, see Run.TakesFields.
	Cause error
}

// Error implements error.
func (e *MisfitError) Error() string {
	if e.Cause == nil {
		return "the records have further fields"
	}
	return e.Cause.Error()
}

// Unwrap returns Cause.
func (e *MisfitError) Unwrap() error { return e.Cause }

// withMisfit returns err, as a MisfitError if the reason of its dead letter names a column.
func withMisfit(err error, reason string) error {
	if m, ok := sqltable.MisfitOf(reason); ok {
		return &MisfitError{[]sqltable.Misfit{m}, err}
	}
	return err
}

// fieldWatch looks for the fields that SELECT * leaves out, because they were not in the records from which the columns
// were inferred. It is safe for concurrent use.
type fieldWatch struct {
	table   *sqltable.Definition
	columns map[string]bool

	mu     sync.Mutex
	found  []sqltable.Misfit
	places map[string]int // in found, by name
}

// newFieldWatch returns nil if the columns of a table cannot lack a field.
func newFieldWatch(t Table) *fieldWatch {
	if !t.Starred || t.Kind != sqltable.Topic || !t.Sampled || t.Rows <= sqltable.SampleRows/2 {
		return nil
	}
	w := &fieldWatch{table: t.Definition, places: map[string]int{}}
	w.columns = map[string]bool{debezium.DeletedMember: t.Changes} // most such records have it, and add takes a lock
	for _, c := range t.Columns {
		w.columns[c.Name] = true
	}
	return w
}

// look reads the records from an offset on.
func (w *fieldWatch) look(frames log.Frames, from log.Offset) {
	var visitor jsoncodec.Visitor
	note := func(name string, v codecs.Value) error {
		if !w.columns[name] {
			w.add(name, v)
		}
		return nil
	}
	records := frames.Records(from)
	for _, _, value, ok := records.NextValue(); ok; _, _, value, ok = records.NextValue() {
		_ = visitor.Each(value, note) // the run reports a record that is not an object
	}
}

func (w *fieldWatch) add(name string, v codecs.Value) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if at, known := w.places[name]; known {
		w.found[at].Type = w.table.FurtherType(name, w.found[at].Type, v)
		return
	}
	if t := w.table.FurtherType(name, sqltype.Unknown, v); t != sqltype.Unknown && len(w.found) <= sqltable.MaxColumns {
		name = strings.Clone(name)
		w.places[name] = len(w.found)
		w.found = append(w.found, sqltable.Misfit{Table: w.table.Name, Column: name, Type: t})
	}
}

func (w *fieldWatch) fields() []sqltable.Misfit {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.found)
}

// checkFields returns a MisfitError if fields have been found, and the statement can still get columns for them.
func (t *topics) checkFields(run Run) error {
	var all []sqltable.Misfit
	for _, w := range t.watches {
		if found := w.fields(); len(w.table.Columns)+len(found) <= sqltable.MaxColumns {
			all = append(all, found...)
		}
	}
	if all == nil || run.TakesFields == nil || !run.TakesFields() {
		return nil
	}
	return &MisfitError{Misfits: all}
}

// rowFunc returns run.Row, with a call of checkFields before the first row.
func (t *topics) rowFunc(run Run) func([]byte) error {
	if t.watches == nil {
		return run.Row
	}
	check := sync.OnceValue(func() error { return t.checkFields(run) })
	return func(row []byte) error {
		if err := check(); err != nil {
			return err
		}
		return run.Row(row)
	}
}

// report adds a notice if a field has been found.
func (w *fieldWatch) report(notices *Notices) {
	found, wider := w.fields(), *w.table
	if found == nil {
		return
	}
	c := sqltable.Column{Name: found[0].Column, Type: sqltype.Of(found[0].Type)}
	wider.Columns = append(slices.Clip(wider.Columns), c)
	notices.add("* leaves out the field %q, because the columns of %q are inferred from its newest records; to read it, "+
		"run: %s", c.Name, wider.Name, wider.CreateTableLine())
}

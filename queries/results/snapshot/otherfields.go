package snapshot

import (
	"slices"
	"strings"
	"sync/atomic"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
	"leat/log"
	"leat/queries/spec/sqltable"
)

// fieldWatch looks for a field that SELECT * leaves out, because it was not in the records from which the columns were
// inferred. It is safe for concurrent use.
type fieldWatch struct {
	table   *sqltable.Definition
	columns map[string]bool
	found   atomic.Pointer[sqltable.Column]
}

// newFieldWatch returns nil if the columns of a table cannot lack a field.
func newFieldWatch(t Table) *fieldWatch {
	if !t.Starred || t.Kind != sqltable.Topic || !t.Sampled || t.Rows <= sqltable.SampleRows/2 {
		return nil
	}
	w := &fieldWatch{table: t.Definition, columns: map[string]bool{"": true, debezium.DeletedMember: t.Changes}}
	for _, c := range t.Columns {
		w.columns[c.Name] = true
	}
	return w
}

// look reads the records from an offset on, unless a field has been found.
func (w *fieldWatch) look(frames log.Frames, from log.Offset) {
	var visitor jsoncodec.Visitor
	other, records := "", frames.Records(from)
	note := func(name string, _ codecs.Value) error {
		if other == "" && !w.columns[name] {
			other = strings.Clone(name)
		}
		return nil
	}
	for w.found.Load() == nil {
		_, _, value, ok := records.NextValue()
		if !ok {
			return
		}
		_ = visitor.Each(value, note) // the run reports a record that is not an object
		if other != "" {
			sample := &sqltable.Definition{Sampled: true}
			sample.Infer([][]byte{value})
			if sample.Column(other) != nil {
				w.found.Store(sample.Column(other))
			}
			other = ""
		}
	}
}

// report adds a notice if a field has been found.
func (w *fieldWatch) report(notices *Notices) {
	c := w.found.Load()
	if c == nil {
		return
	}
	wider := *w.table
	wider.Columns = append(slices.Clip(wider.Columns), *c)
	notices.add("* leaves out the field %q, because the columns of %q are inferred from its newest records; to read it, "+
		"run: %s", c.Name, wider.Name, wider.CreateTableLine())
}

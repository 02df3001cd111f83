package tables

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/operators"
)

// Placeholders keeps the placeholders of Debezium out of a stream, which has no earlier row to take their values from.
// It fails at a record that has one in a column that the query reads, unless the query drops the row in any case.
type Placeholders struct {
	Records
	// Conditions all have to be true for the query to use a row.
	Conditions []Condition
	// Skips makes dead letters of such records.
	Skips bool

	readers []*reader // by source; nil until they are needed
	stopped operators.StopContext
}

// Condition is a test of the decoded columns of a record, with the fields that it reads.
type Condition struct {
	dataflow.Expr
	Paths []codecs.Path
}

// NewPlaceholders returns c for batches of the given number of source partitions.
func NewPlaceholders(c Placeholders, partitions int) *Placeholders {
	c.readers = make([]*reader, partitions)
	return &c
}

// Stateless implements dataflow.Stateless.
func (*Placeholders) Stateless() {}

// StopAt is called by dataflow.Graph.StopAt.
func (p *Placeholders) StopAt(done <-chan struct{}) { p.stopped = done }

// Process implements dataflow.Operator.
func (p *Placeholders) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	if p.readers[b.Source] == nil {
		p.readers[b.Source] = newReader(&p.Records)
	}
	r, kept := p.readers[b.Source], b.Selected[:0]
	r.stopped, r.err = p.stopped, nil
	for _, row := range b.Selected {
		var columns []codecs.Path
		if r.mayHaveUnchanged(b, int(row)) {
			columns = p.needed(r, b, int(row))
		}
		switch {
		case r.err != nil:
			return r.err
		case columns == nil:
			kept = append(kept, row)
		case p.Skips:
			out.Dead(b, int(row), fmt.Sprintf("Debezium left out the unchanged value of %s", columns[0]))
		default:
			return fault.New(fault.Unprocessable, "row_failed", `topic %q, offset %d: Debezium left out the unchanged value `+
				`of %s, which only a table can restore. Read the topic as a table, or add "on_error": {"topic": "rejected"}. `+
				`A query that names '__debezium_unavailable_value', as in a filter, gets that text. REPLICA IDENTITY FULL `+
				`prevents this`, p.Topic, b.Offsets[row], columns[0])
		}
	}
	b.Selected = kept
	return out.Emit(b)
}

// needed returns the columns with a placeholder on which the use of a row depends.
func (p *Placeholders) needed(r *reader, b *dataflow.Batch, row int) (columns []codecs.Path) {
	if r.columns.decoder == nil {
		r.columns.decoder, r.columns.framed = r.Rows([]codecs.Path{{}})
	}
	for _, column := range debezium.Unchanged(r.decode(&r.columns, b.Values[row]).Cols[0].Value(0)) {
		if debezium.Reads(p.Paths, column) {
			columns = append(columns, column)
		}
	}
	for _, c := range p.Conditions {
		if !slices.ContainsFunc(columns, func(column codecs.Path) bool { return debezium.Reads(c.Paths, column) }) {
			b.BeginRow()
			if v, err := c.Eval(b, row); err == nil && (v.IsNull() || v.Kind == codecs.Bool && !v.Bool()) {
				return nil
			}
		}
	}
	return columns
}

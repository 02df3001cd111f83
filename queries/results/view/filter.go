package view

import (
	"context"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/dataflow"
	"leat/queries/output"
	"leat/queries/stored/catalogue"
)

// filter is a condition on rows. A nil filter holds for all. It is not safe for concurrent use.
type filter struct {
	condition condition
	failure   error // of the first row for which the condition has failed; the reader has to return it
	decoder   codecs.Decoder
	batch     dataflow.Batch
	texts     [1][]byte
}

// newFilter compiles an expression over the rows of a query; "" gives nil.
func (v *Views) newFilter(ctx context.Context, q *catalogue.Query, text string) (*filter, error) {
	if text == "" {
		return nil, nil
	}
	p, err := v.planOf(ctx, q)
	if err != nil {
		return nil, err
	}
	condition, err := compileCondition(q.Parsed, p, text)
	if err != nil {
		return nil, invalid("filter", `Parameter "filter": %v`, err)
	}
	if p == nil {
		return &filter{condition: condition, decoder: jsoncodec.New(condition.Paths)}, nil
	}
	row := p.Row
	if w := p.AsWriter(); w.Evolves && !w.OfTables { // only the envelopes tell which members are decimals
		if row, err = v.config.Catalogue.RowType(ctx, q); err != nil {
			return nil, err
		}
	}
	return &filter{condition: condition, decoder: jsoncodec.NewTyped(condition.Paths, row).ReadFloatNames()}, nil
}

// holds reports whether the condition is true for a row. It is not if the expression fails, see err.
func (f *filter) holds(row []byte) bool {
	if f == nil {
		return true
	}
	f.texts[0], f.batch.Rows = output.Readable(row), 1
	if bad := f.decoder.Decode(f.texts[:], &f.batch.Columns); len(bad) > 0 {
		return false
	}
	f.batch.BeginRow()
	v, err := f.condition.Filter.Eval(&f.batch, 0)
	if err != nil && f.failure == nil {
		f.failure = output.FilterError(err)
	}
	return err == nil && v.Bool()
}

// forget drops the references to the last row, which may be part of a large buffer.
func (f *filter) forget() {
	if f != nil {
		f.texts[0], f.batch.Columns = nil, codecs.Columns{}
	}
}

// err returns the error of the first row for which the condition has failed.
func (f *filter) err() error {
	if f == nil {
		return nil
	}
	return f.failure
}

// warnings says why the filter may not select the rows that were meant.
func (f *filter) warnings() []string {
	if f == nil {
		return nil
	}
	return f.condition.Warnings
}

package tables

import (
	"bytes"
	"fmt"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/internal/entry"
)

// parser finds out what a record says about a row, as far as that does not depend on the rows of the table. Not safe
// for concurrent use.
type parser struct {
	Config
	oddKeys bool // the key of a record has spelled that of its row although it did not seem to fit

	reader      *reader
	record      record
	values      []codecs.Value // of record, by column
	key, before []byte         // canonical keys of the row of record, and of the row before it
	patched     dataflow.Batch
	readings    []codecs.Value // of keysFor
	spellings   [][]byte
	spelled     []byte
}

func (p *parser) init(c Config) {
	p.Config, p.values = c, make([]codecs.Value, c.Width)
	p.reader = newReader(&p.Records)
}

// StopAt is called by dataflow.Graph.StopAt.
func (p *parser) StopAt(done <-chan struct{}) {
	p.reader.stopped = done
	p.patched.StopAt(done)
}

// endBatch drops the references to a batch.
func (p *parser) endBatch() {
	clear(p.values)
	p.record = record{name: p.record.name}
}

// record is the record that a Table is applying.
type record struct {
	*dataflow.Batch
	row       int
	kind      kind
	place     place
	position  debezium.Position // zero unless other partitions may truncate the table
	key       recordkey.Key
	name      []byte          // of key; empty until nameOf has been called
	envelope  *codecs.Columns // nil until parser.envelopeOf has been called
	oldKey    recordkey.Key   // of the row before the record has changed its primary key
	displaced bool            // the table has a newer row with the same key, which is another row of the database
}

// tombstone returns the version of a row that the record deletes.
func (r *record) tombstone() version { return version{place: r.place, position: r.position} }

// nameOf returns the name of the record's key, see recordkey.Key.AppendName; empty if it has none.
func (r *record) nameOf() []byte {
	if len(r.name) == 0 && r.key.Exists() {
		r.name = r.key.AppendName(r.name)
	}
	return r.name
}

// read sets p.record, and p.values to its decoded columns.
func (p *parser) read(b *dataflow.Batch, row int) *record {
	r := &p.record
	r.Batch, r.row, r.kind, r.key, r.name = b, row, p.reader.kind(b, row), p.reader.key(b, row), r.name[:0]
	r.place, r.position = place{b.Times[row], b.Source - p.First, int64(b.Offsets[row])}, debezium.Position{}
	if p.OfSource { // the name of the key "" would be empty
		r.name = append(r.name, r.key.Text()...)
	}
	r.envelope, r.oldKey, r.displaced = nil, recordkey.Key{}, false
	if p.Op >= 0 && p.Partitions > 1 && r.kind != noChange && r.kind != tombstoneRecord {
		r.position = debezium.PositionOf(p.envelopeOf(r), 0)
	}
	for c := range p.Width - len(p.Computed) {
		p.values[c] = b.Columns.Cols[c].Value(row)
	}
	if r.kind == update && p.hasFormerKey() { // it only replaces the row that had the key of the record
		r.kind = tombstoneRecord
		clear(p.values)
	}
	p.before = appendKey(p.before[:0], p.Before, p.values)
	return r
}

// envelopeOf returns the members of a record's envelope that have its position.
func (p *parser) envelopeOf(r *record) *codecs.Columns {
	if r.envelope == nil {
		r.envelope = p.reader.envelope(r.Values[r.row])
	}
	return r.envelope
}

// computeKey computes the columns of the key in p.values, and sets p.key to the canonical key. patched says that
// p.values are no longer those of the batch. If there is no key, it returns the reason.
func (p *parser) computeKey(r *record, patched bool) (reason string) {
	p.key = p.key[:0]
	b, row := r.Batch, r.row
	if patched && p.Computed != nil {
		b, row = &p.patched, 0
		b.Rows = 1
		b.Columns.Reset(1, p.Width)
		for c, v := range p.values {
			b.Columns.Cols[c].Set(0, v)
		}
	}
	b.BeginRow()
	for _, c := range p.Computed {
		v, err := c.Expr.Eval(b, row)
		if err != nil {
			return err.Error()
		}
		p.values[c.Column] = b.Detach(v)
	}
	switch p.key = appendKey(p.key, p.Keys, p.values); {
	case len(p.key) == 0:
		return "the key of the row is null"
	case len(p.key) > operators.MaxKeyBytes:
		reason = fmt.Sprintf("the key of the row has %d bytes, more than %d", len(p.key), operators.MaxKeyBytes)
		p.key = p.key[:0]
	}
	return reason
}

// appendCells appends the cells of a row. The columns that describe a change are no part of it.
func (p *parser) appendCells(dst []byte, values []codecs.Value) []byte {
	for _, c := range p.Before {
		values[c] = codecs.Value{}
	}
	if p.Op >= 0 {
		values[p.Op] = codecs.Value{}
	}
	for _, v := range values {
		dst = entry.AppendValue(dst, v)
	}
	return dst
}

// isComplete reports whether no column of the key is null in p.values.
func (p *parser) isComplete() bool {
	for _, c := range p.Keys {
		if p.values[c].IsNull() {
			return false
		}
	}
	return true
}

// appendKey appends the canonical key of some columns, or nothing if all of them are null.
func appendKey(dst []byte, columns []int, values []codecs.Value) []byte {
	key, some := dst, false
	for _, c := range columns {
		some = some || !values[c].IsNull()
		key = codecs.AppendKey(key, values[c])
	}
	if !some {
		return dst
	}
	return key
}

// isIgnored reports whether a record says nothing about the rows.
func (p *parser) isIgnored(r *record) bool {
	return r.kind == noChange || r.kind == tombstoneRecord && p.Before != nil && !r.key.Exists()
}

// looksWithdrawn reports whether a record deserves the warning keylessWithdrawal.
func (p *parser) looksWithdrawn(r *record) bool {
	return p.Withdrawable && !r.key.Exists() && bytes.HasSuffix(r.Values[r.row], []byte(withdrawalEnd))
}

// findDeletedKey sets p.before to the key of the row that a record deletes, if the columns of the record have it. A
// rewritten row has its key, and that of a tombstone record may come from key().
func (p *parser) findDeletedKey(r *record) {
	if p.Before == nil && p.computeKey(r, false) == "" && (r.kind == deletion || p.isComplete()) {
		p.before = append(p.before, p.key...)
	}
}

package tables

import (
	"cmp"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/operators"
)

// Records describes the records of a table.
type Records struct {
	// SkipsDeletions makes a dead letter of a deletion that does not tell its row. Otherwise the query fails there.
	SkipsDeletions bool

	Topic string        // for warnings
	Paths []codecs.Path // of the first columns of a batch
	// Op is the column with the kind of a change, see debezium.Op. -1 = there is no envelope.
	Op int
	// Flat says that a record is a row and nothing else, so that an update looks like an insertion.
	Flat bool
	// OfSource says that a source has written the records. Their keys identify the rows of its table and have one
	// spelling, only an empty record deletes a row, and no value is a placeholder.
	OfSource bool
	// Whole says that the records are the rows of another query's table, so that no value is a placeholder either.
	Whole bool
	// Rewritten says that a row is deleted if its member debezium.DeletedMember is true.
	Rewritten bool
	// ExactKeys says that all digits of the numbers in the keys of records count, see recordkey.Key.Exact.
	ExactKeys bool
	// Rows makes a decoder for further fields of the rows, and Envelopes one for members of the envelope. The second
	// result is the same decoder if it has to be prepared.
	Rows, Envelopes func([]codecs.Path) (codecs.Decoder, codecs.FramedDecoder)
	KeyFormat       recordkey.Format // nil = there are no schemas
	KeySchemas      *recordkey.Seen  // may be nil
}

// kind is what a record does to a table.
type kind uint8

const (
	noChange        kind = iota // a heartbeat, for example
	insertion                   // of a row that may replace another one; all rows without an envelope are insertions
	update                      // of a row that exists
	deletion                    // with columns of the row that was deleted
	tombstoneRecord             // a deletion with nothing but the key of the record
	truncation                  // deletes all rows
)

// reader reads what records say besides the fields that the query uses. Few records say anything else, so it decodes
// those a second time. Not safe for concurrent use.
type reader struct {
	*Records
	stopped                     operators.StopContext
	keys                        *recordkey.Reader
	deleted, columns, positions sideDecoder
	onlyColumns                 bool  // all paths are those of whole columns
	err                         error // a schema could not be loaded; the results for the batch must be discarded
}

// sideDecoder decodes single records. It is made when it is first needed.
type sideDecoder struct {
	decoder codecs.Decoder
	framed  codecs.FramedDecoder
	record  [1][]byte
	cells   codecs.Columns
}

func newReader(of *Records) *reader {
	return &reader{
		Records: of, keys: recordkey.NewReader(of.KeyFormat),
		onlyColumns: !slices.ContainsFunc(of.Paths, func(p codecs.Path) bool {
			return !debezium.IsOwn(p) && (len(p.Steps()) != 1 || p.Steps()[0].Member == "payload")
		}),
	}
}

// begin is called before the records of a batch are read.
func (r *reader) begin(b *dataflow.Batch) error {
	for again := true; again; again = again && r.err == nil {
		if r.err = r.keys.Prepare(r.stopped, b.RecordKeys); r.err == nil {
			again, r.err = r.keys.Share(r.stopped, r.KeySchemas)
		}
	}
	return r.err
}

// decode decodes a record to row 0 of the result, which is valid until the next call with the same decoder.
func (r *reader) decode(d *sideDecoder, record []byte) *codecs.Columns {
	d.record[0] = record
	if d.framed != nil {
		r.err = cmp.Or(r.err, d.framed.Prepare(r.stopped, d.record[:]))
	}
	d.decoder.Decode(d.record[:], &d.cells) // all cells of a record that cannot be decoded are Missing
	d.record[0] = nil
	return &d.cells
}

func (r *reader) kind(b *dataflow.Batch, row int) kind {
	switch record := b.Values[row]; {
	case r.OfSource && len(record) > 0:
		return update // it replaces the row with its key, whatever the key of the table is
	case debezium.IsTombstone(record):
		return tombstoneRecord
	case r.Op < 0 && r.Rewritten && r.isRewritten(record):
		return deletion
	case r.Op < 0:
		return insertion
	}
	switch op := b.Columns.Cols[r.Op].Value(row); {
	case op.IsNull() || op.Str == "m":
		return noChange
	case op.Str == "u":
		return update
	case op.Str == "d":
		return deletion
	case op.Str == "t":
		return truncation
	}
	return insertion
}

func (r *reader) isRewritten(record []byte) bool {
	if record[0] == '{' && record[len(record)-1] == '}' && !debezium.MayBeRewritten(record) {
		return false
	}
	if r.deleted.decoder == nil {
		member := codecs.Step{Member: debezium.DeletedMember}
		r.deleted.decoder, r.deleted.framed = r.Rows([]codecs.Path{
			codecs.NewPath(member), codecs.NewPath(codecs.Step{Member: "payload"}, member),
			codecs.MemberPath("schema"),
		})
	}
	cells := r.decode(&r.deleted, record).Cols
	return debezium.IsRewritten(cells[0].Value(0)) ||
		debezium.IsRewritten(cells[1].Value(0)) && cells[2].Kinds[0] != codecs.Missing
}

func (r *reader) key(b *dataflow.Batch, row int) recordkey.Key {
	if row >= len(b.RecordKeys) {
		return recordkey.Key{}
	}
	return r.withDigits(r.keys.Read(b.RecordKeys[row]))
}

func (r *reader) withDigits(key recordkey.Key) recordkey.Key {
	if r.ExactKeys {
		return key.Exact()
	}
	return key
}

// keyInHeader returns the key of another record that a header of a record has.
func (r *reader) keyInHeader(b *dataflow.Batch, row int, name string) recordkey.Key {
	if row >= len(b.Headers) || len(b.Headers[row]) == 0 {
		return recordkey.Key{}
	}
	if text, ok := b.Headers[row].Get([]byte(name)); ok {
		return r.withDigits(r.keys.Parse(string(text)))
	}
	return recordkey.Key{}
}

func (r *reader) position(record []byte) debezium.Position {
	return debezium.PositionOf(r.envelope(record), 0)
}

func (r *reader) madeAt(record []byte) (ms int64) { return debezium.MadeAt(r.envelope(record), 0) }

func (r *reader) envelope(record []byte) *codecs.Columns {
	if r.positions.decoder == nil {
		r.positions.decoder, r.positions.framed = r.Envelopes(debezium.PositionPaths())
		r.positions.decoder = debezium.SkipSchemas(r.positions.decoder)
	}
	return r.decode(&r.positions, record)
}

// mayHaveUnchanged is a quick test. If it is false, no value that the query reads depends on a placeholder.
func (r *reader) mayHaveUnchanged(b *dataflow.Batch, row int) bool {
	if r.OfSource || r.Whole {
		return false
	}
	suspect := !r.onlyColumns
	for c := 0; c < len(r.Paths) && !suspect; c++ {
		suspect = debezium.MayBeUnchanged(b.Columns.Cols[c].Value(row))
	}
	return suspect && debezium.MayHaveUnchanged(b.Values[row])
}

// unchangedColumns is like unchanged for a record without a row before the change. It needs onlyColumns, and is
// quicker because it does not decode the record again.
func (r *reader) unchangedColumns(values []codecs.Value) (columns []codecs.Path, changed bool) {
	for c, path := range r.Paths {
		if !debezium.IsOwn(path) && debezium.IsUnchanged(values[c]) {
			values[c], columns = codecs.NullValue(), append(columns, path)
		}
	}
	return columns, columns != nil
}

// unchanged removes Debezium's placeholders from the values of a record's row. It replaces those that it can by the
// values of the row before the change, and the others by null. It returns the columns of the database that are null for
// this reason. changed is false if the values had no placeholder.
func (r *reader) unchanged(record []byte, values []codecs.Value) (columns []codecs.Path, changed bool) {
	if r.columns.decoder == nil {
		paths := []codecs.Path{{}}
		if r.Op >= 0 {
			paths = append(paths, codecs.NewPath(debezium.Before))
			for _, path := range r.Paths {
				if !debezium.IsOwn(path) {
					path = codecs.NewPath(append([]codecs.Step{debezium.Before}, path.Steps()...)...)
				}
				paths = append(paths, path)
			}
		}
		r.columns.decoder, r.columns.framed = r.Rows(paths)
	}
	var cells []codecs.Value // the row, the row before, and the values of that
	for _, column := range r.decode(&r.columns, record).Cols {
		cells = append(cells, column.Value(0))
	}
	for _, column := range debezium.Unchanged(cells[0]) {
		if !debezium.Reads(r.Paths, column) {
			continue
		}
		changed = true
		if r.Op >= 0 && debezium.HasValue(cells[1], column) {
			debezium.CopyColumn(r.Paths, values, cells[2:], column)
			continue
		}
		debezium.CopyColumn(r.Paths, values, nil, column)
		columns = append(columns, column)
	}
	return columns, changed
}

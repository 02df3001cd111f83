package formats

import (
	"context"
	"slices"
	"sync"

	"leat/codecs"
)

const (
	// sampledRows is the number of rows after which a prefilteredDecoder checks whether its filter drops enough of them.
	sampledRows = 256
	// directRows is the number of rows that it then decodes without the filter if it does not.
	directRows = 64 * sampledRows
)

// prefilteredDecoder decodes the columns for a filter first, and all columns only for the rows that need them.
//
// Invariant: all errors and misfits come from the decoder of all columns. That gets every record which it might refuse.
type prefilteredDecoder struct {
	*decoder
	early        *decoder
	earlyColumns []int // by path of early
	candidates   func(*codecs.Columns) []int32

	earlyCells codecs.Columns
	needed     writer // has the records for the decoder of all columns
	errors     []codecs.RowError

	sampled, decoded int // rows since the last check, and those of them that were needed
	direct           int // rows that are still to be decoded without the filter
}

// PrefilteredDecoder implements codecs.PrefilteringFormat.
func (f *format) PrefilteredDecoder(paths []codecs.Path, p codecs.Prefilter) codecs.FramedDecoder {
	d := &prefilteredDecoder{decoder: f.newDecoder(paths), candidates: p.Candidates}
	var early []codecs.Path
	for column, path := range codecs.Packable(paths) {
		if !slices.Contains(p.Deferred, column) {
			early, d.earlyColumns = append(early, path), append(d.earlyColumns, column)
		}
	}
	d.early = f.newDecoder(early)
	return d
}

// Prepare implements codecs.FramedDecoder.
func (d *prefilteredDecoder) Prepare(ctx context.Context, values [][]byte) error {
	if err := d.decoder.Prepare(ctx, values); err != nil || d.direct > 0 || d.unparsed != nil {
		return err
	}
	return d.early.Prepare(ctx, values)
}

// Decode implements codecs.Decoder.
func (d *prefilteredDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	// With many schemas, forget has to see which writers are in use, and the filter would parse them a second time.
	if d.direct > 0 || len(d.byID)+len(d.byFingerprint) > maxWriters || d.unparsed != nil {
		d.direct = max(0, d.direct-len(values))
		return d.decoder.Decode(values, into)
	}
	bad := d.early.Decode(values, &d.earlyCells)
	into.Reset(len(values), len(d.paths)+len(d.typeColumns))
	for k, column := range d.earlyColumns {
		into.Cols[column].Copy(&d.earlyCells.Cols[k])
	}
	d.choose(values, d.candidates(into), bad)
	w := &d.needed
	d.errors = d.errors[:0]
	for _, e := range d.decoder.Decode(w.values, &w.columns) {
		d.errors = append(d.errors, codecs.RowError{Row: w.rows[e.Row], Reason: e.Reason})
	}
	w.scatter(into)
	d.sample(len(values), len(w.rows))
	return d.errors
}

// choose sets d.needed to the candidates, the bad records, and the records that only the other columns may make bad.
func (d *prefilteredDecoder) choose(values [][]byte, candidates []int32, bad []codecs.RowError) {
	w := &d.needed
	w.rows, w.values = w.rows[:0], w.values[:0]
	for row, v := range values {
		isCandidate, isBad := len(candidates) > 0 && int(candidates[0]) == row, len(bad) > 0 && bad[0].Row == row
		if isCandidate {
			candidates = candidates[1:]
		}
		if isBad {
			bad = bad[1:]
		}
		if isCandidate || isBad || !d.isSafe(v) {
			w.rows, w.values = append(w.rows, row), append(w.values, v)
		}
	}
}

// isSafe reports whether a record is valid if it is valid for the early columns.
func (d *prefilteredDecoder) isSafe(record []byte) bool {
	w, value := d.findWriter(record)
	return w != nil && w.safeBytes != nil && len(value) <= w.safeBytes()
}

// sample turns the filter off for a while if decoding twice costs more than it saves.
func (d *prefilteredDecoder) sample(rows, needed int) {
	d.sampled += rows
	d.decoded += needed
	if d.sampled < sampledRows {
		return
	}
	if 2*d.decoded > d.sampled {
		d.direct = directRows
	}
	d.sampled, d.decoded = 0, 0
}

// lazySafeBytes returns writer.safeBytes for a decoder. Most queries never need it.
func lazySafeBytes(d codecs.Decoder) func() int {
	return sync.OnceValue(func() int { return codecs.SafeBytes(d) })
}

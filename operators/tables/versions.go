package tables

import (
	"cmp"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/recordkey"
	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/operators"
)

// VersionsConfig configures a Versions.
type VersionsConfig struct {
	Records
	Keys     []int         // columns that the join compares
	KeyPaths []codecs.Path // of Keys; nil if one of them is an expression
	// Early are the fields that are used before the join: by the filter of the source, the event time or the key.
	Early             []codecs.Path
	HasEventTime      bool // the event time is not the append time
	OfAppendTime      bool // it is computed from the append time alone, so that is the right time for a deletion too
	OfTimestamp       bool // it is the timestamp of the record, which a deletion has too
	Partitions, First int  // as in Config
}

// Versions reads the records of a table that a stream is joined to. It keeps no rows: the join has those, each with the
// time from which it is valid. Versions passes the rows on, and keeps an Edit of each record for the join, which gets
// the batch in the same call of Process. So deletions bypass the steps in between.
type Versions struct {
	VersionsConfig
	sources []*versions // by partition
}

// versions is what a Versions has for one partition.
type versions struct {
	failure  error // a record hides a change
	reader   *reader
	edits    []Edit
	names    []byte // memory of edits
	values   []codecs.Value
	patched  dataflow.Batch
	keyless  bool // a row had a record without a key
	warnings warnings
}

// Edit is what a record says besides the columns of its row.
type Edit struct {
	Offset             log.Offset
	Deletes, Truncates bool
	Time, Appended     dataflow.Time // of a deletion or truncation: when it happened, and its append time
	// Name is what the key of the record calls the row, see AppendRowName. It is empty if the record does not say.
	Name      []byte
	Position  debezium.Position // zero unless other partitions may truncate the table
	Unchanged []codecs.Path     // columns of the database that are null in place of the values of the previous row
	OldKey    []byte            // canonical join key of that row if the primary key has changed
}

// AppendRowName appends the name of a row whose record has no other. It is that of a record key with the same values as
// the canonical join key.
func AppendRowName(dst, key []byte) []byte {
	var room [4]codecs.Value
	values := room[:0]
	for len(key) > 0 {
		var v codecs.Value
		v, key, _ = codecs.DecodeKey(key) // the rest of a damaged key is empty
		values = append(values, v)
	}
	return appendName(dst, values)
}

func appendName(dst []byte, values []codecs.Value) []byte {
	if len(values) == 1 && values[0].Kind == codecs.String {
		return recordkey.Parse(values[0].Str).AppendName(dst)
	}
	if len(values) == 1 {
		return recordkey.AppendName(dst, values[0])
	}
	array := []byte{'['}
	for i, v := range values {
		if i > 0 {
			array = append(array, ',')
		}
		array = codecs.AppendElement(array, v)
	}
	return recordkey.AppendName(dst, codecs.ArrayValue(string(append(array, ']'))))
}

// NewVersions returns a Versions.
func NewVersions(c VersionsConfig) *Versions {
	v := &Versions{VersionsConfig: c}
	for range c.Partitions {
		v.sources = append(v.sources, &versions{reader: newReader(&v.Records)})
	}
	return v
}

// StopAt is called by dataflow.Graph.StopAt.
func (v *Versions) StopAt(done <-chan struct{}) {
	for _, s := range v.sources {
		s.reader.stopped = done
	}
}

// Edits returns those of the batch of a source that is being processed, by offset.
func (v *Versions) Edits(source int) []Edit { return v.sources[source-v.First].edits }

// Process implements dataflow.Operator.
func (v *Versions) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	s := v.sources[b.Source-v.First]
	if err := s.reader.beginChecked(b, false); err != nil {
		return err
	}
	s.edits, s.names = s.edits[:0], s.names[:0]
	rows, kept, used, passed := b, b.Selected[:0], 0, 0
	var dead []int
	for _, row := range b.Selected {
		switch kind := s.reader.kind(b, int(row)); kind {
		case noChange:
			passed++
		case insertion, update:
			rows, kept = v.row(s, b, rows, int(row)), append(kept, row)
		default:
			switch applies, unmatched := v.deletion(s, b, int(row), kind); {
			case unmatched:
				s.failure, dead = cmp.Or(s.failure, v.refuseDeletion(b, int(row))), append(dead, int(row))
			case applies:
				used++
			default:
				passed++
			}
		}
	}
	if err := cmp.Or(s.reader.err, s.failure); err != nil {
		return err
	}
	rows.Selected = kept
	if err := out.Emit(rows); err != nil {
		return err
	}
	for _, row := range dead {
		out.Dead(b, row, unmatchedDeletion)
	}
	out.Used(used)
	out.Filtered(passed)
	return nil
}

// edit returns the Edit of a record with its name and position. fits is as in recordkey.Key.AppendReadings.
func (v *Versions) edit(s *versions, b *dataflow.Batch, row int) (e Edit, fits bool) {
	e.Offset = b.Offsets[row]
	if v.Op >= 0 && v.Partitions > 1 {
		e.Position = s.reader.position(b.Values[row])
	}
	key, from := s.reader.key(b, row), len(s.names)
	if !key.Exists() {
		return e, false
	}
	s.values, fits = key.AppendReadings(s.values[:0], v.KeyPaths)
	if fits && key.HasMembers() && !key.IsAmbiguous() {
		s.names = appendName(s.names, s.values[:len(v.KeyPaths)])
	} else {
		s.names = key.AppendName(s.names)
	}
	e.Name = s.names[from:]
	return e, fits
}

// row adds the Edit of a record that has a row. rows is the batch to pass on, which row replaces by a copy when it has
// to change a value: other queries may share the columns of b.
func (v *Versions) row(s *versions, b, rows *dataflow.Batch, row int) *dataflow.Batch {
	e, _ := v.edit(s, b, row)
	s.keyless = s.keyless || len(e.Name) == 0
	if s.reader.mayHaveUnchanged(b, row) {
		values := make([]codecs.Value, len(v.Paths))
		for c := range values {
			values[c] = b.Columns.Cols[c].Value(row)
		}
		e.Unchanged, _ = s.reader.unchanged(b.Values[row], values)
		if rows == b {
			rows = s.copyOf(b)
		}
		for c, value := range values {
			rows.Columns.Cols[c].Set(row, value)
		}
		v.noteUnchanged(s, &e, s.reader.keyInHeader(b, row, debezium.OldKeyHeader))
	}
	s.edits = append(s.edits, e)
	return rows
}

func (s *versions) copyOf(b *dataflow.Batch) *dataflow.Batch {
	columns := s.patched.Columns
	columns.Reset(b.Columns.Rows, len(b.Columns.Cols))
	for c := range columns.Cols {
		columns.Cols[c].Copy(&b.Columns.Cols[c])
	}
	s.patched = *b
	s.patched.Columns = columns
	return &s.patched
}

// noteUnchanged completes an Edit that has unchanged columns.
func (v *Versions) noteUnchanged(s *versions, e *Edit, oldKey recordkey.Key) {
	for _, column := range e.Unchanged {
		if debezium.Reads(v.Early, column) {
			s.failure = fault.New(fault.Unprocessable, "row_failed", `topic %q: Debezium left out the unchanged value of `+
				`%s, which "on", or the "filter" or "event_time" of this source reads: test it in the "filter" of the join, `+
				`which has the earlier value`, v.Topic, column)
		}
	}
	if values, fits := oldKey.AppendReadings(nil, v.KeyPaths); fits {
		for _, value := range values[:len(v.KeyPaths)] {
			e.OldKey = codecs.AppendKey(e.OldKey, value)
		}
	}
}

// deletion adds the Edit of a record that deletes rows. It does not apply if the record does not say which, and is
// unmatched if it seems to be meant for a row nevertheless.
func (v *Versions) deletion(s *versions, b *dataflow.Batch, row int, kind kind) (applies, unmatched bool) {
	e, fits := v.edit(s, b, row)
	e.Deletes, e.Truncates = kind != truncation, kind == truncation
	if kind == deletion && len(e.Name) == 0 && v.KeyPaths != nil {
		s.values = s.values[:0]
		for _, c := range v.Keys {
			s.values = append(s.values, b.Columns.Cols[c].Value(row))
		}
		if fits = !slices.ContainsFunc(s.values, codecs.Value.IsNull); fits {
			e.Name = appendName(nil, s.values)
		}
	}
	// A tombstone record without a key follows a deletion of Debezium, or is just an empty record.
	if e.Deletes && !fits && (len(e.Name) > 0 && s.keyless || len(e.Name) == 0 && kind == deletion) {
		return false, true
	}
	// The row has another name if its record had another version of the key, and the join stores no long names.
	if e.Deletes && (!fits && len(e.Name) > 0 && s.reader.keys.MixesFields() || len(e.Name) >= operators.MaxKeyBytes) {
		return false, true
	}
	if e.Deletes && len(e.Name) == 0 {
		return false, false
	}
	e.Time, e.Appended = v.timeOf(s, b, row, kind), b.Times[row]
	s.edits = append(s.edits, e)
	return true, false
}

// timeOf returns the time of a deletion. The field with the event time does not tell it: a deletion has no fields, or
// those of the old row.
func (v *Versions) timeOf(s *versions, b *dataflow.Batch, row int, kind kind) dataflow.Time {
	if !v.HasEventTime {
		return b.Times[row]
	}
	if v.Op >= 0 && kind != tombstoneRecord && !v.OfTimestamp {
		if ms := s.reader.madeAt(b.Values[row]); ms > 0 && ms < dataflow.MaxEventTime {
			return dataflow.Time(ms)
		}
	}
	if row < len(b.Headers) {
		if ms, ok := b.Headers[row].TimestampMs(); ok && ms < dataflow.MaxEventTime {
			return dataflow.Time(ms)
		}
	}
	if (v.Op < 0 || kind != tombstoneRecord) && !v.OfAppendTime {
		s.warnings.add(fmt.Sprintf(untimedDeletion, v.Topic))
	}
	return b.Times[row]
}

// Warnings implements dataflow.Warner.
func (v *Versions) Warnings() (all []string) {
	for _, s := range v.sources {
		all = append(all, s.warnings...)
	}
	return all
}

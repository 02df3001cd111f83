package formats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"leat/codecs"
	"leat/codecs/avrocodec"
	"leat/codecs/jsoncodec"
	"leat/codecs/registry"
)

// maxWriters is the maximum number of decoders that are kept from one batch to the next.
const maxWriters = 64

// decoder implements codecs.FramedDecoder. It has a decoder for each schema that a frame identifies, and one for
// records without framing.
//
// Once its parsed schemas exceed their limit it is full, and adds no more. A batch that needs others is decoded in
// rounds, each of which begins by dropping all schemas. So a batch parses each of its schemas at most once.
type decoder struct {
	format        *format
	paths         []codecs.Path // without codecs.RecordType
	typeColumns   []int         // the columns of that path
	bare          *writer
	plain         *writer // decodes JSON objects in place of bare; nil if there is no need
	tombstones    *writer // refuses empty records; nil if bare handles them
	byID          map[uint32]*writer
	byFingerprint map[uint64]*writer
	schemaBytes   int64  // of the schemas of both, without what they share
	batch         uint64 // number of batches so far
	used          []*writer
	bad           []codecs.RowError
	// unparsed has the schemas that there was no room for since Prepare, so that Decode does not need the registry.
	unparsed map[uint32]*registry.Schema
	crowded  bool  // it has to make room for the schemas of other decoders
	deferred []int // rows for the next round

	misfits []string
	union   codecs.Decoder // see checkFirstBranch
}

// writer decodes the records of one schema.
type writer struct {
	decoder codecs.Decoder
	schema  *schema // see RowReader.AvroValue; may be nil
	refused string  // the reason why its records cannot be decoded, if decoder is nil
	last    uint64  // the last batch with records of the schema
	rows    []int
	values  [][]byte // without their frames
	columns codecs.Columns
	written *codecs.Type    // see codecs.ExactDecoder
	singles *codecs.Singles // of the schema; nil unless records are read as they were written

	safeBytes func() int // see codecs.SafeDecoder; nil if it is unknown

	messages *messages // for a registered Protobuf schema: each record has the index of its message type
	foreign  *foreign  // nil for schemas of the topic
	parsed   *schema   // of a writer in byID or byFingerprint; may be nil
}

// Decoder implements codecs.Format.
func (f *format) Decoder(paths []codecs.Path) codecs.FramedDecoder { return f.newDecoder(paths) }

// PacksArrays says that the decoders accept codecs.Path.WithElements.
func (*format) PacksArrays() {}

func (f *format) newDecoder(paths []codecs.Path) *decoder {
	d := &decoder{format: f, byID: map[uint32]*writer{}, byFingerprint: map[uint64]*writer{}}
	for column, path := range paths {
		if path.Equal(codecs.RecordType) {
			d.typeColumns = append(d.typeColumns, column)
		} else {
			d.paths = append(d.paths, path)
		}
	}
	switch {
	case f.bare != nil:
		d.bare = d.newWriter(f.bare, "the schema of the file")
	case f.reader == nil:
		d.bare = d.newJSONWriter()
	default:
		d.bare = d.newWriter(f.unframed(d.paths), f.text)
		if f.readsJSON {
			d.plain = d.newPlainWriter()
		}
	}
	// An empty record is valid Protobuf, but where messages have frames it is a tombstone.
	if f.translated && f.reader != nil && f.reader.proto != nil {
		d.tombstones = &writer{refused: "the record has no value"}
	}
	return d
}

func (d *decoder) newJSONWriter() *writer {
	return &writer{decoder: d.withTypes(d.format.ignoringMarks(jsoncodec.New(d.paths)), false, "")}
}

// newFieldWriter returns a writer that decodes d.paths from all records of s.
func (d *decoder) newFieldWriter(s *schema, what string) *writer {
	if d.format.exact && s.exact != nil {
		exact, written := s.exact()
		return &writer{decoder: avrocodec.NewDecoder(exact, d.paths), written: written}
	}
	dec, misfits, err := s.decoder(d.format.target(), d.format.evolution(s), d.paths)
	if err != nil {
		return &writer{refused: fmt.Sprintf("%s: %v", what, err)}
	}
	d.note(what, misfits)
	if s.avro == nil && s.proto == nil {
		dec = d.format.ignoringMarks(dec)
	} else if d.format.details {
		codecs.KeepDetails(dec)
	}
	return &writer{decoder: dec, schema: s, safeBytes: lazySafeBytes(dec)}
}

// noteFloats returns w, which decodes records of a row type, with its singles.
func (d *decoder) noteFloats(w *writer, row *codecs.Type) *writer {
	d.format.noteFloats(row)
	if d.format.asWritten {
		w.singles = codecs.SinglesOf(row)
	}
	return w
}

// note adds the misfits of a schema to d.misfits.
func (d *decoder) note(what string, misfits []string) {
	for _, m := range misfits {
		d.warn(fmt.Sprintf("%s does not fit the %s, %s: %s", what, d.format.text, codecs.ReadAsWritten, m))
	}
}

// warn adds a sentence to d.misfits, once.
func (d *decoder) warn(text string) {
	if len(d.misfits) < codecs.MaxMisfits && !slices.Contains(d.misfits, text) {
		d.misfits = append(d.misfits, text)
	}
}

// Misfits implements codecs.FramedDecoder.
func (d *decoder) Misfits() []string { return d.misfits }

// WrittenType implements codecs.ExactDecoder.
func (d *decoder) WrittenType(record []byte) *codecs.Type {
	w, _ := d.writerOf(record)
	return w.written
}

type optionalKey struct{}

// Optional returns a context for records that the caller can do without. The Prepare of a decoder fails in it if their
// schemas do not fit in memory together, because decoding them would then take long.
func Optional(ctx context.Context) context.Context {
	return context.WithValue(ctx, optionalKey{}, true)
}

// Prepare implements codecs.FramedDecoder.
func (d *decoder) Prepare(ctx context.Context, values [][]byte) error {
	library := d.format.library
	if library.registry == nil {
		return nil
	}
	d.unparsed = nil
	asked := false
	before := int64(-1) // the schema ID of the previous record
	for _, v := range values {
		if !mayBeFramed(v) {
			continue
		}
		id, _, framed := codecs.CutConfluent(v)
		if !framed {
			if d.unknownFingerprint(v) && !asked {
				asked = true
				if err := library.catchUpWithRecords(ctx); err != nil {
					return err
				}
			}
			continue
		}
		if int64(id) == before {
			continue
		}
		before = int64(id)
		if d.byID[id] != nil || d.unparsed[id] != nil {
			continue
		}
		if before > library.last.Load() && !asked {
			asked = true
			if err := library.catchUpWithRecords(ctx); err != nil {
				return err
			}
		}
		if err := d.add(id); err != nil {
			return err
		}
		if d.unparsed != nil && ctx.Value(optionalKey{}) != nil {
			return errors.New("the schemas of the records do not fit in memory together")
		}
	}
	return nil
}

// add creates the decoder for a schema ID. It does nothing if the ID is not registered. If d is full, it adds the
// schema to d.unparsed instead.
func (d *decoder) add(id uint32) error {
	if id == 0 && d.format.translated {
		d.byID[id] = &writer{refused: "the schema id is 0: the source found no usable schema in Kafka's registry"}
		return nil
	}
	source, err := d.format.sourceByID(id)
	switch {
	case errors.Is(err, errUnknownID):
		return nil
	case err != nil:
		return fmt.Errorf("look for the schema with the id %d: %w", id, err)
	case d.isFull():
		d.setAside(id, source)
		return nil
	}
	s := d.format.library.cache.parse(source)
	what := fmt.Sprintf("the schema with the id %d", id)
	noted := len(d.misfits)
	w := &writer{}
	if s.proto != nil && s.err == nil {
		w.messages = newMessages(d, s.proto.With(d.format.expansion()), id, what)
	} else {
		w = d.newWriter(s, what)
	}
	if reader := d.format.reader; reader != nil && reader.avro != nil && !d.format.sharesTopic() && !d.format.owns(id) {
		w.foreign = &foreign{
			fits:    s.avro != nil && len(reader.avro.Incompatibilities(s.avro)) == 0,
			misfits: slices.Clone(d.misfits[noted:]),
		}
		d.misfits = d.misfits[:noted]
	}
	d.byID[id] = d.keep(w, s)
	d.checkCrowded()
	return nil
}

func (d *decoder) isFull() bool { return d.crowded || !d.format.library.cache.fits(d.schemaBytes) }

// checkCrowded sets d.crowded. The schema of the format does not count, because dropping it would free nothing.
func (d *decoder) checkCrowded() {
	bytes := d.schemaBytes
	if bytes > crowdedDecoderBytes && d.format.reader != nil {
		if w := d.byID[uint32(d.format.reader.id)]; w != nil && w.parsed != nil {
			bytes -= w.parsed.bytes
		}
	}
	d.crowded = bytes > crowdedDecoderBytes && d.format.library.cache.isCrowded()
}

func (d *decoder) setAside(id uint32, source *registry.Schema) {
	if d.unparsed == nil {
		d.unparsed = map[uint32]*registry.Schema{}
	}
	d.unparsed[id] = source
}

// dropSchemas removes the writers of all frames. Their cells stay valid.
func (d *decoder) dropSchemas() {
	for id, w := range d.byID {
		if w.parsed != nil {
			d.setAside(id, w.parsed.source)
		}
	}
	clear(d.byID)
	clear(d.byFingerprint)
	clear(d.used[:cap(d.used)])
	d.used, d.schemaBytes, d.crowded = d.used[:0], 0, false
}

// keep counts the schema of a new writer, and returns the writer.
func (d *decoder) keep(w *writer, s *schema) *writer {
	w.parsed = s
	d.schemaBytes += s.bytes
	return w
}

// unknownFingerprint reports whether a record has the fingerprint of a schema that is unknown on this node, but may
// have been registered on another one.
func (d *decoder) unknownFingerprint(v []byte) bool {
	mark, _, framed := codecs.CutSingleObject(v)
	return framed && d.format.subject != "" && d.byFingerprint[mark] == nil && !d.format.hasFingerprint(mark)
}

// Decode implements codecs.Decoder.
func (d *decoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	d.batch++
	if w := d.uniform(values); w != nil { // true for most batches
		d.used = d.used[:0]
		d.bad = append(d.bad[:0], w.decoder.Decode(w.values, into)...)
		d.forget()
		return d.bad
	}
	isSpecial := func(v []byte) bool { return mayBeFramed(v) || d.isPlain(v) }
	if !slices.ContainsFunc(values, isSpecial) && d.bare.decoder != nil && d.tombstones == nil {
		return d.bare.decoder.Decode(values, into)
	}
	d.deal(values)
	d.bad = d.bad[:0]
	if len(d.used) == 1 && d.used[0].decoder != nil && len(d.deferred) == 0 {
		d.report(d.used[0], d.used[0].decoder.Decode(d.used[0].values, into))
		d.forget()
		return d.bad
	}
	into.Reset(len(values), len(d.paths)+len(d.typeColumns))
	for len(d.deferred) > 0 {
		d.nextRound(values, into)
	}
	for _, w := range d.used {
		d.decode(w, into)
	}
	slices.SortFunc(d.bad, func(a, b codecs.RowError) int { return cmp.Compare(a.Row, b.Row) })
	d.forget()
	return d.bad
}

func mayBeFramed(v []byte) bool { return len(v) > 0 && (v[0] == 0 || v[0] == 0xC3) }

// uniform returns the decoder of a batch whose records all have the same schema ID, and sets its values. It returns nil
// if the IDs differ, and if the ID alone does not determine the decoder.
func (d *decoder) uniform(values [][]byte) *writer {
	if len(values) == 0 {
		return nil
	}
	id, _, framed := codecs.CutConfluent(values[0])
	w := d.byID[id]
	if !framed || w == nil || w.decoder == nil || w.foreign != nil {
		return nil
	}
	head := [codecs.ConfluentBytes]byte(values[0])
	w.values = slices.Grow(w.values[:0], len(values))
	for _, v := range values {
		if len(v) < len(head) || [codecs.ConfluentBytes]byte(v) != head {
			return nil
		}
		w.values = append(w.values, v[len(head):])
	}
	w.last = d.batch
	return w
}

// nextRound decodes the framed records that have been dealt, drops their schemas, and deals the deferred records.
// Unframed records wait for the last round, because their decoder would overwrite its earlier cells.
func (d *decoder) nextRound(values [][]byte, into *codecs.Columns) {
	var waiting []*writer
	for _, w := range d.used {
		if w == d.bare || w == d.plain {
			waiting = append(waiting, w)
		} else {
			d.decode(w, into)
		}
	}
	d.dropSchemas()
	d.used = append(d.used, waiting...)
	rows := d.deferred
	d.deferred = d.deferred[:0]
	for _, row := range rows {
		if w, value := d.findWriter(values[row]); w != nil {
			d.give(w, row, value)
		} else {
			d.deferred = append(d.deferred, row)
		}
	}
}

// deal assigns each record to the decoder of its schema, or defers it.
func (d *decoder) deal(values [][]byte) {
	d.used = d.used[:0]
	var last *writer // the decoder of the previous record, if its schema ID alone determines it
	var before uint32
	for row, v := range values {
		id, rest, framed := codecs.CutConfluent(v)
		if framed && last != nil && id == before {
			d.give(last, row, rest)
			continue
		}
		w, value := d.findWriter(v)
		if w == nil {
			d.deferred = append(d.deferred, row)
			continue
		}
		d.give(w, row, value)
		before = id
		if framed && d.byID[id] == w && w.foreign == nil {
			last = w
		} else {
			last = nil
		}
	}
}

// give adds a record to those that w has to decode.
func (d *decoder) give(w *writer, row int, value []byte) {
	if w.last != d.batch {
		w.last, w.rows, w.values = d.batch, w.rows[:0], w.values[:0]
		d.used = append(d.used, w)
	}
	w.rows, w.values = append(w.rows, row), append(w.values, value)
}

// writerOf is like findWriter, but makes room for the schema. It must not be called during Decode.
func (d *decoder) writerOf(v []byte) (w *writer, value []byte) {
	if w, value = d.findWriter(v); w != nil {
		return w, value
	}
	d.dropSchemas()
	return d.findWriter(v)
}

// findWriter returns the decoder of a record, and the record without its frame. If the schema of a frame is unknown,
// the bytes count as part of a record without framing. w is nil if d is too full for the schema.
func (d *decoder) findWriter(v []byte) (w *writer, value []byte) {
	if len(v) == 0 && d.tombstones != nil {
		return d.tombstones, v
	}
	if d.isPlain(v) {
		return d.plain, v
	}
	if !mayBeFramed(v) {
		return d.bare, v
	}
	if id, value, framed := codecs.CutConfluent(v); framed {
		if d.byID[id] == nil {
			_ = d.add(id) // Prepare returns the error; without Prepare, the record counts as unframed
		}
		switch w := d.byID[id]; {
		case w == nil && d.unparsed[id] != nil && d.isFull():
			return nil, nil
		case w == nil, w.foreign != nil && d.isBare(w, v, value):
			return d.bare, v
		case w.messages != nil:
			w.last = d.batch
			return w.messages.writerOf(value)
		default:
			return w, value
		}
	}
	if mark, value, framed := codecs.CutSingleObject(v); framed {
		if d.byFingerprint[mark] == nil {
			if d.isFull() && d.format.hasFingerprint(mark) {
				return nil, nil
			}
			if s := d.format.byFingerprint(mark); s != nil {
				w := d.newWriter(s, fmt.Sprintf("the schema with the fingerprint %016x", mark))
				d.byFingerprint[mark] = d.keep(w, s)
				d.checkCrowded()
			}
		}
		if w := d.byFingerprint[mark]; w != nil {
			return w, value
		}
	}
	return d.bare, v
}

// decode decodes the records of w and copies the cells to their rows of into.
func (d *decoder) decode(w *writer, into *codecs.Columns) {
	if w.decoder == nil {
		for _, row := range w.rows {
			d.bad = append(d.bad, codecs.RowError{Row: row, Reason: w.refused})
		}
		return
	}
	d.report(w, w.decoder.Decode(w.values, &w.columns))
	w.scatter(into)
}

// scatter copies w.columns to w.rows of into.
func (w *writer) scatter(into *codecs.Columns) {
	for k := range into.Cols {
		from, to := &w.columns.Cols[k], &into.Cols[k]
		for i, row := range w.rows {
			to.Kinds[row], to.Nums[row], to.Strs[row] = from.Kinds[i], from.Nums[i], from.Strs[i]
		}
	}
}

// report adds the errors for the records that w could not decode to d.bad.
func (d *decoder) report(w *writer, bad []codecs.RowError) {
	for _, b := range bad {
		reason := b.Reason
		if w == d.bare && reason == codecs.OtherMessage && mayBeFramed(w.values[b.Row]) {
			reason = d.checkFirstBranch(w.values[b.Row])
		}
		if w == d.bare && reason != codecs.OtherMessage {
			reason += unknownFrame(w.values[b.Row])
		}
		d.bad = append(d.bad, codecs.RowError{Row: w.rows[b.Row], Reason: reason})
	}
}

// unknownFrame returns an addition to the reason why a record is invalid: if it starts like a frame, the schema of the
// frame is unknown.
func unknownFrame(v []byte) string {
	if id, _, framed := codecs.CutConfluent(v); framed {
		return fmt.Sprintf("; it starts with the header for the schema id %d, which is not registered", id)
	}
	if mark, _, framed := codecs.CutSingleObject(v); framed {
		return fmt.Sprintf("; it starts with the header for the schema fingerprint %016x, which the topic's subject does "+
			"not have", mark)
	}
	return ""
}

// forget removes the decoders without records in this batch if there are more than maxWriters decoders, or if
// their schemas take too much memory. It removes all decoders if this batch alone used more than maxWriters, or
// if the cache is crowded.
func (d *decoder) forget() {
	d.checkCrowded()
	if d.crowded {
		d.dropSchemas()
		return
	}
	all := len(d.used) > maxWriters
	if all {
		d.used = nil // so that the decoders can be garbage-collected
	}
	stale := func(w *writer) bool { return all || w.last != d.batch }
	for _, w := range d.byID {
		if w.messages != nil {
			w.messages.forget(stale)
		}
	}
	if !d.isFull() && len(d.byID)+len(d.byFingerprint) <= maxWriters {
		return
	}
	drop := func(w *writer) bool {
		if stale(w) && w.parsed != nil {
			d.schemaBytes -= w.parsed.bytes
		}
		return stale(w)
	}
	maps.DeleteFunc(d.byID, func(_ uint32, w *writer) bool { return drop(w) })
	maps.DeleteFunc(d.byFingerprint, func(_ uint64, w *writer) bool { return drop(w) })
}

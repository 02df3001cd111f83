// Package records converts the rows in the log of a query to records, for the sinks to topics of Leat and of Kafka.
package records

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/spec"
)

// Row is a row of the log, with its record.
type Row struct {
	Offset log.Offset
	LogKey []byte     // see package output
	Record log.Record // a withdrawal with a key has no value
	Err    error      // why the row cannot be encoded; Record is then undefined
}

// Encoder reads the log of a sink, and encodes its rows. It is not safe for concurrent use.
type Encoder struct {
	config    sink.Config
	formats   sink.Formats
	keys      sink.RowKeys       // nil unless the sink computes keys
	values    codecs.RowWriter   // nil: the values are the rows
	fallbacks []codecs.RowWriter // for sink.Sink.EarlierSchemas, newest first, and the subject's newest version

	evolving  evolvingFormat    // nil unless the sink keeps types
	newSymbol *codecs.NewSymbol // that the row after the last one of Read needs
	rowType   *codecs.Type      // nil until a row is refused
	growth    growth

	// These buffers are reused.
	row        Row
	headers    []log.Headers
	kept       log.Headers
	buf, value []byte
}

// NewEncoder returns the encoder of a sink. formats may be nil if the sink has no schema.
func NewEncoder(ctx context.Context, c sink.Config, formats sink.Formats) (_ *Encoder, err error) {
	e := &Encoder{config: c, formats: formats}
	if c.Sink.Key != nil {
		if e.keys, err = NewKeys(ctx, &c.Sink, formats); err != nil {
			return nil, err
		}
	}
	if err := e.openFormat(ctx); err != nil {
		return nil, err
	}
	for _, earlier := range slices.Backward(c.Sink.EarlierSchemas) {
		if err := e.addFallback(ctx, earlier.Pin, earlier.Members); err != nil {
			return nil, err
		}
	}
	return e, nil
}

// addFallback creates a writer for rows that the present schema refuses. It leaves out a schema that has been deleted.
func (e *Encoder) addFallback(ctx context.Context, pin string, members []string) error {
	format := e.config.Sink.Format
	format.Pin = pin
	var w codecs.RowWriter
	f, err := e.formats.Sink(ctx, format, codecs.UnknownType())
	if err == nil {
		w, err = f.Writer(members)
	}
	if err == nil {
		refuseUnfilled(w, format.Schema == "")
		e.fallbacks = append(e.fallbacks, w)
	} else if fault.Retryable(err) || ctx.Err() != nil {
		return fmt.Errorf("write to topic %q: %w", format.Topic, err)
	}
	return nil
}

// openFormat creates the writer for the values.
func (e *Encoder) openFormat(ctx context.Context) error {
	format := e.config.Sink.Format
	if format.Name == "" {
		return nil
	}
	if e.formats == nil {
		return fault.New(fault.Unprocessable, spec.CodeUnsupported, "format %q is not available here", format.Name)
	}
	f, err := e.formats.Sink(ctx, format, codecs.UnknownType())
	if err == nil {
		e.values, err = f.Writer(e.config.Sink.Members)
	}
	if err != nil {
		return fmt.Errorf("write to topic %q: %w", format.Topic, err)
	}
	if e.config.WidestRowType != nil {
		e.growth.format, _ = f.(growingFormat)
		e.growth.tried = map[string]string{}
		refuseUnfilled(e.values, e.growth.format != nil && format.Schema == "")
	}
	if format.KeepTypes {
		e.evolving, _ = f.(evolvingFormat)
	}
	return nil
}

// IsPlain reports whether each record consists of its row and a key that follows from it.
func (e *Encoder) IsPlain() bool { return e.values == nil && !e.config.Sink.CarriesRecords() }

// FreeBuffers frees the memory that the encoder reuses from one Read to the next.
func (e *Encoder) FreeBuffers() { e.row, e.headers, e.buf = Row{}, nil, nil }

// Read calls take for the rows in [from, to) that the sink does not omit, and returns the offset at which to continue.
// A row is valid only during the call. Read stops after maxBytes of rows unless that is 0, before a row for which take
// returns false, and before a row that may need another schema. If it returns from, the caller has to call Unblock.
func (e *Encoder) Read(from, to log.Offset, maxBytes int, take func(*Row) bool) (end log.Offset, err error) {
	e.newSymbol, e.growth.refusal, e.growth.needsNewest = nil, nil, false
	var headers *[]log.Headers
	if !e.IsPlain() || e.config.Sink.KeysNeedDetails() {
		headers = &e.headers
	}
	end = from
	stopped := false
	_, err = e.config.Scan(from, to, maxBytes, &e.buf, headers,
		func(first log.Offset, values, logKeys [][]byte) {
			if !stopped {
				taken := e.encodeAll(first, values, logKeys, take)
				end = first + log.Offset(taken)
				stopped = taken < len(values)
			}
		})
	return end, err
}

// Unblock handles a Read of [from, to) that has made no progress. Either it works towards a schema for the next row, or
// it reports that the log ends early.
func (e *Encoder) Unblock(ctx context.Context, from, to log.Offset) error {
	switch {
	case e.newSymbol != nil:
		return e.addSymbol(ctx)
	case e.growth.refusal != nil:
		return e.grow(ctx, from, to)
	case e.growth.needsNewest:
		return e.addNewest(ctx)
	}
	return sink.ErrShort(e.config.LogTopic(), from, to)
}

// encodeAll returns the number of rows that were taken or omitted.
func (e *Encoder) encodeAll(first log.Offset, values, logKeys [][]byte, take func(*Row) bool) int {
	s := &e.config.Sink
	detailed := values
	if e.values != nil || s.KeysNeedDetails() {
		detailed = sink.WithDetails(values, e.headers[:len(values)])
	}
	if s.KeysNeedDetails() {
		e.keys.Decode(detailed)
	} else if e.keys != nil {
		e.keys.Decode(values)
	}
	r := &e.row
	for i, value := range values {
		if s.Omits(logKeys[i]) || e.config.IsOmitted(first+log.Offset(i)) {
			continue
		}
		*r = Row{Offset: first + log.Offset(i), LogKey: logKeys[i]}
		r.Err = e.encode(r, i, value, detailed[i])
		if e.newSymbol != nil || e.growth.refusal != nil || e.growth.needsNewest || !take(r) {
			return i
		}
	}
	return len(values)
}

// encode sets the record of r, which is row i of the decoded rows. row is value with its details.
func (e *Encoder) encode(r *Row, i int, value, row []byte) (err error) {
	s := &e.config.Sink
	if r.Record.Key, err = e.keyOf(i, r.LogKey); err != nil {
		return err
	}
	switch {
	case r.Record.Key != nil && s.Log == output.Results && output.IsWithdrawal(r.LogKey):
	case e.values == nil:
		r.Record.Value = value
	default:
		err := e.encodeValue(row)
		if isUnfilled(err) && e.growth.obstacle(r.Offset, err) == nil && e.growth.explained(err) == err {
			refuseUnfilled(e.values, false) // the source has not lost the field, so the zero is the default that the user means
			err = e.encodeValue(row)
		}
		if err != nil {
			if e.newSymbol = e.missingSymbol(err); e.newSymbol == nil {
				e.growth.refusal = e.growth.obstacle(r.Offset, err)
			}
			e.growth.needsNewest = e.growth.format != nil && !e.growth.knowsNewest
			return e.growth.explained(err)
		}
		r.Record.Value = e.value
	}
	if s.CarriesRecords() {
		e.setHeaders(&r.Record, e.headers[i])
	}
	return nil
}

// encodeValue sets e.value. The log does not say where an edit took effect, so a row that the present schema refuses is
// offered to the fallbacks. The error is that of the present schema.
func (e *Encoder) encodeValue(row []byte) (refusal error) {
	if e.value, refusal = e.values.Append(e.value[:0], row); refusal == nil {
		return nil
	}
	for _, w := range e.fallbacks {
		if value, err := w.Append(e.value[:0], row); err == nil {
			e.value = value
			return nil
		}
	}
	return refusal
}

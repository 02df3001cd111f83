// Package debezium decodes the changes of database tables that Debezium writes, as the rows that they leave.
package debezium

import (
	"context"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/jsoncodec"
)

// The paths of a decoder are those of the row after the change. Op is that of the change: "d" if the row was deleted,
// null for a record that is no change of a row, such as a heartbeat. A path that begins with Before is one of the row
// before the change.
var (
	Op     = codecs.NewPath(codecs.Step{Index: -7, IsIndex: true})
	Before = codecs.Step{Index: -8, IsIndex: true}
)

// IsOwn reports whether a path is Op or begins with Before.
func IsOwn(path codecs.Path) bool {
	steps := path.Steps()
	return len(steps) > 0 && steps[0].IsIndex && steps[0].Index < 0
}

// The columns of the envelope.
const (
	op = iota
	before
	after
	status // of a transaction
	sentAt
	columns

	schema = 2 * columns // beside the payload
)

var members = [columns]string{op: "op", before: "before", after: "after", status: "status", sentAt: "ts_ms"}

// Decoder implements codecs.FramedDecoder for records of any format. In JSON, the envelope may be in the member
// "payload", beside its schema.
type Decoder struct {
	envelope codecs.Decoder
	framed   codecs.FramedDecoder // envelope if it needs preparation, otherwise nil
	width    int
	rows     [2]rows // before and after the change
	ops      []int   // columns with Op

	cells codecs.Columns
	bad   []codecs.RowError
	typed *typed
}

// rows decodes the rows on one side of the changes.
type rows struct {
	decoder *jsoncodec.Decoder
	columns []int // of the result, by path of the decoder
	texts   [][]byte
	cells   codecs.Columns
}

// New returns a Decoder for paths, which converts values by their types. decoderOf returns a decoder of the records,
// and the same one if it has to be prepared. A format with schemas has to be codecs.FormatSpec.Exact.
func New(
	paths []codecs.Path, options Options, decoderOf func([]codecs.Path) (codecs.Decoder, codecs.FramedDecoder),
) *Decoder {
	var envelope []codecs.Path
	for _, name := range members {
		envelope = append(envelope, codecs.MemberPath(name))
	}
	for _, name := range members {
		envelope = append(envelope, codecs.NewPath(codecs.Step{Member: "payload"}, codecs.Step{Member: name}))
	}
	envelope = append(envelope, codecs.MemberPath("schema"))
	inner, framed := decoderOf(append(envelope, typedPaths(options.Flat)...))
	d := &Decoder{envelope: inner, framed: framed, width: len(paths), typed: newTyped(paths, options, inner)}
	if !options.Flat { // flat records are read whole
		d.envelope = &shortened{inner: inner, column: schema}
	}
	var own [2][]codecs.Path
	for column, path := range paths {
		side := 1
		switch steps := path.Steps(); {
		case path.Equal(Op):
			d.ops = append(d.ops, column)
			continue
		case IsOwn(path) && steps[0] != Before:
			continue
		case IsOwn(path):
			side, path = 0, codecs.NewPath(steps[1:]...)
		}
		own[side], d.rows[side].columns = append(own[side], path), append(d.rows[side].columns, column)
	}
	for side := range own {
		d.rows[side].decoder = jsoncodec.New(own[side])
	}
	return d
}

// Prepare implements codecs.FramedDecoder.
func (d *Decoder) Prepare(ctx context.Context, values [][]byte) error {
	if d.framed == nil {
		return nil
	}
	return d.framed.Prepare(ctx, values)
}

// Misfits implements codecs.FramedDecoder.
func (d *Decoder) Misfits() []string {
	if d.framed == nil {
		return nil
	}
	return d.framed.Misfits()
}

// Decode implements codecs.Decoder.
func (d *Decoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	d.bad = append(d.bad[:0], d.envelope.Decode(values, &d.cells)...)
	into.Reset(len(values), d.width)
	d.typed.begin(values)
	refused := d.bad
	for row := range values {
		if len(refused) > 0 && refused[0].Row == row {
			refused = refused[1:]
			continue
		}
		kind := d.member(row, op)
		if reason := d.refuses(row, kind, values[row]); reason != "" {
			d.bad = append(d.bad, codecs.RowError{Row: row, Reason: reason})
			continue
		}
		for _, column := range d.ops {
			into.Cols[column].Set(row, kind)
		}
	}
	for side := range d.rows {
		d.bad = append(d.bad, d.decodeRows(side, into)...)
	}
	d.finish(into)
	slices.SortStableFunc(d.bad, func(a, b codecs.RowError) int { return a.Row - b.Row })
	d.bad = slices.CompactFunc(d.bad, func(a, b codecs.RowError) bool { return a.Row == b.Row })
	for _, e := range d.bad {
		into.ClearRow(e.Row)
	}
	return d.bad
}

// decodeRows sets the columns of the rows on one side of the changes.
func (d *Decoder) decodeRows(side int, into *codecs.Columns) []codecs.RowError {
	r := &d.rows[side]
	if len(r.columns) == 0 {
		return nil
	}
	r.texts = r.texts[:0]
	for row := range into.Rows {
		text := d.row(row, before+side)
		if text == "" {
			text = "{}"
		}
		r.texts = append(r.texts, d.convert(row, side, bytesOf(text)))
	}
	bad := r.decoder.Objects(r.texts, &r.cells)
	for k, column := range r.columns {
		for row := range into.Rows {
			into.Cols[column].Set(row, r.cells.Cols[k].Value(row))
		}
	}
	return bad
}

// member returns a member of the envelope.
func (d *Decoder) member(row, member int) codecs.Value {
	if member == after && d.typed.options.Stream && d.member(row, op).Str == "d" {
		member = before
	}
	if d.typed.options.Flat {
		return d.flatMember(row, member)
	}
	if v := d.cells.Cols[member].Value(row); !v.IsNull() {
		return v
	}
	return d.cells.Cols[columns+member].Value(row)
}

// row returns the JSON of a row on one side of the change, "" if there is none. MongoDB has it as text.
func (d *Decoder) row(row, member int) string {
	v := d.member(row, member)
	if v.Kind == codecs.Object || v.Kind == codecs.String && strings.HasPrefix(v.Str, "{") {
		return v.Str
	}
	return ""
}

// refuses returns why a record is no change that can be followed; "" if it is, or if it is no change of a row.
func (d *Decoder) refuses(row int, kind codecs.Value, value []byte) string {
	const advice = `: for flattened rows set "envelope" to "connect", and for plain rows remove "envelope"`
	switch {
	case kind.IsNull() && d.isPlainRow(row, value):
		return `not a Debezium change event, because it has no field "op"` + advice
	case !kind.IsNull() && !d.typed.options.Flat && !isOperation(kind.Str):
		return `not a Debezium change event, because its "op" is unknown` + advice
	case slices.Contains([]string{"c", "r", "u"}, kind.Str) && d.row(row, after) == "":
		return `the change has no row in "after"`
	}
	return ""
}

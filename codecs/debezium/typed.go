package debezium

import (
	"slices"

	"leat/codecs"
	"leat/codecs/jsoncodec"
)

// Further paths of a Decoder. ChangeTime is when the database made the change, in milliseconds since
// 1970. A path that ends with AsSent leads to a value as the record has it, without conversion.
var (
	ChangeTime = codecs.NewPath(codecs.Step{Index: -40, IsIndex: true})
	AsSent     = codecs.Step{Index: -41, IsIndex: true}
)

// Column returns the path within a row that a path of a Decoder reads. ok is false for Op and ChangeTime.
func Column(path codecs.Path) (within codecs.Path, ok bool) {
	steps := path.Steps()
	if len(steps) > 0 && steps[0] == Before {
		steps = steps[1:]
	} else if IsOwn(path) {
		return within, false
	}
	if len(steps) > 0 && steps[len(steps)-1] == AsSent {
		steps = steps[:len(steps)-1]
	}
	return codecs.NewPath(steps...), true
}

// The columns of the envelope that conversions read. Those up to payload are followed by the same member of
// the payload.
const (
	sourceTime = schema + 1 + 2*iota
	flatOp
	flatDeleted
	payload
	record = payload + 1
)

// typedPaths returns the paths of the columns from sourceTime on.
func typedPaths(flat bool) (paths []codecs.Path) {
	inPayload := codecs.Step{Member: "payload"}
	own := [][]codecs.Step{{{Member: "source"}, {Member: "ts_ms"}}}
	if flat { // the members that Debezium's ExtractNewRecordState can add
		own = [][]codecs.Step{{{Member: "__source_ts_ms"}}, {{Member: "__op"}}, {{Member: DeletedMember}}}
	}
	for _, steps := range own {
		paths = append(paths, codecs.NewPath(steps...), codecs.NewPath(append([]codecs.Step{inPayload}, steps...)...))
	}
	if flat {
		paths = append(paths, codecs.NewPath(inPayload), codecs.NewPath())
	}
	return paths
}

// typed is the part of a Decoder that converts values by their types.
type typed struct {
	*converter
	avro   codecs.ExactDecoder // nil if all records are JSON
	values [][]byte            // the records of the batch
	times  []int               // columns with ChangeTime
	olds   []int               // columns with the whole row before the change
	sent   [2]rows             // the paths that are read from the rows without conversion
}

// newTyped prepares the conversions for paths. inner decodes the records.
func newTyped(paths []codecs.Path, options Options, inner codecs.Decoder) *typed {
	t := &typed{converter: newConverter(options)}
	t.avro, _ = inner.(codecs.ExactDecoder)
	var sent [2][]codecs.Path
	for column, path := range paths {
		within, inRow := Column(path)
		switch steps, side := path.Steps(), 1; {
		case path.Equal(ChangeTime):
			t.times = append(t.times, column)
		case len(steps) == 1 && steps[0] == Before:
			t.olds = append(t.olds, column)
		case inRow && len(steps) > 0 && (steps[len(steps)-1] == AsSent || isPart(within)):
			if steps[0] == Before {
				side = 0
			}
			sent[side], t.sent[side].columns = append(sent[side], within), append(t.sent[side].columns, column)
		}
	}
	for side := range sent {
		t.sent[side].decoder = jsoncodec.New(sent[side])
	}
	return t
}

// isPart reports whether a path may lead to a member of a struct that is converted to one value, as total.scale does.
func isPart(path codecs.Path) bool {
	steps, parts := path.Steps(), []string{"scale", "value", "x", "y", "wkb", "srid"}
	return len(steps) > 1 && slices.Contains(parts, steps[len(steps)-1].Member)
}

// begin starts a batch.
func (t *typed) begin(values [][]byte) {
	t.values, t.out = values, t.out[:0]
	for side := range t.sent {
		t.sent[side].texts = t.sent[side].texts[:0]
	}
}

// convert returns the converted text of a row on one side of a change. It is called for the rows in their order.
func (d *Decoder) convert(row, side int, text []byte) []byte {
	t := d.typed
	isDocument := d.member(row, before+side).Kind == codecs.String
	if isDocument {
		text = quoteNonFinite(text)
	}
	t.sent[side].texts = append(t.sent[side].texts, text)
	switch {
	case len(text) == len("{}"):
		return text
	case isDocument:
		return t.document(text)
	}
	return t.row(text, d.tableAt(row))
}

// tableAt returns what the schema of a record in the batch says about its rows.
func (d *Decoder) tableAt(row int) *table {
	t := d.typed
	if written := d.avroType(row); written != nil {
		return t.tableOf(written)
	}
	text := d.cells.Cols[schema].Value(row).Str
	if t.options.Flat && !d.hasPayload(row) {
		text = ""
	}
	return t.tableIn(text)
}

// avroType returns the type with which a record in the batch was written, nil if it is not Avro.
func (d *Decoder) avroType(row int) *codecs.Type {
	if d.typed.avro == nil {
		return nil
	}
	return d.typed.avro.WrittenType(d.typed.values[row])
}

// finish sets the columns that do not come from the converted rows.
func (d *Decoder) finish(into *codecs.Columns) {
	t := d.typed
	for _, column := range t.times {
		for row := range into.Rows {
			v := d.either(row, sourceTime)
			if v.IsNull() {
				v = d.member(row, sentAt)
			}
			into.Cols[column].Set(row, v)
		}
	}
	for _, column := range t.olds {
		for row := range into.Rows {
			if d.row(row, before) == "" {
				into.Cols[column].Set(row, codecs.NullValue())
			}
		}
	}
	for side := range t.sent {
		r := &t.sent[side]
		if len(r.columns) == 0 {
			continue
		}
		r.decoder.Objects(r.texts, &r.cells) // invalid rows have been reported for their conversions
		for k, column := range r.columns {
			for row := range into.Rows {
				if into.Cols[column].Kinds[row] == codecs.Missing {
					into.Cols[column].Set(row, r.cells.Cols[k].Value(row))
				}
			}
		}
	}
}

// either returns the value in one of the columns from sourceTime on, or else that of the payload.
func (d *Decoder) either(row, column int) codecs.Value {
	if v := d.cells.Cols[column].Value(row); !v.IsNull() {
		return v
	}
	return d.cells.Cols[column+1].Value(row)
}

// hasPayload reports whether a flat record has its row beside a schema.
func (d *Decoder) hasPayload(row int) bool {
	beside := func(column int) bool {
		kind := d.cells.Cols[column].Kinds[row]
		return kind == codecs.Object || kind == codecs.Null
	}
	return beside(schema) && beside(payload) && d.avroType(row) == nil
}

// flatMember returns the member of the envelope that a flat record would have.
func (d *Decoder) flatMember(row, member int) codecs.Value {
	whole := d.cells.Cols[record].Value(row)
	if d.hasPayload(row) {
		whole = d.cells.Cols[payload].Value(row)
	}
	kind, deleted := d.either(row, flatOp), d.either(row, flatDeleted)
	switch {
	case whole.IsNull(), IsRewritten(deleted):
		kind = codecs.StringValue("d")
	case kind.Kind != codecs.String:
		kind = codecs.StringValue("c")
	}
	switch {
	case member == op:
		return kind
	case member == before && kind.Str == "d", member == after && kind.Str != "d":
		return whole
	}
	return codecs.Value{}
}

// Description says what a record tells about the columns of its table.
type Description struct {
	// Row is the type of the converted rows, nil if the record has no schema that describes them.
	Row *codecs.Type
	// IsDocument means that the row is a document of MongoDB, whose members may differ from row to row.
	IsDocument bool
}

// Describe describes a record of the last batch.
func (d *Decoder) Describe(row int) Description {
	if d.member(row, after).Kind == codecs.String {
		return Description{IsDocument: true}
	}
	if t := d.tableAt(row); t.row != nil {
		return Description{Row: t.row.is}
	}
	return Description{}
}

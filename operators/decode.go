package operators

import (
	"slices"

	"leat/codecs"
	"leat/codecs/recordkey"
	"leat/dataflow"
)

// Decode turns the records of a source batch into columns. A record that cannot be decoded is a dead letter. An empty
// record, which marks its key as deleted, is counted as filtered, and so is codecs.OtherMessage. A batch that has
// already been decoded is not decoded again.
type Decode struct {
	decoders []codecs.Decoder // by source
	first    int              // source of partition 0
	meta     []dataflow.MetaColumn
	keeps    func(record []byte) bool // see KeepTombstones; nil = none
	records  bool                     // see UseRecords
	keys     []*recordkey.Reader      // by source; nil without DecodeKeys
	stopped  StopContext
}

// RecordDecoder is a decoder whose rows may depend on the keys, headers, times and positions of the records.
type RecordDecoder interface {
	// DecodeRecords is like codecs.Decoder.Decode for the Values and the Columns of a source batch.
	DecodeRecords(b *dataflow.Batch) []codecs.RowError
}

// UseRecords makes the operator give whole batches to those decoders that implement RecordDecoder.
func (d *Decode) UseRecords() { d.records = true }

func (d *Decode) decode(b *dataflow.Batch) []codecs.RowError {
	if d.records {
		if whole, is := d.decoders[b.Source].(RecordDecoder); is {
			return whole.DecodeRecords(b)
		}
	}
	if b.Decoded {
		return b.Bad
	}
	return d.decoders[b.Source].Decode(b.Values, &b.Columns)
}

// NewDecode returns a Decode, which takes ownership of the decoders. There is one decoder for each source partition of
// this input; those of other inputs are nil. The columns of meta follow those of the decoders.
func NewDecode(decoders []codecs.Decoder, meta []dataflow.MetaColumn) *Decode {
	first := slices.IndexFunc(decoders, func(d codecs.Decoder) bool { return d != nil })
	return &Decode{decoders: decoders, first: first, meta: meta}
}

// DecodeKeys sets Batch.DecodedKeys. format may be nil.
func (d *Decode) DecodeKeys(format recordkey.Format) {
	d.keys = make([]*recordkey.Reader, len(d.decoders))
	for source, decoder := range d.decoders {
		if decoder != nil {
			d.keys[source] = recordkey.NewReader(format)
		}
	}
}

// StopAt is called by dataflow.Graph.StopAt.
func (d *Decode) StopAt(done <-chan struct{}) { d.stopped = done }

// KeepTombstones keeps the records that cannot be decoded because they stand for a deletion. Their rows have only the
// columns of meta.
func (d *Decode) KeepTombstones(is func(record []byte) bool) { d.keeps = is }

// Process implements dataflow.Operator. It sets Columns and Selected.
func (d *Decode) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	b.Partition = int32(b.Source - d.first)
	if d.keys != nil {
		var err error
		if b.DecodedKeys, err = d.keys[b.Source].Values(d.stopped, b.RecordKeys); err != nil {
			return err
		}
	}
	bad := d.decode(b)
	b.AppendMeta(d.meta)
	good := b.Rows // the rows before the first bad one
	if len(bad) > 0 {
		good = bad[0].Row
	}
	selected := codecs.Resize(b.Selected, b.Rows)[:good]
	for row := range selected {
		selected[row] = int32(row)
	}
	b.Selected = selected
	filtered := 0
	for row := good; row < b.Rows; row++ {
		if len(bad) > 0 && bad[0].Row == row {
			reason := bad[0].Reason
			bad = bad[1:]
			switch {
			case reason == codecs.OtherMessage:
				filtered++
				continue
			case d.keeps != nil && d.keeps(b.Values[row]):
			case len(b.Values[row]) > 0:
				out.Dead(b, row, reason)
				continue
			default:
				filtered++
				continue
			}
		}
		b.Selected = append(b.Selected, int32(row))
	}
	if filtered > 0 {
		out.Filtered(filtered)
	}
	return out.Emit(b)
}

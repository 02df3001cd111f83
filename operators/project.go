package operators

import (
	"bytes"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
)

// Member is one member of an output row, with its name and its value.
type Member struct {
	Name string
	Expr dataflow.Expr
}

// WithdrawnMember is the last member of a row that withdraws another; it is true. The key of such a row begins with
// WithdrawnKey, which no canonical key begins with.
const (
	WithdrawnMember = "withdrawn"
	WithdrawnKey    = 0xFF
)

// Project makes the output rows. They are JSON without line feeds: an object with the members in their order or,
// without members, the record itself. A row becomes a dead letter if a member cannot be computed or the row is too
// long.
type Project struct {
	dataflow.NotInStateLog
	labels   []codecs.JSONLabel // by member
	members  []Member
	keyed    []int         // columns that form the keys of output rows, see KeyBy
	fixed    []bool        // by member: withdrawals have its value, see Withdraw
	whole    dataflow.Expr // see Whole; nil: use the stored record
	with     []Member      // additional members of the whole record, see With
	kept     []Kept        // see Keep
	outputs  []*projection // by source + 1
	hashes   *RowHashes    // see OnlyChanged; nil: write all rows
	first    bool          // see WithdrawFirst
	mark     int           // see RewriteUnmarked; -1: none
	stamping *Stamping     // see Stamp; nil: the rows have no times

	details       bool        // the texts have details until they are emitted
	detailsHeader bool        // see KeepDetails
	cutsTimes     func() bool // see WriteFractions; nil: always

	// The rest is for batches that come through an exchange.
	workers dataflow.Workers
	parts   []*part
	ops     []dataflow.UpsertOp // a copy of those of the batch, which the parts change
	last    lastRows
}

// projection is the output of one batch.
type projection struct {
	most int // bytes of text, see maxProjected
	text []byte
	ends []int
	keys struct {
		text []byte
		ends []int
	}
	out  dataflow.Batch
	dead []Rejected
	kept log.Headers // memory of out.Headers; when it grows, earlier rows keep the old memory

	columnar  *columnarEncoder // nil until a batch has enough rows for it
	nested    bool             // the current row may contain objects or arrays
	changes   tableChanges
	key       []byte      // buffer
	withdrawn [][2][]byte // buffer
}

// NewProject returns a Project for batches of the given number of source partitions, and for those that come through an
// exchange. Without members it uses Values, which only source batches have.
func NewProject(members []Member, partitions int) *Project {
	p := &Project{members: members, mark: -1, outputs: make([]*projection, partitions+1), workers: dataflow.Alone{}}
	for i, m := range members {
		p.labels = append(p.labels, codecs.NewJSONLabel(m.Name, i == 0))
	}
	return p
}

// KeyBy gives each output row a key: the canonical keys of some columns of its input row, one after
// the other. Column -1 stands for null.
func (p *Project) KeyBy(columns ...int) { p.keyed = columns }

// Withdraw sets, by member, whether its value depends only on the group and the window. A row that
// withdraws another has these values, and null for the other members.
func (p *Project) Withdraw(fixed []bool) { p.fixed = fixed }

// WithdrawFirst puts the withdrawals of a batch before its other rows.
func (p *Project) WithdrawFirst() { p.first = true }

// RewriteUnmarked says that an edit has changed the members, and that the rows of a table from before it are Missing in
// a column. Such a row counts as written, and as different from its successor, whatever the members make of it now.
// OnlyChanged can still tell that it is the same.
func (p *Project) RewriteUnmarked(column int) { p.mark = column }

// Whole sets the expression whose values become the output rows if there are no members.
func (p *Project) Whole(record dataflow.Expr) { p.whole = record }

// With adds a member to the rows of Whole. It replaces an existing member with the same name.
func (p *Project) With(m Member) { p.with = append(p.with, m) }

// maxProjected limits the text of one batch. The output buffer may exceed it by one row.
const maxProjected = 4 << 20

// Process implements dataflow.Operator. It emits a batch whose Values are the rows.
func (p *Project) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	if p.outputs[b.Source+1] == nil {
		p.outputs[b.Source+1] = &projection{}
	}
	o, parts := p.outputs[b.Source+1], p.partsFor(b)
	defer o.release(keptBytes(len(p.outputs)))
	defer releaseParts(parts)
	o.begin(p.maxText())
	var err error
	switch {
	case b.Retracted != nil:
		err = p.encodeTable(o, parts, b)
	case parts == nil || !p.encodeDivided(o, parts, b):
		err = o.encode(p, b)
		o.slice()
	}
	o.out.Source = b.Source
	switch {
	case err != nil:
	case p.hashes == nil || b.Retracted != nil && p.last.saved == nil:
		err = p.emit(o, out)
	case b.Written != nil:
		p.last.dropUnsaved()
		err = p.emit(o, out)
	default:
		err = p.emitChanged(o, b, out)
	}
	if err != nil {
		return err
	}
	if b.Source >= 0 && b.Retracted == nil {
		out.Used(len(o.out.Values))
	}
	Report(o.dead, b, out)
	return nil
}

// emit emits the rows of o.
func (p *Project) emit(o *projection, out dataflow.Emitter) error {
	if p.first {
		o.withdrawFirst()
	}
	if p.details {
		o.splitDetails(p)
	}
	return out.Emit(&o.out)
}

// begin empties the projection. It may then get most bytes of text.
func (o *projection) begin(most int) {
	o.most, o.text, o.ends, o.dead = most, o.text[:0], o.ends[:0], o.dead[:0]
	o.keys.text, o.keys.ends = o.keys.text[:0], o.keys.ends[:0]
	o.out.Values, o.out.Keys = o.out.Values[:0], o.out.Keys[:0]
	o.out.Times, o.out.Watermarks = o.out.Times[:0], o.out.Watermarks[:0]
	o.out.Headers, o.kept = o.out.Headers[:0], o.kept[:0]
}

// encode appends the selected rows, and skips a row whose hash equals its Written.Last. It fails only with ErrFull.
func (o *projection) encode(p *Project, b *dataflow.Batch) error {
	start := len(o.text)
	var encoded [][]byte // the texts of the next rows
	byColumn := len(p.members) > 0 && len(b.Selected) >= columnarRows && p.kept == nil
	if byColumn && o.columnar == nil {
		o.columnar = newColumnarEncoder(p)
	}
	for i, row := range b.Selected {
		if i == sampledRows {
			o.expect((len(o.text) - start) / i * (len(b.Selected) - i))
		}
		if byColumn && len(encoded) == 0 {
			encoded = o.columnar.encode(b, b.Selected[i:])
			byColumn = encoded != nil
		}
		op, from := dataflow.Upsert, len(o.text)
		if byColumn {
			o.text = append(append(o.text, encoded[0]...), '}')
			encoded = encoded[1:]
		} else {
			op = o.write(p, b, int(row), b.OpAt(int(row)))
		}
		if b.UpsertOps != nil && !b.Final {
			b.UpsertOps[row] = op // Grouper.Note reads whether the row was written
		}
		if op == dataflow.OnlyTry {
			continue
		}
		if b.Written != nil && p.isRepeated(&b.Written[row], op, o.text[from:]) {
			o.text = o.text[:from]
			continue
		}
		o.ends = append(o.ends, len(o.text))
		if p.kept != nil {
			o.keep(p, b, int(row), op == dataflow.Withdraw)
		}
		if len(o.text) > o.most {
			return dataflow.ErrFull
		}
		if p.keyed != nil {
			o.appendKey(p.keyed, b, int(row), op == dataflow.Withdraw)
		}
		if p.stamping != nil {
			o.stamp(p.stamping, b, row)
		}
	}
	return nil
}

// sampledRows is the number of rows from which the size of the others in a batch is estimated.
const sampledRows = 32

// expect makes room for about so many further bytes of text. Growing it row by row would allocate five times as much.
func (o *projection) expect(bytes int) {
	if room := cap(o.text) - len(o.text); room < bytes-bytes/8 {
		o.text = slices.Grow(o.text, max(0, min(bytes+bytes/8, o.most-len(o.text))))
	}
}

// release drops the text of the rows if it takes more than so many bytes.
func (o *projection) release(kept int) {
	if o.columnar != nil && cap(o.text)+o.columnar.release() > kept {
		o.columnar = nil
	}
	if cap(o.text)+cap(o.kept) > kept {
		o.text, o.out.Values = nil, nil
		o.kept, o.out.Headers = nil, nil
	}
}

// write appends the row or its withdrawal. It returns Upsert or Withdraw accordingly, and OnlyTry if it appended
// neither.
func (o *projection) write(p *Project, b *dataflow.Batch, row int, op dataflow.UpsertOp) dataflow.UpsertOp {
	from := len(o.text)
	b.BeginRow()
	if op != dataflow.Withdraw {
		err := o.appendWhole(p, b, row)
		if err == nil && op != dataflow.OnlyTry {
			return dataflow.Upsert
		}
		o.text = o.text[:from]
		if err != nil {
			o.dead = append(o.dead, Rejected{Row: row, Reason: err.Error()})
		}
		if op != dataflow.Replace {
			return dataflow.OnlyTry
		}
	}
	if err := o.appendWithdrawn(p, b, row); err != nil { // then the row was never written, so there is nothing to withdraw
		o.text = o.text[:from]
		return dataflow.OnlyTry
	}
	return dataflow.Withdraw
}

var (
	errLongRow = fmt.Errorf("the output row has more than %d bytes", MaxRowBytes)
	errDeepRow = fmt.Errorf("the output row has arrays and objects nested more than %d deep", MaxRowDepth)
)

// appendWhole appends a row that is neither too long nor too deeply nested.
func (o *projection) appendWhole(p *Project, b *dataflow.Batch, row int) error {
	from := len(o.text)
	o.nested = len(p.members) == 0
	err := o.appendRow(p, b, row)
	text := o.text[from:]
	if len(text) > MaxRowBytes && p.details && err == nil {
		text, err = p.checkDetails(text)
	}
	switch {
	case err != nil:
		return err
	case len(text) > MaxRowBytes:
		return fmt.Errorf("the output row has %d bytes, more than %d", len(text), MaxRowBytes)
	case o.nested && codecs.NestsDeeper(text, MaxRowDepth):
		return errDeepRow
	case p.kept != nil:
		return p.checkKept(b, row)
	}
	return nil
}

func (o *projection) appendWithdrawn(p *Project, b *dataflow.Batch, row int) error {
	from := len(o.text)
	if len(p.members) == 0 { // the record of a table
		if err := o.appendRow(p, b, row); err != nil {
			return err
		}
		record := codecs.ObjectValue(string(o.text[from:]))
		o.text = p.appendValueWith(o.text[:from], record, WithdrawnMember, codecs.BoolValue(true))
		return nil
	}
	for i := range p.members {
		v := codecs.NullValue()
		if p.fixed[i] {
			var err error
			if v, err = p.members[i].Expr.Eval(b, row); err != nil {
				return err
			}
		}
		o.text = codecs.AppendJSON(p.labels[i].Append(o.text), v)
		if len(o.text)-from > 8*MaxRowBytes {
			return errLongRow
		}
	}
	o.text = append(o.text, `,"`+WithdrawnMember+`":true}`...)
	if codecs.NestsDeeper(o.text[from:], MaxRowDepth) {
		return errDeepRow
	}
	return nil
}

func (o *projection) appendRow(p *Project, b *dataflow.Batch, row int) error {
	if len(p.members) == 0 && p.with != nil {
		return o.appendWith(p, b, row)
	}
	if len(p.members) == 0 && p.whole != nil {
		record, err := p.whole.Eval(b, row)
		o.text = p.appendValue(o.text, record)
		return err
	}
	if len(p.members) == 0 {
		record := bytes.TrimPrefix(b.Values[row], []byte("\ufeff")) // a byte-order mark
		o.text = codecs.AppendJSON(o.text, codecs.ObjectValue(view(record)))
		return nil
	}
	return o.appendMembers(p, b, row)
}

// appendMembers appends the object with the members of a row.
func (o *projection) appendMembers(p *Project, b *dataflow.Batch, row int) (err error) {
	limit := len(o.text) + 8*MaxRowBytes
	for i := range p.members {
		var v codecs.Value
		m := &p.members[i]
		if c, ok := m.Expr.(dataflow.Column); ok { // the common case, without an interface call
			v = b.Columns.Cols[c].Value(row)
		} else if v, err = m.Expr.Eval(b, row); err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
		if len(v.Str) > 16*MaxRowBytes { // not worth copying, as the result of collect may be
			return errLongRow
		}
		if v.Kind == codecs.Object || v.Kind == codecs.Array {
			o.nested = true
		}
		o.text = p.appendValue(p.labels[i].Append(o.text), v)
		if len(o.text) > limit {
			return errLongRow
		}
	}
	o.text = append(o.text, '}')
	return nil
}

// appendWith appends the whole record with the additional members.
func (o *projection) appendWith(p *Project, b *dataflow.Batch, row int) error {
	from := len(o.text)
	record, err := p.whole.Eval(b, row)
	if err != nil {
		return err
	}
	for i := range p.with {
		v, err := p.with[i].Expr.Eval(b, row)
		if err != nil {
			return err
		}
		if i > 0 {
			record = codecs.ObjectValue(string(o.text[from:]))
		}
		if o.text = p.appendValueWith(o.text[:from], record, p.with[i].Name, v); len(o.text)-from > 8*MaxRowBytes {
			return errLongRow
		}
	}
	return nil
}

func (o *projection) appendKey(columns []int, b *dataflow.Batch, row int, withdrawn bool) {
	if withdrawn {
		o.keys.text = append(o.keys.text, WithdrawnKey)
	}
	o.keys.text = appendRowKey(o.keys.text, columns, b, row)
	o.keys.ends = append(o.keys.ends, len(o.keys.text))
}

func appendRowKey(dst []byte, columns []int, b *dataflow.Batch, row int) []byte {
	for _, c := range columns {
		v := codecs.NullValue()
		if c >= 0 {
			v = b.Columns.Cols[c].Value(row)
		}
		dst = codecs.AppendKey(dst, v)
	}
	return dst
}

// slice makes the output batch of the rows that have been appended.
func (o *projection) slice() {
	from := 0
	for _, end := range o.ends {
		o.out.Values = append(o.out.Values, o.text[from:end:end])
		from = end
	}
	from = 0
	for _, end := range o.keys.ends {
		o.out.Keys = append(o.out.Keys, o.keys.text[from:end:end])
		from = end
	}
	o.selectAll()
}

func (o *projection) selectAll() {
	o.out.Rows, o.out.Selected = len(o.out.Values), codecs.Resize(o.out.Selected, len(o.out.Values))
	for row := range o.out.Selected {
		o.out.Selected[row] = int32(row)
	}
}

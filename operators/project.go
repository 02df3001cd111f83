package operators

import (
	"bytes"
	"fmt"

	"leat/codecs"
	"leat/dataflow"
)

// Member is one member of an output row, with its name and its value.
type Member struct {
	Name string
	Expr dataflow.Expr
}

func (m *Member) eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	if c, ok := m.Expr.(dataflow.Column); ok { // the common case, without an interface call
		return b.Columns.Cols[c].Value(row), nil
	}
	return m.Expr.Eval(b, row)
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
	prefixes [][]byte // {"a": and ,"b":
	members  []Member
	keyed    []int         // columns that form the keys of output rows, see KeyBy
	fixed    []bool        // by member: withdrawals have its value, see Withdraw
	whole    int           // column of the whole record, see Whole; -1: use the stored record
	with     []Member      // additional members of the whole record, see With
	outputs  []*projection // by source + 1
	latest   *latestRows   // filters unchanged rows, see OnlyChanged; nil: write all
	first    bool          // see WithdrawFirst
	stamping *Stamping     // see Stamp; nil: the rows have no times
}

// projection is the output of one batch.
type projection struct {
	text []byte
	ends []int
	keys struct {
		text []byte
		ends []int
	}
	out  dataflow.Batch
	dead []Rejected
}

// NewProject returns a Project for batches of the given number of source partitions, and for those that come through an
// exchange. Without members it uses Values, which only source batches have.
func NewProject(members []Member, partitions int) *Project {
	p := &Project{members: members, whole: -1}
	for range partitions + 1 {
		p.outputs = append(p.outputs, &projection{})
	}
	for i, m := range members {
		prefix := []byte{','}
		if i == 0 {
			prefix[0] = '{'
		}
		prefix = append(codecs.AppendJSONString(prefix, m.Name), ':')
		p.prefixes = append(p.prefixes, prefix)
	}
	return p
}

// KeyBy gives each output row a key: the canonical keys of some columns of its input row, one after
// the other. Column -1 stands for null.
func (p *Project) KeyBy(columns ...int) { p.keyed = columns }

// Withdraw sets, by member, whether its value depends only on the group and the window. A row that
// withdraws another has these values, and null for the other members.
func (p *Project) Withdraw(fixed []bool) { p.fixed = fixed }

// OnlyChanged skips a grouped row that is the same as the last one with its key.
func (p *Project) OnlyChanged() {
	p.latest = &latestRows{rows: map[uint64]uint64{}, starts: map[uint64]int64{}}
}

// WithdrawFirst puts the withdrawals of a batch before its other rows.
func (p *Project) WithdrawFirst() { p.first = true }

// Whole sets the column whose values become the output rows if there are no members.
func (p *Project) Whole(column int) { p.whole = column }

// With adds a member to the rows of Whole. It replaces an existing member with the same name.
func (p *Project) With(m Member) { p.with = append(p.with, m) }

// maxProjected limits the text of one batch. The output buffer may exceed it by one row.
const maxProjected = 4 << 20

// Process implements dataflow.Operator. It emits a batch whose Values are the rows.
func (p *Project) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	o := p.outputs[b.Source+1]
	o.text, o.ends, o.dead = o.text[:0], o.ends[:0], o.dead[:0]
	o.keys.text, o.keys.ends = o.keys.text[:0], o.keys.ends[:0]
	o.out.Times, o.out.Watermarks = o.out.Times[:0], o.out.Watermarks[:0]
	defer o.release(len(p.outputs))
	if b.TakenBack != nil {
		return o.processTable(p, b, out)
	}
	p.latest.begin()
	for _, row := range b.Selected {
		act := dataflow.PutOut
		if b.Acts != nil {
			act = b.Acts[row]
		}
		from := len(o.text)
		act = o.act(p, b, int(row), act)
		if b.Acts != nil && !b.Final {
			b.Acts[row] = act // Grouper.Note reads whether the row was written
		}
		if act == dataflow.OnlyTry {
			continue
		}
		if p.latest != nil && !p.latest.changes(p.keyed, b, int(row), act, o.text[from:]) {
			o.text = o.text[:from]
			continue
		}
		if o.ends = append(o.ends, len(o.text)); len(o.text) > maxProjected {
			return dataflow.ErrFull
		}
		if p.keyed != nil {
			o.appendKey(p.keyed, b, int(row), act == dataflow.Withdraw)
		}
		if p.stamping != nil {
			o.stamp(p.stamping, b, row)
		}
	}
	if err := out.Emit(o.batch(p, b)); err != nil {
		return err
	}
	p.latest.settle()
	if b.Source >= 0 {
		out.Used(len(o.ends))
	}
	Report(o.dead, b, out)
	return nil
}

// release drops the text of the rows if it exceeds keptBytes.
func (o *projection) release(sources int) {
	if cap(o.text) > keptBytes(sources) {
		o.text, o.out.Values = nil, nil
	}
}

// act appends the row or its withdrawal. It returns PutOut or Withdraw accordingly, and OnlyTry if it appended neither.
func (o *projection) act(p *Project, b *dataflow.Batch, row int, act dataflow.Act) dataflow.Act {
	from := len(o.text)
	b.BeginRow()
	if act != dataflow.Withdraw {
		err := o.appendWhole(p, b, row)
		if err == nil && act != dataflow.OnlyTry {
			return dataflow.PutOut
		}
		o.text = o.text[:from]
		if err != nil {
			o.dead = append(o.dead, Rejected{Row: row, Reason: err.Error()})
		}
		if act != dataflow.Replace {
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
	err := o.appendRow(p, b, row)
	switch text := o.text[from:]; {
	case err != nil:
		return err
	case len(text) > MaxRowBytes:
		return fmt.Errorf("the output row has %d bytes, more than %d", len(text), MaxRowBytes)
	case codecs.NestsDeeper(text, MaxRowDepth):
		return errDeepRow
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
		o.text = codecs.AppendJSONWith(o.text[:from], record, WithdrawnMember, codecs.BoolValue(true))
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
		o.text = append(o.text, p.prefixes[i]...)
		if o.text = codecs.AppendJSON(o.text, v); len(o.text)-from > 8*MaxRowBytes {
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
	if len(p.members) == 0 && p.whole >= 0 {
		o.text = codecs.AppendJSON(o.text, b.Columns.Cols[p.whole].Value(row))
		return nil
	}
	if len(p.members) == 0 {
		record := bytes.TrimPrefix(b.Values[row], []byte("\ufeff")) // a byte-order mark
		o.text = codecs.AppendJSON(o.text, codecs.ObjectValue(view(record)))
		return nil
	}
	from := len(o.text)
	for i := range p.members {
		m := &p.members[i]
		v, err := m.eval(b, row)
		if err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
		if len(v.Str) > 16*MaxRowBytes { // not worth copying, as the result of collect may be
			return errLongRow
		}
		o.text = append(o.text, p.prefixes[i]...)
		o.text = codecs.AppendJSON(o.text, v)
		if len(o.text)-from > 8*MaxRowBytes {
			return errLongRow
		}
	}
	o.text = append(o.text, '}')
	return nil
}

// appendWith appends the whole record with the additional members.
func (o *projection) appendWith(p *Project, b *dataflow.Batch, row int) error {
	from, record := len(o.text), b.Columns.Cols[p.whole].Value(row)
	for i := range p.with {
		v, err := p.with[i].Expr.Eval(b, row)
		if err != nil {
			return err
		}
		if i > 0 {
			record = codecs.ObjectValue(string(o.text[from:]))
		}
		if o.text = codecs.AppendJSONWith(o.text[:from], record, p.with[i].Name, v); len(o.text)-from > 8*MaxRowBytes {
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

// batch returns the output batch for b.
func (o *projection) batch(p *Project, b *dataflow.Batch) *dataflow.Batch {
	o.out.Source, o.out.Rows = b.Source, len(o.ends)
	o.out.Values, o.out.Selected = o.out.Values[:0], o.out.Selected[:0]
	from := 0
	for row, end := range o.ends {
		o.out.Values = append(o.out.Values, o.text[from:end:end])
		o.out.Selected = append(o.out.Selected, int32(row))
		from = end
	}
	o.out.Keys, from = o.out.Keys[:0], 0
	for _, end := range o.keys.ends {
		o.out.Keys = append(o.out.Keys, o.keys.text[from:end:end])
		from = end
	}
	if p.first {
		o.withdrawFirst()
	}
	return &o.out
}

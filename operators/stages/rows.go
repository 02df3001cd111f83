package stages

import (
	"fmt"
	"slices"
	"strings"
	"unsafe"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/internal/entry"
)

// exchanged marks a batch of rows after an exchange as indivisible if it has only one row, and returns it.
func exchanged(b *dataflow.Batch) *dataflow.Batch {
	b.Indivisible = b.Indivisible || len(b.Selected) == 1
	return b
}

// addRow adds a selected row to a batch whose columns have room for it. Its values refer to cells.
func addRow(b *dataflow.Batch, cells []byte, t dataflow.Time) {
	in := entry.Reader{Src: cells}
	for c := range b.Columns.Cols {
		b.Columns.Cols[c].Set(b.Rows, in.Value())
	}
	b.Selected, b.Times = append(b.Selected, int32(b.Rows)), append(b.Times, t)
	b.Watermarks = append(b.Watermarks, dataflow.MinTime)
	b.Rows++
}

// reset empties a batch of rows after an exchange, and makes room for new ones.
func reset(b *dataflow.Batch, rows, columns int) {
	b.Source, b.Rows, b.Indivisible = -1, 0, false
	b.Selected, b.Times, b.Watermarks = b.Selected[:0], b.Times[:0], b.Watermarks[:0]
	b.Columns.Reset(rows, columns)
}

// Member is the value of a member of "select". Its errors name the member.
type Member operators.Member

// Eval implements dataflow.Expr.
func (m Member) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	v, err := m.Expr.Eval(b, row)
	if err != nil {
		return v, fmt.Errorf("%s: %w", m.Name, err)
	}
	return v, nil
}

// Missing is the value of a member that an entry of a union does not have.
type Missing struct{}

// Eval implements dataflow.Expr.
func (Missing) Eval(*dataflow.Batch, int) (codecs.Value, error) { return codecs.Value{}, nil }

// Object is a whole row as one value: a record with further members, or these members alone.
type Object struct {
	Record  dataflow.Expr // nil = none
	Members []operators.Member
}

var errLongRow = fmt.Errorf("the row has more than %d bytes", operators.MaxRowBytes)

// Eval implements dataflow.Expr.
func (o Object) Eval(b *dataflow.Batch, row int) (whole codecs.Value, err error) {
	if o.Record != nil {
		if whole, err = o.Record.Eval(b, row); err != nil {
			return whole, err
		}
	}
	text := []byte{'{'}
	for i, m := range o.Members {
		v, err := Member(m).Eval(b, row)
		switch {
		case err != nil:
			return v, err
		case len(text)+len(v.Str) > 8*operators.MaxRowBytes: // white space is removed later
			return v, errLongRow
		case o.Record != nil:
			text = codecs.AppendDetailedWith(nil, whole, m.Name, v)
			whole = objectValue(text)
			continue
		case i > 0:
			text = append(text, ',')
		}
		text = codecs.AppendElement(append(codecs.AppendJSONString(text, m.Name), ':'), v)
	}
	if o.Record == nil {
		whole = objectValue(append(text, '}'))
	}
	if len(whole.Str) > operators.MaxRowBytes {
		return codecs.Value{}, errLongRow
	}
	return whole, nil
}

// Record is an expression that reads a column of objects as whole rows. Null is a row without fields. A name in
// Drop or Ambiguous also covers the names that continue it after a dot.
type Record struct {
	Column    int
	Drop      []string // members to leave out
	Ambiguous []string // members that are an error, because the query takes their names for paths
}

// Eval implements dataflow.Expr.
func (r Record) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	switch v := b.Columns.Cols[r.Column].Value(row); {
	case v.IsNull():
		return codecs.ObjectValue("{}"), nil
	case v.Kind != codecs.Object:
		return v, fmt.Errorf("%s where an object is needed", v.Kind)
	case r.Drop != nil || r.Ambiguous != nil:
		return r.filter(v)
	default:
		return v, nil
	}
}

func (r Record) filter(object codecs.Value) (codecs.Value, error) {
	text := append(make([]byte, 0, len(object.Str)), '{')
	for name, v := range object.Parts() {
		covers := func(path string) bool {
			rest, found := strings.CutPrefix(name, path)
			return found && (rest == "" || rest[0] == '.')
		}
		if slices.ContainsFunc(r.Drop, covers) {
			continue
		}
		if slices.ContainsFunc(r.Ambiguous, covers) {
			return v, fmt.Errorf(`the field %q has a dot in its name: write it as %s in "select"`,
				name, codecs.MemberPath(name))
		}
		if len(text) > 1 {
			text = append(text, ',')
		}
		text = codecs.AppendElement(append(codecs.AppendJSONString(text, name), ':'), v)
	}
	return objectValue(append(text, '}')), nil
}

// objectValue returns an object without copying its text, which must not change.
func objectValue(text []byte) codecs.Value {
	return codecs.ObjectValue(unsafe.String(unsafe.SliceData(text), len(text)))
}

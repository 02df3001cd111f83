package relation

import "leat/codecs"

// Held is what the operations have in common that compare a row of a stream with earlier ones of the same key. They
// hold rows back until the watermark has passed them.
type Held struct {
	By       []Output
	WithinMs int64 // how much older the other row may be
}

// Distinct drops the rows that repeat an earlier one.
type Distinct struct{ Held }

// Without an earlier record, another row of its key is kept, and that row may cause the next one to be dropped.
func (Distinct) facts() Facts { return Facts{CrossesWindows: true} }

func (Distinct) derive(inputs []*Node) Properties {
	p := inputs[0].Properties
	p.Order = p.Order.released()
	return p
}

// Lag adds values of the previous row.
type Lag struct {
	Held
	Values []Output // over the previous row
	As     []Column // for each of them
}

func (Lag) facts() Facts { return Facts{CrossesWindows: true} }

func (l Lag) derive(inputs []*Node) Properties {
	in := inputs[0]
	var columns []Column
	for i, v := range l.Values {
		before := computedValues{Type: in.other}
		if e := v.Expr.Tree; e != nil {
			before = in.computed(e.Type(), e.Kinds(), codecs.Path{})
		}
		columns = append(columns, l.As[i].with(computedValues{Type: before.OrNull(), anyFields: true}))
	}
	p := in.adding(columns...)
	p.Order = p.Order.released()
	return p
}

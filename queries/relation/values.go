package relation

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr"
)

// Serial is the hidden column that tells the rows of a Values or an AsTable apart.
const Serial = "(serial)"

// Values is a table of constants. It has no input, and may have no rows or no columns.
type Values struct {
	Columns  []Column
	Types    []*codecs.Type   // by column
	Rows     [][]codecs.Value // by row, then by column
	Settings expr.Settings    // for expressions that are parsed over the rows
}

func (Values) facts() Facts { return Facts{} }

func (v Values) derive([]*Node) Properties {
	p := Properties{Order: Unordered, Consolidated: true, viewed: true}
	p.settings, p.other = v.Settings, expr.Type{}.Unknown()
	for i, c := range v.Columns {
		p.Columns = append(p.Columns, c.with(p.computed(v.Types[i], expr.KindsOf(v.Types[i].Kinds), codecs.Path{})))
	}
	if len(v.Rows) <= 1 {
		p.OneRow, p.NullableKey = true, true
		return p
	}
	return p.withSerial()
}

// AsTable reads the stream of a Union as a table whose rows never change. It keeps no rows, and does not wait for the
// watermark, so no row is late.
type AsTable struct{}

func (AsTable) facts() Facts { return Facts{} }

func (AsTable) derive(inputs []*Node) Properties {
	in := inputs[0]
	p := Properties{Columns: in.Columns, Order: Unordered, Consolidated: true, viewed: true, context: in.context}
	return p.withSerial()
}

// withSerial returns the properties with a new Serial as their key.
func (p *Properties) withSerial() Properties {
	serial := NewHidden(Serial).with(sameValues(p.other))
	keyed := p.adding(serial)
	keyed.Key = []Column{serial}
	return keyed
}

// Expand makes a row of each element of Array, or else Count rows, for each row of a stream or a table. A null makes no
// rows.
type Expand struct {
	Array, Count Expr // one of them has a tree
	// Ordinal numbers the rows that come from one row, from 1. It becomes a part of the key of a table. With Count,
	// Element is null, and may be left out.
	Element, Ordinal Column
}

func (Expand) facts() Facts { return Facts{} }

func (e Expand) derive(inputs []*Node) Properties {
	p := inputs[0].Properties
	if e.Element.ID != (ColumnID{}) {
		p = p.adding(e.Element.with(computedValues{Type: p.other, anyFields: true}))
	}
	return p.indexed(e.Ordinal, false)
}

// indexed returns the properties after each row has become several, which a new column of integers tells apart.
func (p *Properties) indexed(index Column, nullable bool) Properties {
	index = index.with(p.computed(codecs.ScalarType(codecs.Kinds(codecs.Int)), expr.KindInt, codecs.Path{}))
	index.nullable = nullable
	more := p.adding(index)
	more.OneRow = false
	if p.IsTable() {
		more.Key, more.NullableKey, more.EitherKey = append(slices.Clip(p.Key), index), p.NullableKey && nullable, false
		more.Consolidated = p.Consolidated && p.Changes == AppendOnly // the versions of a row are no longer adjacent
	}
	return more
}

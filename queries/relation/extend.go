package relation

// The operations in this file add columns to rows. Such a column hides an earlier one with the same name. If that is a
// part of the key, it remains one under its own ID.

// Lookup adds the value of a key in a key-value namespace.
type Lookup struct{ As Column }

func (l Lookup) derive(inputs []*Node) Properties { return inputs[0].adding(l.As) }

// Lag adds values of the previous row of a stream.
type Lag struct{ Values []Column }

func (l Lag) derive(inputs []*Node) Properties {
	p := inputs[0].adding(l.Values...)
	p.Order = p.Order.released()
	return p
}

// Unnest makes a row of each element of an array. Over a table, Key is then that of the row which had the array. It is
// not unique, so an Aggregate has to follow.
type Unnest struct{ As Column }

func (u Unnest) derive(inputs []*Node) Properties {
	p := inputs[0].adding(u.As)
	p.OneRow = false
	return p
}

// Windows makes a row for each window that contains a row of a stream.
type Windows struct{ Start, End Column }

func (w Windows) derive(inputs []*Node) Properties {
	p := inputs[0].adding(w.Start, w.End)
	p.OneRow = false
	return p
}

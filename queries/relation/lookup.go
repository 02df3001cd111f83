package relation

// Lookup adds the value of a key in a key-value namespace.
type Lookup struct {
	KV   string // the namespace
	Key  Expr
	As   Column
	Left bool // rows without a value pass too
}

func (Lookup) facts() Facts { return Facts{} }

func (l Lookup) derive(inputs []*Node) Properties {
	t := inputs[0].other
	t.Changes = nil
	value := l.As.with(sameValues(t))
	value.decoded = true
	return inputs[0].adding(value)
}

package avrocodec

import (
	"slices"

	"leat/codecs"
)

// TypedSchemaOf is like SchemaOf, and gives new fields the logical types and the enums of their values. An enum of the
// previous schema gets the symbols that it lacks.
func TypedSchemaOf(name string, row *codecs.Type, before *Schema) (string, *codecs.MemberError) {
	d := newDeriver()
	d.fit.typed = true
	return d.schema(name, row, before)
}

// TakesTyped is like Takes for every row, and also requires that an enum has all symbols of its values.
func (s *Schema) TakesTyped(row *codecs.Type) *codecs.MemberError {
	f := fit{every: true, typed: true, seen: map[fitPair]bool{}}
	return f.value(s.root, row)
}

// kept returns the logical type or the enum for the values of t that are of kind k, or nil if they get a plain type.
// before is their type in the previous schema, or nil.
func (d *deriver) kept(t *codecs.Type, k codecs.Kind, before *node, name string) *node {
	if !d.fit.typed {
		return nil
	}
	t = t.Branch(k)
	switch {
	case before != nil:
		return d.keptFrom(before, t, k)
	case k == codecs.Object && t.WellKnown == codecs.AvroDuration:
		return &node{kind: fixed, name: d.freeName(name, name), size: 12, logical: duration, meant: duration.String()}
	case k == codecs.Int && t.WellKnown == codecs.ProtoDuration:
		return protoDuration()
	case k == codecs.String && t.Enum.HasPlainSymbols():
		if d.enums[t.Enum] == nil {
			d.enums[t.Enum] = &node{kind: enum, name: d.freeName(name, name), symbols: t.Enum.Symbols}
		}
		return d.enums[t.Enum]
	case k == codecs.String && t.Logical == codecs.LogicalUUID:
		return &node{kind: stringType, logical: uuid, meant: uuid.String()}
	case k == codecs.String, k == codecs.Int:
		return timeType(t)
	}
	return nil
}

// keptFrom returns the logical type or the enum in before that holds the values, or nil. A field never gets another
// one, because readers would then misread or refuse the records that have been written.
func (d *deriver) keptFrom(before *node, t *codecs.Type, k codecs.Kind) *node {
	for _, b := range append([]*node{before}, before.branches...) {
		switch {
		case b.kind == enum && k == codecs.String && t.Enum.HasPlainSymbols() && !d.defined[b]:
			wider := *b
			wider.symbols = slices.Concat(b.symbols, t.Enum.Beyond(b.symbols))
			d.defined[b] = true // further uses refer to wider by its name
			return &wider
		case b.kind == enum && k == codecs.String, b.hasLogicalTypeOf(t),
			b.logical == duration && t.WellKnown == codecs.AvroDuration,
			b.isProtoDuration() && t.WellKnown == codecs.ProtoDuration:
			return b
		}
	}
	return nil
}

// CanKeep reports whether TypedSchemaOf has a logical type or an enum for the values of t, with all their digits.
func CanKeep(t *codecs.Type) bool {
	if t.Logical == codecs.LogicalTime {
		return t.SecondDigits() <= 6
	}
	return timeType(t) != nil || t.Logical == codecs.LogicalUUID || t.IsDecimal() || t.Enum.HasPlainSymbols() ||
		t.WellKnown == codecs.AvroDuration || t.WellKnown == codecs.ProtoDuration
}

func (n *node) hasLogicalTypeOf(t *codecs.Type) bool {
	return t.Logical != codecs.NoLogical && n.logicalType() == t.Logical
}

// timeType returns the type for dates, timestamps or times of day, and nil for other values.
func timeType(t *codecs.Type) *node {
	n, digits := &node{kind: long}, t.SecondDigits()
	switch {
	case t.Logical == codecs.LogicalDate:
		n.kind, n.logical = intType, date
	case t.Logical == codecs.LogicalTime && digits <= 3:
		n.kind, n.logical = intType, timeMillis
	case t.Logical == codecs.LogicalTime:
		n.logical = timeMicros
	case t.Logical != codecs.LogicalTimestamp && t.Logical != codecs.LogicalLocalTimestamp:
		return nil
	case digits <= 3:
		n.logical = timestampMillis
	case digits <= 6:
		n.logical = timestampMicros
	default:
		n.logical = timestampNanos
	}
	n.meant = n.logical.String()
	if t.Logical == codecs.LogicalLocalTimestamp {
		n.meant = "local-" + n.meant
	}
	return n
}

// annotation returns what TypedSchemaOf needs to reproduce n.
func (n *node) annotation() (d codecs.Annotation) {
	switch n.logical {
	case timeMillis, timestampMillis:
		d.TimeDigits = 3
	case timeMicros, timestampMicros:
		d.TimeDigits = 6
	case timestampNanos:
		d.TimeDigits = 9
	case duration:
		d.WellKnown = codecs.AvroDuration
	}
	if n.kind == enum {
		d.Enum = &codecs.Enum{Symbols: n.symbols}
	}
	return d
}

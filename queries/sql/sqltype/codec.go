package sqltype

import (
	"maps"
	"slices"
	"strings"

	"leat/codecs"
)

var logicals = [len(names)]codecs.Logical{
	Date: codecs.LogicalDate, Time: codecs.LogicalTime, TimeTZ: codecs.LogicalZonedTime,
	Timestamp: codecs.LogicalLocalTimestamp, TimestampTZ: codecs.LogicalTimestamp, Interval: codecs.LogicalInterval,
	UUID: codecs.LogicalUUID, JSONB: codecs.LogicalJSON,
}

// Logical returns what values of the base stand for, where their kind does not tell.
func (b Base) Logical() codecs.Logical { return logicals[b] }

// Codec returns the type that a column of type t has in the table of a source. It includes null.
func (t Type) Codec() *codecs.Type {
	if t.Array {
		return &codecs.Type{Kinds: codecs.Kinds(codecs.Array, codecs.Null), Items: t.Element().Codec()}
	}
	c, kind := &codecs.Type{Logical: t.Base.Logical()}, codecs.String
	switch t.Base {
	case Bool:
		kind = codecs.Bool
	case Int2, Int4, Int8, OID:
		kind = codecs.Int
	case Float4, Float8:
		kind = codecs.Float
	case Numeric:
		kind, c.Scale = codecs.Decimal, max(t.Scale, 0)
		c.Precision = max(t.Size-t.Scale, 0) + c.Scale
	case Bytea:
		kind = codecs.Bytes
	case Char:
		c.Width = t.Size
	case JSONB:
		c.Kinds = codecs.AnyKind
	}
	c.Kinds |= codecs.Kinds(kind, codecs.Null)
	return c
}

// Column is like Codec, and the result also has t as its declared type.
func (t Type) Column() *codecs.Type { return t.Codec().WithDeclared(t.String()) }

// Declared returns the declared type of c. If c has none, it returns the result of FromCodec.
func Declared(c *codecs.Type) (t Type) {
	if c.Declared == "" || t.UnmarshalText([]byte(c.Declared)) != nil {
		return FromCodec(c)
	}
	return t
}

// SameValues reports whether FromCodec gives two types the same type, apart from its modifiers.
func SameValues(a, b *codecs.Type) bool { return FromCodec(a).Plain() == FromCodec(b).Plain() }

// FromCodec returns the type for the values of a schema, whatever type is declared for them: all integers are bigint,
// for example. It is jsonb if they are mixed or unknown. c may be nil.
func FromCodec(c *codecs.Type) Type {
	if c == nil {
		return Of(JSONB)
	}
	only := func(kinds ...codecs.Kind) bool { return c.Kinds.Values()&^codecs.Kinds(kinds...) == 0 }
	switch {
	case c.Logical != codecs.NoLogical:
		return Of(Base(slices.Index(logicals[:], c.Logical)))
	case only():
	case only(codecs.Bool):
		return Of(Bool)
	case only(codecs.Int):
		return Of(Int8)
	case only(codecs.Decimal) && c.Precision > 0:
		return Type{Base: Numeric, Sized: true, Size: c.Precision, Scale: c.Scale}
	case only(codecs.Int, codecs.Uint, codecs.Decimal):
		return Of(Numeric)
	case only(codecs.Int, codecs.Uint, codecs.Float):
		return Of(Float8)
	case only(codecs.Int, codecs.Uint, codecs.Float, codecs.Decimal):
		return Of(Numeric)
	case only(codecs.String) && c.Width > 0:
		return Type{Base: Char, Sized: true, Size: c.Width}
	case only(codecs.String):
		return Of(Text)
	case only(codecs.Bytes):
		return Of(Bytea)
	case only(codecs.Array) && c.Items != nil && c.Second == nil:
		if c.Items.Logical == codecs.LogicalJSON || !c.Items.Kinds.Has(codecs.Array) {
			return FromCodec(c.Items).ArrayOf()
		}
	}
	return Of(JSONB)
}

// KeepDetail returns a value of type t with the codecs.Detail of the cell from which it was converted. A time with
// fewer than six digits gets none, because its type rounds it.
func (t Type) KeepDetail(v, cell codecs.Value) codecs.Value {
	d := cell.Detail()
	if d == 0 || t.IsTime() && t.Sized && t.Size < 6 {
		return v
	}
	if cell.Kind == codecs.Int && v.Kind == codecs.Float && d == d.Branch() { // from a union of long and double
		d |= codecs.IntegerDetail(cell.Int())
	}
	return v.WithDetail(d)
}

// Annotate gives a new type the labels of an enum, or its elements if it is an array. u may be nil or citext.
func (u *UserType) Annotate(c *codecs.Type) {
	if u == nil || len(u.Ranks) == 0 {
		return
	}
	if c.Items != nil {
		c = c.Items
	}
	labels := slices.Sorted(maps.Keys(u.Ranks)) // including former names, which old records have
	slices.SortStableFunc(labels, func(a, b string) int { return strings.Compare(u.Ranks[a], u.Ranks[b]) })
	c.Enum = &codecs.Enum{Symbols: labels}
}

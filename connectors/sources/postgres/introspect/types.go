package introspect

import (
	"github.com/jackc/pgx/v5/pgtype"

	"leat/connectors/sources/postgres/pgtext"
	"leat/queries/source/store"
)

// dataType is a row of pg_type.
type dataType struct {
	OID        uint32
	Name       string   // typname
	Base       uint32   // of a domain
	Modifier   int32    // that a domain gives to its base type
	Element    uint32   // of an array
	Delimiter  byte     // between values of this type in an array
	Kind       string   // typtype
	Labels     []Label  // of an enum
	Parts      []uint32 // the types of the attributes of a composite type, or that of the bounds of a range
	Attributes uint32   // of a composite type, including those that have been dropped
}

// modifierOffset is what Postgres adds to the declared size of a numeric or a char(n).
const modifierOffset = 4

// moneyOID is the OID of the type money, for which package pgtype has no constant.
const moneyOID = 790

// columnOf describes a column. Domains are replaced by their base types, also as the elements of arrays.
func (s *snapshot) columnOf(a attribute) Column {
	t, modifier := s.baseType(a.Type, a.Modifier)
	text := pgtext.Type{Array: t.Element != 0}
	if text.Array {
		text.Delimiter = s.types[t.Element].Delimiter
		t, modifier = s.baseType(t.Element, modifier)
	}
	c := Column{Number: a.Number, TypeOID: a.Type, Modifier: a.Modifier, Version: a.Version}
	text.Type, c.Meaning = formOf(t.OID)
	text.Money = t.OID == moneyOID
	c.Name, c.Declared, c.NotNull, c.Type, c.Array, c.Text = a.Name, a.Declared, a.NotNull, text.Type, text.Array, text
	if c.Type == store.Text && c.Meaning == "" {
		c.Family, c.Collation, c.Nondeterministic = s.familyOf(t), a.Collation.Name, a.Collation.Nondeterministic
	}
	if c.Type == store.Decimal {
		c.Precision, c.Scale = digitsOf(modifier)
	}
	if t.OID == pgtype.BPCharOID {
		c.Width = max(0, int(modifier-modifierOffset))
	}
	return c
}

func (s *snapshot) baseType(oid uint32, modifier int32) (dataType, int32) {
	t := s.types[oid]
	for ; t.Base != 0; t = s.types[t.Base] {
		if modifier < 0 {
			modifier = t.Modifier
		}
	}
	return t, modifier
}

// formOf says how the values of a type are written. Enums, ranges, composite types and those of extensions are text.
func formOf(oid uint32) (store.Type, store.Meaning) {
	switch oid {
	case pgtype.BoolOID:
		return store.Bool, ""
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.OIDOID:
		return store.Int, ""
	case pgtype.Float4OID, pgtype.Float8OID:
		return store.Float, ""
	case pgtype.NumericOID:
		return store.Decimal, ""
	case pgtype.ByteaOID:
		return store.Bytes, ""
	case pgtype.DateOID:
		return store.Date, ""
	case pgtype.TimestamptzOID:
		return store.Timestamp, ""
	case pgtype.TimestampOID:
		return store.Timestamp, store.LocalTimestamp
	case pgtype.JSONOID, pgtype.JSONBOID:
		return store.JSON, ""
	case pgtype.TimeOID:
		return store.Text, store.Time
	case pgtype.TimetzOID:
		return store.Text, store.ZonedTime
	case pgtype.IntervalOID:
		return store.Text, store.Interval
	case pgtype.UUIDOID:
		return store.Text, store.UUID
	}
	return store.Text, ""
}

// familyOf returns the family of a type that is written as text, and is not a domain.
func (s *snapshot) familyOf(t dataType) store.Family {
	switch t.OID {
	case pgtype.TextOID, pgtype.VarcharOID, pgtype.BPCharOID, pgtype.NameOID, pgtype.QCharOID:
		return store.FamilyText
	case pgtype.InetOID:
		return store.FamilyInet
	case moneyOID, pgtype.CIDROID, pgtype.MacaddrOID, pgtype.Macaddr8OID:
		return store.FamilyCanonical
	}
	switch {
	case t.Kind == "e":
		return store.FamilyEnum
	case t.Kind == "b" && t.Name == "citext":
		return store.FamilyCitext
	case (t.Kind == "r" || t.Kind == "m") && len(t.Parts) == 1:
		// The bounds of other ranges may be equal although their texts differ, as 1.0 and 1.00 do.
		bound, _ := s.baseType(t.Parts[0], -1)
		if form, _ := formOf(bound.OID); form == store.Int || form == store.Date || form == store.Timestamp {
			return store.FamilyRange
		}
	}
	return store.FamilyOther
}

// digitsOf returns the digits of a numeric in all and after the point, or 0 and 0 if they are not fixed. The declared
// scale has 11 bits with a sign. It may be negative, or greater than the precision.
func digitsOf(modifier int32) (precision, scale int) {
	if modifier < modifierOffset {
		return 0, 0
	}
	bits := int(modifier - modifierOffset)
	precision, scale = bits>>16, (bits&0x7ff^0x400)-0x400
	if scale < 0 {
		return precision - scale, 0
	}
	return max(precision, scale), scale
}

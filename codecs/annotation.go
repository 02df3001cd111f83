package codecs

import (
	"math/bits"
	"slices"
)

// Annotation is what a schema says about values beyond their kinds and their logical type. Expressions ignore it. It
// is for the schemas that are generated with FormatSpec.KeepTypes.
type Annotation struct {
	// TimeDigits is the unit of a time, as the number of digits after the seconds: 3, 6 or 9. It is 0 if unknown.
	TimeDigits int       `json:"time_digits,omitempty"`
	Enum       *Enum     `json:"enum,omitempty"`
	WellKnown  WellKnown `json:"well_known,omitempty"`
}

// Enum has the strings that the values of an enum can be. Immutable.
type Enum struct {
	Symbols []string `json:"symbols"`
	// Numbers has the number of each symbol in Protobuf. It is nil for the enums of other formats.
	Numbers []int32 `json:"numbers,omitempty"`
}

// HasPlainSymbols reports whether e has symbols, all of which are names in both Avro and Protobuf. e may be nil.
func (e *Enum) HasPlainSymbols() bool {
	return e != nil && len(e.Symbols) > 0 &&
		!slices.ContainsFunc(e.Symbols, func(symbol string) bool { return symbol == "" || FieldName(symbol) != symbol })
}

// Beyond returns the symbols of e that are not among known. e may be nil.
func (e *Enum) Beyond(known []string) []string {
	if e == nil {
		return nil
	}
	isKnown := make(map[string]bool, len(known))
	for _, symbol := range known {
		isKnown[symbol] = true
	}
	return slices.DeleteFunc(slices.Clone(e.Symbols), func(symbol string) bool { return isKnown[symbol] })
}

// WellKnown names a standard type of a format whose values are plain numbers or objects in a row.
type WellKnown string

// The well-known types. Those of Protobuf have the names of their messages.
const (
	AvroDuration   WellKnown = "duration"                  // an Object
	ProtoTimestamp WellKnown = "google.protobuf.Timestamp" // an Int with milliseconds
	ProtoDuration  WellKnown = "google.protobuf.Duration"  // an Int with milliseconds
	ProtoDate      WellKnown = "google.type.Date"          // an Object
	ProtoTime      WellKnown = "google.type.TimeOfDay"     // an Object
	ProtoDecimal   WellKnown = "confluent.type.Decimal"    // an Object
)

// SecondDigits returns how many digits the timestamps or times of day of t can have after the seconds.
func (t *Type) SecondDigits() int {
	switch {
	case t.TimeDigits > 0:
		return t.TimeDigits
	case t.Fractions > 1:
		return bits.Len16(t.Fractions) - 1
	case t.Kinds.Has(String): // as in SQL
		return 6
	}
	return 3
}

// IsDecimal reports whether the values of t are decimals, some of which may be integers.
func (t *Type) IsDecimal() bool { return t.Kinds.Values()&^AnyInt == Kinds(Decimal) }

// Branch returns the type of those values of t that are of kind k. That is t, unless t is a union in which exactly one
// branch has them.
func (t *Type) Branch(k Kind) *Type {
	has := func(b *Type) bool { return b.Kinds.Has(k) }
	if i := slices.IndexFunc(t.Branches, has); i >= 0 && !slices.ContainsFunc(t.Branches[i+1:], has) {
		return t.Branches[i]
	}
	return t
}

// annotationWith returns the annotation that holds for the values of both types.
func (t *Type) annotationWith(other *Type) Annotation {
	both := Annotation{Enum: common(t, other, t.Enum, other.Enum)}
	both.WellKnown = common(t, other, t.WellKnown, other.WellKnown)
	if t.Enum != nil && other.Enum != nil && slices.Equal(t.Enum.Symbols, other.Enum.Symbols) {
		both.Enum = t.Enum
	}
	if t.TimeDigits > 0 || other.TimeDigits > 0 {
		both.TimeDigits = max(t.SecondDigits(), other.SecondDigits())
	}
	return both
}

// IsFineTime reports whether t is a time or a duration of Avro or Protobuf whose unit is below a millisecond.
func (t *Type) IsFineTime() bool { return t.TimeDigits > 3 || t.WellKnown == ProtoDuration }

// Contains reports whether is holds for t or for a type inside it. t may be nil.
func (t *Type) Contains(is func(*Type) bool) bool {
	seen := map[*Type]bool{nil: true}
	var visit func(*Type) bool
	visit = func(t *Type) bool {
		if seen[t] {
			return false
		}
		seen[t] = true
		return is(t) || visit(t.Items) || visit(t.Values) || slices.ContainsFunc(t.Branches, visit) ||
			slices.ContainsFunc(t.Fields, func(f TypeField) bool { return visit(f.Type) })
	}
	return visit(t)
}

package codecs

// Type describes the possible values of a row, member or element: their kinds and, for objects and arrays, the types of
// their contents. The types of recursive schemas form cycles. Immutable after its creation; safe for concurrent use.
type Type struct {
	Kinds KindSet
	// CellKinds has the kinds that cells can have, if they differ from Kinds, else 0. See Cells.
	CellKinds KindSet
	// ExtraKinds has kinds that records can have at a path although their schema does not say so, such as the null that
	// JSON has for a float that is not finite. Expressions allow for them, and derived schemas ignore them. See Possible.
	ExtraKinds KindSet
	Logical    Logical
	Annotation
	// Declared is the type in SQL of the column that the values come from, such as "integer" or "character(4)". It is ""
	// if there is no such column, for example because a spec has computed them. See sqltype.Declared.
	Declared string
	// Connect is set for the types of FormatSpec.Exact that have a name in Kafka Connect.
	Connect *ConnectType
	// Precision is the maximum number of digits of a Decimal, and Scale is how many of them are after the decimal
	// point. Precision is 0 if this is unknown.
	Precision, Scale int
	// Outgrown means that the numbers need 64 bits or all of Precision. Otherwise a schema of any range matches them.
	Outgrown bool
	// Single means that all floats have 32 bits, see Singles.
	Single bool
	// Width is the number of characters to which texts are filled with spaces, as in char(n); 0 if they are not.
	Width int
	// Caseless means that texts which differ only in their case are equal, as in citext.
	Caseless bool
	// Fractions is set for the dates and times of Parquet files, whose texts have all digits of their unit. Bit n is set
	// if a text can have n digits after the seconds. A date has none.
	Fractions uint16
	// Fields has the members of an object in order, if it cannot have others; nil if the members are unknown.
	Fields []TypeField
	// Items is the type of the elements of an array, and Values is the type of the members of an object with any member
	// names; nil if it is unknown.
	Items, Values *Type
	// Second is the type of the second element if all arrays have two, such as a name and a value; otherwise nil.
	Second *Type
	// Branches has the types of a union; a value has one of them. In JSON text, {"Name": value} may stand for a value
	// of the branch with this Name.
	Branches []*Type
	Name     string

	Text         TextMeaning // how a string in JSON text is converted to a number
	NullIsAbsent bool        // in JSON text, null stands for a missing value
}

// TextMeaning says how a string is converted where the schema has a number.
type TextMeaning uint8

// The values of TextMeaning. TextIsText means that strings are not converted.
const (
	TextIsText      TextMeaning = iota
	TextIsInteger               // decimal digits
	TextIsDecimal               // a decimal number
	TextIsInstant               // a time, converted to milliseconds since 1970
	TextIsLocalTime             // a date or time, which is in UTC unless it has a time zone
	TextIsTimeOfDay             // converted to milliseconds since midnight
	TextIsDuration              // seconds with the suffix s, converted to milliseconds
)

// TypeField is a member of an object.
type TypeField struct {
	Name string
	Type *Type // its kinds include Missing if the member is optional
	// In JSON text, the member may also have the name Also. If it is missing, it has the value Default, which is JSON
	// text. "" = none.
	Also, Default string
}

// ScalarType returns the type of values of the given kinds.
func ScalarType(kinds KindSet) *Type { return &Type{Kinds: kinds} }

// UnknownType returns the type of values about which nothing is known.
func UnknownType() *Type { return &Type{Kinds: AnyKind} }

// Known reports whether the kinds of the values of t are known, and also the members of objects and the elements of
// arrays. It does not check whether the types of these members and elements are known.
func (t *Type) Known() bool {
	switch {
	case t.Anything():
		return false
	case t.Kinds.Has(Object) && t.Fields == nil && t.Values == nil:
		return false
	}
	return !t.Kinds.Has(Array) || t.Items != nil
}

// Anything reports whether nothing is known about the values of t, except possibly that they are not null.
func (t *Type) Anything() bool { return t.Kinds.Values() == AnyKind.Values() }

// With returns t with additional kinds, or t itself if it already has them.
func (t *Type) With(kinds KindSet) *Type {
	if t.Kinds&t.Cells()&kinds == kinds {
		return t
	}
	more := *t
	more.Kinds |= kinds
	if more.CellKinds != 0 {
		more.CellKinds |= kinds
	}
	return &more
}

// Cells returns the kinds that cells of type t can have. For enums, this includes the kind of numbers without a name.
func (t *Type) Cells() KindSet {
	if t.CellKinds != 0 {
		return t.CellKinds
	}
	return t.Kinds
}

// Possible returns the kinds of Cells and ExtraKinds.
func (t *Type) Possible() KindSet { return t.Cells() | t.ExtraKinds }

// WithExtra returns t with additional ExtraKinds, or t itself if they are already possible.
func (t *Type) WithExtra(kinds KindSet) *Type {
	if t.Possible()&kinds == kinds {
		return t
	}
	more := *t
	more.ExtraKinds |= kinds
	return &more
}

// Without returns a copy of t without the given kinds.
func (t *Type) Without(kinds KindSet) *Type {
	less := *t
	less.Kinds &^= kinds
	less.CellKinds &^= kinds
	return &less
}

// WithDeclared returns t with another declared type, or t itself if it already has that one.
func (t *Type) WithDeclared(name string) *Type {
	if t.Declared == name {
		return t
	}
	other := *t
	other.Declared = name
	return &other
}

// Or returns the type of values that have either of two types. If both types have objects with different members, or
// arrays of different objects or arrays, the result does not have the types of their contents.
func (t *Type) Or(other *Type) *Type {
	both := &Type{Kinds: t.Kinds | other.Kinds, Fractions: t.Fractions | other.Fractions}
	both.Annotation, both.Single = t.annotationWith(other), t.singleWith(other)
	both.Logical, both.Declared = common(t, other, t.Logical, other.Logical), common(t, other, t.Declared, other.Declared)
	both.Caseless = t.Caseless || other.Caseless
	if t.CellKinds|other.CellKinds != 0 {
		both.CellKinds = t.Cells() | other.Cells()
	}
	both.Precision, both.Scale = t.digitsWith(other)
	if !t.Kinds.Has(String) || !other.Kinds.Has(String) || t.Width == other.Width {
		both.Width = max(t.Width, other.Width)
	}
	switch a, b := t.Kinds.Has(Object), other.Kinds.Has(Object); {
	case a && b && (!sameFields(t.Fields, other.Fields) || t.Values != other.Values):
	case a:
		both.Fields, both.Values = t.Fields, t.Values
	case b:
		both.Fields, both.Values = other.Fields, other.Values
	}
	switch a, b := t.Kinds.Has(Array), other.Kinds.Has(Array); {
	case a && b && t.Items != nil && other.Items != nil && t.Items.isScalar() && other.Items.isScalar():
		both.Items = t.Items.Or(other.Items)
	case a && b && t.Items != other.Items:
	case a:
		both.Items = t.Items
	case b:
		both.Items = other.Items
	}
	return both
}

// common returns a property of the values of two types, given that x is the property of a and y that of b. It is the
// zero value if they differ. A type that has only nulls does not count.
func common[T comparable](a, b *Type, x, y T) (both T) {
	switch {
	case x == y || b.Kinds.Values() == 0:
		return x
	case a.Kinds.Values() == 0:
		return y
	}
	return both
}

// digitsWith returns the precision and scale that are sufficient for the decimals and integers of two types.
func (t *Type) digitsWith(other *Type) (precision, scale int) {
	const ofInt = 20
	whole := 0
	for _, one := range [2]*Type{t, other} {
		switch {
		case one.Kinds.Has(Decimal) && one.Precision == 0:
			return 0, 0
		case one.Kinds.Has(Decimal):
			whole, scale = max(whole, one.Precision-one.Scale), max(scale, one.Scale)
		case one.Kinds&AnyInt != 0:
			whole = max(whole, ofInt)
		}
	}
	if !(t.Kinds | other.Kinds).Has(Decimal) {
		return 0, 0
	}
	return whole + scale, scale
}

func (t *Type) isScalar() bool { return !t.Kinds.Has(Object) && !t.Kinds.Has(Array) }

func sameFields(a, b []TypeField) bool {
	if len(a) != len(b) || (a == nil) != (b == nil) {
		return false
	}
	return len(a) == 0 || &a[0] == &b[0]
}

package expr

import (
	"time"

	"leat/codecs"
)

// Scope resolves the names in an expression.
type Scope interface {
	// Field returns the column with the values of a field, and their type.
	Field(path codecs.Path) (column int, t Type, err error)
	// Type returns the type of a field without using it. For the zero Path, and for a field that the rows lack, it returns
	// what is assumed of a value whose origin is not known.
	Type(path codecs.Path) Type

	// Settings implements the remaining methods.
	Zones() codecs.ZoneRules
	IsOfPattern() bool
}

// Type describes the values of a column. It is all that an expression knows about them.
type Type struct {
	Of *codecs.Type
	// Kinds are those by which an expression is refused. They may be more than Of has, see type.go.
	Kinds Kinds
	// Zone is the zone of times in text that name none; nil if there is none.
	Zone *time.Location
	// Changes is nil unless the values may have been converted, by an envelope or by the source of a table.
	Changes *Changes
}

// Unknown returns the type of any value that comes from the same rows as those of t.
func (t Type) Unknown() Type {
	return Type{Of: codecs.UnknownType(), Kinds: KindAny, Zone: t.Zone, Changes: t.Changes.Indirect()}
}

// OrNull returns the type of values that may also be null.
func (t Type) OrNull() Type {
	t.Of, t.Kinds = t.Of.With(codecs.Kinds(codecs.Null)), t.Kinds|KindNull
	return t
}

// Settings are the same for all expressions of a query.
type Settings struct {
	Rules codecs.ZoneRules // of the time zones that expressions name; nil for the current ones
	// OfPattern means that the query has a pattern, so its aggregates are the "values" of steps. It only changes advice.
	OfPattern bool
}

// Zones returns Rules.
func (s Settings) Zones() codecs.ZoneRules { return s.Rules }

// IsOfPattern returns OfPattern.
func (s Settings) IsOfPattern() bool { return s.OfPattern }

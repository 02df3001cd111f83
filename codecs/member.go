package codecs

import (
	"fmt"
	"strings"
)

// MemberError is the error for a part of a row that does not match a schema.
type MemberError struct {
	Path   string // path of the part, in the notation of Path; empty for the row itself
	Reason string
	// Unknown is true if the type of the values is unknown, and NoField if the schema has no field for them.
	Unknown, NoField bool
	OutOfRange       bool       // the value is a number that a wider type of its kind may hold
	Unfilled         bool       // the member is missing, and readers would get the zero value of its field
	NewSymbol        *NewSymbol // nil unless the value is a string that an enum lacks
}

// NewSymbol is a string that is not among the Known symbols of an enum.
type NewSymbol struct {
	Symbol string
	Known  []string
}

// WithNewSymbol sets NewSymbol if symbol is a valid name, and returns e.
func (e *MemberError) WithNewSymbol(symbol string, known []string) *MemberError {
	if name := FieldName(symbol); symbol != "" && name == symbol {
		e.NewSymbol = &NewSymbol{Symbol: name, Known: known} // unlike symbol, name is not a view of the row
	}
	return e
}

// AsOutOfRange sets OutOfRange, and returns e.
func (e *MemberError) AsOutOfRange() *MemberError {
	e.OutOfRange = true
	return e
}

// NoMember returns the error for a member for which the schema has no field. fields has the names of the existing ones.
func NoMember(name, schema string, fields []string) *MemberError {
	err := &MemberError{Reason: "the schema " + schema + " has no such field" + Meant(name, fields), NoField: true}
	return err.Within(Step{Member: name})
}

// Error returns the path of the member and the reason.
func (e *MemberError) Error() string {
	if e.Path == "" {
		return "the row: " + e.Reason
	}
	return fmt.Sprintf("field %q: %s", e.Path, e.Reason)
}

// IsMemberReason reports whether reason begins like the text of a MemberError that has a path. It is for the
// reasons that sinks store for skipped rows. Old ones begin with "member".
func IsMemberReason(reason string) bool {
	return strings.HasPrefix(reason, `field "`) || strings.HasPrefix(reason, `member "`)
}

// VersionRefused is in the reason for a skipped row if a wider version of the sink's schema would have taken the row.
const VersionRefused = "the registry has refused a wider schema"

// Within adds a step at the beginning of the path, and returns e.
func (e *MemberError) Within(s Step) *MemberError {
	before := NewPath(s).String()
	switch {
	case e.Path == "":
		e.Path = before
	case e.Path[0] == '[':
		e.Path = before + e.Path
	default:
		e.Path = before + "." + e.Path
	}
	return e
}

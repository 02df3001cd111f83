package source

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/log/bus"
)

// The limits of a spec.
const (
	MaxName   = 64  // bytes of the name of a source
	MaxTables = 500 // of a source
	maxText   = 255 // bytes of any other string
)

// Spec is the parsed spec of a source. It is stored as one object, with the members of its Selection.
type Spec struct {
	Name       string `json:"name"`
	Kind       string `json:"kind"`
	Connection string `json:"connection"`
	// Selection is nil if this node does not have the kind.
	Selection Selection `json:"-"`

	stored json.RawMessage // only until Selection is decoded
}

// specHead is a Spec without its methods.
type specHead Spec

// MarshalJSON returns the stored form of the spec.
func (s Spec) MarshalJSON() ([]byte, error) {
	if s.Selection == nil {
		return s.stored.MarshalJSON()
	}
	head := bus.EncodeDoc(specHead(s))
	return fmt.Appendf(head[:len(head)-1], ",%s", bus.EncodeDoc(s.Selection)[1:]), nil
}

// UnmarshalJSON reads the stored form of a spec, except for its Selection.
func (s *Spec) UnmarshalJSON(text []byte) error {
	s.stored = bytes.Clone(text)
	return json.Unmarshal(text, (*specHead)(s))
}

func (s *Spec) decodeSelection(kinds []Kind) error {
	kind, ok := findKind(kinds, s.Kind)
	if !ok {
		return nil
	}
	text := s.stored
	s.Selection, s.stored = kind.NewSelection(), nil
	return json.Unmarshal(text, s.Selection)
}

// Written returns the spec as a user would write it.
func (s *Spec) Written() json.RawMessage {
	out := fmt.Appendf(nil, `{"name":%s,%s:%s`, bus.EncodeDoc(s.Name), bus.EncodeDoc(s.Kind), bus.EncodeDoc(s.Connection))
	if s.Selection != nil {
		out = s.Selection.AppendWritten(out)
	}
	return append(out, '}')
}

func (s *Spec) sameConnection(other *Spec) bool {
	return s.Kind == other.Kind && s.Connection == other.Connection
}

// same reports whether two specs of a source differ at most in the order of their tables.
func (s *Spec) same(other *Spec) bool {
	return s.sameConnection(other) && s.Selection.Same(other.Selection)
}

// ValidName reports whether a source can have this name: [A-Za-z0-9_][A-Za-z0-9_-]*, of at most MaxName bytes.
func ValidName(name string) bool {
	return len(name) <= MaxName && bus.ValidTopic(name) && !strings.Contains(name, ".")
}

func invalidName(name string) Problem {
	return Problem{Pointer: "/name", Message: fmt.Sprintf(
		"%q is not a valid source name: it can have up to %d letters, digits, _ and -, and must not begin with -",
		fault.Clip(name, 80), MaxName)}
}

// CheckName returns the error Invalid "invalid_source" unless a name is valid for a source.
func CheckName(name string) error {
	if ValidName(name) {
		return nil
	}
	return Refusal(fault.Invalid, []Problem{invalidName(name)})
}

// TopicPart replaces each character that the name of a topic cannot have by an underscore.
func TopicPart(name string) string {
	return strings.Map(func(c rune) rune {
		if !bus.ValidTopic("a" + string(c)) {
			return '_'
		}
		return c
	}, name)
}

// Refusal returns the error "invalid_source" with all problems, or nil if all of them are warnings.
func Refusal(kind fault.Kind, problems []Problem) error {
	blocking := slices.DeleteFunc(slices.Clone(problems), func(p Problem) bool { return p.Warning })
	if len(blocking) == 0 {
		return nil
	}
	message := blocking[0].Message
	if more := len(blocking) - 1; more > 0 {
		message += fmt.Sprintf(` (and %d more in "problems")`, more)
	}
	return fault.New(kind, "invalid_source", "%s", message).
		With("pointer", blocking[0].Pointer).With("problems", append(blocking, warningsOf(problems)...))
}

// warningsOf returns the problems that are warnings. The result is not nil.
func warningsOf(problems []Problem) []Problem {
	return slices.DeleteFunc(append([]Problem{}, problems...), func(p Problem) bool { return !p.Warning })
}

package expr

import (
	"errors"
	"slices"

	"leat/codecs"
)

// key() is the stored key as text, and decoded_key() is its value. A text has no fields, so key().id stands for
// decoded_key().id.

var (
	keyStep        = codecs.Step{Index: -6, IsIndex: true}
	decodedKeyStep = codecs.Step{Index: -30, IsIndex: true}
	allHeadersStep = codecs.Step{Index: -31, IsIndex: true}
)

var errKeysNotDecoded = errors.New(`decoded_key() and the fields of key() need a query that reads the topic itself: ` +
	`give them a name in its "select"`)

// KeyPath returns the path of key() within a record.
func KeyPath() codecs.Path { return codecs.NewPath(keyStep) }

// AllHeadersPath returns the path of dataflow.AllHeaders within a record. Expressions cannot name it.
func AllHeadersPath() codecs.Path { return codecs.NewPath(allHeadersStep) }

// HeaderPath returns the path of header(name) within a record.
func HeaderPath(name string) codecs.Path {
	return codecs.NewPath(headerStep, codecs.Step{Member: name})
}

// enterKey replaces key() by decoded_key() in steps, and reports whether they have either.
func enterKey(steps []codecs.Step) bool {
	if at := slices.Index(steps, keyStep); at >= 0 {
		steps[at] = decodedKeyStep
	}
	return slices.Contains(steps, decodedKeyStep)
}

// aroundKey is like Nested.Around for a field of decoded_key().
func aroundKey(path codecs.Path) (whole, below codecs.Path, ok bool) {
	steps := path.Steps()
	end := slices.Index(steps, decodedKeyStep) + 1
	if end == 0 || end == len(steps) {
		return whole, below, false
	}
	return codecs.NewPath(steps[:end]...), codecs.NewPath(steps[end:]...), true
}

// AsDecodedKey returns the text of decoded_key() for the same record if e is key(), and otherwise "". e may be nil.
func (e *Expr) AsDecodedKey() string {
	if e == nil || e.op != opField || !slices.Contains(e.path.Steps(), keyStep) {
		return ""
	}
	steps := slices.Clone(e.path.Steps())
	enterKey(steps)
	return FieldText(codecs.NewPath(steps...))
}

// KeyUse is a call of key(), or a field of the key.
type KeyUse struct {
	Key   codecs.Path // of the call, such as left.key()
	Field codecs.Path // within the key; empty for its stored text
}

// KeyUses returns the uses of record keys in e, which may be nil.
func (e *Expr) KeyUses() (uses []KeyUse) {
	e.visit(func(part *Expr) {
		if whole, below, ok := aroundKey(part.path); ok {
			uses = append(uses, KeyUse{whole, below})
		} else if part.AsDecodedKey() != "" {
			uses = append(uses, KeyUse{Key: part.path})
		}
	})
	return uses
}

// ReadsHeader reports whether the expression calls header().
func (e *Expr) ReadsHeader() bool {
	return e.hasPart(func(part *Expr) bool { return slices.Contains(part.path.Steps(), headerStep) })
}

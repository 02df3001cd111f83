// Package sqlstate has the errors of SQL statements, with the codes that Postgres gives them.
package sqlstate

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Error is a problem with a statement or with one of its rows. It is not modified once it has been returned.
type Error struct {
	Code, Message, Hint string
	Detail              string // sentences about the particular case; may be ""
	Position            int    // the byte offset in the statement plus 1; 0 = none
	// Table and Constraint name the constraint that a statement violates. Table is as the topic has it.
	Table, Constraint string
	// NoSuchTable means that the name of a table stands for nothing, unlike a table whose topic is gone.
	NoSuchTable bool
}

// Errorf returns an error without a hint and a position.
func Errorf(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// WithHint returns a copy of e that says what to do instead.
func (e *Error) WithHint(format string, args ...any) *Error {
	hinted := *e
	hinted.Hint = fmt.Sprintf(format, args...)
	return &hinted
}

const beforeHint = "; hint: "

// Error returns the text that FromReason reads. The code comes first, so that it is kept if the text is shortened.
func (e *Error) Error() string {
	text := "SQLSTATE " + e.Code + ": " + e.Message
	if e.Hint != "" {
		text += beforeHint + e.Hint
	}
	return text
}

var codeInReason = regexp.MustCompile(`SQLSTATE ([0-9A-Z]{5}): `)

// FromReason finds the Error with whose text the reason of a dead letter ends. It returns nil if there is none.
func FromReason(text string) *Error {
	at := codeInReason.FindStringSubmatchIndex(text)
	if at == nil {
		return nil
	}
	e := &Error{Code: text[at[2]:at[3]]}
	e.Message, e.Hint, _ = strings.Cut(text[at[1]:], beforeHint)
	return e
}

// As returns the Error in the chain of err, nil if there is none.
func As(err error) *Error {
	e, _ := errors.AsType[*Error](err)
	return e
}

// At returns err with the position of a byte offset. It returns err itself if that has a position or is no Error, or if
// the offset is negative.
func At(err error, offset int) error {
	e := As(err)
	if e == nil || e.Position != 0 || offset < 0 {
		return err
	}
	placed := *e
	placed.Position = offset + 1
	return &placed
}

// Moved returns err with its position moved by some bytes, for a text that is part of a longer one. A position that
// would be before the text is dropped.
func Moved(err error, bytes int) error {
	e := As(err)
	if e == nil || e.Position == 0 {
		return err
	}
	moved := *e
	moved.Position = max(0, e.Position+bytes)
	return &moved
}

// OfRow is like FromReason, but makes a DataException of a reason that has no code.
func OfRow(reason string) *Error {
	if e := FromReason(reason); e != nil {
		return e
	}
	return Errorf(DataException, "%s", reason)
}

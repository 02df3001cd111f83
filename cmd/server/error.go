package server

import "fmt"

// Error is an error that the user can correct, with a code for programs.
type Error struct {
	Code string // "usage" for an invalid setting; other codes name a conflict with what exists, such as a port in use
	text string
}

func (e *Error) Error() string { return e.text }

// wrongSetting returns the error for an invalid setting.
func wrongSetting(format string, args ...any) error {
	return &Error{Code: "usage", text: fmt.Sprintf(format, args...)}
}

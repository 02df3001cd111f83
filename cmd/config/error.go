package config

import "fmt"

// Error is an error that the user can correct. It has a machine-readable code.
type Error struct {
	Code string // "usage" for an invalid setting; other codes identify resource conflicts, such as a port in use
	Text string
}

func (e *Error) Error() string { return e.Text }

// Errorf returns the error for an invalid setting.
func Errorf(format string, args ...any) error {
	return &Error{Code: "usage", Text: fmt.Sprintf(format, args...)}
}

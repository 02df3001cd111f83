package introspect

import (
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// ConnectError returns an error of pgconn.ConnectConfig with a text of one line that has each cause once. By default
// pgconn tries each address with and without TLS, and gives each attempt a line. Other errors are returned as they are.
func ConnectError(err error) error {
	if _, ok := errors.AsType[*pgconn.ConnectError](err); !ok {
		return err
	}
	return &connectError{shorten(err.Error()), err}
}

type connectError struct {
	text  string
	cause error
}

func (e *connectError) Error() string { return e.text }
func (e *connectError) Unwrap() error { return e.cause }

// shorten joins the lines of the attempts, which have the form "ADDRESS (HOST): CAUSE".
func shorten(text string) string {
	const noTLS = "): tls error: server refused TLS connection"
	head, rest, ok := strings.Cut(text, "\n\t")
	if !ok {
		return text
	}
	var attempts []string
	for line := range strings.SplitSeq(rest, "\n\t") {
		line = strings.Replace(line, "ValidateConnect failed: ", "", 1)
		address, cause, ok := strings.Cut(line, "): ")
		if ok && strings.HasSuffix(cause, "timeout: context deadline exceeded") {
			line = address + "): no answer in time"
		}
		// A server without TLS is not the cause if the attempt without TLS has failed too.
		attempts = slices.DeleteFunc(attempts, func(a string) bool { return a == line || a == address+noTLS })
		attempts = append(attempts, line)
	}
	return head + " " + strings.Join(attempts, "; ")
}

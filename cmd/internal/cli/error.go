package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"leat/client"
	"leat/cmd/config"
	"leat/cmd/internal/output"
	"leat/internal/fault"
	"leat/internal/howto"
)

// The exit codes. Scripts rely on them, so they must not change.
const (
	ExitOK          = 0
	ExitFailure     = 1
	ExitUsage       = 2
	ExitNotFound    = 3
	ExitConflict    = 4
	ExitUnavailable = 5
)

// Error is the failure of a command. It carries the exit code of the process, and the error details to print.
type Error struct {
	Exit int
	Code string
	Text string
	Body json.RawMessage // the server's error response; nil if the error is not from a server
}

func (f *Error) Error() string { return f.Text }

// SilentExit is returned by a command that has already printed its result, to set the exit code without a message.
type SilentExit int

func (e SilentExit) Error() string { return fmt.Sprint("exit code ", int(e)) }

// Usagef returns an error about the command line, with the exit code ExitUsage.
func Usagef(format string, args ...any) error {
	return &Error{Exit: ExitUsage, Code: "usage", Text: fmt.Sprintf(format, args...)}
}

// exitCodeForStatus returns the exit code for an HTTP status. Status 0 means that no server answered.
func exitCodeForStatus(status int) int {
	switch status {
	case http.StatusNotFound:
		return ExitNotFound
	case http.StatusConflict, http.StatusPreconditionFailed:
		return ExitConflict
	case 0, http.StatusServiceUnavailable, http.StatusRequestTimeout, http.StatusTemporaryRedirect,
		http.StatusBadGateway, http.StatusGatewayTimeout:
		return ExitUnavailable
	default:
		return ExitFailure
	}
}

// Classify converts any error to an Error with the matching exit code.
func Classify(err error) *Error {
	if f, ok := errors.AsType[*Error](err); ok {
		if err == error(f) {
			return f
		}
		return &Error{Exit: f.Exit, Code: f.Code, Text: err.Error(), Body: f.Body}
	}
	out := &Error{Exit: ExitFailure, Code: "failure", Text: howto.Commands(err.Error())}
	if refused, ok := errors.AsType[*client.Error](err); ok {
		out.Exit, out.Code, out.Body = exitCodeForStatus(refused.Status), refused.Code, refused.JSON
		if refused.JSON == nil {
			out.Text = strings.Replace(out.Text, refused.Suggestion, suggestion(refused), 1)
		}
		return out
	}
	if setting, ok := errors.AsType[*config.Error](err); ok {
		out.Code, out.Exit = setting.Code, ExitConflict
		if setting.Code == "usage" {
			out.Exit = ExitUsage
		}
		return out
	}
	if e := fault.As(err); e != nil {
		out.Code, out.Text = e.Code, fmt.Sprintf("%s (%s)", out.Text, e.Code)
		switch e.Kind {
		case fault.NotFound:
			out.Exit = ExitNotFound
		case fault.Conflict, fault.Precondition:
			out.Exit = ExitConflict
		case fault.Unavailable, fault.Timeout:
			out.Exit = ExitUnavailable
		}
	}
	return out
}

// report prints an error in the requested output format and returns the exit code.
func (s *Session) report(err error) int {
	f := *Classify(err)
	if f.Body == nil {
		f.Text = s.origins.reword(f.Text)
	}
	if refused, ok := errors.AsType[*client.Error](err); ok {
		f.Text += s.origins.connectionOrigin(refused, f.Text)
	}
	if CheckFormat(s.Format) != nil || s.Format == output.FormatTable {
		fmt.Fprintf(s.Err, "leat: %s\n", f.Text)
		return f.Exit
	}
	body := f.Body
	if body == nil {
		body, _ = json.Marshal(struct {
			OK      bool   `json:"ok"`
			Error   string `json:"error"`
			Message string `json:"message"`
		}{false, f.Code, f.Text}) // json.Marshal cannot fail on a bool and strings
	}
	if err := output.WriteDocument(s.Err, s.Format, body); err != nil {
		fmt.Fprintf(s.Err, "leat: %s\n", f.Text)
	}
	return f.Exit
}

// Abort ends the process at once, for a node that cannot shut down cleanly.
func (s *Session) Abort(err error) { os.Exit(s.report(fmt.Errorf("the node stopped: %w", err))) }

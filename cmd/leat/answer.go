package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"leat/client"
	"leat/cmd/internal/output"
	"leat/cmd/server"
	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/usertext"
)

// The exit codes. Scripts rely on them, so they must not change.
const (
	exitOK          = 0
	exitFailure     = 1
	exitUsage       = 2
	exitNotFound    = 3
	exitConflict    = 4
	exitUnavailable = 5
)

// failure is an error with the exit code of the command and the body that is printed with -o json or yaml.
type failure struct {
	exit int
	code string
	text string
	body json.RawMessage // as the server sent it; nil if the error is not from a server
}

func (f *failure) Error() string { return f.text }

// exitWith is the result of a command that has printed its answer, and has nothing to add but an exit code.
type exitWith int

func (e exitWith) Error() string { return fmt.Sprint("exit code ", int(e)) }

// usage returns an error about the command line.
func usage(format string, args ...any) error {
	return &failure{exit: exitUsage, code: "usage", text: fmt.Sprintf(format, args...)}
}

// exitOfStatus returns the exit code for an HTTP status. Status 0 means that no server answered.
func exitOfStatus(status int) int {
	switch status {
	case http.StatusNotFound:
		return exitNotFound
	case http.StatusConflict, http.StatusPreconditionFailed:
		return exitConflict
	case 0, http.StatusServiceUnavailable, http.StatusRequestTimeout, http.StatusTemporaryRedirect,
		http.StatusBadGateway, http.StatusGatewayTimeout:
		return exitUnavailable
	default:
		return exitFailure
	}
}

// classify converts an error to a failure with the matching exit code.
func classify(err error) *failure {
	if f, ok := errors.AsType[*failure](err); ok {
		if err == error(f) {
			return f
		}
		return &failure{exit: f.exit, code: f.code, text: err.Error(), body: f.body}
	}
	out := &failure{exit: exitFailure, code: "failure", text: howto.Commands(err.Error())}
	if refused, ok := errors.AsType[*client.Error](err); ok {
		out.exit, out.code, out.body = exitOfStatus(refused.Status), refused.Code, refused.JSON
		if refused.JSON == nil {
			out.text = strings.Replace(out.text, refused.Suggestion, suggestion(refused), 1)
		}
		return out
	}
	if setting, ok := errors.AsType[*server.Error](err); ok {
		out.code, out.exit = setting.Code, exitConflict
		if setting.Code == "usage" {
			out.exit = exitUsage
		}
		return out
	}
	if e := fault.As(err); e != nil {
		out.code, out.text = e.Code, fmt.Sprintf("%s (%s)", out.text, e.Code)
		switch e.Kind {
		case fault.NotFound:
			out.exit = exitNotFound
		case fault.Conflict, fault.Precondition:
			out.exit = exitConflict
		case fault.Unavailable, fault.Timeout:
			out.exit = exitUnavailable
		}
	}
	return out
}

// report prints an error in the requested output format and returns the exit code.
func (s *session) report(err error) int {
	f := *classify(err)
	if f.body == nil {
		f.text = s.origins.reword(f.text)
	}
	if refused, ok := errors.AsType[*client.Error](err); ok {
		f.text += s.origins.blame(refused, f.text)
	}
	if checkFormat(s.format) != nil || s.format == output.FormatTable {
		fmt.Fprintf(s.err, "leat: %s\n", f.text)
		return f.exit
	}
	body := f.body
	if body == nil {
		body, _ = json.Marshal(struct {
			OK      bool   `json:"ok"`
			Error   string `json:"error"`
			Message string `json:"message"`
		}{false, f.code, f.text}) // strings can always be encoded
	}
	if err := output.WriteDocument(s.err, s.format, body); err != nil {
		fmt.Fprintf(s.err, "leat: %s\n", f.text)
	}
	return f.exit
}

// plural returns a number with a noun, such as "1 row" or "2 rows".
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%s %ss", usertext.Thousands(int64(n)), noun)
}

func checkFormat(format string) error {
	switch format {
	case output.FormatTable, output.FormatJSON, output.FormatYAML:
		return nil
	}
	return usage("--output has to be table, json or yaml, not %q", format)
}

// formatOf returns the output format that the command line requests, even if the rest of it cannot be parsed, so that
// the error is printed in that format. Without a valid flag, it returns the first valid format of others.
func formatOf(args []string, others ...string) string {
	format := output.FormatTable
	for _, other := range slices.Backward(others) {
		if other = strings.ToLower(other); checkFormat(other) == nil {
			format = other
		}
	}
	for i, arg := range args {
		value, found := strings.CutPrefix(arg, "--output=")
		switch {
		case found:
		case (arg == "-o" || arg == "--output") && i+1 < len(args):
			value = args[i+1]
		case strings.HasPrefix(arg, "-o"):
			value = strings.TrimPrefix(arg[2:], "=")
		default:
			continue
		}
		if value = strings.ToLower(value); checkFormat(value) == nil {
			format = value
		}
	}
	return format
}

// answer prints a response of the server, either as the document itself or as draw does. err is that of the request.
func (s *session) answer(body []byte, err error, draw func(io.Writer) error) error {
	if err != nil {
		return err
	}
	if s.format != output.FormatTable {
		return output.WriteDocument(s.out, s.format, body)
	}
	return draw(s.text())
}

// show prints a value like answer, after encoding it as JSON.
func (s *session) show(value any, draw func(io.Writer) error) error {
	body, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encode the answer: %w", err)
	}
	return s.answer(body, nil, draw)
}

// text returns the writer for human-readable output.
func (s *session) text() io.Writer { return output.TextWriter{W: s.out} }

// line returns a function that prints one line of text.
func line(format string, args ...any) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := fmt.Fprintf(w, format+"\n", args...)
		return err
	}
}

// warn prints warnings to the standard error, with their advice as commands.
func (s *session) warn(warnings ...string) {
	for _, warning := range warnings {
		fmt.Fprintf(s.err, "warning: %s\n", howto.Commands(warning))
	}
}

// noteLimit says that only as much was printed as the default of --limit allows.
func noteLimit(w io.Writer, noun string, limit int) {
	fmt.Fprintf(w, "leat: printed the first %s; --limit 0 prints all\n", plural(limit, noun))
}

// readAnswer decodes a response of the server.
func readAnswer(body []byte, into any) error {
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("read the answer of the server: %w", err)
	}
	return nil
}

// instant formats epoch milliseconds as a time in UTC.
func instant(ms int64) string {
	return time.UnixMilli(ms).UTC().Format(time.RFC3339)
}

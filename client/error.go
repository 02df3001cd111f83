package client

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

const (
	// No node sends these.
	codeUnreachable = "unreachable"
	codeUnexpected  = "unexpected_answer"
)

// Error is an error response of a node, or the failure to reach one. Use errors.As to get it.
type Error struct {
	Status     int    // HTTP status; 0 without a response
	Code       string // stable: a code of docs/errors.md, "unreachable" or "unexpected_answer"
	Message    string
	Suggestion string          // what to do, or the URL of a page that describes it
	Problems   []Problem       // of a query spec
	Line       int             // line of the request body with the error, from 1; 0 if unknown
	JSON       json.RawMessage // the response body; nil if there is none or it is not from Leat
	Err        error           // the reason why there is no response

	// SourceProblems are those of the spec of a source, with the warnings at the end.
	SourceProblems []SourceProblem
	// Stale is set if a row was not found in a view that is stale.
	Stale *Stale
	// Warnings are set if a row was not found in a view whose query has left out rows.
	Warnings []string
	// SQLState is the code that Postgres has for the error of a statement, and Hint says what to write instead.
	SQLState, Hint string
	// Position is the number of the character in the SQL at which the error is, from 1; 0 if unknown. Completed is the
	// number of statements that have been executed before the error.
	Position, Completed int

	undone bool // the request was certainly not executed, and a retry may succeed
}

// Problem is one error in a query spec.
type Problem struct {
	Pointer string `json:"pointer"` // a JSON pointer, "" for the whole spec
	Message string `json:"message"`
	Line    int    `json:"line"`
	Column  int    `json:"column"`
	// SQL is nil unless the problem is in the member "sql". Its Line and Column count within the statement.
	SQL *SQLProblem `json:"statement,omitempty"`
}

// SQLProblem is a problem with the statement of a spec.
type SQLProblem struct {
	State   string `json:"sqlstate"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
	Line    int    `json:"line,omitempty"`
	Column  int    `json:"column,omitempty"`
}

func (e *Error) Error() string {
	switch {
	case e.JSON == nil:
		return e.Message + "; " + e.Suggestion
	case e.SQLState != "":
		return strings.TrimSuffix(fmt.Sprintf("%s (SQLSTATE %s). %s", e.Message, e.SQLState, e.Hint), ". ")
	case len(e.SourceProblems) > 0:
		return e.describeSourceProblems()
	case len(e.Problems) == 0:
		return fmt.Sprintf("%s (%s)", e.Message, e.Code)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "the query spec has %s (%s)", plural(len(e.Problems), "problem"), e.Code)
	for _, p := range e.Problems {
		where := cmp.Or(p.Pointer, "(the spec)")
		fmt.Fprintf(&b, "\n  %d:%d %s: %s", p.Line, p.Column, where, p.Message)
	}
	return b.String()
}

func (e *Error) describeSourceProblems() string {
	var b strings.Builder
	problems := 0
	for _, p := range e.SourceProblems {
		b.WriteString("\n  ")
		if p.Warning {
			b.WriteString("warning: ")
		} else {
			problems++
		}
		if p.Table != "" && !strings.Contains(p.Message, p.Table) {
			b.WriteString(p.Table + ": ")
		}
		b.WriteString(p.Message)
		for line := range strings.Lines(strings.TrimSpace(p.SQL)) {
			b.WriteString("\n      " + strings.TrimSuffix(line, "\n"))
		}
	}
	return fmt.Sprintf("the source has %s (%s)%s", plural(problems, "problem"), e.Code, &b)
}

// plural returns a number with a noun, such as "1 record" or "2 records".
func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

func (e *Error) Unwrap() error { return e.Err }

// NotFound reports whether there is no such topic, key, query, source or schema.
func (e *Error) NotFound() bool { return e.Status == http.StatusNotFound }

// Unreachable reports whether no node answered.
func (e *Error) Unreachable() bool { return e.Code == codeUnreachable }

// refusal returns the Error for a response that is not a success.
func refusal(server *url.URL, status int, body []byte) *Error {
	var content struct {
		Error     string    `json:"error"`
		Number    int       `json:"error_code"` // instead, of the schema registry
		Message   string    `json:"message"`
		Docs      string    `json:"docs"`
		Retryable bool      `json:"retryable"`
		Written   int       `json:"written"` // records of a call that was done in part
		Line      int       `json:"line"`
		Problems  []Problem `json:"problems"`
		Stale     *Stale    `json:"stale"`
		Warnings  []string  `json:"warnings"`
		SQLState  string    `json:"sqlstate"`
		Hint      string    `json:"hint"`
		Position  int       `json:"position"`
		Completed int       `json:"completed"`
	}
	readable := json.Unmarshal(body, &content) == nil
	if content.Error == "" && content.Number != 0 {
		content.Error = strconv.Itoa(content.Number)
	}
	if !readable || content.Error == "" {
		return &Error{Status: status, Code: codeUnexpected, Suggestion: "is it a Leat server?",
			Message: fmt.Sprintf("the server answered %d %s and no explanation", status, http.StatusText(status))}
	}
	e := &Error{Status: status, Code: content.Error, Message: content.Message, Problems: content.Problems,
		Line: content.Line, JSON: body, Stale: content.Stale, Warnings: content.Warnings,
		SQLState: content.SQLState, Hint: content.Hint, Position: content.Position, Completed: content.Completed,
		undone: content.Retryable && content.Error != "unknown_outcome" && content.Written+content.Completed == 0}
	if e.Code == "invalid_source" {
		var of struct{ Problems []SourceProblem }
		_ = json.Unmarshal(body, &of) // it has been decoded above
		e.Problems, e.SourceProblems = nil, of.Problems
	}
	if content.Docs != "" {
		e.Suggestion = "see " + server.String() + content.Docs
	}
	return e
}

// unanswered returns the Error for a request without a response.
func unanswered(server *url.URL, err error) *Error {
	if outer, ok := errors.AsType[*url.Error](err); ok {
		err = outer.Err
	}
	var dial *net.OpError
	e := &Error{Code: codeUnreachable, Message: fmt.Sprintf("cannot reach %s: %v", server, err), Err: err,
		undone: errors.As(err, &dial) && dial.Op == "dial"}
	var unknown x509.UnknownAuthorityError
	var header tls.RecordHeaderError
	switch {
	case errors.As(err, &unknown):
		e.Suggestion = "trust the CA of its certificate"
	case errors.As(err, &header), strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		e.Suggestion = "it does not speak HTTPS; call it by http://"
	case strings.Contains(err.Error(), "TLS handshake timeout"):
		e.Suggestion = "where it does not speak HTTPS, call it by http://"
	default:
		e.Suggestion = `is it running? Start one with "leat serve"`
	}
	return e
}

package client

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Statement is SQL to execute: one statement, or several with semicolons between them.
type Statement struct {
	SQL string `json:"sql"`
	// Params are the values of $1, $2 and so on. They are sent as JSON: a slice is an array, and a map is jsonb.
	Params []any `json:"params,omitempty"`
	// Data has the rows for COPY … FROM STDIN.
	Data string `json:"data,omitempty"`
	// Timeout is the time after which the node cancels the statements; 0 = one minute.
	Timeout time.Duration `json:"-"`
	// AllowLoss permits a change of a definition although a view loses rows when it is rebuilt.
	AllowLoss bool `json:"-"`
	// FromNow lets a replaced materialized view keep its state where that is possible.
	FromNow bool `json:"-"`
}

// SQLColumn is a column of a result.
type SQLColumn struct {
	Name string `json:"name"`
	Type string `json:"type"` // as Postgres spells it
	// Member is the name in the rows, if that is another one because several columns have the same Name.
	Member string `json:"member,omitempty"`
}

// SQLResult is the result of a statement.
type SQLResult struct {
	Answer
	Columns []SQLColumn       `json:"columns"`
	Rows    []json.RawMessage `json:"rows"`    // objects
	Command string            `json:"command"` // such as "INSERT 0 2"; "" if the statement returns rows
	Notices []string          `json:"notices"` // such as that a view is behind
	Earlier []SQLResult       `json:"earlier"` // the results of the statements before the last
}

// SQL is Execute for a text and its parameters.
func (c *Client) SQL(ctx context.Context, text string, params ...any) (SQLResult, error) {
	return c.Execute(ctx, Statement{SQL: text, Params: params})
}

// Execute executes statements, and returns the result of the last one. They are repeated only if it is certain that
// they have had no effect. An Error about a statement has a SQLState.
func (c *Client) Execute(ctx context.Context, s Statement) (SQLResult, error) {
	r, err := s.request("json")
	if err != nil {
		return SQLResult{}, err
	}
	return call[SQLResult](ctx, c, r)
}

func (s *Statement) request(format string) (Request, error) {
	r, err := newPost("/sql", s)
	r.Repeatable, r.Query, r.work = false, url.Values{"format": {format}}, cmp.Or(s.Timeout, time.Minute)
	if s.Timeout != 0 {
		r.Query.Set("timeout_ms", strconv.FormatInt(s.Timeout.Milliseconds(), 10))
	}
	if s.AllowLoss {
		r.Query.Set("allow_loss", "1")
	}
	if s.FromNow {
		r.Query.Set("from_now", "1")
	}
	return r, err
}

// SQLRows are the rows of a statement, which arrive while they are computed.
type SQLRows struct {
	Columns []SQLColumn
	Command string   // see SQLResult
	Notices []string // WriteTo may add more

	response *http.Response
}

// OpenRows is like Execute, for any number of rows in the format "csv" or "ndjson". The caller has to close them.
func (c *Client) OpenRows(ctx context.Context, s Statement, format string) (*SQLRows, error) {
	r, err := s.request(format)
	if err != nil {
		return nil, err
	}
	response, err := c.Open(ctx, r)
	if err != nil {
		return nil, err
	}
	rows := &SQLRows{Command: response.Header.Get("Leat-Command"), response: response}
	_ = json.Unmarshal([]byte(response.Header.Get("Leat-Columns")), &rows.Columns)  // the header may be absent
	_ = json.Unmarshal([]byte(response.Header.Get("Leat-Warnings")), &rows.Notices) // likewise
	return rows, nil
}

// WriteTo writes all rows. After an error, what has been written is incomplete.
func (r *SQLRows) WriteTo(to io.Writer) (int64, error) {
	w := &counted{to: to}
	err := w.download(r.response)
	_ = json.Unmarshal([]byte(r.response.Trailer.Get("Leat-Warnings")), &r.Notices) // a short answer has no trailer
	return w.written, err
}

// Close releases the rows, and cancels the statement if it has not ended.
func (r *SQLRows) Close() error { return r.response.Body.Close() }

package client

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// RunResult is the result of a spec that has run once.
type RunResult struct {
	Answer
	Rows        []json.RawMessage `json:"rows"`
	Counts      RowCounts         `json:"counts"`
	DeadLetters []json.RawMessage `json:"dead_letters"` // at most the first 20; Counts covers all
	Warnings    []string          `json:"warnings"`
}

// Run runs a spec once over all existing records, and stores nothing. The spec needs no name and no bound on its state.
// No row is late, and all windows close. Run returns all rows or an error. A timeout of 0 means one minute.
func (q Queries) Run(ctx context.Context, spec []byte, timeout time.Duration) (RunResult, error) {
	timeout = cmp.Or(timeout, time.Minute)
	return call[RunResult](ctx, q.client, Request{
		Method: http.MethodPost, Path: "/queries/run", Body: spec, Repeatable: true, work: timeout,
		Query: url.Values{"timeout_ms": {strconv.FormatInt(timeout.Milliseconds(), 10)}},
	})
}

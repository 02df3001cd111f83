// Package fetchtest reads the results, late rows and dead letters of queries in tests.
package fetchtest

import (
	"leat/internal/memory"
	"leat/log"
	"leat/queries/output"
	"leat/queries/results"
)

// Fetcher reads the logs of queries, as manage.Manager.Logs does.
type Fetcher interface {
	Rows(name string, of output.Log, offset log.Offset, limit int, meter memory.Meter) (results.Rows, error)
}

// Results returns results of a query, whose memory does not count.
func Results(f Fetcher, name string, offset log.Offset, limit int) (results.Rows, error) {
	return f.Rows(name, output.Results, offset, limit, memory.Unmetered)
}

// Late is like Results for late rows.
func Late(f Fetcher, name string, offset log.Offset, limit int) (results.Rows, error) {
	return f.Rows(name, output.Late, offset, limit, memory.Unmetered)
}

// DeadLetters is like Results for dead letters.
func DeadLetters(f Fetcher, name string, offset log.Offset, limit int) (results.Rows, error) {
	return f.Rows(name, output.Dead, offset, limit, memory.Unmetered)
}

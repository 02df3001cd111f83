package plan

import "leat/queries/expr"

// Dialect selects the meaning of a spec where releases differ. A stored query keeps the dialect with which it was
// created, so that an upgrade changes neither its results nor the meaning of its state.
type Dialect int

// The dialects, newest first. The zero value is that of new queries.
const (
	CurrentDialect Dialect = iota
	Dialect03              // of queries that release 0.3 stored
	Dialect02              // of queries that releases 0.1 and 0.2 stored
)

// release returns the release whose meaning expressions have.
func (d Dialect) release() expr.Release {
	switch d {
	case Dialect02:
		return expr.Release02
	case Dialect03:
		return expr.Release03
	}
	return expr.CurrentRelease
}

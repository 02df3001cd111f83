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

// produceTime returns what the name produce_time means in the dialect.
func (d Dialect) produceTime() expr.ProduceTimeName {
	switch d {
	case Dialect02:
		return expr.OnlyField
	case Dialect03:
		return expr.FieldOrTime
	}
	return expr.FieldOrTimeUnlessTested
}

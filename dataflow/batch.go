// Package dataflow defines the framework for operators: batches of rows, the interfaces of an operator, the graph that
// passes batches from one operator to the next, and the format of operator state in the state log. The operators are in
// package operators, and package queries/engine runs a graph. This package never reads a clock: it only uses event
// time.
package dataflow

import (
	"math"

	"leat/codecs"
	"leat/log"
)

// Time is an event time or a watermark, in milliseconds since the Unix epoch.
type Time int64

// MinTime is the watermark before the first row, MaxTime the last one of a bounded run.
const (
	MinTime Time = math.MinInt64
	MaxTime Time = math.MaxInt64
)

// MaxEventTime is the maximum distance of an event time from the Unix epoch: 100 million days, as in ECMAScript.
const MaxEventTime = 8_640_000_000_000_000

// Batch is a sequence of rows: records of one source partition in log order, or the output of an operator after an
// exchange. An exchange is an operator that mixes the rows of several partitions: a join, or an aggregate. Slices that
// are not nil have Rows elements. Strings and byte slices in the batch are valid until it has been processed, so an
// operator copies what it keeps.
type Batch struct {
	Source int // index of the partition in the list of all source partitions of the plan, or -1 after an exchange
	Shift  int // see Lane
	// Partition is the number of the partition in its topic. It has no meaning after an exchange.
	Partition  int32
	Rows       int
	Columns    codecs.Columns // one column per path that the plan needs, or per output of the previous operator
	Values     [][]byte       // the records as stored; nil after an exchange
	Lazy       LazyValues     // if not nil, it has the contents of Values; see Value
	Offsets    []log.Offset   // nil after an exchange
	Order      []log.Offset   // like Offsets, but different for the rows that unnest creates from one record
	Headers    []log.Headers  // nil after an exchange, or if the plan does not read headers
	RecordKeys [][]byte       // nil after an exchange, or if the plan does not read keys
	MaxRows    int            // maximum number of rows that an operator may create from a source batch
	Decoded    bool           // Columns has already been decoded, except for the rows in Bad
	Bad        []codecs.RowError
	Keys       [][]byte // group keys of output rows; nil without groups
	Times      []Time   // event times
	// Watermarks has the watermark for each row that decides whether the row is late. It is the highest event time of
	// the partition before this row, minus max_out_of_orderness and allowed_lateness, or the idle marker of the
	// partition if that is higher. It is MinTime if there is neither.
	Watermarks []Time
	Windows    []Time   // for each row, the start of its first window; nil before a window operator
	Selected   []int32  // rows that no operator has removed, ascending
	Names      []string // column names of joined rows and rows of tables; nil for other rows
	// Retracted marks the retractions: rows of a table that no longer exist. Each has come before with the same columns.
	// nil = all rows are new.
	Retracted []bool
	UpsertOps []UpsertOp // what to do with each row of a group; nil = write all
	Written   []Written  // for the Project that writes the rows of groups; nil if their operator keeps no hashes
	Final     bool       // no later rows of these groups and windows follow
	// Indivisible means that the rows come from a single record or a single change of a table, so that they cannot be
	// offered in smaller batches.
	Indivisible bool
	// DecodedKeys has the values of RecordKeys while a source batch is being decoded, if the plan reads them.
	DecodedKeys []codecs.Value

	effort  effort  // work that expressions have done for the rows
	account Account // of the graph; nil = none
}

// LazyValues computes the values of rows on demand. It is safe for concurrent use.
type LazyValues interface {
	Value(row int) []byte
}

// Value returns what a late record or a dead letter has for a row: its record, or its element after an unnest.
func (b *Batch) Value(row int) []byte {
	if b.Lazy != nil {
		return b.Lazy.Value(row)
	}
	return b.Values[row]
}

// OpAt returns what to do with a row of a group, see UpsertOps.
func (b *Batch) OpAt(row int) UpsertOp {
	if b.UpsertOps == nil {
		return Upsert
	}
	return b.UpsertOps[row]
}

// HeadersAt returns the headers of a row, nil if the batch has none. Those of output rows are stored with the results.
func (b *Batch) HeadersAt(row int32) log.Headers {
	if len(b.Headers) == 0 {
		return nil
	}
	return b.Headers[row]
}

// Lane returns the number of the source partition in the current stage of the query, or -1 after an exchange. A stage
// numbers the partitions that reach it from 0, as if it were a query of its own. A partition that reaches it on two
// paths, as in a union, has two lanes. Operators that keep state for each partition keep it by lane.
func (b *Batch) Lane() int {
	if b.Source < 0 {
		return -1
	}
	return b.Source + b.Shift
}

// UpsertOp says how the row of a group changes the output. With "emit": "changes", the rows of a group and window form
// a changelog: each row replaces the previous one, and a withdrawal removes the last row.
type UpsertOp uint8

// The upsert operations. A row cannot be written if an expression of the select fails for it.
const (
	Upsert   UpsertOp = iota // write it; a dead letter if that is not possible
	OnlyTry                  // do not write it; a dead letter if that would not be possible
	Replace                  // write it; withdraw the previous row if that is not possible
	Withdraw                 // withdraw the previous row
)

// Written has hashes of the row that the results have for a group, or 0 for none. The operator of the group sets both
// to the one that it has stored. The Project sets Next, and does not write a row whose hash is Last.
type Written struct{ Last, Next uint64 }

// Plus adds d. The result saturates at MinTime and MaxTime.
func (t Time) Plus(d int64) Time {
	sum := t + Time(d)
	switch {
	case d > 0 && sum < t:
		return MaxTime
	case d < 0 && sum > t:
		return MinTime
	}
	return sum
}

// Minus subtracts d, which is not negative, and saturates like Plus.
func (t Time) Minus(d int64) Time { return t.Plus(-d) }

// Expr computes a value from a row. It has no state, may be called for any row of the batch after
// BeginRow, and counts its work with Batch.Spend. After an error the row goes to the dead
// letters, with the text of the error as the reason. A value stays valid through later calls of Eval.
type Expr interface {
	Eval(b *Batch, row int) (codecs.Value, error)
}

// Selector is a condition that can be decided for many rows at once.
type Selector interface {
	// Select copies those elements of rows for which the condition is true to kept, and returns their number. kept has
	// room for all of them. ok is false if the cells of a row are not sufficient for the decision. Then Eval has to be
	// called for each row.
	Select(b *Batch, rows, kept []int32) (n int, ok bool)
}

// Column is the Expr that reads column c.
type Column int

// Eval returns the value of the column, which is valid as long as the batch. It never fails.
func (c Column) Eval(b *Batch, row int) (codecs.Value, error) {
	return b.Columns.Cols[c].Value(row), nil
}

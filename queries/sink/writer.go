package sink

import (
	"context"
	"errors"
	"time"

	"leat/internal/fault"
	"leat/log"
)

// Driver writes to the targets of one kind, with the connections that a node has for them. It is safe for concurrent
// use.
type Driver interface {
	// Check returns an error if this node would not write to the target for a new query. before are the targets of the
	// query that it replaces.
	Check(to *Target, before []Target) error
	// Writer returns a writer for c.Sink. It does not connect.
	Writer(c Config) Writer
}

// Writer writes a log to its target. One goroutine calls it, and drops it after any error but ErrDiverged. It may also
// be a ClusterWriter, a KeyedWriter, a DifferenceWriter, a RoundWriter, a Verifier or a Closer.
type Writer interface {
	// Open loads the stored progress, or starts at the first row.
	Open(ctx context.Context) error
	// Next returns the offset of the next row to write.
	Next() log.Offset
	// Write writes at least one row, from Next on and before offset to.
	Write(ctx context.Context, to log.Offset) error
	// Rest is called when all rows have been written.
	Rest(ctx context.Context) error
}

// KeyedWriter is a writer whose target has one row for each key.
type KeyedWriter interface {
	Writer
	// Seal keeps the pumps of a discarded version from writing any more rows. It may be repeated.
	Seal(ctx context.Context, v *Version) error
	// Diverged reports whether the target needs a sweep for a reason of its own.
	Diverged() bool
	// KeysOf returns the keys that the rows of a version have in the target; nil if these are their keys in the log.
	KeysOf(v *Version) RowKeys
	// Sweep deletes the stale keys, and returns their number.
	Sweep(ctx context.Context, s *Sweep) (deleted int64, err error)
}

// RoundWriter is a writer whose target can take any number of rows in one transaction.
type RoundWriter interface {
	KeyedWriter
	// WriteRound writes all rows before an offset, or none. If s is not nil, it sweeps in the same transaction.
	WriteRound(ctx context.Context, to log.Offset, s *Sweep) (deleted int64, err error)
	// Skip moves the position to an offset without writing the rows before it.
	Skip(ctx context.Context, to log.Offset) error
}

// Verifier is a writer whose target may lose rows while there is nothing to write.
type Verifier interface {
	// NextVerification returns a channel that is ready when Verify is due.
	NextVerification() <-chan time.Time
	// Verify returns a retryable error if the target has lost rows. The next pump writes them again.
	Verify(ctx context.Context) error
}

// Closer is a writer with connections of its own.
type Closer interface {
	// Close is called before the writer is dropped, even if it is not open.
	Close()
}

// Limits of one write. A single row may exceed them.
const (
	BatchRows  = 4096
	BatchBytes = 512 << 10
)

// ErrDiverged means that a round was not written, because the target has turned out to need a sweep.
var ErrDiverged = errors.New("the table has to be filled again")

// ErrSealed returns the error of a writer whose version has been sealed, see KeyedWriter.
func ErrSealed() error {
	return fault.New(fault.Conflict, "fenced", "the query has been restarted")
}

// ErrTakenOver returns the error of a writer whose position in its target has been changed by another one.
func ErrTakenOver() error {
	return fault.New(fault.Conflict, "fenced", "another node has taken over this sink")
}

// ErrShort returns the error for a log that has no row at an offset before its known end.
func ErrShort(topic string, end, to log.Offset) error {
	return fault.New(fault.Corrupt, "corrupt_record", "%s ends at offset %d, before %d", topic, end, to)
}

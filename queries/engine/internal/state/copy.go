package state

import (
	"context"

	"leat/dataflow/keyed"
	"leat/log"
)

// Copy is the local, on-disk copy of a query's keyed log, see package keyedlog. It holds the state entries as of some
// epoch. It may apply later epochs in the background, even while a job holds it. If it is lost or damaged meanwhile,
// NewCursor fails until the next call of Advance has succeeded. All its errors, including those of cursors, are
// retryable.
type Copy interface {
	keyed.Disk
	// Open returns the end offset (keyedlog.End.Next) of the last epoch in the copy. It returns 0 if there is no copy,
	// or if that offset is below the first offset of the log. The copy may also have some entries of later epochs.
	Open(ctx context.Context) (log.Offset, error)
	// Advance returns once the copy includes the epoch that ends at offset next. It creates the copy if there is none.
	Advance(ctx context.Context, next log.Offset) error
	// Release is called when the job no longer uses the copy. All cursors have been closed.
	Release()
}

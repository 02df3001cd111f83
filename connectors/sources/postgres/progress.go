package postgres

import (
	"errors"

	"leat/queries/source/store"
)

// markBytes is the size of the pieces in which a large transaction is stored.
const markBytes = 256 << 10

// progress tracks how far the stream has been applied, and has the Writer store that position with the records.
type progress struct {
	progressEnv
	// position is that of the changes that the Writer has been given.
	position position
	// reached is how far the stream has come: it has had all transactions whose commit records begin before it.
	reached lsn
	// resuming is true until the stream has reached the position that was stored before this run. expectsLast means
	// that it has yet to repeat position.Last.
	resuming, expectsLast bool
}

// progressEnv is what progress uses of the rest of the run.
type progressEnv struct {
	writer *store.Writer
	tx     *transaction

	enableConfirming   func()
	restartWithNewSlot func(reason string) error
	offerCut           func() error
	reconnectIfStale   func() error
}

// reach notes that the stream has had all transactions before a position.
func (pr *progress) reach(at lsn) error {
	pr.reached = max(pr.reached, at)
	if !pr.resuming {
		return nil
	}
	if pr.expectsLast && pr.reached > pr.position.Last.LSN {
		return pr.restartWithNewSlot(otherHistory)
	}
	if !pr.expectsLast && pr.reached >= pr.position.LSN {
		pr.resuming = false
		pr.enableConfirming()
	}
	return nil
}

// save lets the Writer store the changes so far. It moves the cut if the tables are known to have a state that the
// database had.
func (pr *progress) save() error {
	if err := pr.advance(); err != nil {
		return err
	}
	return pr.mark()
}

// advance moves the position and the next cut to where the stream is, unless that is inside of a transaction.
func (pr *progress) advance() error {
	if pr.tx.open || pr.resuming {
		return nil
	}
	pr.position.LSN = max(pr.position.LSN, pr.reached)
	if err := pr.offerCut(); err != nil {
		return err
	}
	return pr.reconnectIfStale()
}

// mark tells the Writer that the records so far belong to the position, so that it can store them.
func (pr *progress) mark() error { return pr.writer.Mark(pr.position) }

// markIfLarge calls mark if the records since the last mark have reached markBytes.
func (pr *progress) markIfLarge() error {
	if pr.writer.Unmarked() < markBytes {
		return nil
	}
	return pr.mark()
}

// flush calls mark, and waits until the records and the position are stored.
func (pr *progress) flush() error {
	if err := pr.mark(); err != nil {
		return err
	}
	return pr.writer.Flush()
}

// errReconnect ends a run that has stored a position from which it needs a new stream.
var errReconnect = errors.New("the stream has to be started again")

// reconnect stores the position, and returns errReconnect.
func (pr *progress) reconnect() error {
	if err := pr.flush(); err != nil {
		return err
	}
	return errReconnect
}

package postgres

import (
	"errors"

	"leat/queries/source/store"
)

// markBytes is how many bytes of a large transaction are stored at a time.
const markBytes = 256 << 10

// progress tracks how far the replication stream has been applied. It passes that position to the store.Writer, which
// stores it together with the records.
type progress struct {
	progressEnv
	// position is just after the last change that has been passed to the Writer.
	position position
	// reached is how far the stream has been read: all transactions whose commit records begin before it have arrived.
	reached lsn
	// resuming is true after a restart, until the replication stream has reached the stored position. expectsLast is
	// true while Postgres has yet to resend the transaction position.Last.
	resuming, expectsLast bool
}

// progressEnv holds the dependencies of the type progress. They are set in wiring.go.
type progressEnv struct {
	writer *store.Writer
	tx     *transaction

	enableConfirming   func()
	restartWithNewSlot func(reason string) error
	offerCut           func() error
	reconnectIfStale   func() error
}

// reach records that all transactions before the WAL position at have arrived.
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

// save tells the Writer to store the changes so far. It also advances the cut, if the topics are known to match a state
// that the database has had.
func (pr *progress) save() error {
	if err := pr.advance(); err != nil {
		return err
	}
	return pr.mark()
}

// advance moves the position up to pr.reached, and offers it as the next cut. It does nothing inside a transaction, or
// while resuming.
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

// mark passes the current position to the Writer, which may then store the records so far together with it.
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

// errReconnect ends a run so that Kind.Run starts a new stream at the stored position.
var errReconnect = errors.New("the stream has to be started again")

// reconnect stores the position, and returns errReconnect.
func (pr *progress) reconnect() error {
	if err := pr.flush(); err != nil {
		return err
	}
	return errReconnect
}

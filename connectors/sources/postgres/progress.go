package postgres

import "errors"

// markBytes is how many bytes of a large transaction are stored at a time.
const markBytes = 256 << 10

// progress tracks how far the replication stream has been applied. It passes that position to the store.Writer, which
// stores it together with the records.
type progress struct {
	*session

	// position is just after the last change that has been passed to the Writer.
	position position
	// reached is how far the stream has been read: all transactions whose commit records begin before it have arrived.
	reached lsn
	// resuming is true after a restart, until the replication stream has reached the stored position. expectsLast is
	// true while Postgres has yet to resend the transaction position.Last.
	resuming, expectsLast bool
}

// mark passes the current position to the Writer, which may then store the records so far together with it.
func (pr *progress) mark() error { return pr.Writer.Mark(pr.position) }

// markIfLarge calls mark if the records since the last mark have reached markBytes.
func (pr *progress) markIfLarge() error {
	if pr.Writer.Unmarked() < markBytes {
		return nil
	}
	return pr.mark()
}

// flush calls mark, and waits until the records and the position are stored.
func (pr *progress) flush() error {
	if err := pr.mark(); err != nil {
		return err
	}
	return pr.Writer.Flush()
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

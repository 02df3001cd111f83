package postgres

import "errors"

// markBytes is the size of the pieces in which a large transaction is stored.
const markBytes = 256 << 10

// reach notes that the stream has had all transactions before a position.
func (r *run) reach(at lsn) error {
	r.reached = max(r.reached, at)
	if !r.resuming {
		return nil
	}
	if r.expectsLast && r.reached > r.position.Last.LSN {
		return r.startOver(otherHistory)
	}
	if !r.expectsLast && r.reached >= r.position.LSN {
		r.resuming = false
		r.stream.EnableConfirming()
	}
	return nil
}

// save lets the Writer store the changes so far. It moves the cut if the tables are known to have a state that the
// database had.
func (r *run) save() error {
	if err := r.advance(); err != nil {
		return err
	}
	return r.mark()
}

// advance moves the position and the next cut to where the stream is, unless that is inside of a transaction.
func (r *run) advance() error {
	if r.transaction.open || r.resuming {
		return nil
	}
	r.position.LSN = max(r.position.LSN, r.reached)
	if err := r.offerCut(); err != nil {
		return err
	}
	return r.renewStream()
}

// mark tells the Writer that the records so far belong to the position, so that it can store them.
func (r *run) mark() error { return r.Writer.Mark(r.position) }

// markIfLarge calls mark if the records since the last mark have reached markBytes.
func (r *run) markIfLarge() error {
	if r.Writer.Unmarked() < markBytes {
		return nil
	}
	return r.mark()
}

// flush calls mark, and waits until the records and the position are stored.
func (r *run) flush() error {
	if err := r.mark(); err != nil {
		return err
	}
	return r.Writer.Flush()
}

// errReconnect ends a run that has stored a position from which it needs a new stream.
var errReconnect = errors.New("the stream has to be started again")

// reconnect stores the position, and returns errReconnect.
func (r *run) reconnect() error {
	if err := r.flush(); err != nil {
		return err
	}
	return errReconnect
}

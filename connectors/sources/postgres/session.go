package postgres

import (
	"context"
	"fmt"
	"sync"
	"time"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/catalog"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/publications"
	"leat/connectors/sources/postgres/replication"
	"leat/internal/fault"
)

// session has the settings and the connections of a run, and owns its goroutines. The parts of the run embed it, so
// it must not refer to a part. Its fields are not assigned after the first goroutine has started.
type session struct {
	cdc.Run
	config Config
	slot   string

	dialer       *pgsession.Dialer
	control      *pgsession.Control
	stream       *replication.Stream
	observer     *catalog.Observer
	publications *publications.Set

	ctx     context.Context // ends with the first error of any goroutine, which is its cause
	fail    context.CancelCauseFunc
	running sync.WaitGroup
}

// emit writes a logical decoding message with the slot's name as its prefix, and returns its WAL position.
func (s *session) emit(content string) (lsn, error) { return s.control.Emit(s.ctx, s.slot, content) }

// reportInvisible tells the user that the source waits for the transaction xid to become visible.
func (s *session) reportInvisible(xid uint32) {
	s.Report(fmt.Sprintf("the source waits for transaction %d, which is committed but not visible yet: "+
		"Postgres is probably waiting for a synchronous standby", xid))
}

// background runs work in another goroutine. An error ends the run.
func (s *session) background(work func() error) {
	s.running.Go(func() {
		defer func() {
			if cause := recover(); fault.LogPanic(s.Logger, "source "+s.Source.Name, cause) {
				s.fail(fault.New(fault.Internal, "internal", "follow the database: %v", cause))
			}
		}()
		if err := work(); err != nil {
			s.fail(err)
		}
	})
}

func (s *session) every(interval time.Duration, work func() error) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if err := work(); err != nil {
				return err
			}
		case <-s.ctx.Done():
			return nil
		}
	}
}

// send reports whether the value has been sent before ctx ended.
func send[T any](ctx context.Context, to chan<- T, value T) bool {
	select {
	case to <- value:
		return true
	case <-ctx.Done():
		return false
	}
}

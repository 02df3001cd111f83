package postgres

import (
	"fmt"
	"time"
)

// blockingInterval is how often a copy looks for transactions that wait for it.
const blockingInterval = 100 * time.Millisecond

// giveWaySQL ends the process $1 if it keeps another one from getting a lock. Canceling its statement would not be
// enough, because a process that waits for its client to read does not notice that.
const giveWaySQL = `
SELECT pg_terminate_backend($1) WHERE EXISTS (
	SELECT FROM pg_locks WHERE CASE WHEN NOT granted THEN $1 = ANY (pg_blocking_pids(pid)) END)`

// giveWay ends a process of the source as soon as another transaction waits for it. stop has to be called before the
// connection of the process is closed, and reports whether the process has been ended.
func (r *run) giveWay(process string) (stop func() (ended bool)) {
	stopping, done, ended := make(chan struct{}), make(chan struct{}), false
	r.background(func() error {
		defer close(done)
		for !ended {
			select {
			case <-time.After(blockingInterval):
			case <-stopping:
				return nil
			}
			rows, err := r.control.Query(r.ctx, giveWaySQL, process)
			if err != nil {
				return fmt.Errorf("look for transactions that wait for the copy: %w", err)
			}
			ended = len(rows) > 0
		}
		return nil
	})
	return func() bool {
		close(stopping)
		<-done
		return ended
	}
}

package statements

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/node/workload"
	"leat/queries/querytest"
)

// heavyRows is a Buffer in which each row takes 8 KiB.
type heavyRows struct {
	collector
	dropped, reserved int // rows
}

func (h *heavyRows) Size() int { return len(h.current.Rows) << 13 }

func (h *heavyRows) DropRows() {
	h.dropped += len(h.current.Rows)
	h.current.Rows = nil
}

func (h *heavyRows) Reserve(context.Context) error {
	h.reserved = len(h.current.Rows)
	return nil
}

func TestBufferedSelectStartsOver(t *testing.T) {
	t.Parallel()
	for statement, want := range map[string]int{
		`TABLE t`: 4000, `SELECT i FROM t LIMIT 3000`: 3000, `SELECT i FROM t GROUP BY i`: 4000,
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t, querytest.Bus(t, nil), Limits{})
			n.want(`CREATE TABLE t (i int); INSERT INTO t SELECT i FROM generate_series(1, 4000) i`, "INSERT 0 4000")
			pool := n.limitMemory(128 << 20)
			other := n.config.Scheduler.Begin(t.Context(), func() {}, nil)
			if err := other.NewAccount().Set(112 << 20); err != nil { // only a loan is left
				t.Fatal(err)
			}
			var to heavyRows
			var err error
			var client sync.WaitGroup
			client.Go(func() { err = n.Execute(t.Context(), Request{SQL: statement}, &to) })
			time.Sleep(time.Second) // in virtual time
			takeLoan := func(ctx context.Context) error { return workload.NewAccount(ctx).Set(16 << 20) }
			if err := n.config.Scheduler.Do(t.Context(), takeLoan); err != nil {
				t.Error(err)
			}
			synctest.Wait()
			if to.dropped == 0 || pool.Used() != 112<<20 {
				t.Errorf("%s waits with its rows", statement)
			}
			_ = other.End()
			client.Wait()
			if rows := len(to.current.Rows); err != nil || rows != want || to.reserved != want {
				t.Errorf("%s: %d rows, %d reserved, %v", statement, rows, to.reserved, err)
			}
		})
	}
}

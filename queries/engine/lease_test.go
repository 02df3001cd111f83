package engine

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/memory"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/node/admission"
	"leat/queries/node/statebudget"
	"leat/queries/querytest"
)

// longCommits makes each transaction take longer than a turn.
type longCommits struct{ bus.Documents }

func (d longCommits) Transact(ctx context.Context, txn bus.Txn) (bus.TxnResult, error) {
	time.Sleep(time.Second / 2)
	return d.Documents.Transact(ctx, txn)
}

// runInTurns is like run, beside a rival that asks for all buffers of the node again and again. It also returns how
// often a job has waited.
func (s *spillTrial) runInTurns() (got Trial, waits int) {
	synctest.Test(s.t, func(t *testing.T) {
		const buffers = 64 << 20
		node, inner := memory.NewBudget(1<<30), spillTrial{t: t, bus: s.bus, copy: s.copy, config: s.config}
		c := &inner.config
		c.Admission = admission.NewController(node.Pool(memory.QueryBuffers), 1, buffers, querytest.BubbleClock{})
		c.Docs, c.Budget = longCommits{c.Docs}, statebudget.New(1<<30, node)
		c.Report = func(a activity.Activity) {
			if a.Phase == activity.Queued {
				waits++
			}
		}
		ctx, stop := context.WithCancel(t.Context())
		go func() {
			rival := c.Admission.NewLease()
			defer rival.Close()
			for ctx.Err() == nil && rival.Acquire(ctx, admission.Brief, buffers, nil) == nil {
				time.Sleep(time.Millisecond)
				rival.Release()
				time.Sleep(time.Second / 3)
			}
		}()
		got = inner.run()
		stop()
		time.Sleep(time.Second)
		for _, pool := range node.Usage() {
			if pool.Bytes != 0 {
				t.Errorf("%d bytes are left in %s", pool.Bytes, pool.Use)
			}
		}
	})
	return got, waits
}

// TestLeasesDoNotChangeResults covers queries in memory that read ahead. checkSpilled covers those on disk.
func TestLeasesDoNotChangeResults(t *testing.T) {
	t.Parallel()
	in := spillInput{}
	for i := range 20_000 {
		in.add("in", 0, nil, fmt.Appendf(nil, `{"t":%d,"k":%d}`, i, i%5000))
	}
	const source = `{"topic":"in","event_time":"t","until":"end"}`
	for name, fields := range map[string]string{
		"copy":   `"source":` + source + `,"select":{"t":"t"}`,
		"window": `"source":` + source + `,"window":{"tumbling":7000},"group_by":["k"],"aggregate":{"s":"sum(t)"}`,
		"join": `"join":{"left":` + source + `,"right":` + source + `,"on":[["k","k"]],"window":{"tumbling":7000}},` +
			`"select":{"l":"left.t","r":"right.t"}`,
	} {
		t.Run(name, func(t *testing.T) {
			plain := newSpillTrial(t, in, fields, Options{})
			s := newSpillTrial(t, in, fields, Options{
				Workers: 2, Backlog: 1, BatchRows: 70, EpochRows: 500, EpochBytes: 8 << 10, SaveInterval: time.Hour,
			})
			got, waits := s.runInTurns()
			s.wantRows("in turns", got, plain.rows(plain.run()))
			if waits < 3 {
				t.Errorf("the job has waited %d times", waits)
			}
		})
	}
}

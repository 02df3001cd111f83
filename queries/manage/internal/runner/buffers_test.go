package runner_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/memory"
	"leat/internal/taskgroup"
	"leat/queries/manage"
	"leat/queries/manage/internal/runner"
	"leat/queries/node/admission"
	"leat/queries/querytest"
	"leat/queries/sink"
	"leat/queries/sink/topic"
)

// TestOnlyBacklogsWaitForBuffers runs a chain of queries that ends in a sink, on a node of 128 MiB whose memory for
// busy jobs is taken.
func TestOnlyBacklogsWaitForBuffers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, node := querytest.Bus(t, nil), memory.NewBudget(128<<20)
		m := manage.NewManager(manage.ManagerConfig{
			Topics: b, Docs: b, Moments: b, Sinks: b.Sinks(), SinkKinds: sink.Kinds{topic.Kind}, Clock: querytest.BubbleClock{},
			Owner: "one", Memory: node, StateBytes: 1 << 30,
		})
		background := taskgroup.New(t.Context())
		defer background.Close()
		background.Go(func(ctx context.Context) { _ = m.Run(ctx) })
		var stuck []*admission.Lease
		for range 10 {
			l := runner.NewJobLease(m.Runner)
			l.TryAcquire(admission.Long, node.Total())
			stuck = append(stuck, l)
			time.Sleep(time.Minute)
		}
		for _, spec := range []string{
			`{"name":"a","source":{"topic":"in"},"select":{"k":"k"}}`,
			`{"name":"b","source":{"query":"a"},"select":{"k":"k"}}`,
			`{"name":"c","source":{"query":"b"},"select":{"k":"k"},"sink":{"topic":"out"}}`,
		} {
			if _, _, _, err := m.Changes.Create(t.Context(), []byte(spec)); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		wantRecords := func(when string, want int) {
			time.Sleep(5 * time.Second)
			if got := len(querytest.Records(t, b, "out", 0)); got != want {
				t.Errorf("%s: the sink has %d records, want %d", when, got, want)
			}
		}
		const few, backlog = 100, 3000
		querytest.Append(t, b, 0, slices.Repeat([]string{`{"k":"a"}`}, few)...)
		wantRecords("a few records", few)
		querytest.Append(t, b, 0, slices.Repeat([]string{fmt.Sprintf(`{"k":"%01000d"}`, 0)}, backlog)...)
		time.Sleep(time.Minute)
		wantRecords("a backlog", few)
		if s, err := m.Status.Get(t.Context(), "a"); !strings.Contains(fmt.Sprintf("%+v", s), "waiting for memory") {
			t.Errorf("the status does not say why the query waits: %+v, %v", s, err)
		}
		for _, l := range stuck {
			l.Close()
		}
		wantRecords("with room for one query", few+backlog)
		background.Close()
		node.Balance()
		for _, use := range []memory.Use{memory.QueryBuffers, memory.SpillableState, memory.PinnedState} {
			if used := node.Pool(use).Used(); used != 0 {
				t.Errorf("%d bytes are left in %s", used, use)
			}
		}
	})
}

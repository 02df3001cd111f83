package status

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/taskgroup"
	"leat/log/bus"
	"leat/queries/manage/internal/dependencies"
	"leat/queries/manage/internal/runner"
	"leat/queries/node/supervisor"
	"leat/queries/querytest"
	"leat/queries/results/writers"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

func TestHistoryForgetsDeletedQueries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		node := supervisor.Node{Clock: querytest.BubbleClock{}, Logger: slog.New(slog.DiscardHandler)}
		queries := catalogue.New(b, b, nil, nil, nil)
		h := NewReader(Config{
			Node: node, Topics: b, Docs: b, Catalogue: queries, Checkpoints: &checkpoint.Cache{},
			Runner: runner.New(runner.Config{Node: node}), Writers: writers.New(b, b, nil, queries, nil),
			Dependencies: dependencies.New(queries),
		})
		background := taskgroup.New(t.Context())
		defer background.Close()
		background.Go(h.RunHistory)
		for _, want := range []int{1, 0} {
			err := queries.Change(t.Context(), func(txn *bus.Txn, ids *catalogue.IDs) (bool, error) {
				if want == 0 {
					txn.Deletes = []string{catalogue.EntryPrefix + "q"}
					return false, nil
				}
				v := catalogue.Version{ID: ids.Next(), Spec: []byte(`{"name":"q","source":{"topic":"in"}}`)}
				return false, catalogue.Put(txn, catalogue.Entry{Name: "q", Version: v})
			})
			time.Sleep(time.Minute)
			h.history.mu.Lock()
			got := len(h.history.samples)
			h.history.mu.Unlock()
			if err != nil || got != want {
				t.Errorf("%d queries have samples, want %d; %v", got, want, err)
			}
		}
	})
}

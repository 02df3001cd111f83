package status

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
	"leat/queries/node/supervisor"
	"leat/queries/querytest"
	"leat/queries/stored/catalogue"
)

func TestHistoryForgetsDeletedQueries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		h := &history{
			catalogue: catalogue.New(b, b, nil, nil, nil),
			status:    func(*catalogue.Query, bool) (Status, error) { return Status{}, nil },
			node:      supervisor.Node{Clock: querytest.BubbleClock{}, Logger: slog.New(slog.DiscardHandler)},
		}
		background := supervisor.NewGroup(t.Context())
		defer background.Close()
		background.Go(h.RunHistory)
		for _, want := range []int{1, 0} {
			err := h.catalogue.Change(t.Context(), func(txn *bus.Txn, ids *catalogue.IDs) (bool, error) {
				if want == 0 {
					txn.Deletes = []string{catalogue.EntryPrefix + "q"}
					return false, nil
				}
				v := catalogue.Version{ID: ids.Next(), Spec: []byte(`{"name":"q","source":{"topic":"in"}}`)}
				return false, catalogue.Put(txn, catalogue.Entry{Name: "q", Version: v})
			})
			time.Sleep(time.Minute)
			h.mu.Lock()
			got := len(h.samples)
			h.mu.Unlock()
			if err != nil || got != want {
				t.Errorf("%d queries have samples, want %d; %v", got, want, err)
			}
		}
	})
}

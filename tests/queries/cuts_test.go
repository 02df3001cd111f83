package queries

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/source/store"
)

// followedTable writes the table of the topic "shop.orders".
type followedTable struct {
	*store.TableWriter
	t *testing.T
	w *store.Writer
}

func newFollowedTable(t *testing.T, b *fakebus.Bus) followedTable {
	const shard = fakebus.DataShard + 1
	if _, err := b.CreateOwned(t.Context(), "shop.orders", shard); err != nil {
		t.Fatal(err)
	}
	w, err := store.Open(t.Context(), store.Config{
		Source: "shop", Shard: shard, Tables: []string{"shop.orders"}, Topics: b, Docs: b,
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	return followedTable{w.Tables()[0], t, w}
}

// write stores one row for each id, with the time 100*id. clockMs is 0 if the transaction is not complete yet.
func (f followedTable) write(state store.State, reason string, clockMs int64, ids ...int) {
	f.Describe(store.Table{Name: "public.orders", State: state, Reason: reason, Key: []string{"id"},
		Columns: []store.Column{{Name: "id", Type: store.Int}, {Name: "at", Type: store.Int}}})
	for _, id := range ids {
		f.Put(nil, fmt.Append(nil, id), fmt.Appendf(nil, `{"id":%d,"at":%d}`, id, 100*id))
	}
	err := f.w.Mark(nil)
	if clockMs > 0 {
		err = errors.Join(err, f.w.Commit(nil, clockMs))
	}
	if err = errors.Join(err, f.w.Flush()); err != nil {
		f.t.Fatal(err)
	}
	time.Sleep(15 * time.Second) // virtual time
}

const countOfOrders = `{"name":"q","source":{"topic":"shop.orders","table":true},"aggregate":{"n":"count()"}}`

func TestWaitForASourceIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, leaders := fakebus.New(), &leadership{changed: make(chan struct{})}
		orders := newFollowedTable(t, b)
		orders.write(store.Waiting, "", 0)
		var nodes []*managed
		for _, node := range []string{"one", "two"} {
			m := startManager(t, b, node, func(c *manage.ManagerConfig) { c.Leaders = nodeLeadership{leaders, node} })
			defer m.stop()
			nodes = append(nodes, m)
		}
		leaders.move("one")
		nodes[0].create(countOfOrders)
		nodes[0].create(`{"name":"reader","source":{"query":"q"}}`)
		nodes[0].create(`{"name":"last","source":{"query":"reader"}}`)
		for i, step := range []struct {
			state        store.State
			why          string
			clockMs      int64
			reason, text string
		}{
			{store.Copying, "", 1, "source", `table public.orders of source "shop" is being copied`},
			{store.Following, "", 1, "", ""},
			{store.Following, "", 0, "source", "the rest of a transaction"},
			{store.Stopped, "a row is too large", 1, "source", "has stopped: a row is too large"},
			{store.Following, "", 1, "", ""},
		} {
			orders.write(step.state, step.why, step.clockMs, i)
			for _, m := range nodes {
				m.wantWait(step.reason)
				if step.reason != "" {
					m.wantWait(step.reason, step.text, "`GET /sources/shop`")
				}
				for _, name := range []string{"reader", "last"} {
					want := step.text
					if i == 0 {
						want = "to catch up" // they have not started yet
					}
					if got := m.status(name).Warnings; len(got) != min(len(want), 1) || !strings.Contains(fmt.Sprint(got), want) {
						t.Errorf("step %d: the warnings of %s are %q, want %q", i, name, got, want)
					}
				}
			}
		}
		nodes[0].wantResults(`{"n":2}`, `{"n":5}`)
	})
}

func TestRebuildAndReaderOverASource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := fakebus.New()
		b.SetTime(1 << 40)
		orders := newFollowedTable(t, b)
		orders.write(store.Following, "", 150, 1, 2)
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(countOfOrders)
		m.create(`{"name":"all","source":{"topic":"shop.orders","table":true},"select":{"id":"id","at":"at"}}`)
		orders.write(store.Following, "", 0, 0)
		m.create(`{"name":"due","source":{"query":"all"},"filter":"at < now()","select":{"id":"id"}}`)
		querytest.WantRows(t, "during a transaction", m.tableOf("due"), `{"id":1}`)
		orders.write(store.Following, "", 250)
		querytest.WantRows(t, "after it", m.tableOf("due"), `{"id":0}`, `{"id":1}`, `{"id":2}`)

		orders.write(store.Copying, "", 250, 3)
		if _, err := m.rebuild(strings.Replace(countOfOrders, `"n"`, `"orders"`, 1)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if m.status("q").Rebuild == nil {
			t.Error("the rebuild has replaced the query during the copy")
		}
		orders.write(store.Following, "", 250)
		querytest.WantRows(t, "after the copy", m.tableOf("q"), `{"orders":4}`)
	})
}

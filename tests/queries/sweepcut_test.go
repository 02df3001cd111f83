package queries

import (
	"testing"
	"time"

	"leat/queries/querytest"
	"leat/queries/source/store"
)

// TestSweepAtACut: after a restart, a query over a source counts as caught up once it has finished the round for the
// latest cut. It is not caught up while its table is being copied, and it does not wait for an incomplete transaction.
func TestSweepAtACut(t *testing.T) {
	t.Parallel()
	inBubble(t, kvTarget, func(s *swept) {
		orders := newFollowedTable(s.t, s.bus)
		orders.write(store.Following, "", 1, 1, 2)
		s.send(false, `"source":{"topic":"shop.orders","table":true},"select":{"id":"id"}`, `"id"`)
		s.wantView(2)
		orders.write(store.Copying, "", 1)
		s.call(s.restartAnyway)
		time.Sleep(time.Minute)
		querytest.WantRows(s.t, "during the copy", s.to.rows(s), `{"id":1}`, `{"id":2}`)

		s.call(s.Changes.Pause)
		orders.Put(nil, []byte("2"), nil)
		orders.write(store.Following, "", 2)
		orders.write(store.Following, "", 0, 3)
		s.call(s.restartAnyway)
		time.Sleep(time.Minute)
		querytest.WantRows(s.t, "during a transaction", s.to.rows(s), `{"id":1}`)
	})
}

package torture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/internal/testenv"
)

// TestMigrations: random writes and migrations change a database, while its source and the queries are paused and the
// node is killed. Each view and each sink only ever has a state that the database had, never goes back, and reaches
// the last one. No write or migration fails. LEAT_MIGRATIONS says how many migrations there are.
func TestMigrations(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w, total := followShop(t, testenv.Rand(t)), variable(t, "LEAT_MIGRATIONS", 12)
	for w.migrations < total {
		w.disturb(t)
		w.write(t)
		w.migrate(t, w.shop.migrate())
		w.write(t)
		switch n := w.r.IntN(4); {
		case w.isDisturbed():
		case n == 0:
			w.catchUp(t)
		case n < 3: // gives the other queries a chance to show something wrong
			w.await(t, w.queries[0])
		}
	}
	w.catchUp(t)
	seen := 0
	for _, q := range w.queries {
		q.mu.Lock()
		seen += q.seen
		q.mu.Unlock()
	}
	for _, name := range slices.Sorted(maps.Keys(w.kinds)) {
		t.Logf("%4d × %s", w.kinds[name], name)
	}
	t.Logf("summary: migrations on Postgres %s: %d of %d kinds, %v; %d results of views and sinks, all right",
		w.postgres.Query(t, "SHOW server_version"), w.migrations, len(w.kinds), w.faults, seen)
}

// migrating is a node that follows a shop.
type migrating struct {
	*fleet
	postgres *testenv.Postgres
	shop     *shop
	queries  []*shopQuery
	r        *rand.Rand
	sql      *session // for all writes, so their order is known
	reader   *session
	client   *client

	paused        []string // the paths of the source and the queries that are paused
	migrations    int
	probes        int // see checkAsOf
	kinds, faults map[string]int
	recent        []string // the last events, for a failure
}

func followShop(t *testing.T, r *rand.Rand) *migrating {
	p := testenv.StartPostgres(t, "wal_level=logical")
	connect := func() *session {
		s := &session{address: p.Address}
		t.Cleanup(s.close)
		return s
	}
	w := &migrating{
		fleet: startFleet(t, 1, "--postgres", "shop="+p.Address), postgres: p, shop: newShop(r), queries: shopQueries(),
		r: r, sql: connect(), reader: connect(), kinds: map[string]int{}, faults: map[string]int{},
	}
	w.client = dial(t, w.urls[0])
	t.Cleanup(func() { w.explain(t) })
	w.commit(t, shopTables)
	w.create(t, "/sources", `{"name":"shop","postgres":"shop",
		"tables":["clock","customers","orders","sales","history",{"table":"visits","insert_only":true}]}`)
	patiently(t, "SQL knows the columns of all tables", func() error {
		const all = "EXPLAIN SELECT 1 FROM shop.clock, shop.customers, shop.orders, shop.sales, shop.history"
		if a := w.client.call(t.Context(), http.MethodPost, "/sql", nil, all); a.status != http.StatusOK {
			return fmt.Errorf("status %d, %v: %s", a.status, a.err, a.body)
		}
		return nil
	})
	w.client.must(t, http.MethodPost, "/sql", nil, shopDeclarations)
	for _, q := range w.queries {
		w.create(t, "/queries", fmt.Sprintf(`{"name":%q,%s}`, q.name, q.spec))
	}
	w.create(t, "/queries", asOfSpec)
	w.catchUp(t)
	var watcher sync.WaitGroup
	c, s := dial(t, w.urls[0]), connect()
	watcher.Go(func() { w.watch(t.Context(), t, c, s) })
	t.Cleanup(watcher.Wait)
	return w
}

func (w *migrating) create(t *testing.T, path, spec string) {
	t.Helper()
	if a := w.client.call(t.Context(), http.MethodPost, path, nil, spec); a.status != http.StatusCreated {
		t.Fatalf("%s: status %d, %v: %s", spec, a.status, a.err, a.body)
	}
}

// watch reads all views and sinks again and again, until ctx ends or one of them is wrong.
func (w *migrating) watch(ctx context.Context, t *testing.T, c *client, s *session) {
	for ; ctx.Err() == nil && !t.Failed(); <-time.After(10 * time.Millisecond) {
		for _, q := range w.queries {
			if _, err := q.check(ctx, c, s); errors.Is(err, errWrongState) {
				t.Error(err)
			}
		}
	}
}

func (w *migrating) note(event string) {
	w.recent = append(w.recent[max(0, len(w.recent)-40):], time.Now().Format(time.StampMilli)+" "+event)
}

// explain logs what has led to a failure.
func (w *migrating) explain(t *testing.T) {
	if t.Failed() {
		a := w.client.call(context.Background(), http.MethodGet, "/sources/shop", nil, "")
		t.Logf("after %d migrations:\n%s\nthe source: %s", w.migrations, strings.Join(w.recent, "\n"), a.body)
	}
}

// commit runs statements in a transaction, and records the state that they lead to.
func (w *migrating) commit(t *testing.T, statements string) {
	t.Helper()
	var results []string
	for _, q := range w.queries {
		results = append(results, asJSON(w.shop.resolve(q.sql)))
	}
	rows := w.run(t, "BEGIN;"+statements+";SELECT "+strings.Join(results, ","))
	for i, q := range w.queries {
		if err := q.record(rows[0][i]); err != nil {
			t.Fatal(err)
		}
	}
	w.run(t, "COMMIT")
}

func (w *migrating) run(t *testing.T, statements string) [][][]byte {
	t.Helper()
	rows, err := w.sql.run(t.Context(), statements)
	if err != nil {
		t.Fatalf("%.500s: %v", statements, err)
	}
	if t.Failed() {
		t.FailNow()
	}
	return rows
}

func (w *migrating) write(t *testing.T) {
	t.Helper()
	for range w.r.IntN(3) {
		w.commit(t, w.shop.writes())
	}
}

// migrate runs a migration, in a third of the cases in one transaction with writes.
func (w *migrating) migrate(t *testing.T, m migration) {
	t.Helper()
	w.migrations++
	w.kinds[m.name]++
	switch {
	case m.alone: // none of these changes a row
		w.note(m.sql)
		w.run(t, m.sql)
	case w.r.IntN(3) == 0:
		w.note(m.sql + " (with writes)")
		w.commit(t, m.sql+";"+w.shop.writes())
	default:
		w.note(m.sql)
		w.commit(t, m.sql)
	}
}

func (w *migrating) isDisturbed() bool { return w.nodes[0] == nil || len(w.paused) > 0 }

// disturb sometimes begins or ends a pause or an outage. These last for several migrations.
func (w *migrating) disturb(t *testing.T) {
	t.Helper()
	fault, path := "pauses of the source", "/sources/shop"
	switch n := w.r.IntN(20); {
	case w.isDisturbed() && n < 7:
		w.recover(t)
		return
	case w.nodes[0] == nil || n > 3:
		return
	case n == 0:
		w.faults["kills"]++
		w.note("kill")
		w.kill(0)
		return
	case n == 1:
		fault, path = "pauses of a query", "/queries/"+w.queries[w.r.IntN(len(w.queries))].name
	}
	w.faults[fault]++
	w.note("pause " + path)
	w.client.must(t, http.MethodPost, path+"/pause", nil, "")
	w.paused = append(w.paused, path)
}

// recover ends all pauses and outages.
func (w *migrating) recover(t *testing.T) {
	t.Helper()
	w.note("start and resume")
	w.start(t)
	for _, path := range w.paused {
		w.client.must(t, http.MethodPost, path+"/resume", nil, "")
	}
	w.paused = nil
}

// catchUp finishes all migrations, and waits until all views and sinks have the last state. Every query fits the
// schema then, so none needs an operator.
func (w *migrating) catchUp(t *testing.T) {
	t.Helper()
	for m, ok := w.shop.finishAny(); ok; m, ok = w.shop.finishAny() {
		w.migrate(t, m)
	}
	w.recover(t)
	for _, q := range w.queries {
		w.await(t, q)
	}
	w.checkAsOf(t)
	w.note("all have caught up")
}

func (w *migrating) await(t *testing.T, q *shopQuery) {
	t.Helper()
	patiently(t, "query "+q.name+" has the last state", func() error {
		current, err := q.check(t.Context(), w.client, w.reader)
		if errors.Is(err, errWrongState) {
			t.Fatal(err)
		}
		if err == nil && !current {
			err = fmt.Errorf("%s", w.client.call(t.Context(), http.MethodGet, "/queries/"+q.name, nil, "").body)
		}
		return err
	})
}

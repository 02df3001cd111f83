package statements

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
)

func TestCreateAndDrop(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE t (a int); INSERT INTO t VALUES (1), (2); CREATE VIEW v (b) AS SELECT a + 1 FROM t;
		CREATE MATERIALIZED VIEW m (total) WITH (sink.topic = 'out') AS SELECT sum(b) FROM v WITH DATA;
		SELECT total FROM m`, "5")
	if _, exists := n.bus.Topic("out"); !exists {
		t.Error("the view has no sink")
	}
	n.want(`CREATE TABLE m (a int)`, "42P07 at m")
	n.want(`CREATE MATERIALIZED VIEW v AS TABLE t`, "42P07 at v")
	n.want(`CREATE MATERIALIZED VIEW IF NOT EXISTS m AS TABLE t`, `CREATE MATERIALIZED VIEW; relation "m" already exists, skipping`)
	n.want(`CREATE MATERIALIZED VIEW x (c) AS SELECT nothing FROM t`, "42703 at nothing")
	n.want(`CREATE MATERIALIZED VIEW x WITH ( sunk = 1) AS TABLE t`, "22023 at sunk")
	n.want(`CREATE TABLE x (at timestamptz) WITH (event_time = at, max_out_of_orderness = 'long')`,
		"42P16 at max_out_of_orderness")
	n.want(`CREATE OR REPLACE VIEW v AS TABLE v`, "42P16 at v")
	n.want(`CREATE VIEW x AS SELECT a, a FROM t`, "42701 at x")

	n.want(`DROP TABLE m`, "42809 at m")
	n.want(`DROP VIEW v`, "2BP01 at v")
	n.want(`CREATE VIEW w AS TABLE m; DROP MATERIALIZED VIEW m`, "2BP01 at m")
	n.want(`DROP VIEW w, x`, "42P01 at x")
	n.want(`DROP TABLE IF EXISTS x, t CASCADE`, `DROP TABLE; table "x" does not exist, skipping; drop cascades to view "w"; `+
		`drop cascades to materialized view "m"; drop cascades to view "v"`)
	n.want(`TABLE t`, "42P01 at t")

	n.want(`DROP TABLE "in"`, `42P01 at "in"`)
	n.want(`CREATE TABLE "in" (a int); INSERT INTO "in" VALUES (1); DROP TABLE "in"; TABLE "in"`, "1")
}

// TestDropsWithASharedDependent: both statements drop it, as the threads of dbt do.
func TestDropsWithASharedDependent(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.bus.commitTime.Store(int64(5 * time.Millisecond)) // so that both have found the dependents before one is gone
	for range 3 {
		n.want(`CREATE TABLE IF NOT EXISTS t (id int); CREATE VIEW a AS TABLE t; CREATE VIEW b AS TABLE t;
			CREATE MATERIALIZED VIEW m AS TABLE a UNION ALL TABLE b; CREATE VIEW v AS SELECT a.id FROM a, b`, "CREATE VIEW")
		var sessions sync.WaitGroup
		for _, name := range []string{"a", "b"} {
			sessions.Go(func() { n.want("DROP VIEW "+name+" CASCADE", "DROP VIEW…") })
		}
		sessions.Wait()
	}
}

// lateCatalogue reports the changes of the metadata shard a second late.
type lateCatalogue struct {
	*watchedBus
	done <-chan struct{}
}

func (b lateCatalogue) DocsChanged(shard uint64) <-chan struct{} {
	changed, late := b.watchedBus.DocsChanged(shard), make(chan struct{})
	if shard != bus.MetaShard {
		return changed
	}
	go func() {
		select {
		case <-changed:
			time.AfterFunc(time.Second, func() { close(late) })
		case <-b.done:
		}
	}()
	return late
}

// TestDroppedViewHasNotFailed: its job notices that the topic is gone before it is stopped.
func TestDroppedViewHasNotFailed(t *testing.T) {
	t.Parallel()
	var logged strings.Builder
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, querytest.Bus(t, nil), Limits{}, func(c *manage.ManagerConfig) {
			c.Docs = lateCatalogue{c.Topics.(*watchedBus), t.Context().Done()}
			c.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelError}))
		})
		n.run()
		n.want(`CREATE TABLE t (a int); CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM t; TABLE v`, "0")
		time.Sleep(5 * time.Second)
		n.want(`DROP TABLE t CASCADE`, "DROP TABLE…")
		time.Sleep(5 * time.Second)
	})
	if logged.Len() > 0 {
		t.Error(logged.String())
	}
}

// TestDropWithAForeignView: a view that the token does not cover prevents the drop, and is not named.
func TestDropWithAForeignView(t *testing.T) {
	t.Parallel()
	n := start(t, Limits{})
	n.want(`CREATE TABLE shop.t (id int PRIMARY KEY); INSERT INTO shop.t VALUES (1); CREATE VIEW shop.v AS TABLE shop.t;
		CREATE VIEW hr.direct AS TABLE shop.t; CREATE VIEW hr.indirect AS TABLE shop.v`, "CREATE VIEW")
	for statement, state := range map[string]string{
		"DROP VIEW shop.v": "2BP01", "DROP TABLE shop.t CASCADE": "42501", "DROP SCHEMA shop CASCADE": "42501",
	} {
		n.wantOf(Request{SQL: statement, Guard: prefixed{}}, state+"…")
		n.wantNamed(Request{SQL: statement, Guard: prefixed{}}, "a view that the token does not cover depends on it")
	}
	n.want("SELECT * FROM hr.direct, hr.indirect", "1|1")
}

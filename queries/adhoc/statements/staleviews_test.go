package statements

import (
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/source/store"
)

func TestStaleViewsAnswerAtOnce(t *testing.T) {
	t.Parallel()
	for name, cause := range map[string]func(*shop){
		"renamed column": func(s *shop) { s.describe(tableT, store.Following, "w") },
		"backfill":       func(s *shop) { s.describe(tableT, store.Following, "v", "v") },
		"second copy":    func(s *shop) { s.describe(tableT, store.Copying, "v") },
		"stopped table":  func(s *shop) { s.describe(tableT, store.Stopped, "v") },
		"paused query":   func(s *shop) { s.check(s.manager.Changes.Pause(s.t.Context(), "m")) },
		"stopped table of a paused source": func(s *shop) {
			s.describe(tableT, store.Stopped, "v")
			s.paused.Store(true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := startShop(t)
				s.fill("v")
				s.want(`CREATE MATERIALIZED VIEW m AS SELECT k, sum(t.v + u.v) AS v FROM shop.t JOIN shop.u USING (k) GROUP BY k;
					CREATE MATERIALIZED VIEW reader AS SELECT sum(v) AS v FROM m; TABLE reader`, "60")
				cause(s)
				synctest.Wait()
				s.put(tableT, 1, "v", 11)
				s.put(tableU, 1, "v", 11)
				s.commit()
				s.wantAfter(0, 3*time.Second, `SELECT v FROM m WHERE k = 1`, `20; view "m" is stale…`) // it may not know yet
				time.Sleep(time.Second)
				for _, n := range []*node{s.node, s.other} {
					for range 2 { // the second time with a kept plan
						n.wantAtOnce(`SELECT v FROM m WHERE k = 1`, `20; view "m" is stale…`)
					}
					n.wantAtOnce(`SELECT sum(v) FROM m`, `60; view "m" is stale…`)
					n.wantAtOnce(`TABLE reader`, `60; view "reader" is stale…`)
				}
			})
		})
	}
}

// TestViewOfAPausedSourceSeesOtherWrites: such a view is stale, but its query keeps up with what it gets.
func TestViewOfAPausedSourceSeesOtherWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startShop(t)
		s.fill("v")
		s.want(`CREATE TABLE own (k int PRIMARY KEY);
			CREATE MATERIALIZED VIEW m AS SELECT sum(v) FROM shop.t JOIN own USING (k); TABLE m`, "NULL")
		s.paused.Store(true)
		time.Sleep(time.Second)
		s.bus.commitTime.Store(int64(100 * time.Millisecond))
		s.want(`INSERT INTO own VALUES (2); TABLE m`, `20; view "m" is stale…`)
		s.bus.commitTime.Store(0)
	})
}

// TestResumedViewIsAwaited: the view is stale because its changes are old, but its query is about to apply them.
func TestResumedViewIsAwaited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startShop(t)
		s.fill("v")
		s.want(`CREATE MATERIALIZED VIEW m AS SELECT sum(v) FROM shop.t; TABLE m`, "30")
		resumeAfter := func(v int, commitTime time.Duration) {
			s.check(s.manager.Changes.Pause(t.Context(), "m"))
			synctest.Wait()
			s.bus.SetTime(time.Now().UnixMilli())
			s.put(tableT, 1, "v", v)
			s.commit()
			time.Sleep(time.Minute)
			s.bus.commitTime.Store(int64(commitTime))
			s.check(s.manager.Changes.Resume(t.Context(), "m"))
		}
		resumeAfter(11, 20*time.Millisecond)
		s.wantAfter(0, time.Second, `TABLE m`, "31…")
		resumeAfter(12, 3*time.Second)
		s.wantAfter(0, time.Second, `TABLE m`, `31; view "m" is stale…`)
		s.bus.commitTime.Store(0)
	})
}

// TestOldTransactionHidesNoOtherWrites: the view is stale, but the transaction holds back only one of its inputs.
func TestOldTransactionHidesNoOtherWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE held (k int); CREATE TABLE own (k int);
			CREATE MATERIALIZED VIEW m AS SELECT count(*) FROM (TABLE held UNION ALL TABLE own) u; TABLE m`, "0")
		n.bus.SetTime(time.Now().UnixMilli())
		if _, err := n.bus.Begin("job", "held", 0, []byte(`{"k":1}`)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		n.bus.commitTime.Store(int64(100 * time.Millisecond))
		n.wantAfter(0, time.Second, `INSERT INTO own VALUES (1); TABLE m`, `1; view "m" is stale…`)
		n.produce("held", nil, `{"k":2}`)
		n.wantAfter(0, time.Second, `TABLE m`, `1; view "m" is stale…`)
		n.bus.commitTime.Store(0)
	})
}

func TestPausedViewDoesNotWaitForItsInputs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE t (k int PRIMARY KEY);
			CREATE MATERIALIZED VIEW a WITH (emit = '{"changes": {"every": "3s"}}') AS SELECT count(*) n FROM t;
			CREATE MATERIALIZED VIEW b AS SELECT sum(n) FROM a; TABLE b`, "0")
		if err := n.manager.Changes.Pause(t.Context(), "b"); err != nil {
			t.Fatal(err)
		}
		n.wantAtOnce(`INSERT INTO t VALUES (1); TABLE b`, `0; view "a" lacks the newest changes…`)
	})
}

func TestPauseEndsTheWaitForAViewOfASource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startShop(t)
		s.fill("v")
		s.want(`CREATE MATERIALIZED VIEW m WITH (emit = '{"changes": {"every": "4s"}}') AS SELECT sum(v) FROM shop.t;
			TABLE m`, "30")
		s.put(tableT, 1, "v", 11)
		s.commit()
		paused := make(chan error, 1)
		time.AfterFunc(time.Second, func() { paused <- s.manager.Changes.Pause(t.Context(), "m") })
		s.wantAfter(time.Second, 2*time.Second, `TABLE m`, `30; view "m" is stale…`)
		s.check(<-paused)
	})
}

func TestPauseEndsTheWaitForAViewOfATable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Limits{})
		n.want(`CREATE TABLE t (k int PRIMARY KEY);
			CREATE MATERIALIZED VIEW m WITH (emit = '{"changes": {"every": "4s"}}') AS SELECT count(*) FROM t;
			TABLE m`, "0")
		paused := make(chan error, 1)
		time.AfterFunc(time.Second, func() { paused <- n.manager.Changes.Pause(t.Context(), "m") })
		n.wantAfter(time.Second, 2*time.Second, `INSERT INTO t VALUES (1); TABLE m`,
			`0; view "m" lacks the newest changes, because its query is paused…`)
		if err := <-paused; err != nil {
			t.Fatal(err)
		}
	})
}

func TestViewWithoutAResultIsNotShown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startShop(t)
		s.describe(tableT, store.Copying, "v")
		s.put(tableT, 1, "v", 10)
		s.commit()
		s.want(`CREATE MATERIALIZED VIEW m AS TABLE shop.t; CREATE MATERIALIZED VIEW reader AS TABLE m`, "CREATE…")
		for _, script := range []string{`SELECT count(*) FROM m`, `SELECT v FROM m WHERE k = 1`, `TABLE reader`} {
			s.other.wantAfter(5*time.Second, 6*time.Second, script, "55000")
		}
		s.check(s.manager.Changes.Pause(t.Context(), "m"))
		s.wantAtOnce(`TABLE reader`, `SELECT 0; view "m" lacks the newest changes, because its query is paused…`)
		s.check(s.manager.Changes.Resume(t.Context(), "m"))
		s.fill("v")
		s.want(`SELECT sum(v) FROM reader`, "30")
	})
}

func TestTargetOfAWaitingSinkIsStale(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		registry, b := formatstest.New(), querytest.Bus(t, []string{`{"k":1}`})
		registry.Put("out-value", "AVRO", `{"type":"record","name":"R","fields":[{"name":"k","type":"long"}]}`)
		n := newNode(t, b, Limits{}, func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
		n.run()
		n.create(`{"name":"a","source":{"topic":"in"},"sink":{"kv":"ns","key":"k"}}`)
		n.create(`{"name":"b","source":{"topic":"in"},"sink":{"topic":"out","format":"avro"}}`)
		time.Sleep(time.Minute)
		n.want(`CREATE MATERIALIZED VIEW m AS TABLE "out"`, "CREATE…")
		names := map[string]string{"kv.ns": `table "kv.ns"`, `"out"`: `table "out"`, "m": `view "m"`}
		for from := range names {
			n.want(`SELECT count(*) FROM `+from, "1")
		}
		n.produce("in", nil, `{}`)
		time.Sleep(time.Minute)
		for from, name := range names {
			n.want(`SELECT count(*) FROM `+from, "1; "+name+" is stale: the sink of query…")
		}
	})
}

package statements

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/source"
	"leat/queries/source/store"
)

// shop is a node with the source "shop", whose tables t and u the test writes.
type shop struct {
	*node
	other  *node // it runs no queries
	writer *store.Writer
	paused atomic.Bool
}

const tableT, tableU = 0, 1

func startShop(t *testing.T) *shop {
	s, over := &shop{}, querytest.Bus(t, nil)
	progress := func(c *manage.ManagerConfig) {
		c.SourceProgress = func(name string) (p source.Progress, err error) {
			p = source.Progress{State: source.Following, Shard: fakebus.DataShard, StoredMs: time.Now().UnixMilli()}
			if s.paused.Load() {
				p.State = source.Paused
			}
			p.Cut, err = store.LoadCut(over, p.Shard, name)
			p.Cut.ClockMs = p.StoredMs // the database is idle
			return p, err
		}
	}
	s.node, s.other = newNode(t, over, Limits{}, progress), newNode(t, over, Limits{}, progress)
	s.run()
	_, errT := over.CreateOwned(t.Context(), "shop.t", fakebus.DataShard)
	_, errU := over.CreateOwned(t.Context(), "shop.u", fakebus.DataShard)
	var err error
	s.writer, err = store.Open(t.Context(), store.Config{
		Source: "shop", Shard: fakebus.DataShard, Tables: []string{"shop.t", "shop.u"}, Topics: over, Docs: over,
		Logger: slog.New(slog.DiscardHandler),
	})
	s.check(errors.Join(errT, errU, err))
	t.Cleanup(s.writer.Close)
	return s
}

func (s *shop) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// describe gives a table a state, and the key k and another column.
func (s *shop) describe(table int, state store.State, column string, pending ...string) {
	s.writer.Tables()[table].Describe(store.Table{
		Name: "public.t", State: state, Key: []string{"k"}, PendingColumns: pending,
		Columns: []store.Column{{Name: "k", Type: store.Int}, {Name: column, Type: store.Int}},
	})
}

func (s *shop) put(table, k int, column string, v int) {
	s.writer.Tables()[table].Put(nil, fmt.Append(nil, k), fmt.Appendf(nil, `{"k":%d,%q:%d}`, k, column, v))
}

func (s *shop) commit() {
	s.t.Helper()
	s.check(errors.Join(s.writer.Commit(nil, time.Now().UnixMilli()), s.writer.Flush()))
}

// fill gives both tables the rows 1|10 and 2|20.
func (s *shop) fill(column string) {
	for table := range 2 {
		s.describe(table, store.Following, column)
		s.put(table, 1, column, 10)
		s.put(table, 2, column, 20)
	}
	s.commit()
}

// wantAfter is like want, and checks how long the statement takes in a bubble.
func (n *node) wantAfter(least, most time.Duration, script, want string) {
	n.t.Helper()
	began := time.Now()
	n.want(script, want)
	if took := time.Since(began); took < least || took > most {
		n.t.Errorf("%s has taken %v, want %v to %v", script, took, least, most)
	}
}

func (n *node) wantAtOnce(script, want string) {
	n.t.Helper()
	n.wantAfter(0, 50*time.Millisecond, script, want)
}

func TestSourceIsReadAtItsCut(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const lookup, all = `SELECT v FROM shop.t WHERE k = 1`, `SELECT t.v, m.v FROM shop.t JOIN m USING (k) WHERE k < 2`
	s.fill("v")
	s.put(tableT, 1, "v", 2)
	s.check(errors.Join(s.writer.Mark(nil), s.writer.Flush()))
	s.want(lookup, "10")
	s.want(`CREATE MATERIALIZED VIEW m AS TABLE shop.t;`+all, "10|10")
	s.put(tableT, 1, "v", 3)
	s.commit()
	s.want(lookup, "3")
	s.want(all, "3|3")
	s.want(`DELETE FROM shop.t`, "42809 at shop.t")
}

// The outcomes of a statement over a table that is not complete.
const lastState, waits, fails = "last state", "waits", "fails at once"

// wantReads checks the outcomes of the statements that read only shop.t, and of those that also read shop.u.
func (s *shop) wantReads(alone, joined string) {
	s.want(`CREATE TABLE kept (n bigint); CREATE TABLE e (k int, at timestamptz) WITH (event_time = 'at');
		INSERT INTO e VALUES (1, '2030-01-01'); CREATE VIEW plain AS TABLE shop.t`, "CREATE VIEW")
	for _, r := range []struct{ outcome, sql, last string }{
		{alone, `SELECT sum(v) FROM shop.t`, "30"},
		{alone, `SELECT v FROM shop.t WHERE k = 1`, "10"},
		{alone, `SELECT v FROM shop.t WHERE k = 1`, "10"}, // with a kept plan
		{alone, `SELECT * FROM plain WHERE k IN (1, 2) ORDER BY k`, "1|10; 2|20"},
		{alone, `SELECT sum(a.v) FROM shop.t a JOIN shop.t b USING (k)`, "30"},
		{alone, `INSERT INTO kept SELECT v FROM shop.t`, "INSERT 0 2"},
		{alone, `SELECT v FROM e JOIN as_of(shop.t, e.at) t USING (k)`, "10"},
		{joined, `SELECT sum(t.v) FROM shop.t JOIN shop.u USING (k)`, "30"},
	} {
		for _, n := range []*node{s.node, s.other} {
			switch r.outcome {
			case lastState:
				n.wantAtOnce(r.sql, r.last+`; table "shop.t" is stale: the rows are its last complete state…`)
			case waits:
				n.wantAfter(5*time.Second, 6*time.Second, r.sql, "55000")
			case fails:
				n.wantAtOnce(r.sql, "55000")
			}
		}
	}
	s.wantAtOnce(`SELECT count(*) FROM shop.u`, "2…")
}

// TestIncompleteTablesAreNotShown: the row 1|10 is all that has been written again, with 11 in place of 10.
func TestIncompleteTablesAreNotShown(t *testing.T) {
	t.Parallel()
	leave := func(state store.State, column string) func(*shop) {
		return func(s *shop) {
			s.fill("w") // so that the schema has had a version before
			s.fill(column)
			s.describe(tableT, state, "v")
		}
	}
	backfill := func(s *shop) {
		s.fill("w")
		s.describe(tableT, store.Following, "v", "v", "w")
	}
	for name, c := range map[string]struct {
		prepare       func(*shop)
		alone, joined string
	}{
		"first copy": {func(s *shop) {
			s.describe(tableT, store.Copying, "v")
			s.describe(tableU, store.Following, "v")
			s.put(tableU, 1, "v", 10)
			s.put(tableU, 2, "v", 20)
		}, waits, waits},
		"second copy":             {leave(store.Copying, "v"), lastState, waits},
		"before a second copy":    {leave(store.Waiting, "v"), lastState, waits},
		"copy with other columns": {leave(store.Copying, "x"), waits, waits},
		"stopped":                 {leave(store.Stopped, "v"), lastState, lastState},
		"stopped after a change":  {leave(store.Stopped, "x"), fails, fails},
		"backfill":                {backfill, waits, waits},
		"backfill of a paused source": {func(s *shop) {
			backfill(s)
			s.paused.Store(true)
		}, fails, fails},
		"copy in place of a backfill of the first columns": {func(s *shop) {
			s.fill("v")
			s.describe(tableT, store.Following, "v", "v")
			s.commit()
			s.describe(tableT, store.Copying, "v")
		}, waits, waits},
		"copy in place of a backfill": {func(s *shop) {
			backfill(s)
			s.commit()
			s.describe(tableT, store.Copying, "v")
		}, waits, waits},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := startShop(t)
				c.prepare(s)
				s.put(tableT, 1, "v", 11)
				s.commit()
				s.wantReads(c.alone, c.joined)
			})
		})
	}
}

// TestTableThatAnEarlierReleaseHasStopped: its description does not say whether it has a last complete state.
func TestTableThatAnEarlierReleaseHasStopped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startShop(t)
		s.fill("w")
		s.fill("v")
		s.describe(tableT, store.Stopped, "v")
		s.commit()
		now := s.writer.Tables()[tableT].Table()
		old := store.Table{
			Name: now.Name, Topic: now.Topic, State: now.State, Key: now.Key, Columns: now.Columns,
			SchemaVersion: now.SchemaVersion, LeftMs: now.LeftMs,
		}
		topic, _ := s.bus.Topic("shop.t")
		_, err := s.bus.Transact(t.Context(), bus.Txn{
			Shard: fakebus.DataShard, Puts: []bus.Doc{{Key: store.TableKey("shop", topic.ID), Value: bus.EncodeDoc(old)}},
		})
		s.check(err)
		s.wantReads(lastState, lastState)
	})
}

func TestPreviewSaysThatATableIsIncomplete(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.want(`CREATE TABLE e (k int, at timestamptz) WITH (event_time = 'at')`, "CREATE TABLE")
	check := func(want bool) {
		t.Helper()
		s.commit()
		for _, sql := range []string{`SELECT sum(v) FROM shop.t`, `SELECT v FROM e JOIN as_of(shop.t, e.at) t USING (k)`} {
			preview, err := s.manager.Previews.Preview(t.Context(), fmt.Appendf(nil, `{"name":"p","sql":%q}`, sql), 100, 10)
			if err != nil || strings.Contains(strings.Join(preview.Gaps, "\n"), "whole table") != want {
				t.Errorf("the preview of %s has the gaps %q and the error %v", sql, preview.Gaps, err)
			}
		}
	}
	s.fill("v")
	check(false)
	s.describe(tableT, store.Following, "v", "v")
	check(true)
	s.describe(tableT, store.Copying, "v")
	check(true)
}

func TestSelectWaitsForABackfill(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startShop(t)
		s.fill("w")
		s.describe(tableT, store.Following, "w", "v", "w") // the source has seen the migration, and has yet to reach it
		s.commit()
		done := make(chan struct{}, 2)
		wait := func(script, want string) {
			go func() {
				s.wantAfter(time.Second, 2*time.Second, script, want)
				done <- struct{}{}
			}()
			synctest.Wait()
		}
		wait(`SELECT w FROM shop.t WHERE k = 1`, "55000") // the column will be gone
		time.Sleep(time.Second)
		s.describe(tableT, store.Following, "v", "v", "w")
		s.put(tableT, 1, "v", 10)
		s.commit()
		wait(`SELECT sum(v) FROM shop.t`, "30")
		s.wantAtOnce(`SELECT sum(k) FROM shop.t`, "3") // it reads no changed column
		time.Sleep(time.Second)
		s.put(tableT, 2, "v", 20)
		s.describe(tableT, store.Following, "v")
		s.commit()
		<-done
		<-done
	})
}

// awaitFunc implements Sources.
type awaitFunc func(context.Context) error

func (f awaitFunc) Await(ctx context.Context, _ string, _ []bus.Topic) error { return f(ctx) }
func (awaitFunc) AwaitTable(context.Context, string) error                   { return nil }

// TestMomentWaitsForAllSources: the first SELECT of a transaction reads no source, and the second one does.
func TestMomentWaitsForAllSources(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, txn := startShop(t), &Transaction{Repeatable: true}
		s.fill("v")
		s.want(`CREATE MATERIALIZED VIEW total AS SELECT sum(v) FROM shop.t; TABLE total`, "30")
		check := func(await awaitFunc, want string) {
			t.Helper()
			defer txn.End()
			s.config.Sources = await
			for _, step := range [][2]string{{`SELECT 1`, "1"}, {`TABLE total`, want}, {`SELECT 2`, "2"}} {
				s.wantOf(Request{SQL: step[0], Transaction: txn, AwaitSources: true}, step[1])
			}
		}
		check(func(context.Context) error { return source.NotCurrentError("it is paused") }, "55000")
		check(func(ctx context.Context) error {
			<-ctx.Done()
			return source.NotCurrentError("it is behind")
		}, "55000")
		check(func(context.Context) error {
			s.put(tableT, 3, "v", 5)
			s.commit()
			return nil
		}, "35")
	})
}

// TestStatementIsBoundAfterItsWait: the column v becomes w while the statement waits for its source.
func TestStatementIsBoundAfterItsWait(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		`SELECT w FROM shop.t WHERE k = 1`:                                 "10",
		`SELECT * FROM shop.t WHERE k = 1`:                                 "1|10",
		`SELECT v FROM shop.t WHERE k = 1`:                                 "42703 at v",
		`SELECT v FROM shop.t LIMIT 0`:                                     "42703 at v",
		`SELECT (SELECT max(w) FROM shop.t), (SELECT min(w) FROM shop.u)`:  "20|10",
		`INSERT INTO kept SELECT w FROM shop.t`:                            "INSERT 0 2",
		`CREATE TABLE c AS TABLE shop.t; SELECT sum(w) FROM c`:             "30",
		`CREATE VIEW p AS SELECT w FROM shop.t`:                            "CREATE VIEW",
		`CREATE MATERIALIZED VIEW m AS SELECT sum(w) FROM shop.t; TABLE m`: "30",
		`EXPLAIN CREATE MATERIALIZED VIEW m AS SELECT v FROM shop.t`:       "42703 at v",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := startShop(t)
			s.fill("v")
			s.want(`CREATE TABLE kept (n bigint)`, "CREATE TABLE")
			s.config.Sources = awaitFunc(func(context.Context) error {
				s.fill("w")
				return nil
			})
			s.wantOf(Request{SQL: script, AwaitSources: true}, want)
		})
	}
}

// TestMomentWaitsLongForItsOwnSource: only the sources that the first SELECT does not name get a brief wait.
func TestMomentWaitsLongForItsOwnSource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, txn := startShop(t), &Transaction{Repeatable: true}
		defer txn.End()
		s.fill("v")
		s.config.Sources = awaitFunc(func(ctx context.Context) error {
			time.Sleep(2 * s.config.Limits.Wait)
			return ctx.Err()
		})
		s.wantOf(Request{SQL: `TABLE shop.t LIMIT 0`, Transaction: txn, AwaitSources: true}, "SELECT 0")
		s.wantOf(Request{SQL: `SELECT sum(v) FROM shop.t`, Transaction: txn, AwaitSources: true}, "30")
	})
}

// TestFirstSelectWaitsForABackfill: a transaction can take a later moment as long as it has read nothing.
func TestFirstSelectWaitsForABackfill(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, first, later := startShop(t), &Transaction{Repeatable: true}, &Transaction{Repeatable: true}
		defer first.End()
		defer later.End()
		s.fill("v")
		s.describe(tableT, store.Following, "v", "v")
		s.commit()
		s.wantOf(Request{SQL: `SELECT 1`, Transaction: later}, "1")
		time.AfterFunc(time.Second, func() { s.fill("v") })
		s.wantOf(Request{SQL: `SELECT sum(v) FROM shop.t`, Transaction: first}, "30")
		s.wantOf(Request{SQL: `SELECT sum(v) FROM shop.t`, Transaction: later}, "55000")
	})
}

// TestViewFollowsAMigration renames the column w to v. The queries "passed" and "again" select all columns, so they adopt
// the new schema at once, but their rows keep w until the backfill has ended.
func TestViewFollowsAMigration(t *testing.T) {
	t.Parallel()
	const patience = 5 * time.Second
	for name, c := range map[string]struct {
		backfill     time.Duration
		script, want string
		took         time.Duration // at least, and at most a second more
	}{
		"a short backfill": {time.Second, `SELECT sum(v) FROM passed`, "30", time.Second},
		// After two seconds, the job publishes a report that marks the view as stale.
		"a longer backfill":     {3 * time.Second, `SELECT sum(v) FROM passed`, "30…", 3 * time.Second},
		"through another query": {3 * time.Second, `SELECT sum(v) FROM again`, "30…", 3 * time.Second},
		"a backfill that takes too long": {
			time.Minute, `SELECT count(*) FROM passed`, `2; view "passed" is stale…`, patience,
		},
		"a view of other columns": {time.Second, `TABLE keys`, "3", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := startShop(t)
				s.fill("w")
				for _, text := range []string{
					`{"name":"passed","source":{"topic":"shop.t","table":true}}`,
					`{"name":"again","source":{"query":"passed"}}`,
				} {
					_, _, _, err := s.manager.Changes.Create(t.Context(), []byte(text))
					s.check(err)
				}
				s.want(`CREATE MATERIALIZED VIEW keys AS SELECT sum(k) FROM shop.t; SELECT sum(w) FROM again`, "30")
				s.config.Sources = awaitFunc(func(context.Context) error { return nil })
				s.describe(tableT, store.Following, "v", "v", "w")
				s.put(tableT, 1, "v", 10)
				s.commit()
				var backfill sync.WaitGroup
				defer backfill.Wait()
				backfill.Go(func() {
					time.Sleep(c.backfill)
					s.put(tableT, 2, "v", 20)
					s.describe(tableT, store.Following, "v")
					s.commit()
				})
				began := time.Now()
				s.wantOf(Request{SQL: c.script, AwaitSources: true}, c.want)
				if took := time.Since(began); took < c.took || took > c.took+time.Second {
					t.Errorf("the statement has taken %v, want %v", took, c.took)
				}
			})
		})
	}
}

// TestViewFollowsAMigrationWithoutResults checks that a statement does not wait if the migration changes no result
// row.
func TestViewFollowsAMigrationWithoutResults(t *testing.T) {
	t.Parallel()
	for name, members := range map[string]string{
		"a table":      `"source":{"topic":"shop.t","table":true},"filter":"k < 0"`,
		"rare changes": `"source":{"topic":"shop.t","table":true},"filter":"k < 0","emit":{"changes":{"every":"1h"}}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := startShop(t)
				s.fill("w")
				_, _, _, err := s.manager.Changes.Create(t.Context(), []byte(`{"name":"q",`+members+`}`))
				s.check(err)
				s.want(`SELECT count(*) FROM q`, "0…")
				s.config.Sources = awaitFunc(func(context.Context) error { return nil })
				s.fill("v")
				began := time.Now()
				s.wantOf(Request{SQL: `SELECT count(*) FROM q`, AwaitSources: true}, "0…")
				if took := time.Since(began); took > time.Second {
					t.Errorf("the statement has taken %v", took)
				}
			})
		})
	}
}

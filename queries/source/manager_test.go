package source_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/connectors/sources/cdc"
	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/node/localstore"
	"leat/queries/querytest/fakebus"
	"leat/queries/source"
	"leat/queries/source/store"
)

var errDown = errors.New("the database is down")

func TestCreate(t *testing.T) {
	simulate(t, func(r *rig) {
		const tables = `"orders","sales.orders","order lines",{"table":"customers","as":"people"}`
		n := r.start(leads())
		a, err := n.Validate(r.Context(), n.spec(tables))
		r.must(err)
		if len(a.Warnings) != 1 || len(a.Notes) != 1 {
			r.Errorf("the answer is %+v", a)
		}
		r.isEmpty()

		a, err = n.Create(r.Context(), n.spec(tables))
		r.must(err)
		want := []string{"shop.orders", "shop.sales.orders", "shop.order_lines", "shop.people"}
		if a.Existed || !slices.Equal(a.Topics, want) || len(a.Warnings) != 1 {
			r.Errorf("the answer is %+v", a)
		}
		// A query can be planned before the source has run.
		if got := r.table("shop.people"); got.Name != "public.customers" || got.State != store.Waiting || len(got.Columns) != 1 {
			r.Errorf("the table is %+v", got)
		}
		n.becomes(source.Starting, time.Second)

		r.start()
		s := n.becomes(source.Following, time.Second)
		if d := s.Database; d == nil || d.LagMs != 250 || d.RetainedBytes != 20 || d.Stale || s.Warnings != nil {
			r.Errorf("the status is %+v with %+v", s, d)
		}
		if got := string(s.Spec); got != `{"name":"shop","postgres":"shop","tables":[`+tables+`]}` {
			r.Errorf("the spec is %s", got)
		}
		r.fail(errDown, "Check")
		if a, err = n.Create(r.Context(), n.spec(tables)); err != nil || !a.Existed {
			r.Errorf("the same spec gives %+v, %v", a, err)
		}
		_, err = n.Create(r.Context(), n.spec(`"orders"`))
		r.refused(err, "source_exists", "PUT /sources/shop")
	})
}

func TestConcurrentCreatesMakeOneSource(t *testing.T) {
	simulate(t, func(r *rig) {
		r.kind.Intercept(func(_ context.Context, method string, _ cdc.Source) error {
			if method == "Check" {
				time.Sleep(time.Millisecond) // all calls have found no source by then
			}
			return nil
		})
		n := r.start()
		var created atomic.Int32
		var calls sync.WaitGroup
		for _, tables := range []string{`"orders"`, `"orders"`, `"customers"`, `"customers"`} {
			s := n.spec(tables)
			calls.Go(func() {
				if a, err := n.Create(r.Context(), s); err == nil && !a.Existed {
					created.Add(1)
				} else if err != nil && fault.As(err).Code != "source_exists" {
					r.Error(err)
				}
			})
		}
		calls.Wait()
		r.hasTopics(n.becomes(source.Following, time.Second).Tables[0].Topic)
		if created.Load() != 1 || len(r.kind.Slots()) != 1 {
			r.Errorf("%d calls have created it, with the slots %v", created.Load(), r.kind.Slots())
		}
	})
}

// killAt makes the transaction with a number fail like a crash, and all later ones too. It returns whether that has
// happened, once the caller is done.
func (r *rig) killAt(number int) (done func() bool) {
	var killed atomic.Bool
	r.bus.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
		if call < number {
			return fakebus.Pass
		}
		killed.Store(true)
		return fakebus.KillBefore
	})
	return func() bool {
		r.bus.Interfere(nil)
		return killed.Load()
	}
}

func TestCreationIsCompletedAfterACrashAtAnyStep(t *testing.T) {
	simulate(t, func(r *rig) {
		for step := 1; ; step++ { // the first transaction writes the entry
			r.bus = fakebus.New()
			n, killed := r.start(leads()), r.killAt(step)
			_, _ = n.Create(r.Context(), n.spec(`"orders","customers"`))
			n.stop()
			if !killed() {
				return
			}
			n = r.start()
			n.becomes(source.Following, 5*time.Second)
			r.hasTopics("shop.customers", "shop.orders")
			n.stop()
		}
	})
}

func TestCreationIsUndoneIfATopicIsTakenMeanwhile(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start(func(c *source.Config) { c.Topics = racing{r.bus} })
		_, err := n.Create(r.Context(), n.spec(`"orders","customers"`))
		r.refused(err, "topic_exists", "shop.customers")
		r.must(r.bus.DeleteTopic(r.Context(), "shop.customers"))
		pass(5 * time.Second)
		r.isEmpty()
	})
}

// racing is a log in which somebody else creates the topic shop.customers just before the source does.
type racing struct{ *fakebus.Bus }

func (b racing) CreateOwned(ctx context.Context, name string, shard uint64) (bus.Topic, error) {
	if name == "shop.customers" {
		_ = b.CreateTopic(name, 1)
	}
	return b.Bus.CreateOwned(ctx, name, shard)
}

func readBy(query, topic string) func(*source.Config) {
	return func(c *source.Config) {
		c.Readers = func(topics []string) ([]string, error) {
			if slices.Contains(topics, topic) {
				return []string{query}, nil
			}
			return nil, nil
		}
	}
}

func TestPutLeavesTheOtherTablesAlone(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start(readBy("totals", "shop.customers"))
		n.follow(`"orders"`)
		n.follow(`"customers","public.orders"`) // another spelling
		if got := records(n.becomes(source.Following, 0)); !slices.Equal(got, []int64{1, 1}) {
			r.Errorf("the tables have been copied %v times", got)
		}

		_, err := n.Put(r.Context(), n.spec(`"public.orders",{"table":"sales.orders","as":"customers"}`), true)
		r.refused(err, "invalid_source", "has the rows of another table")
		moved := n.spec(`"orders"`)
		moved.Connection = "crm"
		_, err = n.Put(r.Context(), moved, false)
		r.refused(err, "invalid_source", `"postgres" of source "shop" cannot be changed: delete`)

		r.fail(errDown, "Check") // removing a table does not need the database
		_, err = n.Put(r.Context(), n.spec(`"public.orders"`), false)
		r.refused(err, "source_has_readers", `"totals"`)
		_, err = n.Put(r.Context(), n.spec(`"public.orders"`), true)
		r.must(err)
		r.hasTopics("shop.orders")
		n.becomes(source.Following, 5*time.Second)
		if docs := r.bus.Stored(fakebus.DataShard, "source-state/shop/table/"); len(docs) != 1 {
			r.Errorf("%d tables are described", len(docs))
		}
	})
}

// Several problems advise to name another publication, or none.
func TestPutChangesAnOption(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start()
		n.follow(`"orders"`)
		named, err := n.Parse([]byte(`{"postgres":"shop","publication":"mine","tables":["orders"]}`), "shop")
		r.must(err)
		_, err = n.Create(r.Context(), named)
		r.refused(err, "source_exists", "PUT")
		r.fail(errDown, "Check") // the option concerns the tables that are followed already
		_, err = n.Put(r.Context(), named, false)
		r.refused(err, "database_error", "shop")

		var running atomic.Value
		r.kind.Intercept(func(_ context.Context, method string, s cdc.Source) error {
			if method == "Run" {
				running.Store(s.Options["publication"])
			}
			return nil
		})
		for _, s := range []source.Spec{named, n.spec(`"orders"`)} {
			accepted, err := n.Put(r.Context(), s, false)
			r.must(err)
			n.becomes(source.Following, time.Second)
			last := accepted.Warnings[len(accepted.Warnings)-1]
			var written struct{ Publication string }
			r.must(json.Unmarshal(s.Written(), &written))
			if running.Load() != written.Publication || !strings.Contains(last.Message, "copied again") {
				r.Errorf("the source runs with %q after %+v", running.Load(), accepted)
			}
		}
	})
}

func TestRemediesOfARefusedPutCoverAllTables(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start()
		n.follow(`"orders"`)
		var checked atomic.Int64
		r.kind.Intercept(func(_ context.Context, method string, s cdc.Source) error {
			if method == "Check" {
				checked.Store(int64(len(s.Tables)))
			}
			return nil
		})
		_, err := n.Put(r.Context(), n.spec(`"orders","keyless"`), false)
		r.refused(err, "invalid_source", "no key")
		if checked.Load() != 2 {
			r.Errorf("the problems are those of %d tables", checked.Load())
		}
	})
}

// undeleting is a log in which no topic of a source gets deleted, as if the node crashed before.
type undeleting struct{ *fakebus.Bus }

func (undeleting) DeleteOwned(context.Context, string) error { return nil }

func TestTableThatReturnsToItsLeftoverTopicIsCopiedAgain(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start(func(c *source.Config) { c.Topics = undeleting{r.bus} })
		n.follow(`"orders","customers"`)
		_, err := n.Put(r.Context(), n.spec(`"orders"`), false)
		r.must(err)
		n.follow(`"orders","customers"`)
		if got := records(n.becomes(source.Following, 0)); !slices.Equal(got, []int64{1, 2}) {
			r.Errorf("the tables have been copied %v times", got)
		}
	})
}

func TestPauseAndCopy(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start()
		n.follow(`"orders","customers"`)
		if warning, err := n.Pause(r.Context(), "shop"); err != nil || !strings.Contains(warning, "WAL") {
			r.Fatalf("pause gives %q, %v", warning, err)
		}
		_, _, err := n.Copy(r.Context(), "shop", []string{"order"})
		r.refused(err, "unknown_table", `did you mean "orders"?`)
		topics, warnings, err := n.Copy(r.Context(), "shop", []string{"public.customers"})
		if err != nil || !slices.Equal(topics, []string{"shop.customers"}) || len(warnings) != 1 {
			r.Fatalf("copy gives %v, %v, %v", topics, warnings, err)
		}
		n.stop()
		n = r.start()
		s := n.becomes(source.Paused, time.Minute)
		if !warns(s, "WAL") || s.Database.Stale || s.Tables[1].State != store.Waiting || !slices.Equal(records(s), []int64{1, 1}) {
			r.Errorf("the status is %+v with %+v", s, s.Database)
		}
		r.must(n.resume("shop"))
		n.becomes(source.Following, time.Second)
		_, _, err = n.Copy(r.Context(), "shop", nil)
		r.must(err)
		if got := records(n.becomes(source.Following, time.Second)); !slices.Equal(got, []int64{2, 3}) {
			r.Errorf("the tables have been copied %v times", got)
		}
		r.refused(n.resume("other"), "unknown_source", "other")
	})
}

func TestFailuresAreRetriedAndShownOnEveryNode(t *testing.T) {
	simulate(t, func(r *rig) {
		runs, other := r.fail(errDown, "Run"), r.start(leads())
		leader := r.start()
		_, err := other.Create(r.Context(), other.spec(`"orders"`))
		r.must(err)
		s := other.becomes(source.Retrying, time.Minute)
		if s.Error != errDown.Error() || s.Database.Stale || runs.Load() < 10 || runs.Load() > 20 {
			r.Errorf("after %d runs the status is %+v with %+v", runs.Load(), s, s.Database)
		}
		if strings.Count(r.log(), errDown.Error()) != 1 {
			r.Errorf("the log is\n%s", r.log())
		}

		r.fail(errors.New("no host answers:\n\ta is down\n\tb is down"), "Run", "Measure")
		if s = other.becomes(source.Retrying, 6*time.Second); s.Error != "no host answers: a is down; b is down" || s.Warnings != nil {
			r.Errorf("if both fail, the status is %+v", s)
		}
		r.kind.Intercept(func(context.Context, string, cdc.Source) error { panic("a defect") })
		if s = other.becomes(source.Retrying, 6*time.Second); !strings.Contains(s.Error, "a defect") || !s.Database.Stale || !warns(s, "cannot be asked") {
			r.Errorf("after panics the status is %+v with %+v", s, s.Database)
		}
		r.kind.Intercept(nil)
		if s = other.becomes(source.Following, 6*time.Second); s.Error != "" || s.Database.Stale {
			r.Errorf("after the recovery the status is %+v with %+v", s, s.Database)
		}
		leader.stop()
		if s = other.becomes(source.Starting, time.Minute); !s.Database.Stale || !strings.Contains(s.Waiting, "no node has reported") {
			r.Errorf("without a leader the status is %+v with %+v", s, s.Database)
		}
	})
}

// unconnected is a kind on a node that has no connections.
type unconnected struct{ cdc.Database }

func (unconnected) Connections() []string { return nil }

func TestNodeWithoutTheConnectionSaysSo(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start(leads())
		r.start(func(c *source.Config) { c.NodeName, c.Kinds = "b", []source.Kind{cdc.NewKind(unconnected{r.kind})} })
		_, err := n.Create(r.Context(), n.spec(`"orders"`))
		r.must(err)
		want := `node b has no connection "shop"; start every node with --postgres shop=postgres://USER@HOST/DATABASE`
		if s := n.becomes(source.Retrying, time.Second); s.Error != want {
			r.Errorf("the error is %q", s.Error)
		}
	})
}

func TestSourceFollowsItsTopicsToAnotherShard(t *testing.T) {
	simulate(t, func(r *rig) {
		const from, to = fakebus.DataShard, fakebus.DataShard + 1
		old := r.start(leads(bus.MetaShard, from))
		r.start(leads(to))
		old.follow(`"orders"`)
		for _, txn := range []bus.Txn{
			{Shard: to, Puts: r.bus.Stored(from, bus.SourceDocs)},
			{Shard: bus.MetaShard, Reassign: &bus.Reassign{Topics: []string{"shop.orders"}, To: to}},
		} {
			_, err := r.bus.Transact(r.Context(), txn)
			r.must(err)
		}
		runs := r.fail(nil, "Run")
		if s := old.becomes(source.Following, time.Second); s.Shard != to || runs.Load() != 1 || s.Tables[0].Records != 1 {
			r.Errorf("after %d runs the status is %+v", runs.Load(), s)
		}
		old.follow(`"customers"`)
		if at, _ := r.bus.Locate("shop.customers", 0); at.Shard != to {
			r.Errorf("the new topic is in shard %d", at.Shard)
		}
		_, err := old.Delete(r.Context(), "shop", source.DeleteOptions{})
		r.must(err)
		pass(5 * time.Second)
		r.isEmpty()
	})
}

func TestEveryCallKnowsOfARestore(t *testing.T) {
	simulate(t, func(r *rig) {
		mark, err := r.bus.Transact(r.Context(), bus.Txn{Shard: bus.MetaShard, Puts: []bus.Doc{{Key: bus.RestoredKey}}})
		r.must(err)
		r.kind.Intercept(func(_ context.Context, method string, s cdc.Source) error {
			if s.Restored != mark.Versions[0] {
				r.Errorf("%s gets the restore %d", method, s.Restored)
			}
			return nil
		})
		n := r.start()
		n.follow(`"orders"`)
		_, err = n.Delete(r.Context(), "shop", source.DeleteOptions{})
		r.must(err)
	})
}

func TestStraysAreDeleted(t *testing.T) {
	simulate(t, func(r *rig) {
		dir := r.TempDir()
		n := r.start(func(c *source.Config) { c.Stores = localstore.NewFolder(localstore.Config{Dir: dir}) })
		n.follow(`"orders"`)
		r.must(r.bus.CreateTopic("shop.mine", 1))
		for _, name := range []string{"shop.removed", "gone.orders"} {
			_, err := r.bus.CreateOwned(r.Context(), name, fakebus.DataShard)
			r.must(err)
		}
		for _, name := range []string{store.IndexPrefix + "gone", store.IndexPrefix + "shop", "view-1"} {
			r.must(os.Mkdir(filepath.Join(dir, name), 0o700))
		}
		before := len(r.bus.Stored(fakebus.DataShard, ""))
		_, err := r.bus.Transact(r.Context(), bus.Txn{Shard: fakebus.DataShard, Puts: []bus.Doc{
			{Key: bus.CutKey("gone")}, {Key: store.PositionKey("gone")}, {Key: store.TableKey("shop", 99)},
		}})
		r.must(err)
		n.becomes(source.Following, 5*time.Second)
		r.hasTopics("shop.mine", "shop.orders")
		stores, _ := n.stores.Names()
		slices.Sort(stores)
		if docs := r.bus.Stored(fakebus.DataShard, ""); len(docs) != before || !slices.Equal(stores, []string{"source-shop", "view-1"}) {
			r.Errorf("%d documents instead of %d, and the stores %v", len(docs), before, stores)
		}
	})
}

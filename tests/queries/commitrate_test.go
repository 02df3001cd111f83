package queries

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/engine/activity"
	"leat/queries/manage"
	"leat/queries/node/turns"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/results/view"
)

const totalSpec = `{"name":"q","sql":"SELECT count(*) AS n FROM \"in\""}`

// busyNode is a node whose queries all read one topic, and together need far more commits than its rate limit allows.
type busyNode struct {
	*managed
	other   *managed // runs no query
	sent    int64
	commits atomic.Int64
}

func startBusyNode(t *testing.T, count int) *busyNode {
	c, b := &busyNode{}, querytest.Bus(t, nil)
	c.managed, c.other = startPair(t, b, func(c *manage.ManagerConfig) { c.CommitRate = 5 })
	for i := range count {
		c.on("one", c.Changes.Create, renamed(totalSpec, fmt.Sprint("q", i)))
	}
	b.Watch(func(t bus.Txn) {
		if t.Shard == fakebus.DataShard {
			c.commits.Add(1)
		}
	})
	return c
}

// send appends 20 records per second. It returns the largest delay of the stored results of query.
func (c *busyNode) send(span time.Duration, query string) (behind time.Duration) {
	const interval = 50 * time.Millisecond
	for range span / interval {
		time.Sleep(interval)
		querytest.Append(c.t, c.bus, 0, `{}`)
		c.sent++
		behind = max(behind, time.Duration(c.sent-c.other.status(query).Rows.In)*interval)
	}
	return behind
}

func TestManyQueriesShareTheirCommits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const queries, span = 20, 12 * time.Second
		c := startBusyNode(t, queries)
		behind := c.send(span, "q7")
		if most := int64(queries * (span/turns.MaxWait + 3)); c.commits.Load() > most || behind > turns.MaxWait {
			t.Errorf("%d commits, want at most %d; a query was %v behind", c.commits.Load(), most, behind)
		}
		time.Sleep(turns.MaxWait)
		for i := range queries {
			if s := c.other.status(fmt.Sprint("q", i)); s.Rows.In != c.sent {
				t.Errorf("query %d has %d of %d records", i, s.Rows.In, c.sent)
			}
		}
	})
}

// TestThrottledQueriesCountAsCaughtUp: the crash guard and sweeps depend on that, because new records arrive during
// every wait for a commit.
func TestThrottledQueriesCountAsCaughtUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startBusyNode(t, 20)
		c.send(3*time.Second, "q7")
		q, err := c.catalogue.Find("q7")
		if err != nil {
			t.Fatal(err)
		}
		saved, a := c.status("q7").Checkpoint, c.Runner.Find(q.ID).Monitor().Activity()
		if a.Phase != activity.Resting || a.Settled == nil || *a.Settled != saved.Epoch {
			t.Errorf("after epoch %d, the job reports %+v", saved.Epoch, a)
		}
	})
}

func TestLoneQueryDoesNotWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		if behind := startBusyNode(t, 1).send(3*time.Second, "q0"); behind != 0 {
			t.Errorf("it was %v behind", behind)
		}
	})
}

// TestFollowedQueriesGoFirst: queries with subscribers are not throttled. That includes subscribers on another node,
// and upstream queries.
func TestFollowedQueriesGoFirst(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, follow := range map[string]func(c *busyNode) error{
		"results": func(c *busyNode) error {
			_, err := c.other.Logs.WaitResults("q7", 0)
			return err
		},
		"view of a reader": func(c *busyNode) error {
			c.on("two", c.Changes.Create, `{"name":"reader","sql":"SELECT max(n) AS n FROM q7"}`)
			s, err := c.other.Views.FollowView(c.t.Context(), "reader", view.Order{}, "")
			for i := 0; i < 2 && err == nil; i++ { // the first call gives the current rows
				err = s.Next(c.t.Context(), func(view.Change) error { return nil })
			}
			if err == nil {
				s.Changed(c.t.Context())
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := startBusyNode(t, 20)
				if err := follow(c); err != nil {
					t.Fatal(err)
				}
				if behind := c.send(6*time.Second, "q7"); behind > 200*time.Millisecond {
					t.Errorf("it was %v behind", behind)
				}
				time.Sleep(30 * time.Second) // until the query no longer counts as watched
				if behind := c.send(6*time.Second, "q7"); behind < 2*time.Second {
					t.Errorf("long after its subscriber has left, it is only %v behind", behind)
				}
			})
		})
	}
}

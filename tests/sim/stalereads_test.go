package sim_test

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/simnet"
	"leat/tests/sim"
)

// staleLimit is how long a node may take to say that it is cut off.
const staleLimit = 9 * time.Second

const staleMember = `"stale":{"as_of_ms":`

// followStatus opens a stream, and returns whether its latest status line says "stale".
func followStatus(c *sim.Cluster, n *sim.Node, path string) *atomic.Bool {
	response, err := (&http.Client{Transport: c.Admin.HTTP.Transport}).Get(n.URL() + path)
	c.Must(err)
	stale := new(atomic.Bool)
	go func() {
		lines := bufio.NewScanner(response.Body)
		for lines.Scan() {
			if kind, _, _ := strings.Cut(lines.Text(), ":"); strings.Contains(`{"meta" {"heartbeat" {"consistent"`, kind) {
				stale.Store(strings.Contains(lines.Text(), staleMember))
			}
		}
		c.Fatalf("%s has ended: %s, %v", path, response.Status, lines.Err())
	}()
	return stale
}

// followNotices is followStatus for a subscription over Postgres's protocol.
func followNotices(c *sim.Cluster, n *sim.Node, statement string) *atomic.Bool {
	stale := new(atomic.Bool)
	conn := connectSQL(c, n, func(_ *pgconn.PgConn, notice *pgconn.Notice) {
		stale.Store(strings.Contains(notice.Message, "is stale"))
	})
	go func() { c.Fatalf("%s has ended: %v", statement, conn.Exec(context.Background(), statement).Close()) }()
	return stale
}

func awaitStreams(c *sim.Cluster, streams map[string]*atomic.Bool, limit time.Duration, stale bool) {
	c.Within(limit, fmt.Sprint("stale is ", stale), func() error {
		for name, got := range streams {
			if got.Load() != stale {
				return fmt.Errorf("not in %s", name)
			}
		}
		return nil
	})
}

func checkReads(c *sim.Cluster, n *sim.Node, stale bool) {
	for path, inBody := range map[string]bool{
		"/queries/totals/view": true, "/queries/totals/view?key=north": true, "/queries/totals/view?format=csv": false,
		"/queries/totals/results": true, "/queries/totals/dead-letters": true, "/queries/totals": true, "/queries": true,
		"/broker/consume/events/g/0?offset=0": true, "/broker/topics": false, "/broker/topics/events": false,
		"/kv/shop/k?stale=1": true, "/kv/shop?stale=1": true, "/kv/shop/k/meta?stale=1": false,
	} {
		r := c.Admin.CallAt(n, "GET", path, "")
		header := r.Header.Get("Leat-Stale")
		if r.Failure() != nil || (header != "") != stale || strings.Contains(string(r.Body), staleMember) != (stale && inBody) {
			c.Fatalf("%s%s: want stale to be %t, got the header %q and %s", n, path, stale, header, r)
		}
	}
}

// TestViewsNeedNoMajority: reads that need the plan of a query answer at once at a node that is cut off.
func TestViewsNeedNoMajority(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3)
		nodes := c.Shuffled()
		c.Admin.Retry("POST", "/sql", "CREATE TABLE sales (shop text, amount int); INSERT INTO sales VALUES ('north', 1);"+
			"CREATE MATERIALIZED VIEW totals AS SELECT shop, sum(amount) AS total FROM sales GROUP BY shop;"+
			"CREATE MATERIALIZED VIEW large AS SELECT shop, count(*) FROM sales WHERE amount > 9 GROUP BY shop;"+
			"TABLE totals; TABLE large")
		c.AwaitSettled()
		c.Must(c.Admin.CallAt(nodes[0], "POST", "/sql", "TABLE totals").Failure())
		cutFrom(c, nodes[0], nodes[1:]...)
		time.Sleep(staleLimit)
		for path, want := range map[string]string{
			"totals/view?filter=total%3E0": "north", "totals/view?order=-total": "north",
			"totals/view?format=prometheus": "north", "totals/view?key=south": "not_found", "large/view": `"rows":[]`,
		} {
			began := time.Now()
			r := c.Admin.CallAt(nodes[0], "GET", "/queries/"+path, "")
			took := time.Since(began)
			if !strings.Contains(string(r.Body), want) || r.Header.Get("Leat-Stale") == "" || took > time.Second {
				t.Errorf("%s: got %s after %s, want a stale %s at once", path, r, took, want)
			}
		}
	})
}

// TestStaleReads: a node that is cut off keeps answering, says so in all reads and streams, and says when it is fresh.
func TestStaleReads(t *testing.T) {
	for name, deaf := range map[string]bool{"isolated": true, "mute": false} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) { testStaleReads(sim.Start(t, seed, 3), deaf) })
		})
	}
}

func testStaleReads(c *sim.Cluster, deaf bool) {
	nodes := c.Shuffled()
	victim := nodes[0]
	c.CreateTopic("events", 1)
	c.Admin.Retry("POST", "/kv/shop/k", "1")
	c.Admin.Retry("POST", "/sql", "CREATE TABLE sales (shop text, amount int); INSERT INTO sales VALUES ('north', 1);"+
		"CREATE MATERIALIZED VIEW totals AS SELECT shop, sum(amount) FROM sales GROUP BY shop; TABLE totals")
	c.AwaitSettled()
	streams := map[string]*atomic.Bool{"subscribe": followNotices(c, victim, "COPY (SELECT * FROM subscribe(totals)) TO STDOUT")}
	open := func(when string) {
		for _, path := range []string{
			"/queries/totals/view?follow=1", "/queries/totals/results?follow=1", "/kv/shop?watch=1&stale=1",
			"/broker/stream/events", "/broker/stream/events/0",
		} {
			streams[path+when] = followStatus(c, victim, path)
		}
	}
	open(", opened before")
	polls := map[string]*atomic.Bool{}
	for _, path := range []string{
		"/broker/consume/events/g/0?", "/broker/consume/events/h?member=m&member_timeout_ms=120000&", "/broker/queue/events/q?",
	} {
		client, stale := c.NewClient("poll"), new(atomic.Bool)
		client.HTTP.Timeout, polls[path] = time.Minute, stale
		go func() {
			stale.Store(strings.Contains(client.CallAt(victim, "GET", path+"wait_ms=30000", "").String(), staleMember))
		}()
	}
	time.Sleep(time.Second)
	checkReads(c, victim, false)
	awaitStreams(c, streams, 0, false)

	for _, other := range nodes[1:] {
		c.Net.SetLink(victim.IP, other.IP, simnet.Link{Cut: true})
		c.Net.SetLink(other.IP, victim.IP, simnet.Link{Cut: deaf})
	}
	awaitStreams(c, streams, staleLimit, true)
	awaitStreams(c, polls, time.Second, true)
	time.Sleep(2 * time.Second) // the shards notice it one by one
	checkReads(c, victim, true)
	checkReads(c, nodes[1], false)
	open(", opened meanwhile")
	awaitStreams(c, streams, time.Second, true)

	c.Net.Heal()
	c.AwaitReady()
	awaitStreams(c, streams, 2*time.Second, false) // less than the interval of heartbeats
	checkReads(c, victim, false)
}

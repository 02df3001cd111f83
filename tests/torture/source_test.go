package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/internal/testenv"
)

// killsPerCluster is how many nodes are killed before TestSourceFaults begins with a new cluster. Sources only move when
// shards are added, which happens once in each.
const killsPerCluster = 25

// TestSourceFaults: two sources follow transfers between the tables of a database, each for a query with a sink. Nodes
// are killed, also during copies and moves, Postgres crashes and restarts, and the cluster is restored from a backup.
// Meanwhile views and sinks never show a wrong total. In the end they and the topics equal the database, and each
// change is stored once and in order. LEAT_SOURCE_KILLS says how often nodes are killed.
func TestSourceFaults(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r, kills := testenv.Rand(t), variable(t, "LEAT_SOURCE_KILLS", 3)
	for done := 0; done < kills && !t.Failed(); done += killsPerCluster {
		t.Run(fmt.Sprint("from kill ", done+1), func(t *testing.T) {
			followBank(t, r).suffer(t, min(kills-done, killsPerCluster))
		})
	}
}

// following is a cluster that follows a bank.
type following struct {
	*fleet
	bank    *bank
	sql     *session
	r       *rand.Rand
	reports []*report
	stop    func() // ends the transfers

	ledgerFrom map[string]int64 // by source: the offset from which its ledger only has streamed changes
	checked    int64            // records of the ledgers
	kills      int
	faults     map[string]int
}

// followBank starts a cluster with one data shard, and kills it during the first copy. It is started again with settings
// that allow three data shards.
func followBank(t *testing.T, r *rand.Rand) *following {
	b := openBank(t)
	w := &following{
		fleet: newFleet(t, 3, "--postgres", "bank="+b.Address), bank: b, sql: b.session(t), r: r,
		reports: []*report{totalReport("north"), ownersReport("south")}, faults: map[string]int{},
	}
	equal := w.lists[0]
	for i := range w.lists {
		w.lists[i] = strings.Replace(equal, ":1:", ":2:", 1) // only one node leads
	}
	w.start(t)
	ctx, cancel := context.WithCancel(t.Context())
	var clients, readers sync.WaitGroup
	w.stop = func() { cancel(); clients.Wait() }
	for range 3 {
		s, own := b.session(t), rand.New(rand.NewPCG(r.Uint64(), r.Uint64()))
		clients.Go(func() { b.work(ctx, t, s, own) })
	}
	for _, q := range w.reports {
		w.post(t, "/sources", fmt.Sprintf(`{"name":%q,"postgres":"bank","tables":["checking","savings","ledger"]}`, q.source))
		w.post(t, "/queries", fmt.Sprintf(`{"name":%q,%s}`, q.name, q.spec))
		c, s := w.dial(t), b.session(t)
		readers.Go(func() { q.watch(t.Context(), t, c, s) })
	}
	t.Cleanup(func() { w.stop(); readers.Wait() }) // before the sessions are closed
	var last sourceStatus
	testenv.Eventually(t, "the first copy begins", func() bool {
		last, _ = w.status(t, w.reports[1].source)
		return len(last.Tables) > 0 && last.Tables[0].Records > 0
	})
	killAll(w.fleet)
	w.kills++
	w.faults["kills of all nodes while the source is "+last.State]++
	for i := range w.lists {
		w.lists[i] = equal
	}
	w.start(t)
	w.settle(t)
	return w
}

// suffer injects faults until nodes have been killed so often, and then compares everything.
func (w *following) suffer(t *testing.T, kills int) {
	w.post(t, "/cluster/balance", "")
	file, long := filepath.Join(t.TempDir(), "backup"), kills > 3
	for round := 0; w.kills < kills; round++ {
		if long && w.kills >= kills/2 && w.faults["backups"] == 0 {
			w.faults["backups"]++
			patiently(t, "a backup is made", func() error { return backUp(file, "--server", w.urls[w.r.IntN(3)]) })
		}
		if long && w.kills >= kills*2/3 && w.faults["restores"] == 0 {
			w.restore(t, file)
		}
		w.strikeOnce(t, round)
		if w.r.IntN(3) > 0 { // otherwise the next fault hits the recovery
			began := time.Now()
			w.catchUp(t)
			t.Logf("the sinks have caught up %s after the node was ready", time.Since(began).Round(time.Millisecond))
		}
	}
	w.moved(t)
	w.stop()
	w.compare(t)
	t.Logf("summary: Postgres as a source: %d kills, %v; %d changes of the ledger stored once and in order",
		w.kills, w.faults, w.checked)
	for _, q := range w.reports {
		t.Logf("summary: Postgres as a source, query %s: %d reads of the view and %d of the sink without a wrong total",
			q.name, q.views.Load(), q.tables.Load())
	}
}

// strikeOnce kills a node, usually the one that runs a source. Before that it may cause something else.
func (w *following) strikeOnce(t *testing.T, round int) {
	source := w.reports[w.r.IntN(len(w.reports))].source
	switch round % 8 {
	case 0, 3:
		w.faults["large transactions"]++
		w.bank.transferMuch()
	case 1:
		w.faults["crashes of Postgres"]++
		w.bank.Crash(t)
		w.bank.Start(t)
	case 2, 7:
		w.faults["requests for a copy"]++
		w.post(t, "/sources/"+source+"/copy", []string{`{"tables":["checking"]}`, `{"tables":["savings","checking"]}`}[w.r.IntN(2)])
	case 5:
		w.faults["restarts of Postgres"]++
		w.bank.Stop(t)
		w.bank.Start(t)
	}
	victim := w.r.IntN(len(w.nodes))
	if s, err := w.status(t, source); err == nil && w.r.IntN(3) > 0 {
		victim = w.leads(t, s.Shard)
	}
	<-time.After(time.Duration(w.r.Int64N(int64(600 * time.Millisecond))))
	t.Logf("%s: round %d kills node %d", time.Now().Format(time.StampMilli), round, victim)
	w.kill(victim)
	w.kills++
	w.start(t)
}

// restore replaces the cluster with one from a backup. The sinks and the slots are then ahead of it.
func (w *following) restore(t *testing.T, file string) {
	w.checkLedgers(t)
	killAll(w.fleet)
	w.faults["restores"]++
	w.dir, w.args = t.TempDir(), append(w.args, "--restore", file)
	w.start(t)
	w.settle(t)
}

// catchUp waits until the sinks have everything that was committed before the call, and the views of the given nodes.
func (w *following) catchUp(t *testing.T, nodes ...*client) {
	t.Helper()
	mark := w.bank.mark(t, w.sql)
	for _, q := range w.reports {
		q.await(t, w.sql, mark, nodes...)
	}
}

// each returns a client for each node.
func (w *following) each(t *testing.T) (all []*client) {
	for _, url := range w.urls {
		all = append(all, dial(t, url))
	}
	return all
}

// settle waits for the end of a copy of all tables. From then on, no ledger may be copied again.
func (w *following) settle(t *testing.T) {
	t.Helper()
	w.catchUp(t, w.each(t)...)
	w.ledgerFrom = map[string]int64{}
	for _, q := range w.reports {
		q.shown.Store(true)
		w.ledgerFrom[q.source] = w.awaitFollowing(t, q.source).Tables[2].Records
	}
}

func (w *following) awaitFollowing(t *testing.T, source string) (s sourceStatus) {
	t.Helper()
	patiently(t, "source "+source+" follows all tables", func() (err error) {
		s, err = w.status(t, source)
		for _, table := range s.Tables {
			if table.State != "following" {
				err = fmt.Errorf("%+v", s)
			}
		}
		return err
	})
	return s
}

func (w *following) checkLedgers(t *testing.T) {
	t.Helper()
	for source, from := range w.ledgerFrom {
		w.checked += checkLedger(t, w.dial(t), source, from)
	}
}

// compare checks topics, views and sinks after the last transfer, and that a source and a query have moved.
func (w *following) compare(t *testing.T) {
	t.Helper()
	nodes := w.each(t)
	w.catchUp(t, nodes...)
	w.checkLedgers(t)
	shards := map[int]bool{}
	for _, q := range w.reports {
		q.compare(t, w.sql, nodes)
		shards[w.awaitFollowing(t, q.source).Shard] = true
		c := nodes[w.r.IntN(len(nodes))]
		for table, key := range map[string]string{"checking": "id", "savings": "id", "ledger": "n"} {
			w.level(t, q.source+"."+table)
			w.faults["records removed by compaction"] += int(compareTopic(t, c, w.sql, q.source, table, key))
		}
	}
	// The source has three partitions, so any others are the logs of a query.
	added, _ := filepath.Glob(filepath.Join(w.dir, "n0", "shards", "[34]*", "p", "*"))
	if len(shards) != 2 || len(added) <= 3 {
		t.Errorf("the sources are in the shards %v, and the added shards have %q", shards, added)
	}
}

type sourceStatus struct {
	State, Error, Waiting string
	Shard                 int
	Tables                []struct {
		State, Reason string
		Records       int64
	}
}

func (w *following) status(t *testing.T, source string) (s sourceStatus, err error) {
	a := w.dial(t).call(t.Context(), http.MethodGet, "/sources/"+source, nil, "")
	if a.status != http.StatusOK {
		return s, fmt.Errorf("%d %.300s, %v", a.status, a.body, a.err)
	}
	return s, a.read(&s)
}

// post repeats a request until it has an answer.
func (f *fleet) post(t *testing.T, path, body string) {
	t.Helper()
	c := f.dial(t)
	patiently(t, "POST "+path, func() error {
		a := c.call(t.Context(), http.MethodPost, path, nil, body)
		if a.status == 0 || a.status == http.StatusServiceUnavailable {
			return fmt.Errorf("%d %s, %v", a.status, a.body, a.err)
		}
		if a.status != http.StatusOK && a.status != http.StatusCreated {
			t.Fatalf("POST %s: %d %s", path, a.status, a.body)
		}
		return nil
	})
}

// leads is the node that leads a shard, by its index.
func (f *fleet) leads(t *testing.T, shard int) int {
	t.Helper()
	found := -1
	testenv.Succeeds(t, fmt.Sprintf("shard %d has a leader", shard), func() error {
		var d struct {
			Shards []struct {
				Shard  int     `json:"shard"`
				Leader *string `json:"leader_id"`
			} `json:"shards"`
		}
		if a := f.dial(t).call(t.Context(), "GET", "/cluster", nil, ""); a.status != 200 || a.read(&d) != nil {
			return fmt.Errorf("%d %.200s", a.status, a.body)
		}
		for _, s := range d.Shards {
			if s.Shard == shard && s.Leader != nil {
				_, err := fmt.Sscanf(*s.Leader, "n%d", &found)
				return err
			}
		}
		return errors.New("none is known")
	})
	return found
}

package torture

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
)

// TestTransactions has tellers transfer amounts between two topics, while nodes are killed, leaders change, producers
// go stale, and partitions move to two new nodes. Then the cluster is replaced by a backup under the running tellers.
// A read_committed consumer, HTTP and the views of queries must see each order executed by exactly one whole transfer,
// every acknowledged commit, and nothing that was aborted. LEAT_TRANSACTION_KILLS is the number of kills.
func TestTransactions(t *testing.T) {
	kills := variable(t, "LEAT_TRANSACTION_KILLS", 0)
	if kills == 0 {
		t.Skip("make faults sets LEAT_TRANSACTION_KILLS")
	}
	t.Parallel()
	r, f, ports := testenv.Rand(t), newFleet(t, 3), testenv.Ports(t, 5)
	var seeds []string
	for i := range 5 {
		f.within = append(f.within, []string{"env", fmt.Sprintf("LEAT_KAFKA_PORT=%d", ports+i)})
		seeds = append(seeds, fmt.Sprintf("127.0.0.1:%d", ports+i))
	}
	f.joined = make(map[int]string)
	f.start(t)
	b := &books{t: t, seeds: kgo.SeedBrokers(seeds[:3]...)}
	b.create(f)
	consumed, stopConsumer := b.consume()
	stop, told := b.load(r), line{fault: "SIGKILL under transactions, with moves and a restore", rounds: kills}
	for round := range kills {
		if len(f.nodes) < 5 && round >= (len(f.nodes)-2)*kills/3 {
			f.grow(t)
		}
		told.resumed = append(told.resumed, b.kill(f, r, round))
	}
	f.moved(t)
	if moved, _ := filepath.Glob(filepath.Join(f.dir, "*", "shards", "[56]*", "p", "[123]-*")); len(moved) == 0 {
		t.Error("no partition of the tellers has moved to a new shard")
	}
	stop()
	b.audit(f, consumed)
	stopConsumer()

	stop = b.load(r)
	b.restore(f, r)
	consumed, _ = b.consume()
	b.goOn()
	stop()
	b.audit(f, consumed)
	told.tally.operations = len(b.transfers)
	for i := range b.commits {
		told.tally.acknowledged += int(b.commits[i].Load())
	}
	t.Logf("%v; %d stale producers fenced, %d transactions abandoned", &told, b.stale.Load(), b.abandoned.Load())
}

// create creates the topics, and a query with the sums of each teller over both kinds of postings.
func (b *books) create(f *fleet) {
	c, topics := f.dial(b.t), []string{"debits", "credits", "orders"}
	for _, topic := range topics {
		c.must(b.t, "POST", "/broker/topics", nil, fmt.Sprintf(`{"name":%q,"partitions":%d}`, topic, bookPartitions))
	}
	f.level(b.t, topics...)
	f.spread(b.t, topics...)
	for _, topic := range topics[:2] {
		ask(b.t, c, "sum_"+topic, fmt.Sprintf(`"source":{"topic":%q},"group_by":["teller"],"ttl":"24h","emit":"changes",`+
			`"aggregate":{"n":"count()","total":"sum(amount)"}`, topic))
	}
}

// grow adds a node whose command is already in f.within. It returns when partitions begin to move to its shard.
func (f *fleet) grow(t *testing.T) {
	t.Helper()
	i, port := len(f.nodes), testenv.Ports(t, 2)
	f.nodes, f.urls = append(f.nodes, nil), append(f.urls, fmt.Sprintf("http://127.0.0.1:%d", port+1))
	f.seat(t, i, fmt.Sprintf("127.0.0.1:%d", port))
	f.joined[i] = f.urls[0]
	f.start(t)
	c := f.dial(t)
	testenv.Eventually(t, "a shard is added", func() bool {
		shards, _ := shardsOf(t, c)
		return len(shards) > len(f.nodes)
	})
}

// kill kills one node, or in every tenth round all, and starts them again. It returns how long the tellers took to
// continue. That includes the start if all were killed, and over a second for each transaction that a teller abandons,
// because the teller then waits for its pending offset. A slow round is logged with these parts.
func (b *books) kill(f *fleet, r *rand.Rand, round int) time.Duration {
	b.goOn()
	if round%5 == 2 {
		_ = f.dial(b.t).call(b.t.Context(), "POST", "/cluster/transfer", nil, // refused if the node has no replica
			fmt.Sprintf(`{"shard":%d,"to":"n%d"}`, 2+r.IntN(3), r.IntN(len(f.nodes))))
	}
	<-time.After(time.Duration(r.Int64N(int64(500 * time.Millisecond))))
	b.locked(func() { b.slowest = slowRequest{} })
	began, abandoned := time.Now(), b.abandoned.Load()
	if round%10 == 9 {
		killAll(f)
		f.start(b.t)
	} else {
		f.kill(r.IntN(len(f.nodes)))
	}
	down := time.Since(began)
	b.goOn()
	took := time.Since(began)
	if took > 3*time.Second {
		b.locked(func() {
			b.t.Logf("round %d took %v: %v to kill and start, %d transactions abandoned, at most %v for %s at broker %d",
				round, took, down, b.abandoned.Load()-abandoned, b.slowest.took, b.slowest.name, b.slowest.broker)
		})
	}
	f.start(b.t)
	return took
}

// restore makes a backup, lets the tellers go on, and then replaces the cluster by three nodes that start from the
// backup. Only the commits that were acknowledged before the backup have to survive. One transaction has records from
// before and after the backup, and must not commit with only the former.
func (b *books) restore(f *fleet, r *rand.Rand) {
	b.goOn()
	saved := make(map[*payment]bool)
	b.locked(func() {
		for _, x := range b.transfers {
			saved[x] = x.acknowledged
		}
	})
	file := filepath.Join(b.t.TempDir(), "backup")
	ctx, slow := b.t.Context(), &teller{books: b, r: r}
	in, err := slow.connect(ctx, "slow", time.Hour)
	defer in.close()
	post := func() error {
		_, err := slow.post(ctx, in, 0)
		return err
	}
	if err := errors.Join(err, in.BeginTransaction(), post(), backUp(file, "--server", f.urls[0]), post()); err != nil {
		b.t.Fatal(err)
	}
	b.goOn()
	killAll(f)
	f.dir, f.nodes, f.urls, f.args = b.t.TempDir(), f.nodes[:3], f.urls[:3], []string{"--restore", file}
	f.start(b.t)
	b.locked(func() {
		for _, x := range b.transfers {
			x.acknowledged = saved[x]
		}
	})
	if err := in.EndTransaction(ctx, kgo.TryCommit); !errors.Is(err, kerr.InvalidProducerIDMapping) {
		b.t.Fatalf("the commit of a transaction that the backup has only a part of: %v", err)
	}
}

func (b *books) decode(value []byte) (p posting) {
	if err := json.Unmarshal(value, &p); err != nil {
		b.t.Errorf("a reader gets the record %.100q: %v", value, err)
	}
	p.Note = ""
	return p
}

// consume starts a read_committed consumer. consumed returns all that it has got so far.
func (b *books) consume() (consumed func() []posting, stop func()) {
	c := b.client(kgo.ConsumeTopics("debits", "credits"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var all []posting
	var running sync.WaitGroup
	running.Go(func() {
		for b.t.Context().Err() == nil {
			fetched := c.PollFetches(b.t.Context())
			if fetched.IsClientClosed() {
				return
			}
			b.locked(func() { fetched.EachRecord(func(r *kgo.Record) { all = append(all, b.decode(r.Value)) }) })
		}
	})
	stop = sync.OnceFunc(func() { c.Close(); running.Wait() })
	b.t.Cleanup(stop)
	return func() (got []posting) {
		b.locked(func() { got = slices.Clone(all) })
		return got
	}, stop
}

// audit checks all readers, after the tellers have stopped. Readers cannot take a record back, so waiting for them to
// agree with the history hides no mistake.
func (b *books) audit(f *fleet, consumed func() []posting) {
	c := b.client()
	defer c.Close()
	var orders [tellers]int64
	testenv.Succeeds(b.t, "all transactions end", func() error {
		err := b.checkEnded(c)
		for i := 0; i < tellers && err == nil; i++ {
			orders[i], err = nextOrder(b.t.Context(), c, int32(i))
		}
		return err
	})
	testenv.Succeeds(b.t, "the consumer has the committed transfers", func() error { return b.check(consumed(), orders) })
	for _, node := range f.urls {
		at := dial(b.t, node)
		testenv.Succeeds(b.t, node+" has the committed transfers", func() error { return b.check(b.readAll(at), orders) })
		testenv.Succeeds(b.t, node+" has their sums", func() error { return b.checkViews(f, node, consumed()) })
	}
}

// checkEnded returns an error if a coordinator or a partition has an unfinished transaction.
func (b *books) checkEnded(c *kgo.Client) error {
	list := kmsg.NewPtrListTransactionsRequest()
	list.StateFilters = []string{"Ongoing", "PrepareCommit", "PrepareAbort"}
	if a, err := list.RequestWith(b.t.Context(), c); err != nil || a.ErrorCode != 0 || len(a.TransactionStates) > 0 {
		return errors.Join(err, fmt.Errorf("the coordinators answer %+v", a))
	}
	q := kmsg.NewPtrDescribeProducersRequest()
	q.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "debits"}, {Topic: "credits"}}
	for i := range int32(2 * bookPartitions) {
		q.Topics[i%2].Partitions = append(q.Topics[i%2].Partitions, i/2)
	}
	a, err := q.RequestWith(b.t.Context(), c)
	if err != nil {
		return err
	}
	for _, topic := range a.Topics {
		for _, p := range topic.Partitions {
			err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
			for _, producer := range p.ActiveProducers {
				if producer.CurrentTxnStartOffset >= 0 {
					return fmt.Errorf("%s/%d has an open transaction: %+v", topic.Topic, p.Partition, producer)
				}
			}
		}
	}
	return err
}

// check compares what a reader has got with the history, and with the group offsets of the tellers.
func (b *books) check(got []posting, orders [tellers]int64) error {
	amounts := make(map[int][]int)
	for _, p := range got {
		amounts[p.Transfer] = append(amounts[p.Transfer], p.Amount)
	}
	var next [tellers]int64
	for i, x := range b.transfers {
		switch seen := slices.Sorted(slices.Values(amounts[i])); {
		case len(seen) == 0 && !x.acknowledged:
			continue
		case !x.requested:
			return fmt.Errorf("transfer %d was aborted, but has the postings %v: %+v", i, seen, *x)
		case !slices.Equal(seen, []int{-x.amount, x.amount}):
			return fmt.Errorf("transfer %d has the postings %v: %+v", i, seen, *x)
		case x.order != next[x.teller]:
			return fmt.Errorf("transfer %d is committed where order %d is due: %+v", i, next[x.teller], *x)
		}
		next[x.teller]++
	}
	if next != orders {
		return fmt.Errorf("the tellers have executed %v orders, and their offsets are %v", next, orders)
	}
	return nil
}

// readAll reads all postings over HTTP.
func (b *books) readAll(c *client) (all []posting) {
	for i := range 2 * bookPartitions {
		path := fmt.Sprintf("/broker/consume/%s/audit/%d", []string{"debits", "credits"}[i%2], i/2)
		var page struct {
			Messages []struct{ Value string }
			Next     int64 `json:"next_offset"`
		}
		for from := int64(-1); page.Next > from; {
			from, page.Messages = page.Next, nil
			query := url.Values{"offset": {fmt.Sprint(from)}, "limit": {"100"}}
			if err := c.must(b.t, "GET", path, query, "").read(&page); err != nil {
				b.t.Fatal(err)
			}
			for _, m := range page.Messages {
				all = append(all, b.decode([]byte(m.Value)))
			}
		}
	}
	return all
}

// checkViews compares the views at a node with the postings.
func (b *books) checkViews(f *fleet, node string, postings []posting) error {
	type sum struct{ Teller, N, Total int }
	c := f.dial(b.t)
	for query, sign := range map[string]int{"sum_debits": -1, "sum_credits": 1} {
		want, got := make(map[int]sum), make(map[int]sum)
		for _, p := range postings {
			i := int(p.Teller)
			if p.Amount*sign > 0 {
				want[i] = sum{i, want[i].N + 1, want[i].Total + p.Amount}
			}
		}
		var view struct{ Rows []sum }
		c.url = node
		a := c.must(b.t, "GET", "/queries/"+query+"/view", nil, "")
		if err := a.read(&view); err != nil {
			return err
		}
		for _, row := range view.Rows {
			got[row.Teller] = row
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("%s has %s, want %v", query, a.body, want)
		}
	}
	return nil
}

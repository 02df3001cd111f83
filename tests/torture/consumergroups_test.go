package torture

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/testenv"
	"leat/internal/tick"
)

const (
	consumerSession    = 2 * time.Second
	consumerPartitions = 6
	consumersPerGroup  = 3
)

// TestConsumerGroups has two groups with the consumer protocol of KIP-848, whose members join, leave, freeze and die
// while nodes are killed and frozen. LEAT_FAULT_ROUNDS says how often.
//
//   - The counters of the first group raise the committed offsets of their partitions by one. If a partition had two
//     owners whose commits succeed, both would commit the same offset.
//   - The copiers of the second group copy records in transactions. Each record has to arrive once and in order.
func TestConsumerGroups(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r, f := testenv.Rand(t), startFreezer(t, "--kafka-session-timeout", consumerSession.String())
	for _, topic := range []string{"counted", "originals", "copies"} {
		f.dial(t).must(t, "POST", "/broker/topics", nil, fmt.Sprintf(`{"name":%q,"partitions":%d}`, topic, consumerPartitions))
	}
	counts, copies := &offsetCounts{t: t, brokers: f.kafka}, startCopying(t, f.kafka)
	var members []*groupMember
	for range consumersPerGroup {
		members = append(members, &groupMember{work: counts.count}, &groupMember{work: copies.copy})
	}
	for _, m := range members {
		m.start(t)
	}
	told := line{fault: "SIGKILL and SIGSTOP under consumers that join, leave, freeze and die"}
	for told.rounds = 0; told.rounds < max(4, variable(t, "LEAT_FAULT_ROUNDS", 0)); told.rounds++ {
		counts.goOn()
		copies.goOn()
		var upsets sync.WaitGroup
		for _, at := range r.Perm(len(members))[:len(members)/2] {
			how, after := r.IntN(3), time.Duration(r.Int64N(int64(time.Second)))
			upsets.Go(func() { members[at].upset(t, how, after) })
		}
		<-time.After(time.Duration(r.Int64N(int64(consumerSession + time.Second))))
		node := r.IntN(len(f.nodes))
		if told.rounds%4 == 3 {
			f.freeze(t, node, func() {})
		} else {
			f.kill(node)
		}
		upsets.Wait()
		counts.goOn()
		f.start(t)
	}
	copies.finish()
	for _, m := range members {
		m.stop()
	}
	told.tally.operations = counts.total() + copies.total()
	told.tally.acknowledged = counts.total()
	t.Logf("%v; %d commits, %d changes of owners, %d records copied", &told, counts.total(), counts.tenures.Load(), copies.total())
}

// groupMember runs one process of a consumer after the other. It is not safe for concurrent use.
type groupMember struct {
	// work joins a group with connections of the given lifeline, and leaves it when ctx ends.
	work     func(ctx context.Context, l *lifeline)
	lifeline *lifeline
	stop     func()
}

func (m *groupMember) start(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	l := newLifeline(t)
	running.Go(func() { m.work(ctx, l) })
	m.lifeline, m.stop = l, func() { cancel(); running.Wait() }
	t.Cleanup(m.stop)
}

// upset makes the member leave, die or freeze for longer than its session. A member that has ended is replaced.
func (m *groupMember) upset(t *testing.T, how int, after time.Duration) {
	<-time.After(after)
	switch how {
	case 0:
		m.lifeline.frozenUntil.Store(time.Now().Add(2 * consumerSession).UnixNano())
		<-time.After(2 * consumerSession)
		return
	case 1:
		m.lifeline.cut()
	}
	m.stop()
	m.start(t)
}

// lifeline connects a consumer to the nodes. While it is frozen, requests wait, and are sent afterwards as they were.
type lifeline struct {
	frozenUntil atomic.Int64 // Unix time in nanoseconds
	life        context.Context
	cut         context.CancelFunc // ends the clients at once, so that they cannot leave their group
}

func newLifeline(t *testing.T) *lifeline {
	l := new(lifeline)
	l.life, l.cut = context.WithCancel(t.Context())
	return l
}

type lifelineConn struct {
	net.Conn
	lifeline *lifeline
}

func (c lifelineConn) Write(p []byte) (int, error) {
	<-time.After(time.Until(time.Unix(0, c.lifeline.frozenUntil.Load())))
	if c.lifeline.life.Err() != nil {
		return 0, errors.New("the consumer has died")
	}
	return c.Conn.Write(p)
}

// options returns those of a client that uses the lifeline and soon tries again.
func (l *lifeline) options(brokers []string, more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.SeedBrokers(brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.WithContext(l.life), kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return lifelineConn{conn, l}, err
		}))
}

func (l *lifeline) client(brokers []string, more ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(l.options(brokers, more...)...)
	if err != nil {
		panic(err) // the options are constant
	}
	return c
}

// copying feeds the topic "originals" with the numbers 0, 1, 2, … in each partition, and checks the topic "copies".
type copying struct {
	t          *testing.T
	brokers    []string
	copiers    atomic.Int64 // numbers their transactional IDs
	sent, read [consumerPartitions]atomic.Int64
	stopFeed   func()
}

func startCopying(t *testing.T, brokers []string) *copying {
	c := &copying{t: t, brokers: brokers}
	client := newLifeline(t).client(brokers, kgo.ConsumeTopics("copies"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	feeding, cancel := context.WithCancel(t.Context())
	var feeder, checker sync.WaitGroup
	feeder.Go(func() {
		for tick.Sleep(feeding, 50*time.Millisecond) == nil {
			for p := range int32(consumerPartitions) {
				value := strconv.AppendInt(nil, c.sent[p].Add(1)-1, 10)
				client.Produce(t.Context(), &kgo.Record{Topic: "originals", Partition: p, Value: value}, nil)
			}
		}
	})
	checker.Go(func() {
		for t.Context().Err() == nil {
			for _, r := range client.PollFetches(t.Context()).Records() {
				got, _ := strconv.ParseInt(string(r.Value), 10, 64)
				if want := c.read[r.Partition].Swap(got + 1); got != want {
					t.Errorf("partition %d has the copy of record %d where %d is due", r.Partition, got, want)
				}
			}
		}
	})
	c.stopFeed = func() { cancel(); feeder.Wait() }
	t.Cleanup(func() { c.stopFeed(); checker.Wait(); client.Close() })
	return c
}

// copy is the work of a copier. Each of its sessions has a new transactional ID, so only the group fences it.
func (c *copying) copy(ctx context.Context, l *lifeline) {
	for ctx.Err() == nil {
		session, err := kgo.NewGroupTransactSession(l.options(c.brokers,
			kgo.ConsumerGroup("copiers"), kgo.ServerSideBalancer(), kgo.ConsumeTopics("originals"),
			kgo.TransactionalID(fmt.Sprint("copier-", c.copiers.Add(1))), kgo.TransactionTimeout(3*consumerSession),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
		if err != nil {
			panic(err) // the options are constant
		}
		// A client whose context has ended fails its buffered records only when it is closed. ProduceSync waits for that.
		closeSession := sync.OnceFunc(session.Close)
		stopWatching := context.AfterFunc(l.life, closeSession)
		for err == nil && ctx.Err() == nil {
			err = copyOnce(ctx, session)
		}
		stopWatching()
		closeSession()
	}
}

func copyOnce(ctx context.Context, session *kgo.GroupTransactSession) error {
	var copies []*kgo.Record
	for _, r := range session.PollFetches(ctx).Records() {
		copies = append(copies, &kgo.Record{Topic: "copies", Partition: r.Partition, Value: r.Value})
	}
	if len(copies) == 0 {
		return nil
	}
	if err := session.Begin(); err != nil {
		return err
	}
	failure := session.ProduceSync(ctx, copies...).FirstErr()
	_, err := session.End(ctx, failure == nil)
	return errors.Join(failure, err)
}

// goOn waits until all records that have been sent so far are copied.
func (c *copying) goOn() {
	c.t.Helper()
	for p := range c.sent {
		sent := c.sent[p].Load()
		testenv.Eventually(c.t, fmt.Sprint("partition ", p, " is copied"), func() bool { return c.read[p].Load() >= sent })
	}
}

// finish stops the feed, and waits for the last copies.
func (c *copying) finish() {
	c.t.Helper()
	c.stopFeed()
	c.goOn()
}

func (c *copying) total() (n int) {
	for p := range c.read {
		n += int(c.read[p].Load())
	}
	return n
}

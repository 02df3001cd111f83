package torture

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/history"
)

const (
	keptBytes = 16 << 10
	keptFor   = 1500 * time.Millisecond
	// lateExpiry is how long a key may outlive its TTL, besides the duration of the slowest operation.
	lateExpiry = 3 * time.Second
)

// world is everything that the clients know, over all runs of the nodes.
type world struct {
	damaged   bool // a node may answer with the status 500
	answered  atomic.Int64
	plain     *history.Partition // single records
	mixed     *history.Partition // batches and idempotency keys; trimmed
	bulk      *history.Partition // large batches; trimmed
	kept      *history.Partition // limited in size
	young     *history.Partition // limited in age
	registers *history.Registers
	commits   *history.Commits
	// The steps of the clients, which continue their retries after a restart. The light ones need only the topic events.
	light, heavy []history.Step

	mu         sync.Mutex
	wrong      []error
	unanswered []time.Time // when the requests of the load were sent that had no answer
}

func newWorld() *world {
	w := &world{
		plain: history.NewPartition("events", 0), mixed: history.NewPartition("events", 1),
		bulk: history.NewPartition("bulk", 0), kept: history.NewPartition("kept", 0), young: history.NewPartition("young", 0),
		registers: history.NewRegisters("torture0", "torture1"), commits: history.NewCommits("events"),
	}
	w.kept.HasRetention, w.young.HasRetention = true, true
	const ms = time.Millisecond
	w.light = []history.Step{
		w.plain.AppendOne, w.plain.AppendOne, w.mixed.Producer(100, 300),
		paced(6*ms, w.plain.ReadSome), paced(6*ms, w.mixed.ReadSome), paced(2*ms, w.commits.Step), paced(2*ms, w.commits.Step),
	}
	for range 3 {
		w.light = append(w.light, w.registers.Step, w.mixed.IdempotentProducer())
	}
	w.heavy = []history.Step{
		w.kept.AppendOne, w.young.AppendOne, paced(40*ms, w.young.AgeChecker(keptFor)),
		paced(50*ms, w.bulk.Producer(60, history.MaxRecordBytes)),
		paced(30*ms, w.mixed.Trimmer(2000)), paced(30*ms, w.bulk.Trimmer(2000)),
	}
	return w
}

// paced adds a random pause before a step.
func paced(mean time.Duration, step history.Step) history.Step {
	return func(c *history.Client) error {
		time.Sleep(time.Duration(c.Rand.Int64N(int64(2 * mean))))
		return step(c)
	}
}

// prepare creates the topics.
func (w *world) prepare(t *testing.T, c *client) {
	t.Helper()
	for topic, partitions := range map[string]int{"events": 2, "bulk": 1, "kept": 1, "young": 1} {
		c.must(t, "POST", "/broker/topics", nil, fmt.Sprintf(`{"name":%q,"partitions":%d}`, topic, partitions))
	}
	c.must(t, "POST", "/broker/retention", nil, fmt.Sprintf(`{"topic":"kept","max_bytes":%d}`, keptBytes))
	c.must(t, "POST", "/broker/retention", nil, fmt.Sprintf(`{"topic":"young","ttl_ms":%d}`, keptFor.Milliseconds()))
}

// recorder returns a client for package history that sends with c.
func (w *world) recorder(t *testing.T, c *client) *history.Client {
	send := func(method, path, body string) history.Response {
		return c.call(t.Context(), method, path, nil, body).response()
	}
	return &history.Client{Send: send, Fail: w.fail, Rand: rand.New(rand.NewPCG(1, 2)), Stale: len(c.others) > 0}
}

func (w *world) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.damaged || !errors.Is(err, history.ErrInternal) {
		w.wrong = append(w.wrong, err)
	}
}

func (w *world) failed() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return errors.Join(w.wrong...)
}

// load runs all clients against a lone node. stop waits for the requests in flight.
func (w *world) load(t *testing.T, server string, r *rand.Rand) (stop func()) {
	return w.run(t, r, slices.Concat(w.light, w.heavy), func() *client { return dial(t, server) })
}

// loadCluster is load with the light clients, which leave processor time for the nodes.
func (w *world) loadCluster(t *testing.T, f *fleet, r *rand.Rand) (stop func()) {
	var steps []history.Step
	for _, step := range w.light {
		steps = append(steps, paced(20*time.Millisecond, step))
	}
	return w.run(t, r, steps, func() *client { return f.dial(t) })
}

// run repeats each step with a client of its own. That of a lone node ends after a request with an unknown outcome.
func (w *world) run(t *testing.T, r *rand.Rand, steps []history.Step, connect func() *client) (stop func()) {
	var ended atomic.Bool
	var running sync.WaitGroup
	for _, step := range steps {
		c := connect()
		recorder := w.recorder(t, c)
		recorder.Rand = rand.New(rand.NewPCG(r.Uint64(), r.Uint64()))
		running.Go(func() {
			for !ended.Load() {
				if step(recorder) == nil {
					w.answered.Add(1)
					continue
				}
				if o, _ := c.last.result(); o == history.Unknown && len(c.others) == 0 {
					break
				}
				time.Sleep(10 * time.Millisecond)
			}
			w.mu.Lock()
			defer w.mu.Unlock()
			w.unanswered = append(w.unanswered, c.lost...)
		})
	}
	return func() {
		ended.Store(true)
		running.Wait()
	}
}

// going waits until a number of steps have succeeded.
func (w *world) going(t *testing.T, enough int64) {
	t.Helper()
	testenv.Succeeds(t, "the load gets going", func() error {
		return not(w.answered.Load() >= enough, fmt.Sprintf("%d of %d steps", w.answered.Load(), enough))
	})
}

// writeOn appends records until one is acknowledged.
func (w *world) writeOn(t *testing.T, c *client, p *history.Partition) {
	t.Helper()
	testenv.Succeeds(t, p.String()+" accepts a record", func() error { return p.AppendOne(w.recorder(t, c)) })
}

// settle reads everything from a lone node, and checks the histories. The load must have stopped.
func (w *world) settle(t *testing.T, c *client) {
	t.Helper()
	for _, p := range []*history.Partition{w.plain, w.mixed, w.bulk, w.kept, w.young} {
		found, err := p.ReadAll(w.recorder(t, c))
		if err = errors.Join(err, p.Check(found)); err != nil {
			t.Fatal(err)
		}
	}
	w.checkKeysAndCommits(t, c)
}

// checkReplicas waits until all nodes have the same records in a partition, and checks its history.
func (w *world) checkReplicas(t *testing.T, f *fleet, p *history.Partition) {
	t.Helper()
	w.writeOn(t, f.dial(t), p) // this decides the proposals of earlier leaders
	var replicas []*history.Client
	for _, url := range f.urls {
		replica := w.recorder(t, dial(t, url))
		replica.Stale = true
		replicas = append(replicas, replica)
	}
	var found history.Range
	testenv.Succeeds(t, "all nodes have the same records", func() (err error) {
		found, err = p.ReadAll(replicas...)
		return err
	})
	if err := p.Check(found); err != nil {
		t.Fatal(err)
	}
}

func (w *world) checkKeysAndCommits(t *testing.T, c *client) {
	t.Helper()
	testenv.Succeeds(t, "all keys and groups are read", func() error {
		_, err := w.registers.ReadAll(w.recorder(t, c))
		return errors.Join(err, w.commits.ReadAll(w.recorder(t, c)))
	})
	_, keys := w.registers.Check(lateExpiry)
	_, commits := w.commits.Check()
	if err := errors.Join(w.failed(), keys, commits); err != nil {
		t.Fatal(err)
	}
}

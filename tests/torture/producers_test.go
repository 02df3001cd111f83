package torture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/internal/testenv"
)

const (
	numberedTopic      = "numberedTopic" // a topic
	numberedPartitions = 2
)

// produced is the history of a topic of numbers, which idempotent producers append over Kafka's protocol.
type produced struct {
	producers []*numberer
	answered  atomic.Int64

	mu           sync.Mutex
	acknowledged [numberedPartitions]map[int64]string // by offset
	values       [numberedPartitions][]string         // that a reader gets, by offset
	wrong        []error
}

// numberer is an idempotent producer. The values that it sends to a partition are its name and 0, 1, 2, …
type numberer struct {
	name   string
	client *kgo.Client
	sent   [numberedPartitions]int
}

func (h *produced) fail(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wrong = append(h.wrong, fmt.Errorf(format, args...))
}

// run sends records, several batches at a time, until the context ends, and waits for their answers.
func (n *numberer) run(ctx context.Context, h *produced, r *rand.Rand) {
	for ctx.Err() == nil {
		p := r.IntN(numberedPartitions)
		record := &kgo.Record{Topic: numberedTopic, Partition: int32(p), Value: fmt.Appendf(nil, "%s %d", n.name, n.sent[p])}
		n.sent[p]++
		n.client.Produce(context.Background(), record, h.answer)
		<-time.After(time.Duration(r.Int64N(int64(time.Millisecond))))
	}
	patience, cancel := context.WithTimeout(context.Background(), testenv.Patience)
	defer cancel()
	if err := n.client.Flush(patience); err != nil {
		h.fail("producer %s has no answer to its last records: %w", n.name, err)
	}
}

func (h *produced) answer(r *kgo.Record, err error) {
	if err != nil {
		h.fail("record %s is refused: %w", r.Value, err)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acknowledged[r.Partition][r.Offset] = string(r.Value)
	h.answered.Add(1)
}

// load starts the producers. The function that it returns ends them and waits for their answers.
func (h *produced) load(t *testing.T, r *rand.Rand, seeds kgo.Opt) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for i := range h.acknowledged {
		h.acknowledged[i] = make(map[int64]string)
	}
	for _, name := range []string{"a", "b", "c"} {
		c, err := kgo.NewClient(seeds, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
			kgo.MaxBufferedRecords(100), kgo.MetadataMinAge(100*time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		n, own := &numberer{name: name, client: c}, rand.New(rand.NewPCG(r.Uint64(), r.Uint64()))
		h.producers = append(h.producers, n)
		running.Go(func() { n.run(ctx, h, own) })
	}
	return func() { cancel(); running.Wait() }
}

// goesOn waits until more records are acknowledged than may have been answered already.
func (h *produced) goesOn(t *testing.T) {
	t.Helper()
	before := h.answered.Load()
	testenv.Succeeds(t, "producers continue", func() error {
		if more := h.answered.Load() - before; more < 500 {
			return fmt.Errorf("%d more records are acknowledged", more)
		}
		return nil
	})
}

// read notes what a reader gets until the context ends. What it has seen stays, so each offset comes once and in order.
func (h *produced) read(ctx context.Context, reader *kgo.Client) {
	for ctx.Err() == nil {
		fetched := reader.PollFetches(ctx)
		if err := fetched.Err(); err != nil && ctx.Err() == nil {
			h.fail("a reader is refused: %w", err)
		}
		h.mu.Lock()
		for _, r := range fetched.Records() {
			if want := len(h.values[r.Partition]); r.Offset != int64(want) {
				h.wrong = append(h.wrong, fmt.Errorf("partition %d: a reader gets offset %d, want %d", r.Partition, r.Offset, want))
			}
			h.values[r.Partition] = append(h.values[r.Partition], string(r.Value))
		}
		h.mu.Unlock()
	}
}

// check compares what was read with what was sent and acknowledged, once all producers have ended.
func (h *produced) check(t *testing.T) {
	t.Helper()
	testenv.Succeeds(t, "everything is read", func() error {
		h.mu.Lock()
		defer h.mu.Unlock()
		read, sent := 0, 0
		for p := range numberedPartitions {
			read += len(h.values[p])
			for _, n := range h.producers {
				sent += n.sent[p]
			}
		}
		if read < sent && len(h.wrong) == 0 {
			return fmt.Errorf("%d of %d records", read, sent)
		}
		return nil
	})
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.wrong) > 0 {
		t.Fatalf("%d errors, the first: %v", len(h.wrong), h.wrong[0])
	}
	for p, values := range h.values {
		next := make(map[string]int)
		for offset, value := range values {
			name, _, _ := strings.Cut(value, " ")
			if want := fmt.Sprint(name, " ", next[name]); value != want {
				t.Fatalf("partition %d has record %q at offset %d, want %q", p, value, offset, want)
			}
			next[name]++
		}
		for offset, value := range h.acknowledged[p] {
			if offset >= int64(len(values)) || values[offset] != value {
				t.Fatalf("partition %d: record %q was acknowledged at offset %d, and is not there", p, value, offset)
			}
		}
	}
}

// TestProducers has idempotent producers write over Kafka's protocol while nodes are killed or hang, or leaders move.
// Every record is stored once, in the order of its producer, at the offset that was acknowledged. LEAT_FAULT_ROUNDS
// says how often for each fault; without it, only leaders are killed.
func TestProducers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	f, ports := newFleet(t, 3), testenv.Ports(t, 3)
	var seeds []string
	for i := range f.nodes {
		f.within = append(f.within, []string{"env", fmt.Sprintf("LEAT_KAFKA_PORT=%d", ports+i)})
		seeds = append(seeds, fmt.Sprintf("127.0.0.1:%d", ports+i))
	}
	f.start(t)
	topic := fmt.Sprintf(`{"name":%q,"partitions":%d}`, numberedTopic, numberedPartitions)
	f.dial(t).must(t, "POST", "/broker/topics", nil, topic)
	h := &produced{}
	reader, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.ConsumeTopics(numberedTopic))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(reader.Close)
	go h.read(t.Context(), reader)
	stop := h.load(t, r, kgo.SeedBrokers(seeds...))
	faults := producerFaults()
	rounds := variable(t, "LEAT_FAULT_ROUNDS", 0) * len(faults)
	for i := range max(2, rounds) {
		h.goesOn(t)
		fault := &faults[0]
		if rounds > 0 {
			fault = &faults[i%len(faults)]
		}
		before, leader := h.answered.Load(), f.leader(t, place{numberedTopic, r.IntN(numberedPartitions)})
		began := time.Now()
		fault.cause(t, f, leader)
		h.goesOn(t)
		fault.line.resumed = append(fault.line.resumed, time.Since(began))
		f.start(t)
		fault.line.rounds++
		fault.line.tally.acknowledged += int(h.answered.Load() - before)
	}
	stop()
	h.check(t)
	for _, fault := range faults {
		if fault.line.rounds > 0 {
			t.Log(&fault.line)
		}
	}
	f.level(t, numberedTopic)
	f.end(t)
	f.sameFiles(t)
}

// producerFault is a fault under idempotent producers.
type producerFault struct {
	line  line
	cause func(t *testing.T, f *fleet, leader int)
}

func producerFaults() []producerFault {
	return []producerFault{
		{line{fault: "SIGKILL of the leader of idempotent producers"}, func(_ *testing.T, f *fleet, leader int) {
			f.kill(leader)
		}},
		{line{fault: "SIGSTOP of their leader for 3 seconds"}, func(t *testing.T, f *fleet, leader int) {
			f.nodes[leader].Signal(t, syscall.SIGSTOP)
			<-time.After(3 * time.Second)
			f.nodes[leader].Signal(t, syscall.SIGCONT)
		}},
		{line{fault: "SIGKILL of all their nodes, their start included"}, func(t *testing.T, f *fleet, _ int) {
			for i := range f.nodes {
				f.kill(i)
			}
			f.start(t)
		}},
		{line{fault: "their leaders moved"}, func(t *testing.T, f *fleet, leader int) {
			for p := range numberedPartitions {
				f.move(t, place{numberedTopic, p}, (leader+1+p)%len(f.nodes))
			}
		}},
	}
}

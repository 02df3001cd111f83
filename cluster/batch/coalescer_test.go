package batch

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"

	"leat/cluster/internal/raftfault"
	"leat/cluster/internal/wire"
	"leat/cluster/proposal"
	"leat/internal/fault"
	"leat/internal/testenv"
)

// gate is a proposer that holds proposals until they are let through, and answers each command with its own body.
type gate struct {
	mu        sync.Mutex
	proposals [][]byte
	arrived   chan int      // commands of a proposal that has come
	let       chan struct{} // one value lets one through
	fail      error
}

func newGate() *gate { return &gate{arrived: make(chan int, 100), let: make(chan struct{}, 100)} }

func (g *gate) Propose(ctx context.Context, _ uint64, p []byte, ordered func()) (uint64, []byte, error) {
	n, answers, err := answerEach(p)
	g.mu.Lock()
	g.proposals = append(g.proposals, append([]byte{}, p...))
	index := uint64(len(g.proposals))
	g.mu.Unlock()
	ordered()
	g.arrived <- n
	select {
	case <-g.let:
	case <-ctx.Done():
		return 0, nil, raftfault.UnknownOutcome(ctx.Err())
	}
	return index, answers, errors.Join(err, g.fail)
}

// answerEach answers each command of a proposal with its own body.
func answerEach(p []byte) (commands int, answers []byte, err error) {
	err = proposal.Visit(p, func(int64) {}, func(_ proposal.Kind, body []byte) error {
		commands++
		answers = proposal.AppendAnswer(answers, proposal.OK, body)
		return nil
	})
	return commands, answers, err
}

func kind(t *testing.T, err error, want fault.Kind, code string) {
	t.Helper()
	if f := fault.As(err); f == nil || f.Kind != want || f.Code != code {
		t.Fatalf("%v is no %v %q", err, want, code)
	}
}

func runCoalescer(t *testing.T, g *gate, depth int) (*Coalescer, context.CancelFunc) {
	t.Helper()
	c := NewCoalescer(g, func() int64 { return 42 })
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { defer close(ended); c.Run(ctx, depth) }()
	t.Cleanup(func() { cancel(); <-ended })
	return c, cancel
}

func submit(t *testing.T, c *Coalescer, name string) ticket {
	t.Helper()
	tk, _, err := c.enqueue(context.Background(), 1, len(name)+16, func(dst []byte) []byte {
		return proposal.EncodeDeleteTopic(dst, name)
	}, false)
	if err != nil {
		t.Fatal(err)
	}
	return tk
}

// TestBatches: while one proposal is in flight all commands gather in the next, and every caller gets its own answer.
func TestBatches(t *testing.T) { testenv.VirtualTime(t, testBatches) }
func testBatches(t *testing.T) {
	g := newGate()
	c, _ := runCoalescer(t, g, 1)
	tickets := []ticket{submit(t, c, "t0")}
	if n := <-g.arrived; n != 1 {
		t.Fatalf("the first proposal has %d commands: it waited for others", n)
	}
	for i := 1; i <= 50; i++ {
		tickets = append(tickets, submit(t, c, fmt.Sprint("t", i)))
	}
	g.let <- struct{}{}
	if n := <-g.arrived; n != 50 {
		t.Fatalf("the second proposal has %d of 50 commands", n)
	}
	g.let <- struct{}{}
	for i, tk := range tickets {
		got, err := tk.wait(context.Background())
		r := wire.Reader{Rest: got.Body}
		if name := r.String(); err != nil || name != fmt.Sprint("t", i) {
			t.Fatalf("ticket %d got the answer of %q, %v", i, name, err)
		}
	}
	if got := binary.LittleEndian.Uint64(g.proposals[0][1:]); got != 42 {
		t.Fatalf("a proposal is stamped %d", got)
	}
}

func TestFailures(t *testing.T) { testenv.VirtualTime(t, testFailures) }
func testFailures(t *testing.T) {
	g := newGate()
	g.fail = raftfault.NoQuorum(errors.New("no leader"))
	c, cancel := runCoalescer(t, g, 1)
	failed := submit(t, c, "a")
	<-g.arrived
	waiting := submit(t, c, "b")
	g.let <- struct{}{}
	_, err := failed.wait(context.Background())
	kind(t, err, fault.Unavailable, "no_quorum")
	<-g.arrived // b is proposed
	abandoned := submit(t, c, "c")
	gone, stop := context.WithCancel(context.Background())
	stop()
	_, err = waiting.wait(gone)
	kind(t, err, fault.Timeout, "unknown_outcome")
	cancel()
	_, err = abandoned.wait(context.Background())
	kind(t, err, fault.Unavailable, "shutting_down")
	err = c.Submit(context.Background(), 1, 1, func(dst []byte) []byte { return dst })
	kind(t, err, fault.Unavailable, "shutting_down")
}

// TestDirectProposal: a single command is proposed without a worker. Its own context ends it, and so does the end of
// the coalescer.
func TestDirectProposal(t *testing.T) { testenv.VirtualTime(t, testDirectProposal) }
func testDirectProposal(t *testing.T) {
	g := newGate()
	c, cancel := runCoalescer(t, g, 0)
	synctest.Wait()
	call := func(ctx context.Context) error {
		const name = "t"
		got, err := c.Call(ctx, 1, len(name)+16, func(dst []byte) []byte { return proposal.EncodeDeleteTopic(dst, name) })
		r := wire.Reader{Rest: got.Body}
		if got := r.String(); err == nil && got != name {
			t.Errorf("the answer is that of %q", got)
		}
		return err
	}
	g.let <- struct{}{}
	if err := call(context.Background()); err != nil || <-g.arrived != 1 {
		t.Fatal(err)
	}
	if c.inFlight != 0 || c.queued != 0 {
		t.Fatalf("%d batches are in flight, %d bytes are queued", c.inFlight, c.queued)
	}
	gone, stop := context.WithCancel(context.Background())
	outcome := make(chan error)
	go func() { outcome <- call(gone) }()
	<-g.arrived
	follower := submit(t, c, "behind") // the one in flight: there is no worker
	stop()
	kind(t, <-outcome, fault.Timeout, "unknown_outcome")
	cancel()
	_, err := follower.wait(context.Background())
	kind(t, err, fault.Unavailable, "shutting_down")
}

// TestPipeline: while a proposal is in flight a small batch waits for more commands, a large one does not; the end of
// the proposal has the small one proposed.
func TestPipeline(t *testing.T) { testenv.VirtualTime(t, testPipeline) }
func testPipeline(t *testing.T) {
	g := newGate()
	c, _ := runCoalescer(t, g, 2)
	synctest.Wait()
	led := make(chan error, 2)
	lead := func() {
		_, err := c.Call(context.Background(), 1, 64, func(dst []byte) []byte { return proposal.EncodeDeleteTopic(dst, "t") })
		led <- err
	}
	go lead()
	<-g.arrived
	follower := submit(t, c, "follower") // the workers sleep: the leader's end wakes one
	g.let <- struct{}{}
	<-g.arrived
	g.let <- struct{}{}
	if _, err := follower.wait(context.Background()); err != nil {
		t.Error(err)
	}
	synctest.Wait()
	go lead()
	<-g.arrived
	small := submit(t, c, "small")
	synctest.Wait() // a worker that is too eager takes it now
	large := submit(t, c, string(make([]byte, pipelinedBytes)))
	if n := <-g.arrived; n != 2 {
		t.Fatalf("%d commands were proposed behind the one in flight, want both", n)
	}
	last := submit(t, c, "last")
	for range 3 {
		g.let <- struct{}{}
	}
	if n := <-g.arrived; n != 1 {
		t.Fatalf("the last proposal has %d commands", n)
	}
	for _, tk := range []ticket{small, large, last} {
		if _, err := tk.wait(context.Background()); err != nil {
			t.Error(err)
		}
	}
	for range 2 {
		if err := <-led; err != nil {
			t.Error(err)
		}
	}
}

// TestEveryCommandIsAnswered: whatever the sizes and the depth, every command gets its own answer.
func TestEveryCommandIsAnswered(t *testing.T) { testenv.VirtualTime(t, testEveryCommandIsAnswered) }
func testEveryCommandIsAnswered(t *testing.T) {
	seed := testenv.Seed(t)
	for depth := range 4 {
		g := echo{}
		c := NewCoalescer(g, func() int64 { return 42 })
		ctx, cancel := context.WithTimeout(t.Context(), testenv.Patience)
		ended := make(chan struct{})
		go func() { defer close(ended); c.Run(ctx, depth+1) }()
		var clients sync.WaitGroup
		for client := range 8 {
			r := rand.New(rand.NewPCG(seed, uint64(client)))
			clients.Go(func() {
				for i := range 40 {
					name := fmt.Sprint(client, "/", i, "/", string(make([]byte, r.IntN(2)*r.IntN(2*pipelinedBytes))))
					got, err := c.Call(ctx, 1, len(name)+16, func(dst []byte) []byte { return proposal.EncodeDeleteTopic(dst, name) })
					w := wire.Reader{Rest: got.Body}
					if got := w.String(); err != nil || got != name {
						t.Errorf("seed %d, depth %d: %.20q was answered %.20q, %v", seed, depth+1, name, got, err)
						return
					}
				}
			})
		}
		clients.Wait()
		cancel()
		<-ended
	}
}

// echo is a proposer that answers each command with its own body, at once.
type echo struct{}

func (echo) Propose(_ context.Context, _ uint64, p []byte, _ func()) (uint64, []byte, error) {
	var answers []byte
	err := proposal.Visit(p, func(int64) {}, func(_ proposal.Kind, body []byte) error {
		answers = proposal.AppendAnswer(answers, proposal.OK, body)
		return nil
	})
	runtime.Gosched()
	return 1, answers, err
}

func TestEndOfDirectProposal(t *testing.T) { testenv.VirtualTime(t, testEndOfDirectProposal) }
func testEndOfDirectProposal(t *testing.T) {
	g := newGate()
	c, cancel := runCoalescer(t, g, 0)
	synctest.Wait()
	outcome := make(chan error)
	go func() {
		_, err := c.Call(context.Background(), 1, 64, func(dst []byte) []byte { return proposal.EncodeDeleteTopic(dst, "t") })
		outcome <- err
	}()
	<-g.arrived
	cancel()
	kind(t, <-outcome, fault.Timeout, "unknown_outcome")
}

// TestBounds: a batch stays near its size, which a single command may exceed, and the queue is bounded.
func TestBounds(t *testing.T) { testenv.VirtualTime(t, testBounds) }
func testBounds(t *testing.T) {
	g := newGate()
	c, _ := runCoalescer(t, g, 1)
	half := make([]byte, maxBytes/2+100)
	add := func(ctx context.Context, body []byte) error {
		err := c.Submit(ctx, 1, len(body)+proposal.CommandHeaderBytes, func(dst []byte) []byte {
			return proposal.EncodeDeleteTopic(dst, string(body))
		})
		return err
	}
	for range 2 {
		if err := add(context.Background(), half); err != nil {
			t.Fatal(err)
		}
	}
	if n := <-g.arrived; n != 1 {
		t.Fatalf("%d commands in a proposal that has room for one", n)
	}
	if err := add(context.Background(), make([]byte, maxQueuedBytes-2*len(half))); err != nil {
		t.Fatal(err)
	}
	encode := func([]byte) []byte { panic("a command over the limit is encoded") }
	_, err := c.Call(context.Background(), 1, maxCommandBytes+1, encode)
	kind(t, err, fault.TooLarge, "batch_too_large")
	full, stop := context.WithCancel(context.Background())
	stop()
	kind(t, add(full, make([]byte, 3*len(half))), fault.Unavailable, "no_quorum")
	blocked := make(chan error, 1)
	go func() { blocked <- add(context.Background(), make([]byte, 3*len(half))) }()
	for range 3 {
		g.let <- struct{}{}
	}
	if err := <-blocked; err != nil {
		t.Fatal(err)
	}
}

// lateOrder is a Proposer whose proposals wait until the test says that they are ordered.
type lateOrder struct{ arrived chan func() }

func (l lateOrder) Propose(ctx context.Context, _ uint64, _ []byte, ordered func()) (uint64, []byte, error) {
	l.arrived <- ordered
	<-ctx.Done()
	return 0, nil, ctx.Err()
}

// TestBatchesAreProposedInOrder: a batch does not reach raft before the one ahead of it has its place there.
func TestBatchesAreProposedInOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		target := lateOrder{make(chan func(), 3)}
		c := NewCoalescer(target, func() int64 { return 42 })
		go c.Run(t.Context(), 3)
		for range 3 {
			submit(t, c, string(make([]byte, maxBytes)))
		}
		for range 3 {
			synctest.Wait()
			if len(target.arrived) != 1 {
				t.Fatalf("%d proposals are on their way to raft", len(target.arrived))
			}
			(<-target.arrived)()
		}
	})
}

// TestLimitQueue: large commands wait in order of arrival, and a small one passes them.
func TestLimitQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := NewCoalescer(newGate(), func() int64 { return 42 })
		c.LimitQueue(func() int64 { return maxBytes })
		var order []int
		for i, size := range []int{2 * maxBytes, 2 * maxBytes, 2 * maxBytes, 2 * maxBytes, 2 * maxBytes, 10} {
			go func() {
				_ = c.Submit(t.Context(), 1, size, func(dst []byte) []byte { // order shows a failure
					order = append(order, i)
					return append(dst, make([]byte, size)...)
				})
			}()
			synctest.Wait()
		}
		for c.QueuedBytes() > 0 {
			c.mu.Lock()
			c.dequeue()
			c.mu.Unlock()
			synctest.Wait()
		}
		if got := fmt.Sprint(order); got != "[0 5 1 2 3 4]" {
			t.Errorf("the commands were queued in the order %s", got)
		}
	})
}

func TestPipelineDrains(t *testing.T) {
	t.Parallel()
	for limit, want := range map[int64]string{1 << 30: "[14]", 2 * MinDrainBytes: "[5 1 5 1 2]"} {
		c := NewCoalescer(newGate(), func() int64 { return 42 })
		for range 14 {
			submit(t, c, string(make([]byte, maxBytes-100)))
		}
		c.LimitQueue(func() int64 { return limit })
		var together []int
		for c.ready() {
			for c.ready() {
				c.ordered(c.dequeue())
			}
			together, c.inFlight = append(together, c.inFlight), 0
		}
		if got := fmt.Sprint(together); got != want {
			t.Errorf("with a limit of %d, %s batches are in flight together, want %s", limit, got, want)
		}
	}
}

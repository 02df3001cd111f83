package transactions

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// simulation runs producers, operators and timers as coroutines, which it switches at random at each command. Several
// nodes take themselves for the leader, and commands are lost, repeated and delayed.
type simulation struct {
	*world
	t       *testing.T
	ctx     context.Context
	random  *rand.Rand
	nodes   []*node
	actors  []func() (struct{}, bool)
	yield   func(struct{}) bool // of the running actor
	delayed []func() error
	history []*transfer
	given   map[bus.Transactor]bool
	working int // producers that have not ended
}

// transfer is a transaction as its producer has seen it.
type transfer struct {
	values                  []string
	requested, acknowledged bool // its commit
}

// TestSimulation checks that transactions are atomic, keep their acknowledged outcome, and never hang.
func TestSimulation(t *testing.T) {
	t.Parallel()
	runs, err := strconv.Atoi(os.Getenv("LEAT_TRANSACTION_RUNS"))
	if err != nil {
		runs = 200
	}
	seed, commits := testenv.Seed(t), 0
	for run := range runs {
		s := &simulation{
			world: newWorld(), t: t, ctx: t.Context(), random: rand.New(rand.NewPCG(seed, uint64(run))),
			given: make(map[bus.Transactor]bool),
		}
		s.apart = run%2 == 1
		s.run()
		commits += s.check()
	}
	if commits < 3*runs {
		t.Errorf("only %d commits in %d runs", commits, runs)
	}
}

func (s *simulation) run() {
	reliably := s.send
	s.send, s.nodes = s.unreliably, []*node{s.node(), s.node(), s.node()}
	for _, id := range []string{"shared", "shared", "own"} {
		s.working++
		s.start(func() { s.produce(id) })
	}
	for ; len(s.actors) > 0; s.nowMs++ {
		if s.working > 0 {
			s.disturb()
		}
		i := s.random.IntN(len(s.actors))
		if _, alive := s.actors[i](); !alive {
			s.actors = slices.Delete(s.actors, i, i+1)
		}
	}
	s.send = reliably
	for range 2 { // the remaining commands arrive after everything has ended
		s.pass(bus.MaxTransactionMs)
		expect(s.t, s.node().checkTimers(s.ctx), "")
		for len(s.delayed) > 0 {
			s.arrive()
		}
	}
}

func (s *simulation) start(actor func()) {
	next, _ := iter.Pull(func(yield func(struct{}) bool) {
		s.yield = yield
		actor()
	})
	s.actors = append(s.actors, next)
}

// pause lets the other actors run.
func (s *simulation) pause(turns int) {
	yield := s.yield
	for range turns {
		yield(struct{}{})
	}
	s.yield = yield
}

func (s *simulation) anyNode() *node { return s.nodes[s.random.IntN(len(s.nodes))] }

func (s *simulation) disturb() {
	switch n := s.random.IntN(400); {
	case n < 20 && len(s.delayed) > 0:
		s.arrive()
	case n < 30:
		s.start(func() { _ = s.anyNode().checkTimers(s.ctx) })
	case n < 35:
		s.anyNode().follows = s.random.IntN(2) == 0
	case n < 38:
		s.nodes[s.random.IntN(len(s.nodes))] = s.node() // a restart
	case n == 38:
		s.pass(1000)
	case n == 39:
		s.start(func() { _, _ = s.anyNode().AbortTransaction(s.ctx, "own", nil) })
	}
}

// arrive runs one of the delayed commands.
func (s *simulation) arrive() {
	i := s.random.IntN(len(s.delayed))
	_ = s.delayed[i]()
	s.delayed = slices.Delete(s.delayed, i, i+1)
}

func (s *simulation) unreliably(command func() error) error {
	s.pause(1)
	defer s.pause(1)
	switch s.random.IntN(25) {
	case 0:
		return errLost
	case 1:
		_ = command()
		return errLost
	case 2:
		s.delayed = append(s.delayed, command)
		return errLost
	case 3:
		s.delayed = append(s.delayed, command)
	case 4:
		s.pause(20)
	}
	return command()
}

// retry repeats a call on random nodes as clients do, and reports whether it has succeeded.
func (s *simulation) retry(call func(*node) error) bool {
	for {
		err := call(s.anyNode())
		if f := fault.As(err); f != nil && f.Code != bus.CodeTransactionEnding {
			expect(s.t, err, bus.CodeProducerFenced) // a producer that follows the protocol gets no other refusal
			return false
		}
		if err == nil || errors.Is(err, errRefused) {
			return err == nil
		}
	}
}

// produce runs instances of a producer, one after the other.
func (s *simulation) produce(id string) {
	defer func() { s.working-- }()
	previous := nobody(id)
	for range 4 {
		var p bus.Transactor
		s.pause(s.random.IntN(60))
		if !s.retry(func(n *node) (err error) { p, err = n.InitProducer(s.ctx, previous, 1000); return err }) {
			previous = nobody(id)
			continue
		}
		if s.given[p] {
			s.t.Fatalf("two producers are %v", p)
		}
		s.given[p], previous = true, p
		for s.transact(p) {
		}
	}
}

// transact runs a transaction, and reports whether the instance can go on.
func (s *simulation) transact(p bus.Transactor) bool {
	t, number := new(transfer), len(s.history)
	s.history = append(s.history, t)
	for i := range 2 + s.random.IntN(2) {
		value, partition := fmt.Sprint(number, "/", i), s.random.Int32N(3)
		t.values = append(t.values, value)
		var ok bool
		if s.random.IntN(3) == 0 {
			ok = s.retry(func(n *node) error { return n.AddPartitions(s.ctx, p, nil) }) && s.retry(func(n *node) error {
				return n.CommitOffsets(s.ctx, p, []bus.PendingCommit{offset("t", partition, value)})[0]
			})
		} else {
			ok = s.retry(func(n *node) error { return n.AddPartitions(s.ctx, p, in(partition)) }) &&
				s.partitions[partition].append(p, value) == nil
		}
		if !ok || s.random.IntN(15) == 0 {
			return false
		}
	}
	t.requested = s.random.IntN(4) > 0
	ok := s.retry(func(n *node) error { return n.EndTransaction(s.ctx, p, t.requested) })
	t.acknowledged = ok && t.requested
	return ok
}

// check compares the partitions with the history, and returns the number of acknowledged commits.
func (s *simulation) check() (commits int) {
	visible, open := s.contents()
	if unfinished, err := s.node().ListTransactions(s.ctx, 2, true); open > 0 || len(unfinished) > 0 || err != nil {
		s.t.Fatalf("%d transactions hang in partitions, and %v in the coordinator (%v)", open, unfinished, err)
	}
	for _, t := range s.history {
		seen := slices.DeleteFunc(slices.Clone(visible), func(v string) bool { return !slices.Contains(t.values, v) })
		if whole, none := len(seen) == len(t.values), len(seen) == 0; !(whole && t.requested || none && !t.acknowledged) {
			s.t.Fatalf("readers see %v of the transaction %+v", seen, *t)
		}
		if t.acknowledged {
			commits++
		}
	}
	return commits
}

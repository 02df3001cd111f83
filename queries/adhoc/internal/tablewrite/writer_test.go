package tablewrite

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/arrival"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/querytest/fakebus"
	"leat/queries/sql/sqlstate"
)

// scene is a log with the topic "t". The keys "a" and "b" are in partition 0, and "x" and "y" in partition 1.
type scene struct {
	fakebus.StatementLog
	t      *testing.T
	bus    *fakebus.Bus
	writer *Writer
	topic  bus.Topic

	twoShards bool
	// before is called before each step that writes. An error replaces the step.
	before func(step string) error

	mu    sync.Mutex
	steps []string
}

func newScene(t *testing.T) *scene {
	s := &scene{t: t, bus: fakebus.New(), before: func(string) error { return nil }}
	if err := s.bus.CreateTopic("t", 2); err != nil {
		t.Fatal(err)
	}
	s.StatementLog, s.writer = s.bus.SQL(), New(s)
	s.topic, _ = s.bus.Topic("t")
	return s
}

func (s *scene) step(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.steps = append(s.steps, name)
	return s.before(name)
}

func (s *scene) KeyPartition(key []byte, _ bus.KeyHash, _ int32) int32 { return int32(key[0] / 'x') }

func (s *scene) KeylessPartition(bus.Topic) (partition int32, stored func()) {
	return 1, func() { _ = s.step("stored") }
}

func (s *scene) Locate(_ string, partition int32) (bus.Location, bool) {
	if s.twoShards {
		return bus.Location{Shard: 2 + uint64(partition)}, true
	}
	return bus.Location{Shard: 2}, true
}

func (s *scene) Append(ctx context.Context, a bus.Append) (bus.Appended, error) {
	if err := s.step("plain"); err != nil {
		return bus.Appended{}, err
	}
	return s.StatementLog.Append(ctx, a)
}

func (s *scene) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	if err := s.step("txn"); err != nil {
		return bus.TxnResult{}, err
	}
	return s.StatementLog.Transact(ctx, t)
}

func (s *scene) Lock(ctx context.Context, topic bus.Topic, partitions []int32) (bus.Lock, error) {
	if err := s.step(fmt.Sprint("lock", partitions)); err != nil {
		return nil, err
	}
	lock, err := s.StatementLog.Lock(ctx, topic, partitions)
	return watchedLock{lock, s}, err
}

func (s *scene) BeginPassing(ctx context.Context, topic bus.Topic, partitions []int32) (bus.Lock, error) {
	if err := s.step(fmt.Sprint("pass", partitions)); err != nil {
		return nil, err
	}
	lock, err := s.StatementLog.BeginPassing(ctx, topic, partitions)
	return watchedLock{lock, s}, err
}

type watchedLock struct {
	bus.Lock
	scene *scene
}

func (l watchedLock) Append(ctx context.Context, partition int32, block log.Block) (log.Offset, error) {
	if err := l.scene.step("append"); err != nil {
		return 0, err
	}
	return l.Lock.Append(ctx, partition, block)
}

func (l watchedLock) Commit(ctx context.Context) error {
	if err := l.scene.step("commit"); err != nil {
		return err
	}
	return l.Lock.Commit(ctx)
}

// script makes the given calls before the steps with these numbers, which count from 1.
func (s *scene) script(calls map[int]func() error) {
	s.before = func(string) error {
		if call := calls[len(s.steps)]; call != nil {
			return call()
		}
		return nil
	}
}

// produces returns a function that appends a record as a producer does.
func (s *scene) produces(key, value string) func() error {
	return func() error {
		var block log.Block
		block.Add([]byte(key), []byte(value))
		return s.bus.AppendBlock("t", s.KeyPartition([]byte(key), 0, 0), block)
	}
}

// visit calls take with the committed records of the topic, up to the given ends.
func (s *scene) visit(ends map[int32]log.Offset, take func(key, value string)) {
	for p := range int32(2) {
		at, _ := s.bus.Partition("t", p)
		if end, found := ends[p]; found {
			at.Next = end
		}
		for from := log.Offset(0); from < at.Next; {
			frames, err := s.bus.Read("t", p, from, 1<<20, nil)
			if err != nil {
				s.t.Error(err)
				return
			}
			records := frames.Records(from)
			for r, ok := records.Next(); ok && r.Offset < at.Next; r, ok = records.Next() {
				take(string(r.Key), string(r.Value))
			}
			from = frames.Next()
		}
	}
}

func (s *scene) want(steps, records string) {
	s.t.Helper()
	var got []string
	s.visit(nil, func(key, value string) { got = append(got, fmt.Sprintf("%s=%.12s", key, value)) })
	if strings.Join(s.steps, " ") != steps || strings.Join(got, " ") != records {
		s.t.Errorf("the steps are %q, and the records %q\nwant %q and %q", s.steps, got, steps, records)
	}
}

func (s *scene) write(statement Statement) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	return s.writer.Write(ctx, s.topic, statement)
}

func (s *scene) mustWrite(statement Statement) {
	if err := s.write(statement); err != nil {
		s.t.Error(err)
	}
}

// change is a statement.
type change struct {
	compute func(context.Context, *Attempt) error
	costly  bool
}

func (c change) Compute(ctx context.Context, a *Attempt) error { return c.compute(ctx, a) }
func (c change) IsCheap() bool                                 { return !c.costly }
func (change) RowKeys() func(*log.Record) []byte               { return func(r *log.Record) []byte { return r.Key } }

// insert gives some keys a value, without reading.
func insert(value string, keys ...string) change {
	return change{compute: func(_ context.Context, a *Attempt) error {
		for _, key := range keys {
			a.Put([]byte(key), []byte(value))
		}
		return nil
	}}
}

// update adds a "+" to the values of some keys.
func (s *scene) update(keys ...string) change {
	return change{compute: func(ctx context.Context, a *Attempt) error {
		for _, key := range keys {
			if err := a.ReadKeys(ctx, [][]byte{[]byte(key)}); err != nil {
				return err
			}
		}
		rows := map[string]string{}
		s.visit(a.Ends(), func(key, value string) { rows[key] = value })
		for _, key := range keys {
			a.Put([]byte(key), []byte(rows[key]+"+"))
		}
		return nil
	}}
}

func costly(c change) change {
	c.costly = true
	return c
}

// inBubble runs a test in which pauses and time limits take no time.
func inBubble(t *testing.T, test func(*scene)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(newScene(t)) })
}

func TestInsertTakesTheCheapestAtomicWay(t *testing.T) {
	inBubble(t, func(s *scene) {
		s.mustWrite(insert("1", "a", "b"))
		s.mustWrite(insert("2", "a", "x"))
		s.twoShards = true
		s.mustWrite(insert("3", "a", "x"))
		s.mustWrite(insert(strings.Repeat("4", appendBytes), "y", "y"))
		s.want("plain txn lock[0 1] append append commit lock[1] append append commit",
			"a=1 b=1 a=2 a=3 x=2 x=3 y=444444444444 y=444444444444")
	})
}

func TestLogChoosesThePartitionOfRowsWithoutAKey(t *testing.T) {
	inBubble(t, func(s *scene) {
		s.mustWrite(change{compute: func(ctx context.Context, a *Attempt) error {
			a.Put(nil, []byte("1"))
			return a.ReadAll(ctx)
		}})
		if at, _ := s.bus.Partition("t", 1); at.Next != 1 || strings.Join(s.steps, " ") != "txn stored" {
			s.t.Errorf("partition 1 has %d records after %v", at.Next, s.steps)
		}
	})
}

func TestRefusedStatementRunsAgain(t *testing.T) {
	inBubble(t, func(s *scene) {
		s.script(map[int]func() error{1: s.produces("a", "p"), 2: s.produces("x", "elsewhere")})
		s.mustWrite(s.update("a"))
		s.want("txn txn", "a=p a=p+ x=elsewhere")
	})
}

// TestBusyProducerDoesNotStarveAStatement: there is a new record before every step.
func TestBusyProducerDoesNotStarveAStatement(t *testing.T) {
	inBubble(t, func(s *scene) {
		s.before = func(string) error { return s.produces("b", "p")() }
		s.mustWrite(s.update("a"))
		s.want("txn txn txn txn lock[0] append commit", "b=p b=p b=p b=p b=p b=p a=+ b=p")
	})
}

func TestRecordsOfProducersDuringALockAreNewer(t *testing.T) {
	inBubble(t, func(s *scene) {
		statement, runs := costly(s.update("a", "b")), 0
		compute := statement.compute
		statement.compute = func(ctx context.Context, a *Attempt) error {
			runs++
			if runs == 2 {
				_ = s.produces("a", "in time")()
			}
			return compute(ctx, a)
		}
		s.script(map[int]func() error{1: s.produces("b", "old"), 3: s.produces("b", "covered"), 4: s.produces("b", "newest")})
		s.mustWrite(statement)
		s.want("txn lock[0] append append append commit", "b=old a=in time b=covered b=old+ b=newest b=covered b=newest")
	})
}

func TestStatementOverTwoShardsRunsAgainUnderItsLock(t *testing.T) {
	inBubble(t, func(s *scene) {
		s.twoShards = true
		s.script(map[int]func() error{1: s.produces("x", "p")})
		s.mustWrite(s.update("a", "x"))
		s.want("lock[0 1] append append commit", "a=+ x=p x=p+")
	})
}

func TestStatementThatNeedsAnotherPartitionLocksAll(t *testing.T) {
	inBubble(t, func(s *scene) {
		statement := s.update("a")
		s.script(map[int]func() error{1: func() error {
			statement = s.update("a", "x")
			return s.produces("a", "p")()
		}})
		s.mustWrite(costly(change{compute: func(ctx context.Context, a *Attempt) error { return statement.compute(ctx, a) }}))
		s.want("txn lock[0] lock[0 1] append append commit", "a=p a=p+ x=+")
	})
}

// TestStatementWithoutRecordsIsChecked: it may have read one partition before another statement, and one after it.
func TestStatementWithoutRecordsIsChecked(t *testing.T) {
	inBubble(t, func(s *scene) {
		s.script(map[int]func() error{1: s.produces("x", "p")})
		s.mustWrite(change{compute: func(ctx context.Context, a *Attempt) error { return a.ReadAll(ctx) }})
		s.mustWrite(change{compute: func(ctx context.Context, a *Attempt) error { return a.ReadKeys(ctx, [][]byte{{'a'}}) }})
		s.want("txn txn", "x=p")
	})
}

func fails(kind fault.Kind, code string) func() error {
	return func() error { return fault.New(kind, code, "a test") }
}

func TestFailureLeavesNoRecords(t *testing.T) {
	inBubble(t, func(s *scene) {
		s.twoShards = true
		s.script(map[int]func() error{3: fails(fault.DiskFull, "disk_full")})
		if err := s.write(insert("1", "a", "x")); codeOf(err) != "disk_full" {
			s.t.Errorf("got %v", err)
		}
		s.mustWrite(insert("2", "a", "x"))
		s.want("lock[0 1] append append lock[0 1] append append commit", "a=2 x=2")
	})
}

func TestOnlyAWriteThatHasCertainlyFailedIsRepeated(t *testing.T) {
	inBubble(t, func(s *scene) {
		unknown := fails(fault.Timeout, "unknown_outcome")
		s.script(map[int]func() error{
			1: unknown, 2: fails(fault.Unavailable, bus.CodeMoving), 5: fails(fault.Conflict, bus.CodeLockLost), 8: unknown,
		})
		for range 2 {
			if err := s.write(costly(s.update("a"))); codeOf(err) != "unknown_outcome" {
				s.t.Errorf("got %v", err)
			}
		}
		s.want("txn txn lock[0] append commit lock[0] append commit", "")
	})
}

func TestOnlyAStatementThatReadsWaitsForAProducersTransaction(t *testing.T) {
	inBubble(t, func(s *scene) {
		end, err := s.bus.Begin("producer", "t", 0, []byte("p"))
		if err != nil {
			s.t.Fatal(err)
		}
		if err := s.write(s.update("a")); codeOf(err) != sqlstate.SerializationFailure {
			s.t.Errorf("at the time limit, the error is %v", err)
		}
		var waiting sync.WaitGroup
		waiting.Go(func() { s.mustWrite(s.update("a")) })
		synctest.Wait()
		s.mustWrite(s.update("x"))
		s.mustWrite(insert("1", "a", "y"))
		end(true)
		waiting.Wait()
		s.want("txn txn txn", "=p a=1 a=1+ x=+ y=1")
	})
}

func TestStatementsOfANodeTakeTurns(t *testing.T) {
	inBubble(t, func(s *scene) {
		var clients sync.WaitGroup
		for range 3 {
			clients.Go(func() {
				s.mustWrite(change{compute: func(ctx context.Context, a *Attempt) error {
					defer time.Sleep(time.Second)
					return s.update("a").compute(ctx, a)
				}})
			})
		}
		clients.Wait()
		s.want("txn txn txn", "a=+ a=++ a=+++")
		if left := len(s.writer.turns.queues); left > 0 {
			s.t.Errorf("%d queues are left", left)
		}
	})
}

// TestProducerThatIsAlwaysInATransaction: the statement waits for two of them, not for one in each attempt.
func TestProducerThatIsAlwaysInATransaction(t *testing.T) {
	inBubble(t, func(s *scene) {
		var producer sync.WaitGroup
		defer producer.Wait()
		begin := func() error {
			end, err := s.bus.Begin("producer", "t", 0, []byte("p"))
			producer.Go(func() {
				time.Sleep(20 * time.Second)
				end(true)
			})
			return err
		}
		if err := begin(); err != nil {
			s.t.Fatal(err)
		}
		s.script(map[int]func() error{1: begin})
		s.mustWrite(s.update("a"))
		s.want("txn lock[0] append commit", "=p =p a=+")
	})
}

// queueUp begins each write when the one before it waits. It returns the codes of their errors.
func (s *scene) queueUp(writes ...func() error) string {
	s.twoShards = true
	codes := make([]string, len(writes))
	var clients sync.WaitGroup
	for i, write := range writes {
		clients.Go(func() {
			if err := write(); err != nil {
				codes[i] = cmp.Or(codeOf(err), err.Error())
			}
		})
		synctest.Wait()
	}
	clients.Wait()
	return strings.Join(codes, ",")
}

func (s *scene) writes(statement Statement) func() error {
	return func() error { return s.write(statement) }
}

func sleeps() error {
	time.Sleep(time.Second)
	return nil
}

func TestWaitingInsertsShareALock(t *testing.T) {
	inBubble(t, func(s *scene) {
		s.script(map[int]func() error{1: sleeps})
		older := func() error {
			ctx := arrival.NewContext(s.t.Context(), &arrival.Stamp{At: time.Time{}.Add(-time.Second)})
			return s.writer.Write(ctx, s.topic, insert("older", "b", "y"))
		}
		gone := func() error {
			ctx, cancel := context.WithTimeout(s.t.Context(), time.Millisecond)
			defer cancel()
			return s.writer.Write(ctx, s.topic, insert("gone", "a", "x"))
		}
		got := s.queueUp(s.writes(insert("1", "a", "x")), s.writes(s.update("a")), s.writes(insert("2", "a", "x")), older, gone)
		if got != ",,,,40001" || len(s.writer.turns.queues) > 0 {
			s.t.Errorf("the errors are %q, and the queues %v", got, s.writer.turns.queues)
		}
		s.want("lock[0 1] append append commit txn lock[0 1] append append commit",
			"a=1 a=2 a=2+ b=older x=1 x=2 y=older")
	})
}

func TestInsertsThatShareALockShareOnlyAnUnknownOutcome(t *testing.T) {
	inBubble(t, func(s *scene) {
		both := []func() error{s.writes(insert("1", "a", "x")), s.writes(insert("2", "a", "x"))}
		s.script(map[int]func() error{1: sleeps, 4: fails(fault.Timeout, "unknown_outcome")})
		if got := s.queueUp(both...); got != "unknown_outcome,unknown_outcome" {
			s.t.Errorf("the errors are %q", got)
		}
		s.script(map[int]func() error{5: sleeps, 7: fails(fault.Unavailable, "no_quorum")})
		if got := s.queueUp(both...); got != "no_quorum," {
			s.t.Errorf("the errors are %q", got)
		}
		s.want("lock[0 1] append append commit lock[0 1] append append lock[0 1] append append commit", "a=2 x=2")
	})
}

// leftClient is an arrival.Client that has abandoned its request.
type leftClient struct{}

func (leftClient) Abandoned() bool { return true }
func (leftClient) NoteDelay()      {}

func TestAbandonedInsertDoesNotShareALock(t *testing.T) {
	inBubble(t, func(s *scene) {
		s.script(map[int]func() error{1: sleeps, 5: fails(fault.Unavailable, "no_quorum")})
		abandoned := func() error {
			ctx := arrival.NewContext(s.t.Context(), &arrival.Stamp{Client: leftClient{}})
			return s.writer.Write(ctx, s.topic, insert("2", "a", "x"))
		}
		if got := s.queueUp(s.writes(insert("1", "a", "x")), abandoned); got != ",no_quorum" {
			s.t.Errorf("the errors are %q", got)
		}
		ctx := arrival.NewContext(s.t.Context(), new(arrival.Stamp))
		if shared := (&batch{accepted: []*offer{{}, {client: leftClient{}}}}); !arrival.Abandoned(shared.onBehalfOf(ctx)) {
			s.t.Error("a shared commit ignores a client that has left since")
		}
	})
}

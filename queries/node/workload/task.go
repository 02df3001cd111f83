package workload

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"
)

// Task is the work for one request. It is safe for concurrent use. A nil Task never waits and counts nothing.
type Task struct {
	scheduler *Scheduler
	ctx       context.Context
	cancel    context.CancelFunc
	interrupt func()

	// These are read without the lock of the scheduler.
	registered atomic.Bool  // it is in Scheduler.tasks
	mayRun     atomic.Bool  // its turn lasts, so Step has nothing to do
	inOutput   atomic.Bool  // between BeginOutput and EndOutput
	tentative  atomic.Bool  // an attempt is running, and has no output yet
	used       atomic.Int64 // sum over its accounts
	reserved   atomic.Int64 // bytes that it has been granted

	arrived time.Time // when it was registered
	awaits  resource
	wake    chan struct{} // is closed when the wait ends
	failure error
	attempt *attempt // nil outside of Attempt

	turn     *turn         // nil between turns
	lastTurn time.Time     // when the last one ended; zero before that
	served   time.Duration // sum over its turns

	grown    time.Time // when it was last granted memory
	expected int64     // bytes that it needed when its attempt was abandoned
	borrows  bool      // its last grant was a loan
}

// resource is what a task waits for.
type resource uint8

const (
	awaitsNothing resource = iota
	awaitsTurn
	awaitsMemory
)

// attempt is one call of the function that Attempt has got.
type attempt struct {
	cancel    context.CancelFunc
	abandoned bool
	accounts  []*Account // of NewAccount
}

// Begin starts a task, which has to be ended with End. An eviction calls cancel, which must end ctx. If the task is
// then stuck in its output, interrupt is called to end that too. It may be nil, and must not block.
func (s *Scheduler) Begin(ctx context.Context, cancel context.CancelFunc, interrupt func()) *Task {
	return &Task{scheduler: s, ctx: ctx, cancel: cancel, interrupt: interrupt}
}

// Do runs work as the Attempt of a new task. work must have no effects but its result.
func (s *Scheduler) Do(ctx context.Context, work func(context.Context) error) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t := s.Begin(ctx, cancel, nil)
	defer func() { err = cmp.Or(t.End(), err) }()
	return t.Attempt(ctx, work)
}

// End releases all that the task holds. If it has lacked memory, End returns a fault that should replace its error.
func (t *Task) End() error {
	if !t.registered.Load() {
		return nil
	}
	s := t.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	t.inOutput.Store(false)
	t.endTurn()
	t.reserve(0)
	s.tasks = slices.DeleteFunc(s.tasks, func(other *Task) bool { return other == t })
	s.grantTurns()
	s.grantWaiting()
	return t.failure
}

type contextKey struct{}

// From returns the task to whose Attempt a context belongs, or nil.
func From(ctx context.Context) *Task {
	t, _ := ctx.Value(contextKey{}).(*Task)
	return t
}

// Attempt calls work. Until the first BeginOutput, the scheduler may cancel the context of work to get its memory back.
// Attempt then waits for enough memory, and calls work again. A nested call is part of the outer attempt.
func (t *Task) Attempt(ctx context.Context, work func(context.Context) error) error {
	ctx = context.WithValue(ctx, contextKey{}, t)
	for {
		if err := t.proceed(); err != nil {
			return err
		}
		if abandoned, err := t.try(ctx, work); !abandoned {
			return err
		}
	}
}

func (t *Task) try(ctx context.Context, work func(context.Context) error) (abandoned bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, a := t.scheduler, &attempt{cancel: cancel}
	s.mu.Lock()
	if t.attempt != nil {
		s.mu.Unlock()
		return false, work(ctx)
	}
	t.attempt = a
	t.tentative.Store(true)
	s.mu.Unlock()

	err = work(ctx)

	s.mu.Lock()
	defer s.mu.Unlock()
	t.attempt = nil
	t.tentative.Store(false)
	for _, account := range a.accounts {
		t.used.Add(-account.bytes.Swap(0))
	}
	if !a.abandoned {
		t.expected = 0
	}
	t.reserve(min(t.reserved.Load(), t.used.Load()))
	s.grantWaiting()
	return a.abandoned, err
}

// minParallelBytes is the free memory that a task needs to use all processors, because it then reads ahead.
const minParallelBytes = 96 << 20

// MayRunParallel reports whether the task may use all processors: no other one is running, and memory is plentiful.
func (t *Task) MayRunParallel() bool {
	if t == nil {
		return true
	}
	load := t.scheduler.Load()
	return load.Running+load.Waiting <= 1 && load.Limit-load.Bytes >= minParallelBytes
}

// BeginOutput precedes a call that passes on results, and that may block for as long as the client likes. After an
// error, nothing must be passed on. Otherwise EndOutput has to follow.
func (t *Task) BeginOutput() error {
	if t == nil || !t.registered.Load() {
		return nil
	}
	if t.tentative.Load() {
		t.scheduler.mu.Lock()
		defer t.scheduler.mu.Unlock()
		if err := t.err(); err != nil {
			return err
		}
		t.tentative.Store(false)
	}
	t.inOutput.Store(true)
	return nil
}

// EndOutput reverses BeginOutput.
func (t *Task) EndOutput() {
	if t != nil {
		t.inOutput.Store(false)
	}
}

// Step should be called after every few milliseconds of work, and is cheap enough for each row. It waits if the turn of
// the task is over. It returns an error only if the context of the task or of its attempt has ended.
func (t *Task) Step() error {
	if t == nil || t.mayRun.Load() {
		return nil
	}
	return t.proceed()
}

// proceed returns when the task has its memory and a turn.
func (t *Task) proceed() error {
	s := t.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.ctx.Err() == nil && !t.registered.Swap(true) {
		s.tasks, t.arrived = append(s.tasks, t), time.Now()
	}
	for {
		if err := t.err(); err != nil {
			return err
		}
		switch {
		case t.awaits != awaitsNothing:
			t.sleep()
		case t.lacksMemory():
			t.requestMemory()
		case !t.mayRun.Load():
			t.requestTurn()
		default:
			return nil
		}
	}
}

// The methods below need the lock of the scheduler.

func (t *Task) err() error {
	if t.failure == nil && t.attempt != nil && t.attempt.abandoned {
		return context.Canceled
	}
	return cmp.Or(t.failure, t.ctx.Err())
}

func (t *Task) beginWait(r resource) {
	t.endTurn()
	t.awaits, t.wake = r, make(chan struct{})
	t.scheduler.grantTurns()
}

func (t *Task) endWait() {
	if t.awaits != awaitsNothing {
		t.awaits = awaitsNothing
		close(t.wake)
	}
}

// sleep releases the lock until the wait or the context ends.
func (t *Task) sleep() {
	s, wake := t.scheduler, t.wake
	s.mu.Unlock()
	select {
	case <-wake:
	case <-t.ctx.Done():
	}
	s.mu.Lock()
	if t.ctx.Err() == nil {
		return
	}
	if t.awaits == awaitsMemory && errors.Is(context.Cause(t.ctx), context.DeadlineExceeded) {
		t.failure = s.config.Memory.Refuse("this request")
	}
	t.endWait()
}

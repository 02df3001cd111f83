package workload

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"leat/internal/fault"
	"leat/internal/usertext"
)

// A task is granted memory by the first of these rules that applies:
//
//  1. It is small.
//  2. All tasks but the grower together stay within a quarter of the limit, the common share. A task that is
//     not large yet also leaves room for the large ones to grow, so most of a crowd waits before it has done any work.
//  3. It is the grower, or can become that. Only one task at a time grows further, so that many large ones run one
//     after the other instead of each getting a part of what it needs.
//  4. It is young, and a loan is enough. Rules 2 and 3 leave room for a loan, so that slow tasks cannot keep out a
//     quick one. If the task turns out to be slow too, it has to satisfy one of these rules or start over.
//     Loans go to the newest task first, because a crowd of slow tasks looks young until each has had one.
const (
	smallBytes   = 1 << 20
	maxLoanBytes = 16 << 20
	grantBytes   = 64 << 10 // grants are multiples of it
	// minLimitBytes lets a scan of a large table run, however little the pool has.
	minLimitBytes = 16 << 20

	// youngTime is of Task.served. That is elapsed time, which on a busy machine is many times the processor time.
	youngTime = time.Second
	// crowdTime is the time within which tasks count as arriving together, and a task as still growing.
	crowdTime = 250 * time.Millisecond
	// growerTime is how long the grower keeps its role without growing.
	growerTime = time.Second
	// idleTime is the time without a turn after which a task is not expected to free its memory.
	idleTime = 2 * time.Second
	// blockedTime replaces it for a task that cannot start over and is not waiting for its client. It covers a commit
	// during an election, and still ends a deadlock between a lock and memory.
	blockedTime     = 15 * time.Second
	recheckInterval = 100 * time.Millisecond
)

// ErrEvicted is wrapped in the error of a task that had to give up its memory.
var ErrEvicted = errors.New("needs more memory than the node can spare")

// limit returns the memory for all tasks together. The pool may have other users.
func (s *Scheduler) limit() int64 {
	pool := s.config.Memory
	others := max(0, pool.Used()-s.reserved)
	return min(max(pool.Limit()-others, pool.Max()/8, minLimitBytes), s.config.MaxBytes)
}

func loanBytes(limit int64) int64 { return min(limit/4, maxLoanBytes) }

func (t *Task) need() int64 {
	return (max(t.used.Load(), t.expected) + grantBytes - 1) / grantBytes * grantBytes
}

func (t *Task) lacksMemory() bool {
	return max(t.used.Load(), t.expected) > t.reserved.Load() || t.borrows && t.served >= youngTime && t.tentative.Load()
}

func (t *Task) mayBorrow(limit int64) bool {
	return t.need() <= loanBytes(limit) && (t.served < youngTime || t.borrows && !t.tentative.Load())
}

// forecast returns the memory that a large task is assumed to hold soon.
func (t *Task) forecast(limit int64) int64 {
	if t.awaits == awaitsMemory || time.Since(t.grown) < crowdTime {
		return max(t.reserved.Load(), loanBytes(limit))
	}
	return t.reserved.Load()
}

func (t *Task) arrivedLongBefore(other *Task) bool { return other.arrived.Sub(t.arrived) >= crowdTime }

// mayLend limits the sum of loans. After its first output, only a failure takes the loan of a task back, so borrowers
// must leave room for the grower to finish. A crowd gets half of the sum, which leaves the rest to later tasks.
func (s *Scheduler) mayLend(t *Task, limit int64) bool {
	all, crowd := t.need(), t.need()
	for _, other := range s.large {
		if other == t || !other.borrows || other.isIdle() { // stalled clients must not keep out quick tasks
			continue
		}
		all += other.reserved.Load()
		switch {
		case other.arrivedLongBefore(t):
		case t.borrows:
			crowd += other.reserved.Load()
		default:
			crowd += other.forecast(limit)
		}
	}
	half := max(loanBytes(limit), limit/16)
	return crowd <= half && all <= 2*half
}

// loanReserve returns the memory that a task has to leave free for loans.
func (s *Scheduler) loanReserve(t *Task, limit int64) int64 {
	bytes := loanBytes(limit)
	for _, other := range s.large {
		if other != t && other.borrows && other.awaits == awaitsMemory { // it may be waiting for t to end
			bytes -= other.reserved.Load()
		}
	}
	return max(0, bytes)
}

func (t *Task) isLarge() bool { return t.reserved.Load() > smallBytes }

// isIdle reports whether the task has long been blocked by something other than the scheduler, such as its client.
func (t *Task) isIdle() bool {
	patience := blockedTime
	if t.inOutput.Load() || t.tentative.Load() || t.isLeaving() {
		patience = idleTime
	}
	return t.turn == nil && t.awaits == awaitsNothing && min(time.Since(t.lastTurn), time.Since(t.grown)) >= patience
}

// isLeaving reports whether the task has been told to free its memory.
func (t *Task) isLeaving() bool { return t.failure != nil || t.attempt != nil && t.attempt.abandoned }

func (t *Task) reserve(bytes int64) {
	wasLarge := t.isLarge()
	s, more := t.scheduler, bytes-t.reserved.Swap(bytes)
	s.reserved += more
	s.config.Memory.Add(more)
	switch {
	case t.isLarge() && !wasLarge:
		s.large = append(s.large, t)
	case !t.isLarge():
		s.large = slices.DeleteFunc(s.large, func(other *Task) bool { return other == t })
		t.borrows = false
		if s.grower == t {
			s.grower = nil
		}
	}
}

func (t *Task) requestMemory() {
	s := t.scheduler
	limit := s.limit()
	first := t.need() > smallBytes && t.mayBorrow(limit) && (t.borrows || s.firstBorrower(t, limit) == t)
	switch {
	case s.grant(t, limit, first):
		s.shrink(limit)
	case t.tentative.Load() && !t.isLarge() && t.served < youngTime && s.grower != t: // it has little to lose
		t.abandon()
	default:
		t.beginWait(awaitsMemory)
		s.balance()
	}
}

// firstBorrower returns the task that is next for a loan, among those that wait and a further one, which may be nil.
func (s *Scheduler) firstBorrower(asking *Task, limit int64) *Task {
	for _, t := range slices.Backward(s.tasks) {
		if (t == asking || t.awaits == awaitsMemory) && t.mayBorrow(limit) {
			return t
		}
	}
	return nil
}

// grant reserves what a task needs if the rules allow it, and reports whether they do.
func (s *Scheduler) grant(t *Task, limit int64, lend bool) bool {
	need := t.need()
	total := s.reserved - t.reserved.Load() + need
	regular := need <= smallBytes || s.admit(t, total, limit) && total <= limit-s.loanReserve(t, limit)
	if !regular && (!lend || total > limit || !s.mayLend(t, limit)) {
		return false
	}
	t.reserve(need)
	t.grown, t.borrows = time.Now(), !regular
	return true
}

// admit applies rules 2 and 3. total is the memory of all tasks after the grant.
func (s *Scheduler) admit(t *Task, total, limit int64) bool {
	expected := total
	if !t.isLarge() {
		for _, other := range s.large {
			if other != s.grower {
				expected += other.forecast(limit) - other.reserved.Load()
			}
		}
	}
	switch g := s.grower; {
	case g == t:
		return true
	case g != nil && g.awaits == awaitsMemory:
		if t.reserved.Load() <= g.reserved.Load() {
			return false
		}
		s.grower = t // otherwise two tasks could make each other start over forever
	case g != nil && time.Since(g.grown) < growerTime:
		return expected-g.reserved.Load() <= limit/4
	case expected > limit/4 && (total <= limit-loanBytes(limit) || t.awaits == awaitsMemory):
		s.grower = t
	}
	return true
}

// grantWaiting is called when memory has been freed.
func (s *Scheduler) grantWaiting() {
	if s.recheck != nil {
		s.balance()
	}
}

// balance grants memory to the waiting tasks, and evicts a task if they would otherwise wait in vain.
func (s *Scheduler) balance() {
	limit, waiting := s.limit(), false
	// The largest tasks come first, so that a new one does not become the grower while they hold memory in vain.
	slices.SortStableFunc(s.large, func(a, b *Task) int { return cmp.Compare(b.reserved.Load(), a.reserved.Load()) })
	for _, t := range slices.Clone(s.large) {
		if t.awaits == awaitsMemory && s.grant(t, limit, false) {
			t.endWait()
		}
	}
	borrower := s.firstBorrower(nil, limit)
	for borrower != nil && s.grant(borrower, limit, true) {
		borrower.endWait()
		borrower = s.firstBorrower(nil, limit)
	}
	for _, t := range s.tasks {
		switch {
		case t.awaits != awaitsMemory:
		case s.grant(t, limit, false):
			t.endWait()
		case t.need() > limit-loanBytes(limit):
			t.fail()
		default:
			waiting = true
		}
	}
	if !waiting {
		return
	}
	if victim := s.obstacle(borrower); victim != nil {
		victim.evict()
	}
	if s.recheck == nil {
		s.recheck = time.AfterFunc(recheckInterval, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.recheck = nil
			s.balance()
		})
	}
}

// obstacle returns the task that has to give way to the waiting ones, or nil. borrower may be nil.
func (s *Scheduler) obstacle(borrower *Task) *Task {
	if slices.ContainsFunc(s.tasks, func(t *Task) bool { return t.isLeaving() && !t.isIdle() }) {
		return nil
	}
	if victim := s.obstacleToLoan(borrower); victim != nil {
		return victim
	}
	if s.grower == nil || s.grower.awaits != awaitsMemory {
		return nil
	}
	mayStartOver := func(t *Task) bool {
		return t != s.grower && t.isLarge() && t.awaits == awaitsMemory && t.tentative.Load()
	}
	if waiter := s.largest(mayStartOver); waiter != nil {
		return waiter
	}
	willFree := func(t *Task) bool { return t.isLarge() && t.awaits != awaitsMemory && (!t.isIdle() || t.isLeaving()) }
	if slices.ContainsFunc(s.tasks, willFree) {
		return nil
	}
	if victim := s.largest((*Task).isLarge); victim != s.grower {
		return victim
	}
	s.grower.fail()
	return nil
}

// obstacleToLoan chooses a borrower that can start over and is older or stuck, else the largest idle task, else the
// newest task that can start over. It waits for borrowers that are running.
func (s *Scheduler) obstacleToLoan(borrower *Task) *Task {
	if borrower == nil || borrower.awaits != awaitsMemory {
		return nil
	}
	var newest *Task
	repays, lent := false, false
	for _, t := range s.tasks {
		stuck := t.awaits == awaitsMemory && time.Since(t.grown) >= crowdTime
		switch {
		case t == borrower || !t.isLarge() || t.isLeaving():
		case t.borrows && t.tentative.Load() && (stuck || t.arrivedLongBefore(borrower)):
			return t
		case t.borrows:
			repays, lent = repays || t.isRunning(), true
		case t.tentative.Load():
			newest = t
		}
	}
	if repays || !s.mayLend(borrower, s.limit()) {
		return nil
	}
	if lent { // the other tasks may have left room for loans, and are then not to blame
		newest = nil
	}
	return cmp.Or(s.largest(func(t *Task) bool { return t.isLarge() && t.isIdle() }), newest)
}

// shrink evicts the largest tasks while all together clearly exceed the limit. It spares small ones that are new.
func (s *Scheduler) shrink(limit int64) {
	excess := s.reserved - limit - limit/16
	if excess <= 0 {
		return
	}
	for _, t := range s.tasks {
		if t.isLeaving() {
			excess -= t.reserved.Load()
		}
	}
	for excess > 0 {
		victim := s.largest(func(t *Task) bool { return t.isLarge() || t.served >= youngTime || t.isIdle() })
		if victim == nil {
			return
		}
		excess -= victim.reserved.Load()
		victim.evict()
	}
}

// largest returns the eligible task with the most memory that is not leaving yet, or nil.
func (s *Scheduler) largest(eligible func(*Task) bool) (found *Task) {
	var most int64
	for _, t := range s.tasks {
		if bytes := t.reserved.Load(); bytes > most && !t.isLeaving() && eligible(t) {
			found, most = t, bytes
		}
	}
	return found
}

// evict makes a task free its memory.
func (t *Task) evict() {
	if t.tentative.Load() && t.isLarge() { // a small one would get its memory back at once
		t.abandon()
	} else {
		t.fail()
	}
}

// abandon makes the task start its attempt over.
func (t *Task) abandon() {
	t.expected, t.attempt.abandoned = t.need(), true
	t.attempt.cancel()
	t.stop()
}

// fail ends the task for lack of memory.
func (t *Task) fail() {
	s := t.scheduler
	refusal := s.config.Memory.Refuse("this request")
	t.failure = fault.New(refusal.Kind, refusal.Code,
		"the request %w: it has reached %s, and all statements together may take %s now; "+
			"read fewer rows, try again later, or give the node more memory",
		ErrEvicted, usertext.Size(t.need()), usertext.Size(s.limit()))
	t.cancel()
	t.stop()
	if t.interrupt == nil {
		return
	}
	time.AfterFunc(recheckInterval, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if t.inOutput.Load() {
			t.interrupt()
		}
	})
}

// stop makes the next Step, or the one that is waiting, return the error of the task.
func (t *Task) stop() {
	t.endWait()
	t.endTurn()
	t.scheduler.grantTurns()
}

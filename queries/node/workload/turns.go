package workload

import "time"

const (
	turnTime = 20 * time.Millisecond
	// overtime is how long a task keeps its place after its turn, to reach its next Step. After that it counts as blocked.
	overtime = 100 * time.Millisecond
)

// turn is one time slice of a task.
type turn struct {
	began  time.Time
	timer  *time.Timer
	placed bool
}

func (t *Task) isRunning() bool { return t.turn != nil || t.awaits == awaitsTurn }

func (t *Task) requestTurn() {
	if t.turn == nil && t.lastTurn.IsZero() {
		t.beginTurn(false)
	} else {
		t.beginWait(awaitsTurn)
	}
}

func (t *Task) beginTurn(placed bool) {
	s, current := t.scheduler, &turn{began: time.Now(), placed: placed}
	if placed {
		s.placed++
	}
	t.turn = current
	t.mayRun.Store(true)
	current.timer = time.AfterFunc(turnTime, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case t.turn != current:
		case t.mayRun.Swap(false) && !t.inOutput.Load():
			current.timer.Reset(overtime)
		default:
			t.endTurn()
			s.grantTurns()
		}
	})
}

// endTurn has to be followed by grantTurns.
func (t *Task) endTurn() {
	if t.turn == nil {
		return
	}
	t.turn.timer.Stop()
	if t.turn.placed {
		t.scheduler.placed--
	}
	t.lastTurn = time.Now()
	t.served += t.lastTurn.Sub(t.turn.began)
	t.turn = nil
	t.mayRun.Store(false)
}

func (s *Scheduler) grantTurns() {
	for s.placed < s.config.Places {
		t := s.nextInTurn()
		if t == nil {
			return
		}
		t.endWait()
		t.beginTurn(true)
	}
}

// nextInTurn alternates between the waiting task that has run least, so that short tasks are quick, and the oldest, so
// that an overloaded node completes some tasks instead of letting all time out.
func (s *Scheduler) nextInTurn() (next *Task) {
	for _, t := range s.tasks {
		if t.awaits == awaitsTurn && (next == nil || !s.oldestNext && t.served < next.served) {
			next = t
		}
	}
	if next != nil {
		s.oldestNext = !s.oldestNext
	}
	return next
}

package pattern

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/log/bus"
	"leat/operators"
)

// matcher applies rows and deadlines to the attempts of their keys.
//
// Every attempt takes each row of its key, or ends. So an attempt that is complete overlaps all later ones, which are
// dropped at once: they would lose either to it, or to an earlier attempt that is still alive. It becomes the match
// when no earlier attempt is left.
type matcher struct {
	config *Config
	steps  steps
	tester tester
	keys   keys
	timers timers
	outbox *outbox

	finalStep int  // see Config.finalStep
	work      int  // the rows and deadlines since the caller has reset it
	hasLost   bool // MaxAttempts has prevented an attempt that might have won, so the state must not be stored

	outages []bus.Gaps // see Pattern.SetOutages

	row      int    // the current row of the batch
	holds    uint32 // tester.holds of that row
	prepared uint32 // a bit for each step that has the operands of that row
	// moves has what the row does to each attempt after the run: the step that takes it, or one of the constants. It ends
	// with the first attempt that the row completes.
	moves []int

	keyText []byte // the canonical keys of the batch
	keyEnds []int  // by row
	values  []byte // buffer
	text    []byte // the memory from which attempt.values is cut
}

// The moves that take no row.
const (
	ends      = -1 - iota // the attempt ends without a match
	completes             // it is complete without the row
	stays                 // it is matched already
)

func newMatcher(c *Config, out *outbox) (*matcher, error) {
	all, err := newSteps(c)
	if err != nil {
		return nil, err
	}
	return &matcher{
		config: c, steps: all, tester: newTester(c), keys: keys{steps: all}, timers: timers{blocks: keyed.NewMultimap()},
		outbox: out, finalStep: c.finalStep(),
	}, nil
}

// match handles the rows of a batch, all of which are selected, and the deadlines up to the last of them. inputs are
// the columns for Config.Inputs. It returns the dead letters.
func (m *matcher) match(b *dataflow.Batch, inputs []codecs.Column) (dead []operators.Rejected) {
	m.tester.begin(b, inputs)
	m.findKeys(inputs[:len(m.config.KeyTypes)], b.Rows)
	for row, t := range b.Times[:b.Rows] {
		for m.wakeNext(t) {
		}
		m.row, m.holds, m.prepared = row, m.tester.holds[row], 0
		reason := m.prepareRow()
		if reason == "" && !m.tester.isUnrelated(row) {
			reason = m.apply(m.keyOf(row), t)
		}
		if reason != "" {
			dead = append(dead, operators.Rejected{Row: row, Reason: reason})
		}
	}
	m.work += b.Rows
	return dead
}

// findKeys computes the keys of the rows, and fetches their entries.
func (m *matcher) findKeys(columns []codecs.Column, rows int) {
	m.keyText, m.keyEnds = operators.Reusable(m.keyText), append(m.keyEnds[:0], 0)
	for row := range rows {
		for i := range columns {
			m.keyText = codecs.AppendKey(m.keyText, columns[i].Value(row))
		}
		m.keyEnds = append(m.keyEnds, len(m.keyText))
	}
	if rows == 1 {
		return
	}
	all := func(yield func([]byte) bool) {
		for row := 0; row < rows && yield(m.keyOf(row)); row++ {
		}
	}
	m.keys.entries.Fetch(all)
	m.keys.entries.Prefetch(all)
}

func (m *matcher) keyOf(row int) []byte { return m.keyText[m.keyEnds[row]:m.keyEnds[row+1]] }

// prepareRow does the part of the work for the current row that does not depend on its key. It returns the reason for
// a dead letter, as the following methods do.
func (m *matcher) prepareRow() (reason string) {
	if len(m.tester.failures) > 0 {
		reason = m.tester.failures[m.row]
	}
	for i := 0; i < len(m.steps) && reason == ""; i++ {
		if m.holds&(1<<i) != 0 {
			reason = m.prepare(i)
		}
	}
	return reason
}

// prepare evaluates the operands of a step for the current row.
func (m *matcher) prepare(step int) (reason string) {
	s := &m.steps[step]
	if s.list == nil || m.prepared&(1<<step) != 0 {
		return ""
	}
	m.prepared |= 1 << step
	m.tester.batch.BeginRow()
	return s.list.Evaluate(s.operands, &m.tester.batch, m.row)
}

// apply passes the current row to the attempts of its key.
func (m *matcher) apply(key []byte, t dataflow.Time) (reason string) {
	k := m.keys.load(key)
	if len(k.attempts) == 0 && !m.begins() {
		return ""
	}
	reason = m.applyTo(key, k, t)
	m.store(key, k) // not deferred: a shortage of memory panics, and may leave k half changed
	return reason
}

// begins reports whether the current row satisfies the first step.
func (m *matcher) begins() bool { return m.holds&1 != 0 }

// applyTo is apply for a loaded key. It evaluates all expressions before it changes any attempt.
func (m *matcher) applyTo(key []byte, k *keyState, t dataflow.Time) (reason string) {
	if reason = m.planMoves(k); reason != "" {
		return reason
	}
	alarm, clears := m.alarmBeforeRow(k), false
	if alarm != nil {
		if clears, reason = m.test(len(m.steps), alarm); reason != "" {
			return reason
		}
	}
	k.last = t
	if k.firing {
		k.attempts[0].deadline = t // store extends it by the present WithinMs
	}
	taken := m.move(k)
	m.settle(key, k, t)
	if clears {
		m.endAlarm(key, k, t, changeCleared)
	}
	if !m.begins() || k.firing {
		return ""
	}
	deadline := t.Plus(m.config.attemptMs())
	m.limitDeadlines(k, deadline)
	if !taken || clears {
		m.begin(k, deadline)
		m.settle(key, k, t)
	}
	return ""
}

// test reports whether a condition holds for the current row and an attempt that has not passed its step.
func (m *matcher) test(condition int, a *attempt) (holds bool, reason string) {
	if !m.tester.conditions[condition].ReadsValues {
		return m.holds&(1<<condition) != 0, ""
	}
	m.values, _ = m.steps.appendValues(m.values[:0], a, condition) // an overflow fails the match
	return m.tester.evaluateWith(condition, m.row, m.values)
}

// planMoves sets m.moves. It ends the run of the key unless that takes the row and stays incomplete.
func (m *matcher) planMoves(k *keyState) (reason string) {
	if k.run > 0 && (m.holds&(1<<k.attempts[0].step) == 0 || m.isLastRow(&k.attempts[0], k.attempts[0].step)) {
		m.keys.endRun(k)
	}
	m.moves = m.moves[:0]
	for i := k.run; i < len(k.attempts); i++ {
		a := &k.attempts[i]
		to, reason := m.moveOf(a)
		if reason != "" {
			return reason
		}
		m.moves = append(m.moves, to)
		if to == completes || m.isLastRow(a, to) {
			break
		}
	}
	return ""
}

// moveOf returns what the current row does to an attempt, see matcher.moves.
func (m *matcher) moveOf(a *attempt) (to int, reason string) {
	if a.matched {
		return stays, ""
	}
	for i, count := a.step, a.count; i < len(m.steps); i, count = i+1, 0 {
		switch holds, reason := m.test(i, a); {
		case holds:
			return i, m.prepare(i)
		case reason != "" || count < m.steps[i].Rows:
			return ends, reason
		}
	}
	if m.config.ForMs > 0 {
		return ends, ""
	}
	return completes, ""
}

// isLastRow reports whether an attempt is complete once the given step has taken the current row.
func (m *matcher) isLastRow(a *attempt, step int) bool {
	switch {
	case m.finalStep < 0 || step < m.finalStep:
		return false
	case step > m.finalStep: // the attempt is older than an edit that has made the pattern an alarm
		return true
	case step == a.step:
		return a.count+1 >= m.steps[step].Rows
	}
	return m.steps[step].Rows == 1
}

// alarmBeforeRow returns the match whose alarm the current row can clear, or nil. That alarm is firing already, or
// begins now with a match that does not include the row.
func (m *matcher) alarmBeforeRow(k *keyState) *attempt {
	if m.config.Clear == nil || k.run > 0 {
		return nil
	}
	i := slices.IndexFunc(m.moves, func(to int) bool { return to != ends })
	if i < 0 || m.moves[i] >= 0 {
		return nil
	}
	return &k.attempts[i]
}

// move applies m.moves, and reports whether the current row is the last row of a complete attempt.
func (m *matcher) move(k *keyState) (taken bool) {
	if k.run > 0 {
		m.steps.addToRun(k)
	}
	m.steps.dropFrom(k, k.run+len(m.moves))
	kept := k.run
	for i, to := range m.moves {
		a := &k.attempts[k.run+i]
		switch to {
		case ends:
			m.steps.discard(a)
			continue
		case stays:
		case completes:
			m.complete(k, a)
		default:
			m.take(k, a, to)
			taken = a.matched
		}
		if kept != k.run+i {
			k.attempts[kept] = *a
		}
		kept++
	}
	clear(k.attempts[kept:])
	k.attempts = k.attempts[:kept]
	return taken
}

// begin adds the attempt that begins with the current row, unless it cannot win or the key has too many.
func (m *matcher) begin(k *keyState, deadline dataflow.Time) {
	n := len(k.attempts)
	switch isLed := n > 0 && m.steps.leads(&k.attempts[n-1]); {
	case isLed && len(m.steps) == 1 && m.steps.hasRequiredRows(&k.attempts[0]):
		return // the first attempt matches at its deadline; with more steps, an edit could make it stop leading
	case isLed && k.size() >= MaxAttempts:
		k.attempts[n-1].skipped++
		return
	case k.size() >= MaxAttempts:
		m.hasLost = true
		return
	}
	k.attempts = append(k.attempts, attempt{deadline: deadline})
	m.keys.grew(k, attemptBytes)
	m.take(k, &k.attempts[n], 0)
}

// limitDeadlines makes the attempts of a key due no later than a new one. That changes something only after an edit has
// shortened "for" or "within". They are older than the new attempt, so their time is then up in the edited pattern.
func (m *matcher) limitDeadlines(k *keyState, latest dataflow.Time) {
	if n := len(k.attempts); n == 0 || k.attempts[n-1].deadline <= latest {
		return
	}
	m.keys.endRun(k)
	for i := range k.attempts {
		k.attempts[i].deadline = min(k.attempts[i].deadline, latest)
	}
}

// take adds the current row to a step of an attempt.
func (m *matcher) take(k *keyState, a *attempt, step int) {
	isLast := m.isLastRow(a, step)
	m.goTo(k, a, step)
	s := &m.steps[step]
	if s.list != nil {
		if a.count == 0 {
			a.slot = s.newSlot()
		}
		s.list.Add(s.groups, a.slot, s.operands)
	}
	a.count = min(a.count+1, max(s.Rows, 1))
	if isLast {
		m.complete(k, a)
	} else if !s.Repeats && a.count == s.Rows {
		m.goTo(k, a, step+1)
	}
}

// goTo ends the steps of an attempt before the given one.
func (m *matcher) goTo(k *keyState, a *attempt, step int) {
	if step == a.step {
		return
	}
	var failure error
	if m.values, failure = m.steps.appendValues(m.values[:0], a, step); failure != nil && len(a.failure) == 0 {
		a.failure = []byte(failure.Error())
	}
	if n := len(m.values); n > len(a.values) {
		m.text = append(withRoom(m.text, n), m.values...)
		a.values = m.text[len(m.text)-n:]
		m.keys.grew(k, n)
	}
	m.steps.discard(a)
	a.step, a.count = step, 0
}

// complete ends an attempt that has all its required rows.
func (m *matcher) complete(k *keyState, a *attempt) {
	m.goTo(k, a, len(m.steps))
	a.matched = true
}

// settle emits the matched attempts of a key that no longer have an earlier one. For an alarm, that is only the first.
func (m *matcher) settle(key []byte, k *keyState, t dataflow.Time) {
	for !k.firing && len(k.attempts) > 0 && k.attempts[0].matched {
		m.hasLost = m.hasLost || string(k.attempts[0].failure) == standIn
		m.outbox.add(t, changeFiring, key, &k.attempts[0])
		if k.firing = m.config.Clear != nil; k.firing {
			m.steps.dropFrom(k, 1)
			k.attempts[0].deadline = t // as in applyTo
		} else {
			m.steps.dropFirst(k)
		}
	}
}

func (m *matcher) endAlarm(key []byte, k *keyState, t dataflow.Time, c change) {
	m.outbox.add(t, c, key, &k.attempts[0])
	m.steps.dropFrom(k, 0)
	k.firing = false
}

// deadline returns the next time at which a key changes without a row, or MaxTime if it has no attempts.
//
// Only a row brings the expiry of an alarm forward. After an edit has shortened WithinMs, the new expiry of a silent
// key may be behind the watermark and before its timer.
func (m *matcher) deadline(k *keyState) dataflow.Time {
	switch {
	case k.firing:
		return max(k.attempts[0].deadline, k.last.Plus(m.config.WithinMs))
	case len(k.attempts) > 0:
		return m.afterOutages(k.attempts[0].deadline)
	}
	return dataflow.MaxTime
}

// afterOutages moves a deadline that is in an outage to its end.
func (m *matcher) afterOutages(t dataflow.Time) dataflow.Time {
	for i := 0; i < len(m.outages); i++ {
		if gap, ok := m.outages[i].At(int64(t)); ok {
			t, i = dataflow.Time(gap.UntilMs), -1 // that may be in an outage of an earlier partition
		}
	}
	return t
}

// store saves a key, with a timer that is not after its deadline.
func (m *matcher) store(key []byte, k *keyState) {
	deadline := m.deadline(k)
	if k.firing {
		k.attempts[0].deadline = deadline
	}
	if deadline < k.wake {
		k.wake = deadline
		m.timers.add(deadline, key)
	}
	m.keys.store(key, k)
}

// wake handles the timers up to w, until m.work has reached most or the outbox is full. It reports whether none is
// left.
func (m *matcher) wake(w dataflow.Time, most int) (done bool) {
	for m.work < most && !m.outbox.isFull() {
		if !m.wakeNext(w) {
			return true
		}
	}
	return false
}

// wakeNext handles the first timer, unless it is later than w.
func (m *matcher) wakeNext(w dataflow.Time) (found bool) {
	next, found := m.timers.take(w)
	if !found {
		return false
	}
	k := m.keys.load(next.key)
	if k.wake == next.t { // otherwise the timer is stale
		m.reachDeadlines(next.key, k, next.t)
		k.wake = dataflow.MaxTime
	}
	m.store(next.key, k)
	m.work++
	return true
}

// reachDeadlines ends the attempts or the alarm of a key whose time is up at t.
func (m *matcher) reachDeadlines(key []byte, k *keyState, t dataflow.Time) {
	for len(k.attempts) > 0 && m.deadline(k) <= t {
		switch first := &k.attempts[0]; {
		case k.firing:
			m.endAlarm(key, k, t, changeExpired)
		case m.steps.hasRequiredRows(first):
			m.steps.endRun(k)
			m.steps.dropFrom(k, 1)
			m.complete(k, &k.attempts[0])
		case first.skipped > 0:
			first.deadline = max(t, min(k.secondDeadline(), k.last.Plus(m.config.attemptMs())))
			first.skipped, first.failure = 0, []byte(standIn)
		default:
			m.steps.dropFirst(k)
		}
		m.settle(key, k, t)
	}
}

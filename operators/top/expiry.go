package top

import (
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// expiry ends the rankings of a Stream that have had no row for some time. Its clock is the event time of the latest
// row and not the watermark, because the watermarks before the end of a bounded run differ from run to run.
//
//	space   key    member     value
//	lasts   per               event time of the last row of the ranking
//	timers  empty  time, per  one for each ranking, at its end or earlier
//	clock   empty             event time of the latest row
type expiry struct {
	ttl          int64
	lasts, clock keyed.Map
	timers       *keyed.Multimap

	first []byte // no timer is before it
	timer []byte // buffer
}

// hasEnded reports whether a ranking whose last row has the time last has ended at the time now.
func (e *expiry) hasEnded(last, now dataflow.Time) bool { return e.ttl > 0 && last.Plus(e.ttl) <= now }

// noteRow is called for each row of the ranking s.per before it is offered, unless the ranking has a write buffer.
func (s *Stream) noteRow(t dataflow.Time) {
	switch last, found := s.lasts.Get(s.per); {
	case !found:
		s.arm(t.Plus(s.ttl), s.per)
	case s.hasEnded(entry.ReadTime(last), t):
		s.removeRanking(s.per)
	}
	s.setLast(s.per, t)
}

func (s *Stream) setLast(per []byte, t dataflow.Time) {
	s.timer = entry.AppendTime(s.timer[:0], t)
	s.lasts.Put(per, s.timer)
}

// setClock is called with the event time of the last row of a batch.
func (s *Stream) setClock(t dataflow.Time) {
	s.timer = entry.AppendTime(s.timer[:0], t)
	s.clock.Put(nil, s.timer)
}

func (s *Stream) arm(at dataflow.Time, per []byte) {
	s.timer = append(entry.AppendTime(s.timer[:0], at), per...)
	s.timers.Insert(nil, s.timer, nil)
}

// removeRanking removes the rows of a ranking, and returns their number.
func (s *Stream) removeRanking(per []byte) int {
	if s.N > 1 {
		return s.removeFinals(per)
	}
	s.remove(per)
	return 1
}

// expire removes some of the rankings that have ended, and reports whether none were left.
func (s *Stream) expire(out dataflow.Emitter) (done bool) {
	if s.ttl == 0 || s.timers.Len() == 0 {
		return true
	}
	clock, _ := s.clock.Get(nil)
	now := entry.ReadTime(clock)
	var due [][]byte
	for timer := range s.timers.Scan(nil, s.first) {
		if entry.ReadTime(timer) > now || len(due) == maxRows {
			break
		}
		due = append(due, timer)
	}
	if due == nil {
		return true
	}
	s.emitting.forget()
	for work := 0; len(due) > 0 && work < maxDecided; due = due[1:] {
		per := due[0][8:]
		s.first = due[0] // new timers are after the clock
		s.timers.Delete(nil, due[0])
		last, _ := s.lasts.Get(per)
		if end := entry.ReadTime(last).Plus(s.ttl); end > now {
			s.arm(end, per)
			continue
		}
		s.lasts.Delete(per)
		work += s.removeRanking(per)
	}
	dataflow.Worked(out)
	return false
}

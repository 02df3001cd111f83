package joins

import (
	"math"

	"leat/dataflow"
	"leat/dataflow/keyed"
)

// sweep removes the expired rows of a table from a Map. It walks over the Map in step with the watermark, about twice
// in each ttl. That reads the disk in order, while a timer for each key would cost a lookup.
//
// Its position is not stored, so a pass begins again after a restart. If restarts have kept every pass from ending for
// a whole ttl, the sweep hurries until one has.
type sweep struct {
	rows  *keyed.Map
	begun bool

	needed dataflow.Time // the rows before it have expired
	newest dataflow.Time // no row is later
	passed dataflow.Time // needed at the end of the last pass; it is in the state log

	walk    keyed.Walk
	entries int64   // the most that the Map has had during this pass
	owed    float64 // how many entries are due to be visited
}

// passesPerTTL is how often a sweep visits each entry while the watermark advances by the ttl.
const passesPerTTL = 2

// begin prepares the first call of advance.
func (s *sweep) begin(needed, newest, passed dataflow.Time) {
	s.begun, s.needed, s.newest, s.passed = true, needed, max(s.newest, newest), passed
}

// note is called for each row that is added.
func (s *sweep) note(t dataflow.Time) { s.newest = max(s.newest, t) }

// advance is called when the watermark w has risen, so that the rows before needed have expired. It decides how many
// entries the next steps visit.
func (s *sweep) advance(needed, w dataflow.Time) {
	if needed <= s.needed {
		return
	}
	ttl := max(1, float64(w)-float64(needed))
	passes := passesPerTTL * (float64(needed) - float64(s.needed)) / ttl
	if s.rows.Len() == 0 {
		s.passed = needed
	} else if float64(needed)-float64(s.passed) > ttl {
		s.owed += takenRowsPerStep
	}
	s.needed, s.entries = needed, max(s.entries, s.rows.Len())
	s.owed = min(s.owed+passes*float64(s.entries), passesPerTTL*float64(s.entries))
}

// step visits the next entries of the pass, and removes the expired ones. It returns false if it has nothing to visit.
func (s *sweep) step(timeOf func(value []byte) dataflow.Time) (worked bool) {
	n := int(min(math.Floor(s.owed), takenRowsPerStep))
	if s.newest < s.needed { // all rows have expired, and the watermark may not advance any further
		n = takenRowsPerStep
	}
	if n == 0 || s.rows.Len() == 0 {
		return false
	}
	ended := s.rows.Walk(&s.walk, n, func(e keyed.Entry) {
		s.owed = max(0, s.owed-1)
		if t := timeOf(e.Value); t < s.needed {
			s.rows.Remove(e.Key, len(e.Value))
		} else {
			s.note(t)
		}
	})
	if ended {
		s.entries, s.passed = s.rows.Len(), s.needed
		s.owed = min(s.owed, float64(s.entries))
	}
	return true
}

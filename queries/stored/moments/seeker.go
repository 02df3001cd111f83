package moments

import (
	"context"
	"time"

	"leat/log/bus"
)

const (
	// pinAfter is how long a Seeker waits for the present ends to be a cut, before it pins a moment.
	pinAfter = 10 * time.Millisecond
	// A pinned moment is at least a lead after the log time, so that the pin arrives first. The lead doubles whenever it
	// has not.
	minLead, maxLead = 5 * time.Millisecond, 2 * time.Second
	// A wait looks at its cut again after a quarter of the time that it has lasted, within these limits.
	minPause, maxPause = time.Millisecond, time.Second
	// These are the limits for an urgent wait. A job that comes to rest changes no document that could end the pause.
	minUrgentPause, maxUrgentPause = 250 * time.Microsecond, 50 * time.Millisecond
	// listenTime is how long a wait also wakes at each change of a document. A shard may have many other queries.
	listenTime = time.Second
	// stalledAfter is the time without a new checkpoint after which a query that is behind counts as stopped. It is no
	// longer woken, and no moment stays pinned for it.
	stalledAfter = 10 * time.Second
)

// Seeker waits for the next cut of some topics. It belongs to one goroutine, which has to call Done at the end.
type Seeker struct {
	Finder *Finder
	Topics []string
	Clock  bus.Clock
	// Urgent means that a client waits. The queries that are behind are then woken at once, and for as long as it does.
	Urgent bool

	since    time.Time // when the wait began; zero if there is none
	woken    time.Time // when the queries that are behind were last woken
	moved    time.Time // when one of them last had a new checkpoint
	versions uint64    // the sum of the versions of these checkpoints

	pinMs   int64 // 0 if no moment is pinned
	release func()
	lead    time.Duration
}

// Try returns a cut if there is one now. Otherwise the result says what is missing. The wait begins with the first call
// of Await, and until then Try pins nothing.
func (s *Seeker) Try(ctx context.Context) (*Cut, error) {
	present, err := s.Finder.At(ctx, s.Topics, bus.Present)
	if err != nil || present.IsWhole() || s.since.IsZero() {
		return present, err
	}
	s.noteProgress(present)
	if s.pinMs != 0 {
		pinned, err := s.Finder.At(ctx, s.Topics, s.pinMs)
		if err != nil || pinned.IsWhole() {
			return pinned, err
		}
		if !pinned.Lost && !s.isStalled() {
			present.Undecided, present.undecidedMs = pinned.Undecided, pinned.undecidedMs
			present.Behind = append(present.Behind, pinned.Behind...)
			return present, nil
		}
		s.Unpin()
	}
	if s.Waited() >= pinAfter && !s.isStalled() {
		s.pin(ctx, present)
	}
	return present, nil
}

func (s *Seeker) pin(ctx context.Context, present *Cut) {
	s.lead = min(max(2*s.lead, minLead), maxLead)
	s.pinMs, s.release = bus.MomentAfter(present.logMs+s.lead.Milliseconds()), func() {}
	if present.inStep != nil {
		s.release = s.Finder.Log.Pin(ctx, bus.Pin{Ms: s.pinMs, Queries: present.inStep})
	}
}

// noteProgress finds out whether the queries that are behind are still working.
func (s *Seeker) noteProgress(c *Cut) {
	var versions uint64
	for _, q := range c.Behind {
		versions += q.version
	}
	if versions != s.versions || c.Behind == nil {
		s.versions, s.moved = versions, s.Clock.Now()
	}
}

func (s *Seeker) isStalled() bool { return s.Clock.Now().Sub(s.moved) >= stalledAfter }

// Waited returns how long the wait has lasted.
func (s *Seeker) Waited() time.Duration {
	if s.since.IsZero() {
		return 0
	}
	return s.Clock.Now().Sub(s.since)
}

// Await hurries the queries and the shards that a cut lacks. The caller should try again when one of the channels is
// closed, or after the pause. A pause of 0 means that the cut is already outdated.
func (s *Seeker) Await(ctx context.Context, c *Cut) (changes []<-chan struct{}, pause time.Duration, err error) {
	now := s.Clock.Now()
	isFirst := s.since.IsZero()
	if isFirst {
		s.since, s.woken, s.moved = now, now, now
	}
	waited := now.Sub(s.since)
	pause = min(max(waited/4, minPause), maxPause)
	if s.Urgent {
		pause = min(max(waited/4, minUrgentPause), maxUrgentPause)
	}
	// A job may be woken before its node has the records, and then wait for its next turn. So this is repeated.
	if isDue := now.Sub(s.woken) >= pause; s.Urgent && (isFirst || isDue) || isDue && !s.isStalled() {
		s.woken = now
		s.Finder.wake(ctx, c.Behind)
	}
	listens := s.Urgent || waited < listenTime
	if listens {
		var outdated bool
		if changes, outdated, err = s.Finder.Changes(c); outdated || err != nil {
			return nil, 0, err
		}
	}
	for _, shard := range c.Undecided {
		advanced := s.Finder.Log.Advance(shard, c.undecidedMs, c.logMs)
		if listens {
			changes = append(changes, advanced)
		}
	}
	return changes, pause, nil
}

// wake wakes each of some queries once.
func (f *Finder) wake(ctx context.Context, queries []Query) {
	woken := map[string]bool{}
	for _, q := range queries {
		if f.Wake != nil && q.Shard != 0 && !woken[q.ID] {
			woken[q.ID] = true
			f.Wake(ctx, q.ID, q.Shard)
		}
	}
}

// Unpin gives up the pinned moment, if there is one. The wait goes on.
func (s *Seeker) Unpin() {
	if s.pinMs != 0 {
		s.release()
		s.pinMs, s.release = 0, nil
	}
}

// Done ends the wait. The Seeker can then be used for the next cut.
func (s *Seeker) Done() {
	s.Unpin()
	s.since, s.lead = time.Time{}, s.lead/4
}

package engine

import (
	"math/rand/v2"
	"slices"
)

// maxSkipped is how many steps a partition with rows may have to wait.
const maxSkipped = 64

// scheduler chooses the partitions to read next: those with the lowest watermarks, so that the
// state stays small, unless another one has waited too long.
type scheduler struct {
	sources               *sources
	topics                Topics
	random                *rand.Rand // nil: by watermark
	batchRows, sharedRows int
	picked                []int
	// waiting: a source has rows and has not been picked.
	waiting bool
	// behind: the last pick found more than a batch of rows, so the next one refreshes without counting first.
	behind bool
}

// newScheduler returns a scheduler for some sources. If random is not nil, it picks at random. batchRows is the size of
// a batch, and sharedRows the backlog from which a step may have several partitions.
func newScheduler(of *sources, topics Topics, random *rand.Rand, batchRows, sharedRows int) scheduler {
	return scheduler{sources: of, topics: topics, random: random, batchRows: batchRows, sharedRows: sharedRows}
}

// pick returns at most most sources for the next step in ascending order; none if there is
// nothing to read. With onlyLowest, sources ahead of the watermark of the query wait, because
// their rows would add to the state without closing a window.
func (s *scheduler) pick(most int, onlyLowest bool) ([]int, error) {
	// Live traffic leaves a few records in each of many partitions. Looking at all of them again for each step would
	// take quadratic time.
	rows := 0
	if !s.behind {
		rows = s.findReady(onlyLowest)
	}
	if rows == 0 || rows > s.batchRows {
		if err := s.refresh(); err != nil {
			return nil, err
		}
		rows = s.findReady(onlyLowest)
	}
	s.behind = rows > s.batchRows
	if s.random != nil {
		most = 1 + s.random.IntN(most)
	} else if rows < s.sharedRows {
		most = 1
	}
	picked := s.picked[:0]
	for len(picked) < most {
		best := s.best()
		if best < 0 || s.sources.readers[best].alone && len(picked) > 0 {
			break
		}
		picked = append(picked, best)
		s.sources.readers[best].chosen = true
		if s.sources.readers[best].alone {
			break
		}
	}
	slices.Sort(picked)
	s.waiting = false
	for _, r := range s.sources.readers {
		if r.chosen || !r.ready || r.heldBack {
			r.skipped = 0
		} else {
			r.skipped++
			s.waiting = true
		}
		r.chosen = false
	}
	s.picked = picked
	return picked, nil
}

// refresh looks at the ends of the partitions.
func (s *scheduler) refresh() (err error) {
	for _, r := range s.sources.readers {
		if r.ready, err = r.hasRows(s.topics); err != nil {
			return err
		}
	}
	return nil
}

// findReady finds the partitions that still have rows of the last refresh, and those of them that must wait. It returns
// the number of rows in the others.
func (s *scheduler) findReady(onlyLowest bool) (rows int) {
	lowest := s.sources.watermark()
	for i, r := range s.sources.readers {
		r.ready = r.ready && r.backlog() > 0
		r.heldBack = onlyLowest && r.ready && !r.source.Apart && r.limit < 0 && s.sources.times[i].Watermark(i) > lowest
		if r.ready && !r.heldBack {
			rows += r.backlog()
		}
	}
	return rows
}

// best returns the source to read first among those not yet chosen; -1 if there is none.
func (s *scheduler) best() int {
	best, seen := -1, 0
	for i, r := range s.sources.readers {
		if !r.ready || r.heldBack || r.chosen {
			continue
		}
		seen++
		switch {
		case best < 0:
			best = i
		case s.random != nil:
			if s.random.IntN(seen) == 0 {
				best = i
			}
		case s.before(i, best):
			best = i
		}
	}
	return best
}

// before reports whether to read source a before source b.
func (s *scheduler) before(a, b int) bool {
	waited, other := s.sources.readers[a].skipped >= maxSkipped, s.sources.readers[b].skipped >= maxSkipped
	if waited != other {
		return waited
	}
	return s.sources.times[a].Watermark(a) < s.sources.times[b].Watermark(b)
}

package state

import (
	"testing"

	"leat/log"
)

// TestLeasingIgnoresDelayedJobs counts the comparisons that find a due job, which grow with the logarithm of the jobs.
func TestLeasingIgnoresDelayedJobs(t *testing.T) {
	t.Parallel()
	comparisons := func(delayed int) (n int) {
		s, id := New(), GroupID{Group: "g"}
		byTime := s.queues.byTime.(interface{ Less(a, b indexRow) bool })
		s.queues.byTime = newTree(func(a, b indexRow) bool {
			n++
			return byTime.Less(a, b)
		})
		visited := &countingTree{tree: s.queues.byTime, visits: &n}
		s.queues.byTime = visited
		SetCursor{ID: id}.Apply(s)
		for i := range log.Offset(delayed) {
			SetJob{id, Job{Offset: i, State: Scheduled, DueMs: 1000}}.Apply(s)
		}
		n = 0
		SetJob{id, Job{Offset: log.Offset(delayed), State: Scheduled, DueMs: 1}}.Apply(s)
		q := s.Queue(id)
		due, nextMs, _ := q.Due(1, 100)
		j, _ := q.FirstDue(1)
		if due != 1 || nextMs != 1000 || j.Offset != log.Offset(delayed) {
			t.Errorf("%d jobs are due, first %+v, and the next at %d", due, j, nextMs)
		}
		RemoveJob{id, j.ID()}.Apply(s)
		return n
	}
	if few, many := comparisons(200), comparisons(10_000); many > 3*few {
		t.Errorf("%d steps with many delayed jobs, and %d with few", many, few)
	}
}

// countingTree counts the elements that Ascend visits.
type countingTree struct {
	tree[indexRow]
	visits *int
}

func (c *countingTree) Ascend(from indexRow, yield func(indexRow) bool) {
	c.tree.Ascend(from, func(r indexRow) bool {
		*c.visits++
		return yield(r)
	})
}

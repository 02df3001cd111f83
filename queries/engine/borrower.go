package engine

import (
	"cmp"
	"slices"
	"time"
)

// borrower is another node that computes portions, see loans. It keeps its partitions from task to task, because the
// job would have to wait for the first portion of any other.
type borrower struct {
	node  string
	keeps []bool // by source: the node keeps the partition
	here  []bool // by source: this node keeps it
	nodes int    // that take part, with this one

	busy    bool
	paused  <-chan time.Time // fires when the node may get a task again, if failed is set
	failed  bool
	records int // the most in the next task. It starts low, because the job waits for the first one.

	tasks   int           // that have ended
	awaited time.Duration // how long the job has waited for the current task
	spared  int           // partitions that it gets fewer than its share, because it has been slow
}

const (
	// borrowPause is the time after a failed task in which a node gets no other one.
	borrowPause = time.Second
	// pausePerWait extends that pause by a multiple of the time that the job has waited for the task in vain. So a node
	// that hangs, and lets each task time out, takes at most about a twentieth of the job's time.
	pausePerWait = 20
	// firstTasks is the number of tasks that the job has to wait for, however fast the node is.
	firstTasks = 6
	// retryTasks is after how many tasks a node that has been slow gets one more partition again.
	retryTasks = 32
)

// borrowers returns one for each node that can be of use. The result is not nil.
func (j *Job) borrowers() []*borrower {
	all, readers := []*borrower{}, j.sources.readers
	here := make([]bool, len(readers))
	for source, r := range readers {
		var others []string
		if others, here[source] = j.peers.Keepers(r.topic, r.partition); here[source] && len(readers) == 1 {
			return all
		}
		for _, node := range others {
			at := slices.IndexFunc(all, func(b *borrower) bool { return b.node == node })
			if at < 0 {
				at, all = len(all), append(all, &borrower{node: node, keeps: make([]bool, len(readers)), here: here})
			}
			all[at].keeps[source] = true
		}
	}
	for _, b := range all {
		b.nodes, b.records = len(all)+1, max(j.options.Backlog, j.options.BatchRows)
	}
	return all
}

// isFree reports whether the node may get a task.
func (b *borrower) isFree() bool {
	if b.failed {
		select {
		case <-b.paused:
			b.failed = false
		default:
		}
	}
	return !b.busy && !b.failed
}

// choose returns the sources for the node's next task, or none if their backlog is small. It prefers those that the
// node has had, and then those that this node does not keep. The job is left one source that it can read here.
func (b *borrower) choose(j *Job) (chosen []int) {
	readers, open, local, done := j.sources.readers, 0, 0, 0
	for source, r := range readers {
		if r.backlog() == 0 {
			continue
		}
		open++
		if r.loans > 0 && (r.inTask || r.borrower != b) {
			continue
		}
		if r.loans > 0 && r.unlent() == 0 { // until the job has taken its portions, it counts for the node's share
			done++
			continue
		}
		if b.here[source] {
			local++
		}
		if b.keeps[source] && r.chunk == nil && r.unlent() > 0 {
			chosen = append(chosen, source)
		}
	}
	rank := func(source int) int {
		switch {
		case readers[source].loans > 0:
			return 0
		case !b.here[source]:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(chosen, func(x, y int) int { return cmp.Compare(rank(x), rank(y)) })
	share := (open + b.nodes - 1) / b.nodes
	b.spared = max(0, min(b.spared, share-1))
	left, records := share-b.spared-done, 0
	chosen = slices.DeleteFunc(chosen, func(source int) bool {
		if left <= 0 || b.here[source] && local == 1 {
			return true
		}
		if left--; b.here[source] {
			local--
		}
		records += readers[source].unlent()
		return false
	})
	if records < j.options.Backlog {
		return nil
	}
	return chosen
}

// ended is called with the result of each task.
func (b *borrower) ended(t *task, clock Clock) {
	switch b.tasks++; {
	case len(t.result) == 0:
		b.failed, b.paused = true, clock.After(borrowPause+pausePerWait*b.awaited)
	case b.tasks > firstTasks && b.awaited > taskTime/2:
		b.spared++
	case b.tasks%retryTasks == 0:
		b.spared--
	}
	b.busy, b.awaited = false, 0
}

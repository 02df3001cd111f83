package state

import (
	"iter"
	"slices"

	"leat/log"
)

// Groups has the committed offsets of the consumer groups of a State.
type Groups struct{ state *State }

// Committed returns a group's committed offset; ok is false before its first commit.
func (g Groups) Committed(id GroupID) (offset log.Offset, ok bool) {
	found, ok := g.state.groups.Get(groupOffset{id: id})
	return found.offset, ok
}

// Commit returns a group's committed offset with its note; ok is false before its first commit.
func (g Groups) Commit(id GroupID) (c Commit, ok bool) {
	found, ok := g.state.groups.Get(groupOffset{id: id})
	return Commit{ID: id, Offset: found.offset, Note: found.note}, ok
}

// NoteBytes returns the total length of the metadata of all committed and pending offsets.
func (g Groups) NoteBytes() int64 { return g.state.noteBytes }

// Has reports whether a group has a committed or pending offset, or a work queue, in any partition of a topic in this
// shard.
func (g Groups) Has(topic uint64, group string) bool {
	for id := range g.state.partitions {
		if id.Topic != topic {
			continue
		}
		queue := GroupID{PartitionID: id, Group: group}
		if _, committed := g.Committed(queue); committed || g.hasQueue(queue) || g.IsPending(queue) {
			return true
		}
	}
	return false
}

func (g Groups) hasQueue(id GroupID) bool {
	unfinished, next := g.state.Windows().Bounds(id)
	return next > unfinished || g.state.Queue(id).Begun
}

// Progress is how far a group has come in a partition.
type Progress struct {
	Next    log.Offset // the records before it are finished, except for Jobs of them
	Jobs    int64
	Skipped int64 // see Cursor
}

// Progress returns an iterator over a copy-on-write copy of the progress of all groups. First come the groups that have
// committed, sorted by partition, then the work queues that have not. No other goroutine may use the state during the
// call; the iterator may be used later.
func (g Groups) Progress() iter.Seq2[GroupID, Progress] {
	all, queues := copyTree(g.state.groups), g.state.queues.freeze()
	progress := func(id GroupID, committed log.Offset) Progress {
		q := queues.find(id)
		if q.window {
			return Progress{Next: committed + 1}
		}
		jobs := q.counts[Leased] + q.counts[Scheduled] + q.counts[Waiting]
		return Progress{max(committed+1, q.Next), int64(jobs), q.Skipped}
	}
	return func(yield func(GroupID, Progress) bool) {
		more := true
		all.Scan(func(at groupOffset) bool {
			more = yield(at.id, progress(at.id, at.offset))
			return more
		})
		for id := range queues.of(0) {
			if _, committed := all.Get(groupOffset{id: id}); !committed && more {
				more = yield(id, progress(id, -1))
			}
		}
	}
}

// Len returns the number of committed group offsets.
func (g Groups) Len() int { return g.state.groups.Len() }

// Names lists the groups after a name that committed in any partition of a topic here, or that have a queue in one,
// sorted, at most limit.
func (g Groups) Names(topic uint64, after string, limit int) []string {
	var names []string
	for id := range g.state.partitions {
		if id.Topic != topic {
			continue
		}
		most := len(names) + limit
		next := groupOffset{id: GroupID{PartitionID: id, Group: after + "\x00"}} // the least name after it
		g.state.groups.Ascend(next, func(at groupOffset) bool {
			if at.id.PartitionID != id || len(names) == most {
				return false
			}
			names = append(names, at.id.Group)
			return true
		})
	}
	for id := range g.state.queues.of(topic) {
		if id.Group > after {
			names = append(names, id.Group)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return names[:min(len(names), limit)]
}

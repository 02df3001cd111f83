package snapshot

import (
	"iter"
	"maps"
	"slices"

	"leat/log"
)

// The statements of a node share an index, but each has its own ends. So one of them may find that another has advanced
// the index beyond its end. The index keeps its last changes, with which such a statement goes back.

// undoneChanges is the number of changes that an index keeps at least, divided among its partitions.
const undoneChanges = 16 << 10

// undoLog has the last changes of one partition in an index.
type undoLog struct {
	changes []indexChange // in the order of their records
	from    log.Offset    // all changes by the records from here on are among them
}

// indexChange says that a record has replaced the place of a key.
type indexChange struct {
	hash   uint64
	offset log.Offset
	before place
	known  bool // the key had a place
}

// add adds a change, and drops old ones if there are twice as many as it has to keep.
func (u *undoLog) add(c indexChange, keep int) {
	if drop := len(u.changes) - keep; drop >= keep {
		u.from = u.changes[drop].offset
		u.changes = slices.Delete(u.changes, 0, drop)
	}
	u.changes = append(u.changes, c)
}

// back returns the changes by the records from an offset on, the last one first.
func (u *undoLog) back(end log.Offset) iter.Seq[indexChange] {
	return func(yield func(indexChange) bool) {
		for _, c := range slices.Backward(u.changes) {
			if c.offset < end || !yield(c) {
				return
			}
		}
	}
}

// reaches reports whether the index can tell the places at the ends of a topic.
func (x *index) reaches(topic *frozenTopic) bool {
	for p, at := range topic.partitions {
		if x.places == nil || at.Next < x.undo[p].from {
			return false
		}
	}
	return true
}

// placeAt returns the place that a key has at the ends of a topic, which the index reaches.
func (x *index) placeAt(hash uint64, topic *frozenTopic) (at place, exists bool) {
	at, exists = x.places[hash]
	if p := at.partition; exists && at.offset >= topic.partitions[p].Next {
		for c := range x.undo[p].back(topic.partitions[p].Next) {
			if c.hash == hash {
				at, exists = c.before, c.known
			}
		}
	}
	return at, exists
}

// presentAt returns the offsets of the rows that a partition has at an end, which the index reaches.
func (x *index) presentAt(p int, end log.Offset) offsetSet {
	set := maps.Clone(x.present[p])
	for c := range x.undo[p].back(end) {
		set.remove(c.offset)
		if c.known && !c.before.deleted {
			set.add(c.before.offset)
		}
	}
	return set
}

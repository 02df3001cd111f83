package fsm

import (
	"sort"
	"strings"

	"leat/cluster/state"
	"leat/log/bus"
)

// Limits for the latest changes of documents, which are kept in memory for watchers, including values that have been
// replaced since.
const (
	changesKept      = 4096
	changesKeptBytes = 32 << 20
)

// largeValue is the size from which a replaced value is counted. All smaller ones together take at most 2 MiB.
const largeValue = 512

// changeLog has the latest changes of a shard's documents, oldest first. It is not safe for concurrent use.
type changeLog struct {
	kept  []state.Change
	bytes int    // total size of the keys and values in kept
	since uint64 // changes up to this version are not kept
	last  uint64 // version of the newest change

	// A value takes no memory of its own while it is in the state.
	current     map[string]valueVersion // the large values in kept that are still in the state, by key
	replaced    int64                   // bytes of the other large values
	maxReplaced func() int64            // nil = no limit
}

type valueVersion struct {
	version uint64
	bytes   int64
}

func changeBytes(c *state.Change) int { return len(c.Key) + len(c.Value) }

// reset discards all changes. The log then begins after the given version.
func (l *changeLog) reset(version uint64) {
	*l = changeLog{since: version, last: version, maxReplaced: l.maxReplaced}
}

func (l *changeLog) add(changes []state.Change) {
	for i := range changes {
		if changes[i].Key == bus.RestoredKey { // lower versions may be of changes that the backup does not have
			l.reset(changes[i].Version)
			continue
		}
		l.kept = append(l.kept, changes[i])
		l.bytes += changeBytes(&changes[i])
		l.last = changes[i].Version
		l.countReplaced(&changes[i])
		for len(l.kept) > changesKept || l.bytes > changesKeptBytes && len(l.kept) > 1 {
			l.dropOldest()
		}
	}
	if l.replaced > 0 && l.maxReplaced != nil {
		for limit := l.maxReplaced(); l.replaced > limit && len(l.kept) > 1; {
			l.dropOldest()
		}
	}
}

// countReplaced updates current and replaced for a new change.
func (l *changeLog) countReplaced(c *state.Change) {
	if old, ok := l.current[c.Key]; ok {
		l.replaced += old.bytes
		delete(l.current, c.Key)
	}
	if len(c.Value) < largeValue {
		return
	}
	if l.current == nil {
		l.current = make(map[string]valueVersion)
	}
	l.current[c.Key] = valueVersion{c.Version, int64(len(c.Value))}
}

func (l *changeLog) dropOldest() {
	oldest := &l.kept[0]
	switch {
	case len(oldest.Value) < largeValue:
	case l.current[oldest.Key].version == oldest.Version:
		delete(l.current, oldest.Key)
	default:
		l.replaced -= int64(len(oldest.Value))
	}
	l.since, l.bytes = oldest.Version, l.bytes-changeBytes(oldest)
	*oldest = state.Change{} // free the value: the array of the slice keeps the element for a while
	l.kept = l.kept[1:]
}

// after returns the changes after a version of documents whose key begins with prefix. ok is false if some of them may
// have been discarded.
func (l *changeLog) after(version uint64, prefix string) (changes []state.Change, ok bool) {
	if version < l.since {
		return nil, false
	}
	later := sort.Search(len(l.kept), func(i int) bool { return l.kept[i].Version > version })
	for i := range l.kept[later:] {
		if c := &l.kept[later+i]; strings.HasPrefix(c.Key, prefix) {
			changes = append(changes, *c)
		}
	}
	return changes, true
}

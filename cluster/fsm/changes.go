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

// changeLog has the latest changes of a shard's documents, oldest first. It is not safe for concurrent use.
type changeLog struct {
	kept  []state.Change
	bytes int    // total size of the keys and values in kept
	since uint64 // changes up to this version are not kept
	last  uint64 // version of the newest change
}

func changeBytes(c *state.Change) int { return len(c.Key) + len(c.Value) }

// reset discards all changes. The log then begins after the given version.
func (l *changeLog) reset(version uint64) { *l = changeLog{since: version, last: version} }

func (l *changeLog) add(changes []state.Change) {
	for i := range changes {
		if changes[i].Key == bus.RestoredKey { // lower versions may be of changes that the backup does not have
			l.reset(changes[i].Version)
			continue
		}
		l.kept = append(l.kept, changes[i])
		l.bytes += changeBytes(&changes[i])
		l.last = changes[i].Version
		for len(l.kept) > changesKept || l.bytes > changesKeptBytes && len(l.kept) > 1 {
			oldest := &l.kept[0]
			l.since, l.bytes = oldest.Version, l.bytes-changeBytes(oldest)
			*oldest = state.Change{} // free the value: the array of the slice keeps the element for a while
			l.kept = l.kept[1:]
		}
	}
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

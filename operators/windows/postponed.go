package windows

import (
	"bytes"
	"slices"

	"leat/operators/internal/grouping"
)

// A changed group of hopping windows is read back in all panes that overlap its own. For all changed groups at once,
// that could be the whole state. So most of them are postponed to further rounds, between which the job can spill.
//
// All changes that a key has in memory stay in the same round, see aggregates.List.BeginChanges.

// postponedGroup is a group in memory that has changed, but is not marked so.
type postponedGroup struct {
	part *part
	slot uint32
}

func (g postponedGroup) key() []byte { return g.part.Key(g.slot) }

// groupsPerRound returns how many changed groups a round should have. Each is read back in all panes that overlap its
// own. There are fewer of them if the groups on disk are large.
func (a *Aggregate) groupsPerRound() int {
	panes, groups := max(1, min(int64(a.disk.panes), 2*a.size/a.every-1)), a.disk.groups.Space()
	size := max(1, groups.Bytes()/max(1, groups.Len()))
	return int(1 + min(grouping.ChunkRows, grouping.ChunkBytes/size)/panes)
}

// postponeChanges postpones all changed groups if they are too many for a round.
func (a *Aggregate) postponeChanges() {
	if a.disk.panes == 0 || a.every == a.size {
		return
	}
	a.gather()
	changed := 0
	for _, s := range a.dirty {
		for _, p := range s.parts {
			changed += len(p.Dirty.List())
		}
	}
	if changed <= a.groupsPerRound() {
		return
	}
	a.Flush()
	for _, s := range a.dirty {
		for _, p := range s.parts {
			for _, slot := range p.Dirty.List() {
				a.disk.postponed = append(a.disk.postponed, postponedGroup{p, slot})
			}
		}
	}
	a.clearChanges()
	slices.SortFunc(a.disk.postponed, func(x, y postponedGroup) int { return bytes.Compare(x.key(), y.key()) })
}

// resumeChanges marks at least n postponed groups as changed, or all of them.
func (a *Aggregate) resumeChanges(n int) {
	all := a.disk.postponed
	for n < len(all) && bytes.Equal(all[n].key(), all[n-1].key()) {
		n++
	}
	for _, g := range all[:min(n, len(all))] {
		a.use(a.owners[g.part.owner], g.part.place).Dirty.Add(g.slot)
	}
	a.disk.postponed = nil
	if n < len(all) {
		a.disk.postponed = all[n:]
	}
}

package groups

import (
	"sync"
	"time"
)

// watchEvery is the interval at which the assignment of a group with waiting members is checked.
const watchEvery = 500 * time.Millisecond

// watches has a watch for each assignment that members wait with. They share it, so that the cost does not grow with
// their number.
type watches struct {
	mu  sync.Mutex
	all map[assignmentID]*watch
}

type assignmentID struct {
	home    uint64
	key     string
	version uint64
	member  string // if it waits for partitions on which others still work, else ""
}

type watch struct {
	changed chan struct{}
	members int
	ended   chan struct{} // closed when members is 0
}

// Watch returns a channel that is closed once this node knows that an assignment is outdated, that a member with
// partitions has gone, or that the member can take over another partition. The caller calls end when it does not need
// the channel any longer.
func (g *Groups) Watch(m *Member, a *Assignment) (changed <-chan struct{}, end func()) {
	id := assignmentID{home: a.home, key: m.assigned(), version: a.version}
	if len(a.busy) > 0 {
		id.member = m.Name
	}
	g.watches.mu.Lock()
	defer g.watches.mu.Unlock()
	w := g.watches.all[id]
	if w == nil {
		w = &watch{changed: make(chan struct{}), ended: make(chan struct{})}
		if g.watches.all == nil {
			g.watches.all = make(map[assignmentID]*watch)
		}
		g.watches.all[id] = w
		go g.watch(w, *m, *a) // ends when the last member calls end
	}
	w.members++
	return w.changed, func() {
		g.watches.mu.Lock()
		defer g.watches.mu.Unlock()
		if w.members--; w.members == 0 {
			close(w.ended)
			delete(g.watches.all, id)
		}
	}
}

func (g *Groups) watch(w *watch, m Member, a Assignment) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for !g.changed(&m, &a) && !g.freed(&m, &a) {
		select {
		case <-tick.C:
		case <-w.ended:
			return
		}
	}
	close(w.changed)
}

// changed reports whether an assignment is outdated in the state of this node, or a member with partitions has gone. If
// that cannot be read, it reports false.
func (g *Groups) changed(m *Member, a *Assignment) bool {
	if d, err := g.node.Doc(a.home, m.assigned()); err != nil || d.Version != a.version {
		return err == nil
	}
	last, prefix := "", m.prefix()
	for _, name := range a.owners {
		if name != last {
			if d, err := g.node.Doc(a.home, prefix+name); err == nil && d.Version == 0 {
				return true
			}
			last = name
		}
	}
	return false
}

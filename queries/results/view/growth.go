package view

import (
	"maps"
	"sync"

	"leat/log"
)

// A group is dormant if it has had no row in the newer half of all results. If the same keys keep coming, few groups
// are. If ever new keys come, half of the view is.
const (
	// manyDormant is the number of dormant groups from which a view counts as growing.
	manyDormant = 20_000
	// maxMeasured limits the rows of a view among which they are counted.
	maxMeasured = 10 * manyDormant
)

// growth finds the large views that keep growing. It is safe for concurrent use.
type growth struct {
	mu   sync.Mutex
	byID map[string]measurement
}

type measurement struct {
	at    log.Offset // end of the results
	grows bool
}

// Grows reports whether the view of a version is large, and has many groups that have not had a row for long. Only a
// node with a replica of the results knows that, and only if the groups end.
func (v *Views) Grows(id string) bool { return v.growth.last(id).grows }

func (g *growth) last(id string) measurement {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.byID[id]
}

// measure counts the dormant groups of a view, whenever its results have grown by a quarter.
func (g *growth) measure(id string, rows *Rows) {
	if last := g.last(id); rows.Offset <= last.at+last.at/4 {
		return
	}
	seen, dormant := 0, 0
	for r := range rows.records() {
		if r.at < rows.Offset/2 {
			dormant++
		}
		seen++
		if seen == maxMeasured || dormant == manyDormant {
			break
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.byID == nil {
		g.byID = map[string]measurement{}
	}
	g.byID[id] = measurement{at: rows.Offset, grows: dormant == manyDormant}
}

// keep forgets the versions that are not current.
func (g *growth) keep(current map[string]bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.byID, func(id string, _ measurement) bool { return !current[id] })
}

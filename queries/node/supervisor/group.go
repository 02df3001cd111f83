package supervisor

import "leat/internal/taskgroup"

// Group owns the goroutines of a run.
type Group struct {
	*taskgroup.Group
	gone chan struct{}
}

// Gone returns a channel that is closed when the Supervisor has ended and forgotten the run of this group.
func (g *Group) Gone() <-chan struct{} { return g.gone }

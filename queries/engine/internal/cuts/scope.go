package cuts

import (
	"leat/queries/plan"
	"leat/queries/stored/moments"
)

// Scope says which inputs of a job are read only up to the current cut. The zero value selects no input.
type Scope struct {
	// aligned means that all inputs share one cut. Otherwise each database source and each upstream query has its own
	// cuts, and only inputs that derive from a database use cuts.
	aligned bool

	Some   bool // at least one input is read only up to the current cut
	others bool // unbounded inputs that do not come from a database are read only up to the current cut
	Total  bool // all inputs are read only up to one shared cut
	Stream bool // the result is a stream, so the job writes its rows without waiting for a cut
}

// has reports whether the given input is read only up to the current cut. It is meaningful only if s.Some is true.
func (s Scope) has(source *plan.Source) bool { return source.Cuts || s.others && !source.UntilEnd }

// ScopeOf returns which inputs of a plan are read only up to the current cut. If mayAlign is false, the inputs are
// never aligned at a common moment.
func ScopeOf(p *plan.Plan, finder *moments.Finder, mayAlign bool) (s Scope) {
	if !p.FollowsCuts() && !p.FollowsSource() {
		return s
	}
	s.aligned = mayAlign && finder.HasMoments()
	s.others, s.Total = s.aligned && p.FollowsCuts(), s.aligned
	for i := range p.Sources {
		s.Some, s.Total = s.Some || s.has(&p.Sources[i]), s.Total && s.has(&p.Sources[i])
	}
	s.Stream = s.Some && !p.Changes && !p.FollowsSource()
	return s
}

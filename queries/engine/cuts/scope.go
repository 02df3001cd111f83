package cuts

import (
	"context"

	"leat/queries/moments"
	"leat/queries/plan"
)

// Scope says which inputs of a job follow cuts. In the zero value, none does.
type Scope struct {
	// aligned is false while a node has no moments. Then only the tables of sources and the queries over them follow cuts,
	// and each source or query has cuts of its own.
	aligned bool
	// AwaitsMoments means that aligned would be true if all nodes had moments.
	AwaitsMoments bool

	Some   bool // any source does
	others bool // so do those that follow no source, unless they are bounded
	Total  bool // an aligned cut has the ends of all sources
	Stream bool // the job writes its rows without waiting for a cut
}

// has reports whether a source of the plan follows cuts, if any does.
func (s Scope) has(source *plan.Source) bool { return source.Cuts || s.others && !source.UntilEnd }

// ScopeOf returns which inputs of a plan follow cuts. Unless mayAlign is true, it does not look for moments.
func ScopeOf(ctx context.Context, p *plan.Plan, finder *moments.Finder, mayAlign bool) (s Scope) {
	if !p.FollowsCuts() && !p.FollowsSource() {
		return s
	}
	if finder.Log != nil && mayAlign {
		s.aligned = finder.HasMoments(ctx)
		s.AwaitsMoments = !s.aligned
	}
	s.others, s.Total = s.aligned && p.FollowsCuts(), s.aligned
	for i := range p.Sources {
		s.Some, s.Total = s.Some || s.has(&p.Sources[i]), s.Total && s.has(&p.Sources[i])
	}
	s.Stream = s.Some && !p.Changes && !p.FollowsSource()
	return s
}

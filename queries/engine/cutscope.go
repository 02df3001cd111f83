package engine

import (
	"context"

	"leat/queries/moments"
	"leat/queries/plan"
)

// cutScope says which inputs of a job follow cuts. In the zero value, none does.
type cutScope struct {
	// aligned is false while a node has no moments. Then only the tables of sources and the queries over them follow cuts,
	// and each source or query has cuts of its own.
	aligned bool
	// awaitsMoments means that aligned would be true if all nodes had moments.
	awaitsMoments bool

	some   bool // any source does
	others bool // so do those that follow no source, unless they are bounded
	total  bool // an aligned cut has the ends of all sources
	stream bool // the job writes its rows without waiting for a cut
}

// has reports whether a source of the plan follows cuts, if any does.
func (s cutScope) has(source *plan.Source) bool { return source.Cuts || s.others && !source.UntilEnd }

// scopeOf returns which inputs of a plan follow cuts. Unless mayAlign is true, it does not look for moments.
func scopeOf(ctx context.Context, p *plan.Plan, finder *moments.Finder, mayAlign bool) (s cutScope) {
	if !p.FollowsCuts() && !p.FollowsSource() {
		return s
	}
	if finder.Log != nil && mayAlign {
		s.aligned = finder.HasMoments(ctx)
		s.awaitsMoments = !s.aligned
	}
	s.others, s.total = s.aligned && p.FollowsCuts(), s.aligned
	for i := range p.Sources {
		s.some, s.total = s.some || s.has(&p.Sources[i]), s.total && s.has(&p.Sources[i])
	}
	s.stream = s.some && !p.Changes && !p.FollowsSource()
	return s
}

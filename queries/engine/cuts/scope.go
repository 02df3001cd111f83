package cuts

import (
	"context"

	"leat/queries/moments"
	"leat/queries/plan"
)

// Scope says which inputs of a job follow cuts. In the zero value, none does.
type Scope struct {
	// aligned means that all inputs share one cut. That requires every node of the cluster to support moments. Without
	// it, only source tables and the queries over them follow cuts, and each source or query has its own cuts.
	aligned bool
	// AwaitsMoments means that the inputs cannot share one cut yet, only because some node does not support moments.
	AwaitsMoments bool

	Some   bool // at least one input follows cuts
	others bool // inputs that do not come from a database follow cuts too, unless they are bounded
	Total  bool // all inputs follow cuts, and share the same cut
	Stream bool // the result is a stream, so the job writes its rows without waiting for a cut
}

// has reports whether the given input of the plan follows cuts. It is meaningful only if s.Some is true.
func (s Scope) has(source *plan.Source) bool { return source.Cuts || s.others && !source.UntilEnd }

// ScopeOf returns which inputs of a plan follow cuts. If mayAlign is false, the inputs are never aligned at a common
// moment.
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

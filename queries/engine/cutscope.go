package engine

import (
	"context"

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

// presentScope returns which inputs would follow cuts if the job began now. A run that stores nothing follows none: it
// reads what it is given, and waits for nothing.
func (j *Job) presentScope(ctx context.Context) (s cutScope) {
	p := j.plan
	if j.transient || !p.FollowsCuts() && !p.FollowsSource() {
		return s
	}
	if j.finder.Log != nil && !j.options.FixedEpochs {
		s.aligned = j.finder.HasMoments(ctx)
		s.awaitsMoments = !s.aligned
	}
	s.others, s.total = s.aligned && p.FollowsCuts(), s.aligned
	for i := range p.Sources {
		s.some, s.total = s.some || s.has(&p.Sources[i]), s.total && s.has(&p.Sources[i])
	}
	s.stream = s.some && !p.Changes && !p.FollowsSource()
	return s
}

// gainsMoments reports whether the last node has got moments since the job began.
func (j *Job) gainsMoments(ctx context.Context) bool {
	return j.scope.awaitsMoments && j.finder.HasMoments(ctx)
}

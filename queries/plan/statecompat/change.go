package statecompat

import (
	"slices"

	"leat/queries/output"
)

// Change is what the edit of one field of a spec means for a running query.
type Change struct {
	At     string  `json:"at"` // a JSON pointer to the field
	State  Verdict `json:"state"`
	Effect string  `json:"effect"` // completes a sentence whose subject is the change

	// Member points to the member of the query or stage that contains At.
	Member string `json:"-"`
	// Reshapes means that the same state may give rows with other fields or values.
	Reshapes bool `json:"-"`

	harmless      bool // it cannot be the reason why an operator stores other rows
	exactness     exactness
	newSink       *NewSink
	rewrites      bool // see Changes.RewriteGroups
	choosesSchema bool // see Changes.ChooseSchema

	dropsAggregates bool // the edit does, see Changes.NoteDeadLetters
}

// Verdict says whether a query keeps its state.
type Verdict string

// The verdicts.
const (
	Kept         Verdict = "kept"
	NeedsRebuild Verdict = "needs_rebuild"
)

func kept(effect string) Change { return Change{State: Kept, Effect: effect} }

func needsRebuild(effect string) Change { return Change{State: NeedsRebuild, Effect: effect} }

// and returns the change that consists of c and other. It has the effect of other, unless that says nothing new.
func (c Change) and(other Change) Change {
	switch {
	case c.State != Kept:
		return c
	case other.State != Kept:
		return other
	case other.Effect != fromNowOn && (other.Effect != keepsValues || c.Effect == fromNowOn):
		c.Effect = other.Effect
	}
	c.Reshapes, c.rewrites = c.Reshapes || other.Reshapes, c.rewrites || other.rewrites
	return c
}

// Changes are the changes of one edit, in the order of the stages.
type Changes []Change

// Obstacles returns pointers to the members that keep the query from keeping its state, or nil if there are none.
func (list Changes) Obstacles() (pointers []string) {
	for _, c := range list {
		if c.State == NeedsRebuild && !slices.Contains(pointers, c.Member) {
			pointers = append(pointers, c.Member)
		}
	}
	return pointers
}

// Reason returns the Effect of the first change that needs a rebuild, or "".
func (list Changes) Reason() string {
	if at := slices.IndexFunc(list, func(c Change) bool { return c.State == NeedsRebuild }); at >= 0 {
		return list[at].Effect
	}
	return ""
}

// Reshapes reports whether any of the changes does.
func (list Changes) Reshapes() bool {
	return slices.ContainsFunc(list, func(c Change) bool { return c.Reshapes })
}

// ChooseSchema reports whether the sink has to choose its schema again, as for a new query.
func (list Changes) ChooseSchema() bool {
	return slices.ContainsFunc(list, func(c Change) bool { return c.choosesSchema })
}

// RewriteGroups reports whether the open groups have to be written again, even if their rows stay the same.
func (list Changes) RewriteGroups() bool {
	return slices.ContainsFunc(list, func(c Change) bool { return c.rewrites })
}

// NewSinks returns the logs whose sinks are added, removed or replaced. A log may be listed several times.
func (list Changes) NewSinks() (sinks []NewSink) {
	for _, c := range list {
		if c.newSink != nil {
			sinks = append(sinks, *c.newSink)
		}
	}
	return sinks
}

// NewResultSink returns the element of NewSinks for the results, or nil.
func (list Changes) NewResultSink() *NewSink {
	for _, c := range list {
		if c.newSink != nil && c.newSink.Log == output.Results {
			return c.newSink
		}
	}
	return nil
}

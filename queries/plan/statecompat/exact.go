package statecompat

import (
	"reflect"
	"slices"

	"leat/queries/plan/internal/sourcebind"
	"leat/queries/spec"
)

// exactness says when a change is exact, see Changes.IsExact.
type exactness uint8

const (
	inexact       exactness = iota
	exactIfUnread           // the query's own rows are all final, but a reader may keep something of them
	exact
)

// IsExact reports whether the edit keeps the state, and leaves the view, the keyed sinks and the readers as a fresh run
// of the new spec would. Final rows stay as they were written. hasReaders means that other queries read the query.
func (list Changes) IsExact(hasReaders bool) bool {
	return !slices.ContainsFunc(list, func(c Change) bool {
		return c.State != Kept || c.exactness == inexact || c.exactness == exactIfUnread && hasReaders
	})
}

// NoteDeadLetters takes into account that the query has rejected records. An aggregate that the edit removes may have
// failed for them, so a fresh run would count them.
func (list Changes) NoteDeadLetters() {
	for i := range list {
		if list[i].dropsAggregates {
			list[i].exactness = inexact
		}
	}
}

// dropsAggregates reports whether old computes an aggregate that p lacks.
func (p *Plan) dropsAggregates(old *Plan) bool {
	return !slices.EqualFunc(old.Stages, p.Stages, func(a, b *Stage) bool {
		isDropped := func(place int) bool { return !slices.Contains(b.Groups.places().Aggregates, place) }
		return a.Groups == nil || b.Groups == nil || !slices.ContainsFunc(a.Groups.places().Aggregates, isDropped)
	})
}

// exactnessOf judges the edit of a field, provided that the plans have the same stages and state.
func exactnessOf(old, next *Plan, e spec.Edit) exactness {
	isExact := false
	switch e.Kind {
	case spec.DeliveryEdit:
		isExact = true
	case spec.PaceEdit:
		isExact = slices.EqualFunc(old.Sources, next.Sources, waitsNoLonger)
	case spec.DelayEdit:
		isExact = slices.EqualFunc(old.Sources, next.Sources, onlyStatesDelay)
	case spec.SourceFilterEdit, spec.OtherEdit:
		isExact = slices.Contains(settings, e.Member) || next.followsFromState(old)
	}
	if isExact {
		return exact
	}
	return exactnessOfAnyEdit(old, next)
}

// settings are the members that do not affect which rows a query computes.
var settings = []string{"results", "max_state_bytes", "max_disk_bytes", "emit", "sink", "late", "on_error"}

func exactnessOfAnyEdit(old, next *Plan) exactness {
	keepsNothing := func(p *Plan) bool { return p.IsStateless() && !p.last().Rows.HasView() }
	if keepsNothing(old) && keepsNothing(next) {
		return exactIfUnread
	}
	return inexact
}

// waitsNoLonger reports whether a fresh run of next would take no record in time that was late for old. Stored records
// leave no partition idle, so a shorter wait only affects further ones.
func waitsNoLonger(old, next *sourcebind.Source) bool {
	return old.MaxAhead == next.MaxAhead && (!old.IdleAdvance || next.IdleAdvance) &&
		(old.IdleTimeout == 0 || next.IdleTimeout != 0 && next.IdleTimeout <= old.IdleTimeout)
}

// onlyStatesDelay reports whether next differs from old at most by stating the delay that old has had by default.
func onlyStatesDelay(old, next *sourcebind.Source) bool {
	return old.WatermarkDelay() == next.WatermarkDelay() && old.MaxDelay == next.MaxDelay &&
		old.LiveFrom == next.LiveFrom && (next.StatesDelay || !old.StatesDelay)
}

// followsFromState reports whether p would have built the state of old, and either gives the same rows, or writes all
// of them again from groups that never end.
func (p *Plan) followsFromState(old *Plan) bool {
	if p.Query.Statement != nil && p.sameStatement(old) {
		return true
	}
	var rewritten []*Stage
	if !p.Rekeyed { // an edit withdraws no row, so the rows with the old key would stay next to the new ones
		rewritten = p.rewrittenStages()
	}
	if rewritten == nil && !p.sameRowType(old) {
		return false
	}
	return slices.EqualFunc(old.Stages, p.Stages, func(a, b *Stage) bool {
		// The columns of an implicit stage are compared where they are used.
		sameOutput := a.Having == b.Having && (a.OutputID == b.OutputID || b.Implicit)
		return b.buildsStateOf(a) && (sameOutput || slices.Contains(rewritten, b))
	})
}

func (p *Plan) sameRowType(other *Plan) bool {
	a, b := p.Query.Statement, other.Query.Statement
	return reflect.DeepEqual(p.Row, other.Row) && (a == nil || b == nil || slices.Equal(a.Columns, b.Columns))
}

// rewrittenStages returns the stages whose output an edit computes again for all rows: that of the endless groups which
// are the results, and the one that only selects from them. It returns nil if the results are other rows.
func (p *Plan) rewrittenStages() []*Stage {
	last := p.last()
	groups := last
	if last.Viewed != nil {
		groups = last.Viewed
	}
	if groups.Groups == nil || !groups.Window.Endless() || !groups.Rows.IsTable() {
		return nil
	}
	return []*Stage{groups, last}
}

// buildsStateOf reports whether s stores nothing that old, given the same rows, has not stored.
func (s *Stage) buildsStateOf(old *Stage) bool {
	if !slices.Equal(s.Identities, old.Identities) || s.ConditionsID != old.ConditionsID ||
		(s.Ranking == nil) != (old.Ranking == nil) || s.Ranking != nil && s.Ranking.ID != old.Ranking.ID {
		return false
	}
	if s.Groups == nil || old.Groups == nil {
		return s.Groups == old.Groups && s.Window == nil
	}
	return slices.Equal(s.Groups.Keys, old.Groups.Keys) && !s.addsPlaces(old)
}

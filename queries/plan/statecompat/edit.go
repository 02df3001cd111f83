package statecompat

import (
	"cmp"
	"slices"

	"leat/codecs/debezium"
	"leat/queries/output"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/sink"
	"leat/queries/spec"
)

// An edit keeps the state if each stateful step keeps its identity: its kind, inputs, event time, keys, window and
// join. Compare checks that twice. Each edited field must be one that is known to leave the identities alone. And the
// operators of the new plan must fit the stored ones, because a field may also change the columns of another step.

// Effects that several changes have.
const (
	fromNowOn     = "applies from now on"
	extendsJoin   = "applies from now on; a new field is null in the rows that wait in the join"
	keepsValues   = "keeps the values so far"
	changesStored = "changes the rows that the query stores"
	changesRanks  = "changes how the stored rows are ranked"
	// ChangesTables is the effect of an edit of steps whose results have to be withdrawn as they were written.
	ChangesTables = "changes a computation over tables"
)

// Compare returns the changes between the plans of a query before and after an edit. hasPendingRows is true if the
// state may hold rows that have not been emitted yet.
func Compare(old, next *Plan, hasPendingRows bool) (changes Changes) {
	for _, after := range next.Stages {
		at := slices.IndexFunc(old.Stages, func(s *Stage) bool {
			return s.Name == after.Name && s.Final == after.Final && s.Spec != nil
		})
		switch q := after.Spec; {
		case after.Implicit, q == nil:
			// The planner derived this stage from a stage of the spec, so checking that stage is enough.
		case at < 0:
			c := needsRebuild("adds a stage")
			c.At, c.Member = q.At.Pointer(), q.At.Pointer()
			changes = append(changes, c)
		default:
			changes = append(changes, stageEdit{old, next, old.Stages[at], after}.changes()...)
		}
	}
	if changes.Obstacles() != nil {
		return changes
	}
	obstacle := next.Obstacle
	switch {
	case obstacle != "":
	case !sameStages(old, next, hasPendingRows) || !next.sameStateLayout(old):
		obstacle = changesStored
	case !slices.EqualFunc(old.Stages, next.Stages, keepsRanks):
		obstacle = changesRanks
	default:
		for i := range changes {
			changes[i].dropsAggregates = next.dropsAggregates(old)
		}
		changes.noteNewPlaces(old, next)
		changes = append(changes, ofSourceSchemas(old, next)...)
		return append(changes, ofSinkSchema(old, next, changes)...)
	}
	// No change is incompatible by itself, but together they change what some stage stores.
	for i := range changes {
		if c := &changes[i]; !c.harmless {
			c.State, c.Effect = NeedsRebuild, obstacle
		}
	}
	if changes.Obstacles() == nil {
		c := needsRebuild("changes which stages read a topic together")
		c.At, c.Member = "/with", "/with"
		changes = append(changes, c)
	}
	return changes
}

// sameStages reports whether two plans have the same stages, with the same inputs.
func sameStages(old, next *Plan, hasPendingRows bool) bool {
	if len(old.Stages) == 1 && len(next.Stages) == 1 {
		return true
	}
	sameSource := func(a, b *sourcebind.Source) bool { return a.Topic == b.Topic && sameConversion(a, b) }
	return slices.EqualFunc(old.Stages, next.Stages, func(a, b *Stage) bool {
		return a.Name == b.Name && a.Implicit == b.Implicit && slices.EqualFunc(a.Sources, b.Sources, sameSource) &&
			slices.Equal(a.inputs(), b.inputs()) && (!hasPendingRows || sameOutputInputs(a, b))
	})
}

// keepsRanks reports whether the top-N of some groups can continue after an edit. It cannot rank its rows again if it
// has dropped the sessions that ended behind the first ones, or if it keeps the bounds of a large ranking.
func keepsRanks(old, next *Stage) bool {
	a, b := old.Ranking, next.Ranking
	if a == nil || b == nil || old.Groups == nil || a.ID == b.ID {
		return true
	}
	return a.Plain && b.Plain && (old.Window.SessionMs == 0 || !old.Rows.IsTable())
}

// inputs returns the IDs of the steps of other stages that s reads.
func (s *Stage) inputs() (ids []string) {
	for _, n := range s.Steps {
		if n.Kind == "input" || n.Kind == "union" {
			ids = append(ids, n.Inputs...)
		}
	}
	return ids
}

// stageEdit is a stage before and after an edit, with the plans that it belongs to.
type stageEdit struct {
	old, next     *Plan
	before, after *Stage
}

func (s stageEdit) changes() (list Changes) {
	for _, e := range spec.Edits(s.before.Spec.At, s.after.Spec.At) {
		at, member := e.At.Pointer(), s.after.Spec.At.Pointer()+"/"+e.Member
		if e.Member == "sql" { // it may be a list of lines
			at = member
		}
		if e.Member == "with" || len(list) > 0 && list[len(list)-1].At == at {
			continue
		}
		c := s.ofField(e)
		c.At, c.Member, c.exactness = at, member, exactnessOf(s.old, s.next, e)
		list = append(list, c)
	}
	return list
}

// ofField judges the edit of a field.
func (s stageEdit) ofField(e spec.Edit) Change {
	switch e.Kind {
	case spec.PaceEdit, spec.DeliveryEdit:
		c := kept(fromNowOn)
		c.harmless = true
		return c
	case spec.DelayEdit:
		return kept("applies from now on; the watermark does not go back")
	case spec.SourceFilterEdit:
		return s.ofSourceFilter()
	}
	switch e.Member {
	case "aggregate", "group_by":
		return s.grouped().ofGroups(e)
	case "having":
		return s.grouped().ofHaving()
	case "pattern":
		return s.ofPattern(e)
	}
	return s.ofMember(e.Member)
}

// grouped returns the edit of the stage that has the groups of the spec. That is the one before s if the planner has
// split the query at its "top".
func (s stageEdit) grouped() stageEdit {
	part := func(p *Plan, whole *Stage) *Stage {
		isPart := func(other *Stage) bool { return other.Implicit && other.Spec != nil && other.Spec.At == whole.Spec.At }
		if at := slices.IndexFunc(p.Stages, isPart); at >= 0 && whole.ViewsGroups {
			return p.Stages[at]
		}
		return whole
	}
	return stageEdit{s.old, s.next, part(s.old, s.before), part(s.next, s.after)}
}

// ofMember judges the edit of a member of the stage. A member that is not named here needs a rebuild.
func (s stageEdit) ofMember(member string) Change {
	switch member {
	case "results", "max_state_bytes", "max_disk_bytes":
		return kept(fromNowOn)
	case "on_error":
		return s.ofSink(output.Dead)
	case "late":
		return s.ofSink(output.Late)
	case "sink":
		return s.ofSink(output.Results)
	case "emit":
		if s.before.Rows.IsTable() != s.after.Rows.IsTable() || addsPairsToOrdered(s.before, s.after) {
			return needsRebuild("changes when rows are written")
		}
		return kept(fromNowOn)
	case "filter":
		return s.ofStreamStep()
	case "select":
		return s.ofSelect()
	case "top":
		return s.ofTop()
	case "sql":
		return s.ofStatement()
	}
	return needsRebuild("changes what the state means")
}

// ofStream judges an edit that is possible only over streams. Over tables, each result follows from stored rows, and
// has to be withdrawn as it was written.
func (s stageEdit) ofStream() Change {
	switch {
	case s.before.Rows.OverTables() || s.after.Rows.OverTables():
		return needsRebuild(ChangesTables)
	case !slices.EqualFunc(s.before.Sources, s.after.Sources, sameConversion):
		return needsRebuild("changes how values are read")
	}
	return kept(fromNowOn)
}

// ofStreamStep judges the edit of a stateless step, which may need other columns of the stored rows.
func (s stageEdit) ofStreamStep() Change {
	c := s.ofStream()
	switch {
	case c.State != Kept:
	case slices.Equal(s.before.Stored, s.after.Stored): // an obstacle is that of another change, or Compare reports it
	case s.next.Obstacle != "":
		return needsRebuild(s.next.Obstacle)
	case s.after.ExtendsJoin:
		c.Effect = extendsJoin
	default:
		return needsRebuild(changesStored)
	}
	return c
}

// ofSourceFilter judges the edit of the filter of a source. The planner may have moved that filter to another stage.
func (s stageEdit) ofSourceFilter() Change {
	if s.old.keepsFilteredRows() || s.next.keepsFilteredRows() {
		return needsRebuild(changesStored)
	}
	return s.ofStreamStep()
}

// keepsFilteredRows reports whether the records that have passed the filter of a stream may stay in the state as the
// rows of a table.
func (p *Plan) keepsFilteredRows() bool {
	return slices.ContainsFunc(p.Sources, func(s *sourcebind.Source) bool { return s.Static }) ||
		slices.ContainsFunc(p.Stages, func(s *Stage) bool { return s.Rows.Facts().Timed })
}

// ofHaving judges the edit of "having".
func (s stageEdit) ofHaving() Change {
	if !s.before.Rows.IsTable() {
		return kept(fromNowOn)
	}
	if s.old.last().Rows.Changes != s.next.last().Rows.Changes && slices.ContainsFunc(s.next.Sinks, typesWithdrawals) {
		return needsRebuild("changes whether the schema of the sink has withdrawals")
	}
	c := s.ofStream()
	if c.State == Kept && s.before.Having != s.after.Having {
		c.Effect, c.rewrites = "withdraws the groups that fail, and writes those that pass", true
	}
	return c
}

// typesWithdrawals reports whether a sink needs other types for its rows if some of them are withdrawals.
func typesWithdrawals(to sink.Sink) bool {
	return to.Log == output.Results && to.HasTypes() && to.Keys == nil && !to.OmitsWithdrawals
}

func (s stageEdit) ofSelect() Change {
	if s.before.Ranking != nil && s.before.Ranking.PerWindow {
		return needsRebuild(changesStored)
	}
	if s.before.ViewsGroups && s.after.ViewsGroups {
		c := kept(fromNowOn)
		c.Reshapes = true
		return c
	}
	c := s.ofStreamStep()
	c.Reshapes = true
	return c
}

// ofTop judges the edit of "top". A top-N over a stream stores its rows with their ranks and never ranks them again, so
// its order and partitioning must not change.
func (s stageEdit) ofTop() Change {
	old, next := s.before.Ranking, s.after.Ranking
	if old == nil || next == nil || old.PerWindow || !old.Plain || !next.Plain ||
		s.before.Rows.RanksStream() && !sameRanking(old, next) {
		return needsRebuild(changesRanks)
	}
	return s.ofStream()
}

// sameRanking reports whether two rankings have the same sort order and the same partitioning. A field counts as the
// same if either its name or its expression is unchanged.
func sameRanking(old, next *Ranking) bool {
	if len(old.By) != len(next.By) || len(old.Per) != len(next.Per) {
		return false
	}
	for i, c := range old.By {
		if c.Descending != next.By[i].Descending || c.NullsFirst != next.By[i].NullsFirst ||
			c.Name != next.By[i].Name && old.ByExprs[i] != next.ByExprs[i] {
			return false
		}
	}
	for i, c := range old.Per {
		if c.Name != next.Per[i].Name && old.PerExprs[i] != next.PerExprs[i] {
			return false
		}
	}
	return true
}

// sameOutputInputs reports whether the new stage can compute its output from the old stage's stored top-N rows. Those
// rows must have every column that the output needs. This matters only for a top-N over a stream, and only for rows
// that have not been emitted yet.
func sameOutputInputs(old, next *Stage) bool {
	if !next.Rows.RanksStream() {
		return true
	}
	before, after := old.Columns, next.Columns
	differs := func(column int) bool { return column >= len(before) || before[column] != after[column] }
	return !slices.ContainsFunc(next.OutputInputs, differs)
}

// sameConversion reports whether two sources convert decoded values in the same way. If they do not, the keys in the
// stored state would not match the keys of new rows.
func sameConversion(a, b *sourcebind.Source) bool {
	none := &debezium.Options{}
	return cmp.Or(a.Options, none).Kept == cmp.Or(b.Options, none).Kept && a.UnpacksAny == b.UnpacksAny
}

// addsPairsToOrdered reports whether an edit asks a stream join to emit matches as soon as rows arrive, although the
// query has plan.Choices.OrderedJoins. Such a join would ignore the request and wait for the watermark.
func addsPairsToOrdered(old, next *Stage) bool {
	return next.OrderedJoins && !next.Rows.IsTable() && next.AsksForEarlyPairs && !old.AsksForEarlyPairs
}

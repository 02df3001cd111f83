package statecompat

import (
	"cmp"
	"slices"

	"leat/codecs/debezium"
	"leat/queries/plan/internal/sourcebind"
	"leat/queries/sink"
	"leat/queries/spec"
)

// Incompatible returns JSON pointers to the edited parts of a spec that prevent the query from keeping its state. It
// returns nil if both plans have the same stages, and every stage can keep its state. hasPendingRows is true if the
// state may hold rows that have not been emitted yet.
func Incompatible(old, next *Plan, hasPendingRows bool) (pointers []string) {
	alike := slices.EqualFunc(old.Stages, next.Stages, func(a, b *Stage) bool {
		return a.Name == b.Name && a.Implicit == b.Implicit && slices.EqualFunc(a.Sources, b.Sources, sameConversion) &&
			(!hasPendingRows || sameOutputInputs(a, b))
	})
	var changed []string
	for _, after := range next.Stages {
		at := slices.IndexFunc(old.Stages, func(s *Stage) bool {
			return s.Name == after.Name && s.Final == after.Final && s.Spec != nil
		})
		switch q := after.Spec; {
		case after.Implicit, q == nil:
			// The planner derived this stage from a stage of the spec, so checking that stage is enough.
		case at < 0:
			pointers = append(pointers, q.At.Pointer())
		default:
			before := old.Stages[at]
			for _, member := range spec.ChangedButForPace(before.Spec.At, q.At) {
				pointer := q.At.Pointer() + "/" + member
				if member == "with" {
					continue
				}
				keeps := member == "sql" && next.continuesStatement(old) ||
					keepsState(member, before, after, after.Final && next.hasSchema())
				changed = append(changed, pointer)
				if !keeps {
					pointers = append(pointers, pointer)
				}
			}
		}
	}
	// Even an unedited stage may now store different columns, because a stage passes on only the columns that later
	// stages use.
	if pointers != nil || (alike || len(old.Stages) == 1 && len(next.Stages) == 1) && next.sameStateLayout(old) {
		return pointers
	}
	if changed == nil {
		// No stage was edited, so the plans differ only in which stages share the scan of a topic.
		return []string{"/with"}
	}
	// No edit is incompatible by itself, but together they change what some stage stores.
	return changed
}

// keepsState reports whether a stage can keep its state when one field of its spec is edited. member is the name of
// that field. hasSchema is true if the schema of a sink may be derived from the stage's rows.
func keepsState(member string, old, next *Stage, hasSchema bool) bool {
	switch member {
	case "results", "max_state_bytes", "max_disk_bytes":
		return true
	case "emit": // the emit interval may change, but not whether the query emits changes
		return old.Rows.IsTable() == next.Rows.IsTable() && !addsPairsToOrdered(old, next)
	case "having":
		// A query that emits changes also stores the rows that passed "having", so that it can withdraw them.
		return !old.Rows.IsTable()
	}
	if old.Rows.OverTables() || next.Rows.OverTables() || !slices.EqualFunc(old.Sources, next.Sources, sameConversion) {
		return false
	}
	switch member {
	case "filter":
		return sameColumns(old, next)
	case "select":
		return sameColumns(old, next) && (old.Ranking == nil || !old.Ranking.PerWindow) && !hasSchema
	case "top":
		// A top-N over a stream stores its rows with their ranks and never ranks them again, so its order and
		// partitioning must not change.
		return old.Ranking != nil && next.Ranking != nil && !old.Ranking.PerWindow &&
			old.Ranking.Plain && next.Ranking.Plain &&
			(!old.Rows.RanksStream() || sameRanking(old.Ranking, next.Ranking))
	}
	return false
}

// sameColumns reports whether both stages store the same columns.
func sameColumns(old, next *Stage) bool { return slices.Equal(old.Stored, next.Stored) }

// hasSchema reports whether the schema of a sink may be derived from the output rows.
func (p *Plan) hasSchema() bool {
	return slices.ContainsFunc(p.Sinks, func(to sink.Sink) bool { return to.HasSchema() })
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
// query has legacy.Rules.OrderedJoins. Such a join would ignore the request and wait for the watermark.
func addsPairsToOrdered(old, next *Stage) bool {
	return next.OrderedJoins && !next.Rows.IsTable() && next.AsksForEarlyPairs && !old.AsksForEarlyPairs
}

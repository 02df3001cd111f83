package plan

import (
	"slices"

	"leat/queries/sink"
	"leat/queries/spec"
)

// Incompatible returns pointers to the members of a spec that keep a query from continuing with its state. It is empty
// if every stage can keep its state: the stages are the same, and each either has not changed or has changed only as a
// query of one stage may. waiting says that the state may have rows which have not been emitted yet.
func Incompatible(old, next *Plan, waiting bool) (pointers []string) {
	alike := slices.EqualFunc(old.stages, next.stages, func(a, b *stage) bool {
		return a.bound.Spec.Name == b.bound.Spec.Name && a.bound.Spec.Implicit == b.bound.Spec.Implicit &&
			slices.EqualFunc(a.Sources, b.Sources, convertAlike) && (!waiting || computesAlike(a.bound, b.bound))
	})
	var changed []string
	for _, after := range next.stages {
		q := after.bound.Spec
		at := slices.IndexFunc(old.stages, func(s *stage) bool {
			return s.bound.Spec.Name == q.Name && s.isLast() == after.isLast()
		})
		switch {
		case q.Implicit: // it changes with the stage that it was made for
		case at < 0:
			pointers = append(pointers, q.At.Pointer())
		default:
			before := old.stages[at]
			for _, member := range spec.ChangedButForPace(before.bound.Spec.At, q.At) {
				pointer := q.At.Pointer() + "/" + member
				if member == "with" {
					continue
				}
				if changed = append(changed, pointer); !keepsState(member, before, after) {
					pointers = append(pointers, pointer)
				}
			}
		}
	}
	// A stage that has not changed may store other columns, because it passes on only what later stages use.
	if pointers != nil || (alike || !old.HasStages() && !next.HasStages()) && next.storesAlike(old) {
		return pointers
	}
	if changed == nil { // a topic that stages have shared is now read in different ways, or the other way round
		return []string{"/with"}
	}
	return changed // they make other stages keep other fields
}

// keepsState reports whether a stage keeps its state when a member of its spec changes.
func keepsState(member string, old, next *stage) bool {
	switch member {
	case "results", "max_state_bytes", "max_disk_bytes":
		return true
	case "emit": // only the interval between changes may differ
		return old.Changes == next.Changes
	case "having":
		return !old.Changes // with changes, the state also has the rows that may have to be withdrawn
	}
	if old.Tables || next.Tables || !slices.EqualFunc(old.Sources, next.Sources, convertAlike) {
		return false
	}
	i := slices.IndexFunc(kinds, func(k kind) bool { return k.Name == member && k.keeps != nil })
	return i >= 0 && kinds[i].keeps(old, next)
}

// sameColumns reports whether the rows in the state have the columns that the next plan needs.
func sameColumns(old, next *stage) bool { return slices.Equal(old.bound.stored(), next.bound.stored()) }

// hasSchema reports whether the schema of a sink may be derived from the output rows.
func (s *stage) hasSchema() bool {
	return slices.ContainsFunc(s.bound.sinks, func(to sink.Sink) bool { return to.Format.Name != "" })
}

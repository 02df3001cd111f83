package plan

import (
	"slices"

	"leat/codecs"
	"leat/queries/sink"
	"leat/queries/spec"
)

// Incompatible returns pointers to the members of a spec that keep a query from continuing with its state. It is empty
// if every stage can keep its state: the stages are the same, and each either has not changed or has changed only as a
// query of one stage may.
func Incompatible(old, next *Plan) (pointers []string) {
	alike := slices.EqualFunc(old.stages, next.stages, func(a, b *stage) bool {
		return a.bound.Spec.Name == b.bound.Spec.Name && a.bound.Spec.Implicit == b.bound.Spec.Implicit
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
	if pointers != nil || !old.HasStages() && !next.HasStages() ||
		alike && slices.EqualFunc(old.stages, next.stages, storeAlike) {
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

// storeAlike reports whether the operators of two stages store rows with the same columns. A stage that has not changed
// may store other ones, because it passes on only what later stages use.
func storeAlike(old, next *stage) bool {
	for i := range old.Sources {
		in := &old.bound.Spec.inputs[i]
		if i >= len(next.Sources) || !convertAlike(old.Sources[i], next.Sources[i]) {
			return false
		}
		stores := in.rows.OverTables() || in.read.Merges()
		if stores && !slices.EqualFunc(old.Sources[i].Paths, next.Sources[i].Paths, codecs.Path.Equal) {
			return false
		}
		// Which part of a filter is tested before a join depends on the types that earlier stages give their members.
		if in.rows.OverTables() && in.from != nil && !slices.Equal(old.steps[i].text(old), next.steps[i].text(next)) {
			return false
		}
	}
	if !old.isLast() && old.Changes && !slices.Equal(old.bound.output.names(), next.bound.output.names()) {
		return false
	}
	return sameColumns(old, next)
}

// hasSchema reports whether the schema of a sink may be derived from the output rows.
func (s *stage) hasSchema() bool {
	return slices.ContainsFunc(s.bound.sinks, func(to sink.Sink) bool { return to.Format.Name != "" })
}

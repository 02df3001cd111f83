package engine

import "leat/operators/joins"

// repeatLateDrops makes temporal joins drop the late rows of their tables while the job recomputes a deferred state
// that was stored without KeepsLate. The committed results were computed without these rows.
func (j *Job) repeatLateDrops(temporal []*joins.Join) {
	j.flow.temporal = temporal
	r := &j.recomputation
	for _, join := range temporal {
		join.DropLateWhile(func() bool { return r.active && !r.target.Deferred.KeepsLate })
	}
}

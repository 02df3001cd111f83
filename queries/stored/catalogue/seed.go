package catalogue

import (
	"errors"
	"slices"

	"leat/codecs"
	"leat/queries/plan"
	"leat/queries/plan/statecompat"
	"leat/queries/spec"
)

// StoredTable returns where the state of q has the rows of the table that is source from of its plan p. It leaves
// Seed.Source unset. The error is a clause about these rows.
func (q *Query) StoredTable(p *plan.Plan, from int) (plan.Seed, error) {
	nodes, id := q.StatefulNodes, p.TableID(from)
	if nodes == nil { // releases up to 0.4 number the operators by position
		nodes = p.StatefulNodes()
	}
	at := slices.IndexFunc(nodes, func(n statecompat.StatefulNode) bool { return n.ID == id })
	if at < 0 {
		return plan.Seed{}, errors.New("cannot be found in its state")
	}
	s := plan.Seed{From: from, Number: nodes[at].Number, Columns: nodes[at].Columns, LooseNames: q.hasLooseNames()}
	if q.StatefulNodes == nil {
		if q.Columns != nil && len(p.Sources) == 1 { // an edit has kept the order of the stored columns
			s.Columns = q.Columns
		} else if q.decodeStamp().keyColumn {
			s.Columns = p.WithRecordKeyColumn(from, s.Columns)
		}
	}
	return s, nil
}

// hasLooseNames reports whether stored rows may stem from release 0.6 or earlier, see plan.Seed.LooseNames. Any other
// alias must not be converted, because it may equal the loose name of another key.
func (v *Version) hasLooseNames() bool { return v.decodeStamp().undecoded || v.LooseKeysBefore != 0 }

// HasRawValues reports whether the stored rows of a table have Debezium's values as they were sent, such as days for a
// date. Releases up to 0.3 converted only decimals.
func (q *Query) HasRawValues(table *spec.Source) bool {
	return q.decodeStamp().rawValues && table.Envelope != "" && table.At.Member("envelope") == nil
}

// HasRoundedCells reports whether the stored rows of a source may have rounded numbers. Planners before the last one
// read the numbers in jsonb as floats.
func (q *Query) HasRoundedCells(s *plan.Source) bool {
	return q.decodeStamp().roundedJSON && s.SQLTable != nil && s.SQLTable.ExactPaths(s.Paths) != nil
}

// HasRoundedKey reports whether the stored keys of a table may have rounded numbers or times, so that a later record
// would miss its row.
func (q *Query) HasRoundedKey(table *plan.Source) bool {
	if q.PlanRevision < plan.SafeDefaults && table.HasMicrosecondsInKey() {
		return true
	}
	if !q.HasRoundedCells(table) {
		return false
	}
	var key []codecs.Path
	for _, name := range table.SQLTable.Key {
		key = append(key, codecs.MemberPath(name))
	}
	return table.SQLTable.ExactPaths(key) != nil
}

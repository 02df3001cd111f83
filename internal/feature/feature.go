package feature

import "leat/internal/fault"

// Feature is something that a cluster may use from some version on. It is neither stored nor sent.
//
// Each feature is a variable in this file, until Oldest reaches its version.
type Feature struct {
	Since Version
	Name  string // completes "release 0.7 has no"
}

// Edits are the edits of a query that keep its state, although they change what the state holds or how it is read.
var Edits = Feature{Since: V08, Name: "edits of this kind that keep the state"}

// Gaps are the outages that the leaders of shards record, see bus.Gap.
var Gaps = Feature{Since: V08, Name: "gaps in log time"}

// Has reports whether a cluster of version v may use f.
func (v Version) Has(f Feature) bool { return v >= f.Since }

// Require returns Unavailable "not_ready" if v lacks f.
func (v Version) Require(f Feature) error {
	if v.Has(f) {
		return nil
	}
	return fault.New(fault.Unavailable, "not_ready",
		"release %s has no %s, and the cluster still has that version: finish the upgrade of the cluster first", v, f.Name)
}

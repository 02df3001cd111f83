package catalogue

import (
	"strings"

	"leat/queries/output"
	"leat/queries/sink"
)

// Difference says that the results of a version begin with the difference between the rows of its predecessor and its
// own. See package difference.
type Difference struct {
	// Rekeyed means that other fields tell the rows apart, so that all old rows are withdrawn.
	Rekeyed bool `json:"rekeyed,omitempty"`
}

// differenceSuffix turns the ID of a version, which is a number, into that of its difference.
const differenceSuffix = "d"

// DifferenceID returns the ID under which the difference of a version has its results, and the progress of its sink.
func DifferenceID(version string) string { return version + differenceSuffix }

// VersionID returns the ID of the version to which the logs with an ID belong.
func VersionID(id string) string { return strings.TrimRight(id, differenceSuffix+sink.RetrySuffix) }

// HasDifference reports whether the results of the version begin with a difference.
func (v *Version) HasDifference() bool { return v.Handover != nil && v.Handover.Difference != nil }

// GetsDifference reports whether a sink of a version writes its difference. A sink that an edit has added does so only
// if it begins before the rows of the version.
func (q *Query) GetsDifference(to *sink.Sink) bool {
	return q.HasDifference() && to.Log == output.Results && !q.GetsBackfill(to) && to.Start.From == 0
}

// OmitsWithdrawalsOfDifference reports whether a sink of a version cannot write the withdrawals in its difference,
// because its schema, its files or its keys have no place for them.
func (q *Query) OmitsWithdrawalsOfDifference(to *sink.Sink) bool {
	fitSchema := to.Withdraws && !q.Handover.Difference.Rekeyed
	return to.HasTypes() && !fitSchema || to.InFiles || to.Key != nil || to.KeptKey != sink.NoKeptKey
}

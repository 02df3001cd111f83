package catalogue

import "leat/queries/plan"

// The values of Version.Release.
const (
	Release02      = "0.2" // also stands for release 0.1
	Release03      = "0.3"
	CurrentRelease = "0.4"
)

// CurrentSessions is the rule for sessions of new versions.
const CurrentSessions = 1

// Meaning returns the release whose meaning of specs the version keeps. Releases 0.1 to 0.3 did not write Release, so
// for their versions it is inferred.
func (v *Version) Meaning() string {
	switch {
	case v.Release != "":
		return v.Release
	case v.Sessions == 0:
		return Release02
	}
	return Release03
}

// Dialect returns the dialect of the spec. An edit and a restart keep it; a rebuild gives the new spec the current one.
func (v *Version) Dialect() plan.Dialect {
	switch v.Meaning() {
	case Release02:
		return plan.Dialect02
	case Release03:
		return plan.Dialect03
	}
	return plan.CurrentDialect
}

// KeyRule returns the rule for the keys of the spec. Like the dialect, it changes only with a rebuild.
func (v *Version) KeyRule() plan.KeyRule {
	if v.ExactKeys {
		return plan.ExactKeys
	}
	return plan.Keys04
}

// KeyWarnings returns a warning for each false key that the version runs with, see plan.KeyRule.
func (q *Query) KeyWarnings() []string {
	if q.ExactKeys || q.Parsed == nil {
		return nil
	}
	return q.Parsed.KeyWarnings()
}

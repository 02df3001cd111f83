// Package rules says which rules each version of the SQL planner applies.
//
// A stored view is planned again from its text at each start, and its state fits only the plan that it was created
// with. So the view stores the version of the planner, and keeps it until a user rebuilds the view. Each change that
// gives some statement another plan is a rule: it gets a method in this file, and applies only from a new version on.
// TestPinnedStatements in package plan fails if the plans of an existing version change.
package rules

// Version is a version of the planner. Version 1 is that of release 0.5.
type Version int

// Newest is the version for new views, and for statements that run once.
const Newest = 5

// Fallback returns the version to try next for a new statement that v refuses, or 0 if there is none. Version 4 tells
// enums and citext from text, which must not make a statement invalid. Version 3 adds operators, which must not take a
// statement over a limit. hasUserTypes is false if it is known that the tables have neither enums nor citext.
func (v Version) Fallback(hasUserTypes bool) Version {
	switch {
	case v > 3 && hasUserTypes:
		return 3
	case v > 2:
		return 2
	}
	return 0
}

// IsFallback reports whether v is a result of Fallback.
func (v Version) IsFallback() bool { return v == 2 || v == 3 }

// Units is the first version with AppliesUnits.
const Units = 2

// AppliesUnits reports whether integer times have the unit that their table declares. Otherwise they all count
// milliseconds.
func (v Version) AppliesUnits() bool { return v >= Units }

// GuardsSubqueries reports whether a subquery that can fail is computed only for the rows that reach it through CASE,
// AND, OR, COALESCE and FILTER. See logical/guard.go.
func (v Version) GuardsSubqueries() bool { return v >= 3 }

// RanksComparisons reports whether a comparison with a single row, such as v > (SELECT avg(v) FROM t), becomes a semi
// join. See logical/comparison.go.
func (v Version) RanksComparisons() bool { return v >= 3 }

// Textual is the last version without ComparesUserTypes.
const Textual = 3

// ComparesUserTypes reports whether the enums and the citext of a source are compared as in Postgres. Otherwise they
// are plain text. See sqltype.UserType.
func (v Version) ComparesUserTypes() bool { return v >= 4 }

// KeepsDigits reports whether the numbers in stored jsonb and in the keys of records are compared by all their digits.
// Otherwise those with a fraction are compared as floats. The operators are the same, but the keys in their state
// differ. See sqltable/digits.go.
func (v Version) KeepsDigits() bool { return v >= 5 }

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

// Semantics derives the behaviour of a version from its members Release, Sessions, ExactKeys, PushesFilters,
// JoinsAfter06, RecordsAfter06, KeySchemas, KeySubjects, PlainProtobuf and Beside03. Only this file reads them.
func (v *Version) Semantics() plan.Semantics {
	s := plan.Semantics{
		Keys: plan.Keys04, KeepsFilters: !v.PushesFilters, Beside03: v.Beside03, StrictSessions: v.Sessions == 0,
		Joins06: !v.JoinsAfter06, Records06: !v.RecordsAfter06, KeySchemas: append([]string{}, v.KeySchemas...),
		KeySubjects: v.KeySubjects, PlainProtobuf: v.PlainProtobuf,
	}
	if v.ExactKeys {
		s.Keys = plan.ExactKeys
	}
	switch v.release() {
	case Release02:
		s.Dialect = plan.Dialect02
	case Release03:
		s.Dialect = plan.Dialect03
	}
	return s
}

// release returns the release whose meaning of specs the version keeps. Releases 0.1 to 0.3 did not write Release, so
// for their versions it is inferred.
func (v *Version) release() string {
	switch {
	case v.Release != "":
		return v.Release
	case v.Sessions == 0:
		return Release02
	}
	return Release03
}

// SetSemantics gives a version the semantics of a plan that has been made for a new query or a rebuild.
func (v *Version) SetSemantics(p *plan.Plan) {
	v.Release, v.Sessions, v.ExactKeys, v.PushesFilters = CurrentRelease, CurrentSessions, p.ExactKeys, p.PushesFilters()
	v.JoinsAfter06, v.RecordsAfter06 = p.HasJoinsAfter06(), !p.Records06()
	v.KeySchemas, v.PlainProtobuf = p.KeySchemas(), p.PlainProtobuf()
}

// InheritSemantics gives a version the semantics of the one whose results it computes again. Its state is new, so it
// needs no columns for release 0.3.
func (v *Version) InheritSemantics(old *Version) {
	v.Release, v.Sessions, v.ExactKeys, v.PushesFilters = old.Release, old.Sessions, old.ExactKeys, old.PushesFilters
	v.JoinsAfter06, v.RecordsAfter06 = old.JoinsAfter06, old.RecordsAfter06
	v.KeySchemas, v.KeySubjects, v.PlainProtobuf = old.KeySchemas, old.KeySubjects, old.PlainProtobuf
}

// RestartSemantics gives a version that is restarted the current rule for sessions. It keeps the rest of its semantics.
func (v *Version) RestartSemantics() { v.Release, v.Sessions = v.release(), CurrentSessions }

// KeyWarnings returns a warning for each false key that the version runs with, see plan.KeyRule.
func (q *Query) KeyWarnings() []string {
	if !q.Semantics().As04() || q.Parsed == nil {
		return nil
	}
	return q.Parsed.KeyWarnings()
}

package scalar

import (
	"slices"

	"leat/codecs"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

// Session has the settings of a statement whose time zone or interval style is not the default. The binder marks every
// operand with it, and casts and calls pass the mark on. Those that depend on a setting are changed to follow it, or
// are refused.
type Session struct {
	sqltype.Style
	Literals Literals

	usedZone, usedIntervalStyle bool // the statement would have another meaning with the default
}

// Mark returns e as an operand in the session. Both may be nil.
func (s *Session) Mark(e *Expr) *Expr {
	if s == nil || e == nil || e.session == s {
		return e
	}
	marked := *e
	marked.session = s
	return &marked
}

func sessionOf(args []*Expr) *Session {
	for _, a := range args {
		if a.session != nil {
			return a.session
		}
	}
	return nil
}

// CheckContinuous returns an error if the statement has depended on a setting, because continuous queries run with the
// defaults. s may be nil.
func (s *Session) CheckContinuous() error {
	switch {
	case s == nil:
	case s.usedZone:
		return onlyInUTC("a materialized view that depends on the zone of the session")
	case s.usedIntervalStyle:
		return onlyInDefaultStyle("a materialized view that writes an interval as text")
	}
	return nil
}

func onlyInDefaultStyle(what string) error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s is only supported with the IntervalStyle postgres", what).
		WithHint("Use to_char(), or run SET IntervalStyle = postgres first.")
}

// beforeCast does the part of a cast that depends on the session. It returns e if there is none. s may be nil.
func (s *Session) beforeCast(e *Expr, to sqltype.Type) (*Expr, error) {
	if to.Element().IsText() {
		e = s.styledInterval(e)
	}
	return s.castInZone(e, to)
}

// follow changes a resolved call so that it computes with the settings of the session. s may be nil.
func (s *Session) follow(call *Expr) error {
	if s != nil && writesArguments(call) {
		for i, a := range call.Args {
			call.Args[i] = s.styledInterval(a)
		}
	}
	return s.callInZone(call)
}

// writesArguments reports whether the result of a call has the texts of its arguments, as that of concat has.
func writesArguments(call *Expr) bool {
	return (call.Type.IsText() || call.Type.Base == sqltype.JSONB) &&
		!slices.Contains([]string{"to_char", "pg_typeof", "array_dims"}, call.Name)
}

// styledInterval converts an interval or an array of them to text, if the session has its own style for that.
// Otherwise it returns e. s may be nil.
func (s *Session) styledInterval(e *Expr) *Expr {
	if s == nil || !s.ISOIntervals || e.Type.Base != sqltype.Interval || e.isNull() {
		return e
	}
	s.usedIntervalStyle = true
	to := sqltype.Type{Base: sqltype.Text, Array: e.Type.Array}
	convert := unary(func(v codecs.Value) (codecs.Value, error) { return codecs.StringValue(sqltime.FormatISO(v)), nil })
	if to.Array {
		convert = eachElement(e.Type, to, convert)
	}
	return newCall(function{name: "in_iso_8601", eval: convert}, to, e)
}

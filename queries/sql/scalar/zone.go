package scalar

import (
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

// This file makes casts and calls follow the time zone of a Session, or refuses them.

// Literals says how a literal without an offset is read. A view or a default is stored as text, and its literals have
// to be the same instants in every session.
type Literals int

// The values of Literals.
const (
	LocalLiterals   Literals = iota // in the zone
	StoredLiterals                  // in UTC
	LiteralsToStore                 // it is refused if those two differ
)

// HasZone reports whether the session is in another zone than UTC. s may be nil.
func (s *Session) HasZone() bool { return s != nil && s.Zone != nil }

// onlyInUTC returns the error for something that only works in UTC.
func onlyInUTC(what string) error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s is only supported in the time zone UTC", what).
		WithHint("Name the zone in the statement with AT TIME ZONE, or run SET TIME ZONE 'UTC' first.")
}

// parse reads a literal. s may be nil.
func (s *Session) parse(t sqltype.Type, text string) (codecs.Value, error) {
	inUTC, err := t.Parse(text)
	if !s.HasZone() || s.Literals == StoredLiterals || !t.HasZone() || err != nil {
		return inUTC, err
	}
	v, err := t.ParseIn(text, s.Zone)
	if s.Literals == LiteralsToStore && err == nil && v != inUTC {
		return v, sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"a time in a view or a default needs an offset, unless the time zone is UTC").
			WithHint("Write '%.200s'.", t.FormatIn(v, s.Style))
	}
	s.usedZone = s.usedZone || v != inUTC
	return v, err
}

// InSessionZone names the calls that convert a value to or from an instant in the time zone of a session.
const InSessionZone = "in_session_zone"

// shifted applies sqltime.Local or sqltime.Instant.
func (s *Session) shifted(
	e *Expr, to sqltype.Base, by func(temporal.Value, *time.Location) (temporal.Value, error),
) *Expr {
	eval := ofTime(func(x temporal.Value) (temporal.Value, error) { return by(x, s.Zone) })
	return newCall(function{name: InSessionZone, eval: eval}, sqltype.Of(to), e)
}

// castInZone does the part of a cast that depends on the zone. It returns e if there is none. s may be nil.
func (s *Session) castInZone(e *Expr, to sqltype.Type) (*Expr, error) {
	from, to := e.Type.Plain(), to.Plain()
	if !s.HasZone() || from == to || e.isNull() || from.Base != sqltype.TimestampTZ && !to.HasZone() {
		return e, nil
	}
	var convert unary
	s.usedZone = true
	switch {
	case to.IsText():
		to, convert = sqltype.Of(sqltype.Text), func(v codecs.Value) (codecs.Value, error) {
			return codecs.StringValue(from.FormatIn(v, s.Style)), nil
		}
	case from.IsText():
		convert = func(v codecs.Value) (codecs.Value, error) { return to.ParseIn(v.Str, s.Zone) }
	case from.Array || to.Base == sqltype.TimeTZ:
		return nil, onlyInUTC("a cast from " + from.String() + " to " + to.String())
	case to.Base == sqltype.TimestampTZ:
		return s.shifted(e, to.Base, sqltime.Instant), nil
	default:
		return s.shifted(e, sqltype.Timestamp, sqltime.Local), nil
	}
	return newCall(function{name: InSessionZone, eval: convert}, to, e), nil
}

// callInZone changes a resolved call so that it computes in the zone. s may be nil.
func (s *Session) callInZone(call *Expr) error {
	if !s.HasZone() || !dependsOnZone(call) {
		return nil
	}
	s.usedZone = true
	switch call.Name {
	case "+", "-":
		call.fn = &function{eval: s.sum(call)}
	case "date_trunc":
		call.fn = &function{eval: prepare(s.truncate)}
	case "extract", "date_part", "to_char", "age":
		if slices.ContainsFunc(call.Args, mayNameZone) {
			return onlyInUTC(call.Name + "() with the field of a zone")
		}
		for i, a := range call.Args {
			if isInstant(a) {
				call.Args[i] = s.shifted(a, sqltype.Timestamp, sqltime.Local)
			}
		}
	case "make_timestamptz", "to_timestamp":
		if mayNameZone(call.Args[1]) {
			return onlyInUTC(call.Name + "() with the field of a zone")
		}
		local := newCall(*call.fn, call.Type, call.Args...)
		call.fn = &function{eval: rewrite(func(*Expr) (*Expr, error) {
			return s.shifted(local, sqltype.TimestampTZ, sqltime.Instant), nil
		})}
	case "generate_series":
		call.session = s
	case "||": // it casts its operands to text
		for i, a := range call.Args {
			call.Args[i] = s.Mark(a)
		}
	default:
		return onlyInUTC(call.Name + " of a timestamp with time zone")
	}
	return nil
}

func dependsOnZone(call *Expr) bool {
	args := call.Args
	instants := slices.ContainsFunc(args, isInstant)
	switch call.Name {
	case "+", "-", "generate_series", "overlaps":
		return instants && slices.ContainsFunc(args, MayHaveDays)
	case "date_trunc", "age":
		return instants && len(args) == 2
	case "extract", "date_part":
		return instants && !strings.EqualFold(args[0].Value.Str, "epoch")
	case "make_timestamptz", "to_timestamp":
		return len(args) == 2 || len(args) == 6
	case "pg_typeof", "array_dims":
		return false
	}
	// Any other function that makes a text or a document of an instant writes its offset.
	return instants && (call.Type.IsText() || strings.HasPrefix(call.Type.Base.Name(), "json"))
}

func isInstant(e *Expr) bool { return e.Type.Base == sqltype.TimestampTZ }

// MayHaveDays reports whether e is an interval whose length may depend on the time zone.
func MayHaveDays(e *Expr) bool {
	if !e.Type.Is(sqltype.Interval) {
		return false
	}
	x := timeReader(e)(e.Value)
	return e.Op != OpConstant || x.Months != 0 || x.Days != 0
}

// mayNameZone reports whether e is a field or a template for which the local time may not suffice.
func mayNameZone(e *Expr) bool {
	text := strings.ToLower(e.Value.Str)
	return e.Type.IsText() && (e.Op != OpConstant || strings.HasPrefix(text, "timezone") ||
		strings.Contains(text, "tz") || strings.Contains(text, "of"))
}

func (s *Session) sum(call *Expr) prepare {
	swapped, minus := isInstant(call.Args[1]), call.Name == "-"
	return ofTwoTimes(func(x, by temporal.Value) (temporal.Value, error) {
		if swapped {
			x, by = by, x
		} else if minus {
			by = by.Negated()
		}
		return s.add(codecs.LogicalTimestamp, x, by)
	})
}

// add is sqltime.Add in the zone. s may be nil.
func (s *Session) add(l codecs.Logical, x, by temporal.Value) (temporal.Value, error) {
	if !s.HasZone() {
		return sqltime.Add(l, x, by)
	}
	return sqltime.AddIn(x, by, s.Zone)
}

func (s *Session) truncate(call *Expr) (evaluator, error) {
	read, write := timeReader(call.Args[1]), timeWriter(call.Type)
	unit, err := parsedOnce(call.Args[0], func(name string) (sqltime.Field, error) {
		return sqltime.UnitOf(codecs.LogicalTimestamp, name)
	})
	return binary(func(name, v codecs.Value) (codecs.Value, error) {
		f, err := unit(name.Str)
		if err != nil {
			return v, err
		}
		return write(f.TruncateIn(read(v), s.Zone))
	}), err
}

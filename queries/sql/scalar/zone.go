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

// Zone is the time zone of a statement whose session is not in UTC. The binder marks every operand with it, and casts
// and calls pass the mark on. Those that depend on the zone are changed to follow it, or are refused.
type Zone struct {
	Location *time.Location
	Used     bool // the statement would have another meaning in UTC
	Literals Literals
}

// Literals says how a literal without an offset is read. A view or a default is stored as text, and its literals have
// to be the same instants in every session.
type Literals int

// The values of Literals.
const (
	LocalLiterals   Literals = iota // in the zone
	StoredLiterals                  // in UTC
	LiteralsToStore                 // it is refused if those two differ
)

// Mark returns e as an operand in the zone. Both may be nil.
func (z *Zone) Mark(e *Expr) *Expr {
	if z == nil || e == nil || e.zone == z {
		return e
	}
	marked := *e
	marked.zone = z
	return &marked
}

func zoneOf(args []*Expr) *Zone {
	for _, a := range args {
		if a.zone != nil {
			return a.zone
		}
	}
	return nil
}

// Refuse returns the error for something that only works in UTC.
func (z *Zone) Refuse(what string) error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s is only supported in the time zone UTC", what).
		WithHint("Name the zone in the statement with AT TIME ZONE, or run SET TIME ZONE 'UTC' first.")
}

// parse reads a literal. z may be nil.
func (z *Zone) parse(t sqltype.Type, text string) (codecs.Value, error) {
	inUTC, err := t.Parse(text)
	if z == nil || z.Literals == StoredLiterals || !t.HasZone() || err != nil {
		return inUTC, err
	}
	v, err := t.ParseIn(text, z.Location)
	if z.Literals == LiteralsToStore && err == nil && v != inUTC {
		return v, sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"outside the time zone UTC, a time in a view or a default needs an offset").
			WithHint("Write '%.200s'.", t.FormatIn(v, z.Location))
	}
	z.Used = z.Used || v != inUTC
	return v, err
}

// shifted applies sqltime.Local or sqltime.Instant.
func (z *Zone) shifted(
	e *Expr, to sqltype.Base, by func(temporal.Value, *time.Location) (temporal.Value, error),
) *Expr {
	eval := ofTime(func(x temporal.Value) (temporal.Value, error) { return by(x, z.Location) })
	return newCall(function{name: "in_session_zone", eval: eval}, sqltype.Of(to), e)
}

// beforeCast does the part of a cast that depends on the zone. It returns e if there is none. z may be nil.
func (z *Zone) beforeCast(e *Expr, to sqltype.Type) (*Expr, error) {
	from, to := e.Type.Plain(), to.Plain()
	if z == nil || from == to || e.isNull() || from.Base != sqltype.TimestampTZ && !to.HasZone() {
		return e, nil
	}
	var convert unary
	switch z.Used = true; {
	case to.IsText():
		to, convert = sqltype.Of(sqltype.Text), func(v codecs.Value) (codecs.Value, error) {
			return codecs.StringValue(from.FormatIn(v, z.Location)), nil
		}
	case from.IsText():
		convert = func(v codecs.Value) (codecs.Value, error) { return to.ParseIn(v.Str, z.Location) }
	case from.Array || to.Base == sqltype.TimeTZ:
		return nil, z.Refuse("a cast from " + from.String() + " to " + to.String())
	case to.Base == sqltype.TimestampTZ:
		return z.shifted(e, to.Base, sqltime.Instant), nil
	default:
		return z.shifted(e, sqltype.Timestamp, sqltime.Local), nil
	}
	return newCall(function{name: "in_session_zone", eval: convert}, to, e), nil
}

// follow changes a resolved call so that it computes in the zone. z may be nil.
func (z *Zone) follow(call *Expr) error {
	if z == nil || !dependsOnZone(call) {
		return nil
	}
	switch z.Used = true; call.Name {
	case "+", "-":
		call.fn = &function{eval: z.sum(call)}
	case "date_trunc":
		call.fn = &function{eval: prepare(z.truncate)}
	case "extract", "date_part", "to_char", "age":
		if slices.ContainsFunc(call.Args, mayNameZone) {
			return z.Refuse(call.Name + "() with the field of a zone")
		}
		for i, a := range call.Args {
			if isInstant(a) {
				call.Args[i] = z.shifted(a, sqltype.Timestamp, sqltime.Local)
			}
		}
	case "make_timestamptz", "to_timestamp":
		if mayNameZone(call.Args[1]) {
			return z.Refuse(call.Name + "() with the field of a zone")
		}
		local := newCall(*call.fn, call.Type, call.Args...)
		call.fn = &function{eval: rewrite(func(*Expr) (*Expr, error) {
			return z.shifted(local, sqltype.TimestampTZ, sqltime.Instant), nil
		})}
	case "generate_series":
		call.zone = z
	case "||": // it casts its operands to text
		for i, a := range call.Args {
			call.Args[i] = z.Mark(a)
		}
	default:
		return z.Refuse(call.Name + " of a timestamp with time zone")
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

func (z *Zone) sum(call *Expr) prepare {
	swapped, minus := isInstant(call.Args[1]), call.Name == "-"
	return ofTwoTimes(func(x, by temporal.Value) (temporal.Value, error) {
		if swapped {
			x, by = by, x
		} else if minus {
			by = by.Negated()
		}
		return z.add(codecs.LogicalTimestamp, x, by)
	})
}

// add is sqltime.Add in the zone, which may be nil.
func (z *Zone) add(l codecs.Logical, x, by temporal.Value) (temporal.Value, error) {
	if z == nil {
		return sqltime.Add(l, x, by)
	}
	return sqltime.AddIn(x, by, z.Location)
}

func (z *Zone) truncate(call *Expr) (evaluator, error) {
	read, write := timeReader(call.Args[1]), timeWriter(call.Type)
	unit, err := parsedOnce(call.Args[0], func(name string) (sqltime.Field, error) {
		return sqltime.UnitOf(codecs.LogicalTimestamp, name)
	})
	return binary(func(name, v codecs.Value) (codecs.Value, error) {
		f, err := unit(name.Str)
		if err != nil {
			return v, err
		}
		return write(f.TruncateIn(read(v), z.Location))
	}), err
}

package logical

import (
	"math"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

// A statement that runs once need not read the rows whose times its filters reject. This file finds the times that it
// needs. It does not change the plan, so the filters still apply, and it is harmless to read more rows than that.

// TimeRange has the values of a column from Low to High, both included, as TimeKey gives them.
type TimeRange struct{ Low, High int64 }

// AllTimes returns the range without bounds.
func AllTimes() TimeRange { return TimeRange{math.MinInt64, math.MaxInt64} }

// NoTimes returns the empty range, which Hull ignores.
func NoTimes() TimeRange { return TimeRange{math.MaxInt64, math.MinInt64} }

// Meets reports whether two ranges have a time in common.
func (r TimeRange) Meets(other TimeRange) bool {
	return max(r.Low, other.Low) <= min(r.High, other.High)
}

// Hull returns the smallest range that contains both.
func (r TimeRange) Hull(other TimeRange) TimeRange {
	return TimeRange{min(r.Low, other.Low), max(r.High, other.High)}
}

// TimeKey returns an integer as it is, and a date or a timestamp in milliseconds since 1970, rounded down. So a greater
// value never has a smaller key. ok is false for null, and for a time outside of the years 1 to 9999.
func TimeKey(v codecs.Value) (key int64, ok bool) {
	switch {
	case v.Kind == codecs.Int:
		return v.Int(), true
	case v.Kind != codecs.String:
		return 0, false
	case sqltime.IsOrdinaryDate(v.Str):
		day, err := time.Parse(time.DateOnly, v.Str)
		return day.UnixMilli(), err == nil
	}
	key, ok = codecs.ParseTime(v.Str)
	return key, ok && key >= firstTimeKey && key <= lastTimeKey
}

// The keys of the first and the last millisecond of the years 1 to 9999.
const firstTimeKey, lastTimeKey = -62_135_596_800_000, 253_402_300_799_999

// zoneMarginMs is more than any time zone differs from UTC.
const zoneMarginMs = 26 * 60 * 60 * 1000

// NeededTimes returns the values of a column of a table for which a tree needs rows. The tree must not have Windows.
// The column is a date, a timestamp or an integer. If the rows of the table change, it has to be a part of their key.
// zoned says that the session has a time zone other than UTC. Unless the result is AllTimes, the tree needs no row in
// which the column is null.
func NeededTimes(root *Node, t *Table, column int, zoned bool) TimeRange {
	readers := map[*Node][]*Node{}
	var scans []*Node
	for _, n := range root.Nodes() {
		for _, in := range n.Inputs {
			readers[in] = append(readers[in], n)
		}
		if scan, _ := n.Op.(Scan); scan.Table == t {
			scans = append(scans, n)
		}
	}
	if len(scans) == 0 {
		return AllTimes()
	}
	needed := NoTimes()
	for _, n := range scans {
		c := n.Columns[column]
		path := timePath{column: c, rising: Substitution{c.Column: c}, times: AllTimes(), zoned: zoned, partial: t.Changes}
		for len(readers[n]) == 1 && path.pass(readers[n][0].Op) {
			n = readers[n][0]
		}
		needed = needed.Hull(path.times)
	}
	return needed
}

// timePath follows the rows of a Scan through the operations above it, and collects the bounds on one of its columns.
type timePath struct {
	column *scalar.Expr
	rising Substitution // the columns of the present rows that never fall when column rises, as expressions over it
	times  TimeRange
	zoned  bool
	// partial means that skipping may give rows outside of the range that would otherwise not exist, such as a group
	// that lacks some of its rows. They must not reach an expression that can fail.
	partial bool
}

// pass moves on to the output of an operation. It returns false if later bounds cannot be used.
func (p *timePath) pass(op Op) bool {
	switch op := op.(type) {
	case Filter:
		for _, c := range op.Conditions {
			if !p.narrow(c) && p.partial && c.CanFail() {
				return false
			}
		}
		return true
	case Project:
		return p.compute(op.Outputs)
	case Aggregate:
		if op.Window != nil || p.partial && slices.ContainsFunc(Exprs(op), (*scalar.Expr).CanFail) {
			return false
		}
		p.compute(op.Keys)
		p.partial = true
		return true
	}
	return false
}

// compute replaces the present columns by outputs. It returns false if one of them must not be computed.
func (p *timePath) compute(outputs []Output) bool {
	next := Substitution{}
	for _, o := range outputs {
		if p.rises(o.Expr) {
			next[o.Column.Column] = p.rising.In(o.Expr)
		} else if p.partial && o.Expr.CanFail() {
			return false
		}
	}
	p.rising = next
	return true
}

// rises reports whether an expression over the present rows depends only on the column, and never falls when that
// rises. In a time zone with daylight saving time it may fall a little, which zoneMarginMs allows for.
func (p *timePath) rises(e *scalar.Expr) bool {
	constant := func(i int) bool { return e.Args[i].Op == scalar.OpConstant }
	switch {
	case e.Op == scalar.OpColumn:
		return p.rising[e.Column] != nil
	case e.Op == scalar.OpCast:
		from := e.Args[0].Type
		keepsOrder := scalar.HasDate(from) && scalar.HasDate(e.Type) || from.IsInteger() && e.Type.IsNumber()
		return keepsOrder && p.rises(e.Args[0])
	case e.Op != scalar.OpCall || !scalar.HasDate(e.Type):
		return false
	case e.Name == scalar.InSessionZone:
		return p.rises(e.Args[0])
	case isCall(e, "date_trunc", "timezone"):
		return constant(0) && p.rises(e.Args[1])
	case e.Name == "date_bin", e.Name == "date_trunc":
		return constant(0) && constant(2) && p.rises(e.Args[1])
	}
	if !isCall(e, "+", "-") || !p.rises(e.Args[0]) {
		return false
	}
	_, isFixed := Milliseconds(e.Args[1]) // adding a month would make the last days of January the same day
	return isFixed
}

// narrow applies a condition if it compares a rising expression with a constant, and reports whether it does.
func (p *timePath) narrow(c *scalar.Expr) bool {
	if !isCall(c, "=", "<", "<=", ">", ">=") {
		return false
	}
	side, limit := c.Args[0], c.Args[1]
	from, until := !strings.HasPrefix(c.Name, "<"), !strings.HasPrefix(c.Name, ">")
	if side.Op == scalar.OpConstant {
		side, limit, from, until = limit, side, until, from
	}
	if limit.Op != scalar.OpConstant || !p.rises(side) {
		return false
	}
	orEqual := ""
	if strings.HasSuffix(c.Name, "=") {
		orEqual = "="
	}
	side = p.rising.In(side)
	margin := int64(0)
	if p.zoned && usesZone(side) || namesZone(side) {
		margin = zoneMarginMs
	}
	if from {
		if key, found := p.firstKey(call(">"+orEqual, side, limit), true); found {
			p.times.Low = max(p.times.Low, key-margin)
		}
	}
	if until {
		if key, found := p.firstKey(call("<"+orEqual, side, limit), false); found {
			p.times.High = min(p.times.High, key-1+margin)
		}
	}
	return true
}

// usesZone reports whether a rising expression may depend on the time zone of the session.
func usesZone(e *scalar.Expr) (uses bool) {
	e.Walk(func(part *scalar.Expr) {
		computes := isCall(part, "date_trunc") || isCall(part, "+", "-") && scalar.MayHaveDays(part.Args[1])
		uses = uses || part.Op == scalar.OpCall && part.Name == scalar.InSessionZone ||
			computes && part.Type.Is(sqltype.TimestampTZ)
	})
	return uses
}

// namesZone reports whether a rising expression has AT TIME ZONE, or date_trunc with a zone.
func namesZone(e *scalar.Expr) (names bool) {
	e.Walk(func(part *scalar.Expr) {
		truncates := part.Op == scalar.OpCall && part.Name == "date_trunc" && len(part.Args) == 3
		names = names || truncates || isCall(part, "timezone")
	})
	return names
}

// firstKey returns the smallest key from which on a condition on the column has a given result: true for at least one
// value with that key, or false for all of them. found is false if the result is the same for all keys, or if the
// condition fails.
func (p *timePath) firstKey(condition *scalar.Expr, result bool) (key int64, found bool) {
	low, high := int64(firstTimeKey), int64(lastTimeKey)
	if t := p.column.Type; t.IsInteger() {
		high = math.MaxInt64 >> (64 - t.Bits())
		low = -high - 1
	}
	failed := false
	reached := func(key int64) bool {
		v, err := Substitution{p.column.Column: p.valueAt(key, result)}.In(condition).Eval()
		failed = failed || err != nil || v.IsNull()
		return v.Bool() == result
	}
	if reached(low) || !reached(high) {
		return 0, false
	}
	for low+1 < high { // low has not reached the result, and high has
		if middle := low + int64(uint64(high-low)/2); reached(middle) {
			high = middle
		} else {
			low = middle
		}
	}
	return high, !failed
}

// valueAt returns the smallest or the greatest value of the column that has a key. A date is the day of the key.
func (p *timePath) valueAt(key int64, greatest bool) *scalar.Expr {
	t, at := p.column.Type, time.UnixMilli(key).UTC()
	switch {
	case t.IsInteger():
		return scalar.Constant(codecs.IntValue(key), t)
	case t.Is(sqltype.Date):
		return scalar.Constant(codecs.StringValue(at.Format(time.DateOnly)), t)
	case greatest:
		at = at.Add(time.Millisecond - time.Microsecond)
	}
	return scalar.Constant(codecs.StringValue(at.Format("2006-01-02T15:04:05.000000Z")), t)
}

// Leading describes a tree that returns the first rows of one table in the order of one of its columns.
type Leading struct {
	Table                  *Table
	Column                 int
	Descending, NullsFirst bool
	Limit, Offset          int64
}

// LeadingRows returns nil unless the tree only filters the rows of a table, and keeps the first ones in an order that
// begins with a column of that table. by is an expression over the output of n, which has to be that column too.
func LeadingRows(n *Node, by *scalar.Expr) *Leading {
	var found *Leading
	for id := sortedColumn(by); id != 0; n = n.Inputs[0] {
		switch op := n.Op.(type) {
		case Project:
			id = sortedColumn(op.Outputs[n.position(id)].Expr)
		case TopN:
			if found != nil || len(op.Partition) > 0 || len(op.Order) == 0 || op.Window != nil ||
				sortedColumn(op.Order[0].Expr) != id {
				return nil
			}
			first := op.Order[0]
			found = &Leading{Descending: first.Descending, NullsFirst: first.NullsFirst, Limit: op.Limit, Offset: op.Offset}
		case Filter:
			if found == nil {
				return nil
			}
		case Scan:
			if found != nil {
				found.Table, found.Column = op.Table, n.position(id)
			}
			return found
		default:
			return nil
		}
	}
	return nil
}

// sortedColumn returns the column whose values or ranks an expression has, or 0.
func sortedColumn(e *scalar.Expr) scalar.ColumnID {
	if e.IsRank() {
		e = e.Args[0]
	}
	if e.Op != scalar.OpColumn {
		return 0
	}
	return e.Column
}

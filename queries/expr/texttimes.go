package expr

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/dataflow"
	"leat/operators/aggregates"
)

// JSON has no type for times, so a spec finds them by their form: a string in ISO 8601 is compared and sorted as the
// instant that it names. The rank of such a string is that instant in one notation, and any other value is its own
// rank, so the order stays total. SQL and the tables of sources have declared types instead, see times.go.

// rankLayout is stored in the state of queries.
const rankLayout = "2006-01-02T15:04:05.000000000Z"

// instantIn returns the instant in a string. A time without an offset is in zone, which is nil for UTC.
func instantIn(v codecs.Value, zone *time.Location) (_ time.Time, ok bool) {
	if !mayBeTime(v.Kind, v.Str) {
		return time.Time{}, false
	}
	p, ok := temporal.Parse(v.Str)
	at := time.Unix(p.Seconds, p.Nanos).UTC()
	if zone != nil && p.Form != temporal.Instant {
		at = time.Date(at.Year(), at.Month(), at.Day(), at.Hour(), at.Minute(), at.Second(), at.Nanosecond(), zone).UTC()
	}
	return at, ok && !p.Far
}

func mayBeTime(kind codecs.Kind, s string) bool {
	return kind == codecs.String && len(s) >= len(time.DateOnly) && s[4] == '-' && s[7] == '-'
}

// TimeRank returns the rank of a value, with times that have no offset in UTC. isTime is false if that is v itself.
func TimeRank(v codecs.Value) (rank codecs.Value, isTime bool) { return rankIn(v, nil) }

func rankIn(v codecs.Value, zone *time.Location) (rank codecs.Value, isTime bool) {
	if at, ok := instantIn(v, zone); ok {
		return codecs.StringValue(at.Format(rankLayout)), true
	}
	return v, false
}

func ranker(zone *time.Location) func(codecs.Value) codecs.Value {
	return func(v codecs.Value) codecs.Value {
		v, _ = rankIn(v, zone)
		return v
	}
}

// comparedAsTimes returns values that compare like the ranks of two strings.
func comparedAsTimes(a, b codecs.Value, zone *time.Location) (x, y codecs.Value) {
	first, isTime := instantIn(a, zone)
	second, both := instantIn(b, zone)
	switch {
	case isTime && both:
		return codecs.IntValue(int64(first.Compare(second))), codecs.IntValue(0)
	case isTime:
		a = codecs.StringValue(first.Format(rankLayout))
	case both:
		b = codecs.StringValue(second.Format(rankLayout))
	}
	return a, b
}

// sortableMark separates the rank of a time from its text.
const sortableMark = "@@"

// sortableTime is like TimeRank, but restoreTimes can get v back.
func sortableTime(v codecs.Value) codecs.Value {
	if rank, isTime := TimeRank(v); isTime {
		return codecs.StringValue(rank.Str + sortableMark + v.Str)
	}
	return v
}

var quotedTimeRank = regexp.MustCompile(`"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z` + sortableMark)

// restoreTimes reverses sortableTime, also for the elements of an array.
func restoreTimes(v codecs.Value) codecs.Value {
	const prefix = len(rankLayout) + len(sortableMark)
	switch {
	case mayBeTime(v.Kind, v.Str) && len(v.Str) > prefix && strings.HasSuffix(v.Str[:prefix], "Z"+sortableMark):
		v.Str = v.Str[prefix:]
	case v.Kind == codecs.Array && strings.Contains(v.Str, "Z"+sortableMark):
		v.Str = quotedTimeRank.ReplaceAllLiteralString(v.Str, `"`)
	}
	return v
}

// MayBeTimeText reports whether e, which may be nil, is a part of a spec whose strings are compared as times if they
// have that form. The result of string() never is, so that function selects the order of bytes.
func (e *Expr) MayBeTimeText() bool {
	switch {
	case e == nil || e.kinds&KindText == 0 || e.changes != nil || e.sql != nil || e.op == opConvert && e.of == nil:
		return false
	case e.op == opLiteral:
		_, isTime := instantIn(e.value, nil)
		return isTime
	case e.op == opCall && e.call.Name == "string", e.op == opAdd && e.kinds&KindNumber != 0:
		return false
	}
	return e.asOperand().table == nil
}

// bindTextTimes adapts a new operation to operands that may be times in text. It returns the finished expression if it
// replaces the operation, and otherwise nil.
func (e *Expr) bindTextTimes() *Expr {
	all := !slices.ContainsFunc(e.args, func(a *Expr) bool { return !a.MayBeTimeText() })
	isTime := func(v codecs.Value) bool { return literal(v).MayBeTimeText() }
	switch {
	case e.op >= opEq && e.op <= opGe:
		e.byTime = all
		e.visit(func(part *Expr) { e.textZone = cmp.Or(e.textZone, part.textZone) })
	case e.op == opIn && all && slices.ContainsFunc(e.list, isTime):
		e.convert = ranker(e.args[0].textZone)
		e.args[0], e.byTime = e.args[0].converted(e.convert, e.args[0].kinds), true
	case e.call == nil:
	case e.call.Name == "sort", e.call.Name == "sortBy":
		e.body = e.body.TimeRank()
	case (e.call.Name == "min" || e.call.Name == "max") && e.op == opCall && all:
		for i, a := range e.args {
			e.args[i] = a.converted(sortableTime, a.kinds)
		}
		return e.converted(restoreTimes, e.kinds)
	}
	return nil
}

// TimeRank returns the expression by which a spec sorts rows in place of e, which may be a result of Rank.
func (e *Expr) TimeRank() *Expr {
	if !e.MayBeTimeText() {
		return e
	}
	return e.converted(ranker(nil), e.kinds)
}

// ComparesTimeTexts reports whether e, which may be nil, has a comparison whose operands may be times in text.
func (e *Expr) ComparesTimeTexts() bool {
	return e.hasPart(func(part *Expr) bool { return part.byTime })
}

// choosesByOrder reports whether an aggregate returns its smallest or its greatest values.
func choosesByOrder(fn string) bool {
	return slices.Contains([]string{"min", "max", "min_k", "max_k"}, fn)
}

// Ordered returns the argument by whose order the aggregate chooses its result, or nil.
func (a *Aggregate) Ordered() *Expr {
	if fn := aggregates.Named(a.Fn); fn == nil || fn.Numbers {
		return nil
	} else if choosesByOrder(a.Fn) {
		return a.Arg
	}
	return a.By
}

// OrderByTime makes an aggregate that chooses its result by an order sort the times in text by their ranks.
// While isPlain returns true, it stores no rank in a value that it may return. isPlain may be nil.
func OrderByTime(s *aggregates.Spec, isPlain func() bool) {
	switch {
	case choosesByOrder(s.Fn):
		s.Arg = convertingTimes(s.Arg, func(v codecs.Value) codecs.Value {
			if !mayBeTime(v.Kind, v.Str) || isPlain != nil && isPlain() {
				return v
			}
			return sortableTime(v)
		})
		s.Result = func(v codecs.Value) (codecs.Value, error) { return restoreTimes(v), nil }
	case s.By != nil:
		s.By = convertingTimes(s.By, ranker(nil))
	}
}

// convertingTimes returns the converted values of x. A column without times is still read directly.
func convertingTimes(x dataflow.Expr, convert func(codecs.Value) codecs.Value) dataflow.Expr {
	converted := valueFunc(func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x.Eval(b, row)
		return convert(v), err
	})
	if column, is := x.(dataflow.Column); is {
		return &aggregates.Converted{Expr: converted, Column: column, Keeps: hasNoTimes}
	}
	return converted
}

func hasNoTimes(c *codecs.Column, rows []int32) bool {
	return !slices.Contains(c.Kinds, codecs.String) ||
		!slices.ContainsFunc(rows, func(row int32) bool { return mayBeTime(c.Kinds[row], c.Strs[row]) })
}

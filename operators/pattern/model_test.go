package pattern

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"leat/dataflow"
)

// The model has all rows of a key at hand, and follows one attempt after the other to its end.

// testRow has the columns key, kind, n and text. A negative kind makes the conditions fail.
type testRow struct {
	t         dataflow.Time
	partition int
	offset    int
	key, kind int
	n         int64
}

// text has many different lengths, so that accumulators leave unused text behind.
func (r testRow) text() string { return fmt.Sprintf("%0*d", 1+int(r.n)*3, r.offset) }

// testCondition holds for the kinds in a set. If above is not negative, n must also exceed the value with that index.
type testCondition struct {
	kinds uint
	above int
}

func (c testCondition) holds(r testRow, values []any) bool {
	if c.kinds&(1<<r.kind) == 0 || c.above < 0 {
		return c.kinds&(1<<r.kind) != 0
	}
	bound, isNumber := values[c.above].(int64)
	return isNumber && r.n > bound
}

type testStep struct {
	when      testCondition
	rows      int
	repeats   bool
	functions []string // "last" reads text, and the others n
}

type testPattern struct {
	steps           []testStep
	withinMs, forMs int64
	clear           *testCondition
	// edit, unless it is nil, replaces withinMs.
	edit *testEdit
}

// testEdit is an edit at a watermark. It applies to the rows from that time on, and to later deadlines.
type testEdit struct {
	at       dataflow.Time
	withinMs int64
}

// withinAt returns the "within" for the rows of a time.
func (p testPattern) withinAt(t dataflow.Time) dataflow.Time {
	if p.edit != nil && t >= p.edit.at {
		return dataflow.Time(p.edit.withinMs)
	}
	return dataflow.Time(p.withinMs)
}

// expiry returns when an alarm expires if no row follows rows[last].
func (p testPattern) expiry(rows []testRow, last int, fired moment) dataflow.Time {
	since := rows[last].t
	t := max(fired.t, since+p.withinAt(max(since, fired.t-1)))
	return max(t, since+p.withinAt(t-1))
}

const testKinds = 3

func randomPattern(random *rand.Rand) testPattern {
	p, values := testPattern{withinMs: 1 + random.Int64N(60)}, 0
	condition := func() testCondition {
		c := testCondition{kinds: 1 + random.UintN(1<<testKinds-1), above: -1}
		if values > 0 && random.IntN(3) == 0 {
			c.above = random.IntN(values)
		}
		return c
	}
	for i := range 1 + random.IntN(4) {
		s := testStep{when: condition(), rows: 1 + random.IntN(2)*random.IntN(3), repeats: random.IntN(2) == 0}
		if s.repeats && i > 0 && random.IntN(2) == 0 {
			s.rows = 0
		}
		for range random.IntN(3) {
			s.functions = append(s.functions, []string{"count", "sum", "first", "max", "last"}[random.IntN(5)])
		}
		p.steps, values = append(p.steps, s), values+len(s.functions)
	}
	if random.IntN(3) == 0 {
		p.forMs = 1 + random.Int64N(p.withinMs)
	}
	if random.IntN(3) == 0 {
		p.clear = new(condition())
	} else if p.forMs > 0 && random.IntN(2) == 0 {
		p.withinMs = 0
	}
	return p
}

func (s testStep) values(rows []testRow) (values []any) {
	var numbers []int64
	sum := int64(0)
	for _, r := range rows {
		numbers, sum = append(numbers, r.n), sum+r.n
	}
	for _, fn := range s.functions {
		var v any
		switch {
		case fn == "count":
			v = int64(len(rows))
		case len(rows) == 0:
		case fn == "sum":
			v = sum
		case fn == "first":
			v = numbers[0]
		case fn == "max":
			v = slices.Max(numbers)
		default:
			v = rows[len(rows)-1].text()
		}
		values = append(values, v)
	}
	return values
}

// moment is the arrival of the row with an index, or a deadline before that row.
type moment struct {
	t          dataflow.Time
	row        int
	isDeadline bool
}

func (m moment) later(other moment) moment {
	if other.t > m.t || other.t == m.t && (other.row > m.row || other.row == m.row && m.isDeadline) {
		return other
	}
	return m
}

// outcome is the end of an attempt.
type outcome struct {
	matches bool
	at      moment
	next    int // the first row that it has not taken
	values  []any
}

// follow returns the outcome of the attempt that begins with rows[first].
func (p testPattern) follow(rows []testRow, first int) (o outcome) {
	deadline := rows[first].t + p.withinAt(rows[first].t)
	if p.forMs > 0 {
		deadline = rows[first].t + dataflow.Time(p.forMs)
	}
	end := first
	for end < len(rows) && rows[end].t < deadline {
		if r := rows[end]; p.forMs == 0 && p.steps[0].when.holds(r, nil) {
			deadline = min(deadline, r.t+p.withinAt(r.t))
		}
		end++
	}
	o.next, o.matches = first, true
	isRequired, repeats := func(s testStep) bool { return s.rows > 0 }, false
	for i, s := range p.steps {
		from := o.next
		repeats = s.repeats && (p.clear == nil || p.forMs > 0 || slices.ContainsFunc(p.steps[i+1:], isRequired))
		for o.next < end && (repeats || o.next-from < s.rows) && s.when.holds(rows[o.next], o.values) {
			o.next++
		}
		if o.matches = o.next-from >= s.rows; !o.matches {
			break
		}
		o.values = append(o.values, s.values(rows[from:o.next])...)
	}
	switch {
	case o.matches && p.forMs == 0 && !repeats:
		o.at = moment{rows[o.next-1].t, o.next - 1, false}
	case o.next == end:
		o.at = moment{deadline, end, true}
	default:
		o.at, o.matches = moment{rows[o.next].t, o.next, false}, o.matches && p.forMs == 0
	}
	return o
}

// output returns the lines for the rows of one key, which are in order.
func (p testPattern) output(rows []testRow) (lines []string) {
	var certain moment // when all earlier attempts have ended
	certain.t = dataflow.MinTime
	for i := 0; i < len(rows); {
		if !p.steps[0].when.holds(rows[i], nil) {
			i++
			continue
		}
		o := p.follow(rows, i)
		certain = certain.later(o.at)
		if !o.matches {
			i++
			continue
		}
		values := append([]any{int64(rows[i].key)}, o.values...)
		i = o.next
		if p.clear == nil {
			lines = append(lines, line(certain.t, values))
			continue
		}
		lines = append(lines, line(certain.t, append(values, Firing)))
		state, fired := Expired, certain
		for i = max(i, certain.row); ; i++ {
			certain = moment{p.expiry(rows, i-1, fired), i, true}
			if i == len(rows) || rows[i].t >= certain.t && (i > fired.row || fired.isDeadline) {
				break
			}
			if p.clear.holds(rows[i], o.values) {
				certain, state = moment{rows[i].t, i, false}, Cleared
				break
			}
		}
		lines = append(lines, line(certain.t, append(values, state)))
	}
	return lines
}

func line(t dataflow.Time, values []any) string { return fmt.Sprint(values, " at ", t) }

package oracle

import (
	"cmp"
	"slices"
)

// The oracle keeps no attempts from row to row. It follows one attempt at a time through all rows of its key, and then
// goes back to the row at which the next one may begin.

// moment is the place of a row or a deadline in the order in which they happen.
type moment struct {
	t   int64
	row int // among the rows of all keys, from 1; 0 for a deadline, which precedes the rows of its time
}

func (m moment) compare(other moment) int {
	return cmp.Or(cmp.Compare(m.t, other.t), cmp.Compare(m.row, other.row))
}

type patternRow struct {
	moment
	record value
}

// keyRows has the rows of one key up to a watermark.
type keyRows struct {
	*Pattern
	keys      []value
	rows      []patternRow
	watermark int64
	failed    bool // an expression has failed
}

// attempt is what has become of the attempt that begins with some row.
type attempt struct {
	taken            [][]entry // by step
	end              int       // the index after its last row
	decided, matched bool
	at               moment // of the decision
}

// patternChange is an output row.
type patternChange struct {
	moment
	keys   []value
	record value
}

// pattern returns the matches that are certain at the watermark, in the order in which they became so.
func (at steps) pattern(f flow) flow {
	p, byKey := at.s.Pattern, map[string]*keyRows{}
	for i, r := range released(at.computable(at.inTime(f.rows), p.By, "pattern"), f.watermark) {
		keys, key, _ := keysOf(p.By, r.record)
		if byKey[key] == nil {
			byKey[key] = &keyRows{Pattern: p, keys: keys, watermark: f.watermark}
		}
		if k, row := byKey[key], (patternRow{moment{r.t, i + 1}, r.record}); k.refuses(row) {
			at.dead(r, "pattern")
		} else if !k.passesOver(row) {
			k.rows = append(k.rows, row)
		}
	}
	var all []patternChange
	for _, k := range byKey {
		changes, _ := k.changes()
		all = append(all, changes...)
	}
	slices.SortStableFunc(all, func(a, b patternChange) int {
		return cmp.Or(a.compare(b.moment), slices.CompareFunc(a.keys, b.keys, compare))
	})
	matches := flow{lanes: 1, watermark: f.watermark}
	for _, c := range all {
		matches.rows = append(matches.rows, flowRow{record: c.record, t: c.t, watermark: unmoved})
	}
	return matches
}

// passesOver reports whether a row has none of the fields that the conditions read, and none of them holds for it.
func (k keyRows) passesOver(r patternRow) bool {
	p, fields := k.at(r.t), 0
	var conditions []*Expr
	if p.Clear != nil {
		conditions = append(conditions, p.Clear)
	}
	for _, s := range p.Steps {
		conditions = append(conditions, s.When)
	}
	for _, c := range conditions {
		read := p.fieldsOf(c)
		isPresent := func(e *Expr) bool { return r.record.field(e).kind > null }
		if c == nil || len(read) == 0 && p.readsValues(c) || slices.ContainsFunc(read, isPresent) {
			return false
		}
		withoutValues := func(e *Expr) value {
			if p.readsValues(e) {
				return value{}
			}
			return r.record.field(e)
		}
		if v, err := c.condition(withoutValues); err == nil && v.isTrue() {
			return false
		}
		fields += len(read)
	}
	return fields > 0
}

// refuses reports whether an expression fails for the next row of a key. A condition that reads values is tested for
// each attempt, except those that overlap with an earlier one that is complete.
func (k keyRows) refuses(r patternRow) bool {
	if !k.passesOver(r) {
		k.rows = append(slices.Clip(k.rows), r)
	}
	k.watermark = r.t
	for _, open := k.changes(); open < len(k.rows); open++ {
		if a := k.try(open); a.matched {
			open = a.end - 1
		}
	}
	p := k.at(r.t)
	for _, s := range p.Steps {
		if !p.readsValues(s.When) && k.holds(s.When, r, nil) {
			k.inputs(s, r)
		}
	}
	if !p.readsValues(p.Clear) {
		k.holds(p.Clear, r, nil)
	}
	return k.failed
}

// changes returns the output of a key, and the index of the first row whose attempt may still be alive.
func (k *keyRows) changes() (list []patternChange, open int) {
	var certain moment // an attempt has to wait for those before it
	for open < len(k.rows) {
		a := k.try(open)
		if !a.decided {
			break
		}
		if open == 0 || a.at.compare(certain) > 0 {
			certain = a.at
		}
		if !a.matched {
			open++
			continue
		}
		list, open = append(list, k.change(a, certain, "firing")), a.end
		if k.Clear == nil {
			continue
		}
		var state string
		if state, certain, open = k.endOfAlarm(a, certain); state != "" {
			list = append(list, k.change(a, certain, state))
		}
	}
	return list, open
}

// endOfAlarm returns how and when an alarm ends, and the index of the first row after it. The state is "" if the key is
// still firing.
func (k *keyRows) endOfAlarm(match attempt, fired moment) (state string, at moment, next int) {
	for next = match.end; ; next++ {
		expiry := moment{t: k.expiry(k.rows[next-1].moment, fired)}
		switch {
		case next < len(k.rows) && k.rows[next].compare(fired) <= 0: // the key is not firing before this row
		case next == len(k.rows) && expiry.t > k.watermark:
			return "", fired, next
		case next == len(k.rows) || expiry.t <= k.rows[next].t:
			return "expired", expiry, next
		}
		if r := k.rows[next]; r.compare(fired) >= 0 && k.holds(k.at(r.t).Clear, r, match.taken) {
			return "cleared", r.moment, next
		}
	}
}

// expiry returns when an alarm expires if no row follows the given one. An edit can postpone that, but not advance it.
func (k *keyRows) expiry(last, fired moment) int64 {
	version := k.at(last.t)
	if last.compare(fired) < 0 {
		version = k.at(fired.t - 1)
	}
	t := max(fired.t, last.t+version.Within)
	return max(t, last.t+k.at(t-1).Within)
}

// try follows the attempt that begins with a row.
func (k *keyRows) try(first int) attempt {
	a, step := attempt{taken: make([][]entry, len(k.Steps)), end: first}, 0
	decide := func(matched bool, at moment) attempt {
		a.decided, a.matched, a.at = true, matched, at
		return a
	}
	began := k.rows[first].t
	deadline := began + k.at(began).span()
	for _, r := range k.rows[first:] {
		if r.t >= deadline {
			break
		}
		if now := k.at(r.t); now.span() < k.at(began).span() && k.holds(now.Steps[0].When, r, nil) {
			deadline = min(deadline, r.t+now.span()) // it is due no later than the attempt that this row begins
		}
		for step < len(k.Steps) && !k.holds(k.at(r.t).Steps[step].When, r, a.taken[:step]) {
			if len(a.taken[step]) < k.Steps[step].Rows {
				return decide(false, r.moment)
			}
			step++
		}
		if step == len(k.Steps) {
			return decide(k.For == 0, r.moment)
		}
		s := k.Steps[step]
		a.taken[step], a.end = append(a.taken[step], k.inputs(s, r)), a.end+1
		if !s.Repeats && len(a.taken[step]) == s.Rows {
			step++
		}
		if k.For == 0 && (step == len(k.Steps) || k.at(r.t).Clear != nil && k.hasRequiredRows(a)) {
			return decide(true, r.moment)
		}
	}
	if deadline > k.watermark {
		return a
	}
	return decide(k.hasRequiredRows(a), moment{t: deadline})
}

func (k *keyRows) hasRequiredRows(a attempt) bool {
	return slices.EqualFunc(a.taken, k.Steps, func(rows []entry, s *PatternStep) bool { return len(rows) >= s.Rows })
}

// holds reports whether a row satisfies a condition, which may read the values of the steps that have taken rows.
func (k *keyRows) holds(condition *Expr, r patternRow, taken [][]entry) bool {
	if condition == nil {
		return true
	}
	v, err := condition.condition(func(e *Expr) value {
		if i := slices.IndexFunc(k.values(), func(a Aggregate) bool { return a.Name == e.Text }); i >= 0 {
			return k.results(taken)[i]
		}
		return r.record.field(e)
	})
	k.failed = k.failed || err != nil
	return err == nil && v.isTrue()
}

// inputs evaluates the arguments of the values of a step.
func (k *keyRows) inputs(s *PatternStep, r patternRow) entry {
	in := entry{t: r.t}
	for _, a := range s.Values {
		argument := func(e *Expr) value {
			if e == nil {
				return ofBool(true) // count() counts every row, so any value will do
			}
			v, err := e.eval(r.record.field)
			if err != nil || a.function().refuses(v) {
				k.failed = true
				return value{}
			}
			return v
		}
		in.args, in.bys = append(in.args, argument(a.Arg)), append(in.bys, argument(a.By))
	}
	return in
}

// results returns the values of the first steps.
func (k *keyRows) results(taken [][]entry) (values []value) {
	for step, rows := range taken {
		for i, a := range k.Steps[step].Values {
			v, _ := a.fold([][]entry{rows}, i) // the numbers are too small to overflow
			values = append(values, v)
		}
	}
	return values
}

// change returns the row of a match. Only that of an alarm has the state.
func (k *keyRows) change(match attempt, at moment, state string) patternChange {
	var values []value
	for _, key := range k.keys {
		values = append(values, key.common())
	}
	values = append(values, k.results(match.taken)...)
	if k.Clear != nil {
		values = append(values, ofText(state))
	}
	return patternChange{at, k.keys, objectOf(k.members(), values)}
}

package oracle

import (
	"slices"
)

// Lag gives each row values of the row before of the same key, if that is less than Within ms older.
type Lag struct {
	By     []*Expr
	Values []Member // over the row before
	Within int64
}

// lagged has the values of the last row of a key.
type lagged struct {
	t      int64
	values []value
}

func (l *Lag) json() string {
	return `"lag":{"by":` + operandsJSON(l.By) + `,"values":` + membersJSON(l.Values) + `,"within":` +
		duration(l.Within) + "}"
}

// exprs returns all expressions.
func (l *Lag) exprs() (list []*Expr) {
	if l == nil {
		return nil
	}
	list = slices.Clone(l.By)
	for _, m := range l.Values {
		list = append(list, m.Expr)
	}
	return list
}

// with returns the step with other expressions.
func (l *Lag) with(change func(*Expr) *Expr) *Lag {
	if l == nil {
		return nil
	}
	after := &Lag{Within: l.Within}
	for _, e := range l.By {
		after.By = append(after.By, change(e))
	}
	for _, m := range l.Values {
		after.Values = append(after.Values, Member{m.Name, change(m.Expr)})
	}
	return after
}

// waits reports whether rows wait for the watermark before groups.
func (q *Query) waits() bool { return q.Distinct != nil || q.Lag != nil }

// added returns the names of the members that lookups and "lag" add to rows.
func (q *Query) added() (names []string) {
	for _, l := range q.Lookups {
		names = append(names, l.As)
	}
	if q.Lag != nil {
		for _, m := range q.Lag.Values {
			names = append(names, m.Name)
		}
	}
	return names
}

// follow prepares a row for "lag". The result adds the values to the row when it is its turn; ok is false if an
// expression fails.
func (e *evaluation) follow(record value, t int64) (turn func() value, ok bool) {
	_, key, ok := keysOf(e.q.Lag.By, record)
	if !ok {
		return nil, false
	}
	next := lagged{t: t}
	for _, m := range e.q.Lag.Values {
		v, err := m.Expr.eval(record.field)
		if err != nil {
			return nil, false
		}
		next.values = append(next.values, v)
	}
	return func() value {
		if e.last == nil {
			e.last = map[string]lagged{}
		}
		before, found := e.last[key]
		e.last[key] = next
		for i, m := range e.q.Lag.Values {
			v := value{kind: null}
			if found && t-before.t < e.q.Lag.Within {
				v = before.values[i]
			}
			record = record.withMember(m.Name, v)
		}
		return record
	}, true
}

// addLag has some queries use values of the row before. It has its own sequence of random numbers.
func addLag(c *Case) {
	q := c.Query
	g := newGenerator(c.Seed, 11, q.leaves())
	if c.Crowd || !g.chance(0.2) {
		return
	}
	by := g.rowKey(q)
	of := g.anything(g.IntN(2))
	q.Lag = &Lag{By: []*Expr{by}, Values: []Member{{"before", of}},
		Within: 1 + g.Int64N(pick(g, int64(2), second, hour, 10*day, 4000*day))}
	if g.chance(0.3) {
		q.Lag.Values = append(q.Lag.Values, Member{"a b", pick(g, g.leaf.all...)})
	}
	if q.Filter == nil && g.chance(0.4) {
		q.Filter = pick(g, op("!=", field("before"), of), op("nil", field("before")), op("notnil", field("before")))
	}
	switch {
	case q.Window > 0 && g.chance(0.6):
		q.GroupBy = append(slices.Clip(q.GroupBy), named("lagged", field("before")))
	case q.Window == 0 && q.Select != nil:
		q.Select = append(slices.Clip(q.Select), Member{"lagged", field("before")})
	}
}

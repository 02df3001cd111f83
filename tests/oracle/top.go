package oracle

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Top keeps the first rows of each window, ordered by a member of the output rows.
type Top struct {
	By   string
	Desc bool
	N    int
	Per  []string
}

func (t *Top) json() string {
	by := t.By
	if t.Desc {
		by = "-" + by
	}
	var per []string
	for _, name := range t.Per {
		per = append(per, quote(name))
	}
	return fmt.Sprintf(`"top":{"by":%s,"n":%d,"per":[%s]}`, quote(by), t.N, strings.Join(per, ","))
}

// ranked is a grouped row with the values that determine its rank. Before ranking, rows are in the order of their group
// keys.
type ranked struct {
	row row
	by  value
	per []value
	put func() // emits the row
}

// rank computes the values that determine the rank of a grouped row. It returns false if one of them cannot be
// computed.
func (q *Query) rank(r row) (ranked, bool) {
	member := func(name string) (value, bool) {
		for _, m := range q.Select {
			if m.Name == name {
				v, err := m.Expr.eval(r)
				return v, err == nil
			}
		}
		return r(&Expr{Op: "field", Text: name}), true
	}
	place := ranked{row: r}
	ok := false
	if place.by, ok = member(q.Top.By); !ok {
		return place, false
	}
	for _, name := range q.Top.Per {
		v, ok := member(name)
		if !ok {
			return place, false
		}
		place.per = append(place.per, v)
	}
	return place, true
}

// first ranks the rows of a window and emits the first ones.
func (t *Top) first(rows []ranked) {
	slices.SortStableFunc(rows, func(a, b ranked) int {
		if c := slices.CompareFunc(a.per, b.per, compare); c != 0 {
			return c
		}
		switch {
		case a.by.none() && b.by.none():
			return 0
		case a.by.none():
			return 1
		case b.by.none():
			return -1
		case t.Desc:
			return compare(b.by, a.by)
		}
		return compare(a.by, b.by)
	})
	n := 0
	for i, r := range rows {
		if i > 0 && slices.CompareFunc(r.per, rows[i-1].per, compare) != 0 {
			n = 0
		}
		if n++; n <= t.N {
			r.put()
		}
	}
}

// addTop makes some queries keep only the first rows of their windows. It has its own sequence of random numbers.
func addTop(c *Case) {
	g := newGenerator(c.Seed, 6, leaves{})
	q := c.Query
	if q.Window == 0 || q.Session || q.Changes || !g.chance(0.25) {
		return
	}
	q.Top = g.top(q)
}

// top returns a ranking by members of the output rows of a query.
func (g *generator) top(q *Query) *Top {
	var members []string
	for _, m := range q.Select {
		members = append(members, m.Name)
	}
	if members == nil {
		for _, k := range q.GroupBy {
			members = append(members, k.Text)
		}
		for _, a := range q.Aggregates {
			members = append(members, a.Name)
		}
	}
	t := &Top{By: members[g.IntN(len(members))], Desc: g.chance(0.6), N: cmp.Or(g.IntN(4), 20)}
	if g.chance(0.4) {
		t.Per = append(t.Per, members[g.IntN(len(members))])
	}
	return t
}

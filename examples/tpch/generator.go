package tpch

import (
	"math/rand/v2"
	"slices"
)

// Change is a new version of a row, or its deletion.
type Change struct {
	Key Row // the first columns
	Row Row // nil = the row is deleted
}

// Generator makes the rows of the tables and changes of them. The same seed, scale and calls give the same rows.
//
// Scale 1 has about 1,000 orders with 4,000 lines. So that every question finds rows in so little data, the values
// that the questions ask for are much more frequent than others. Changes do not respect foreign keys: a line may lose
// its order, and get it back later.
type Generator struct {
	values
	rows map[string][]Row // by table and by the number of the key; nil = there is no such row at present
}

// NewGenerator returns a generator with empty tables. scale is at least 1.
func NewGenerator(seed uint64, scale int) *Generator {
	return &Generator{
		values: values{
			Rand: rand.New(rand.NewPCG(seed, 0)), seed: seed,
			suppliers: 50 * scale, customers: 200 * scale, parts: 200 * scale, orders: 1100 * scale,
		},
		rows: map[string][]Row{},
	}
}

// Load returns the first rows of a table. It leaves some keys free for later inserts.
func (g *Generator) Load(t Table) (changes []Change) {
	keys, row := g.of(t)
	g.rows[t.Name] = make([]Row, keys)
	for n := range keys {
		if g.loaded(t, n) {
			r := row(n)
			g.rows[t.Name][n], changes = r, append(changes, Change{r[:t.KeySize], r})
		}
	}
	return changes
}

// Change inserts, updates and deletes rows of a table that has been loaded, for about one key in twelve.
func (g *Generator) Change(t Table) (changes []Change) {
	keys, row := g.of(t)
	for range keys / 12 {
		n := g.IntN(keys)
		old, next := g.rows[t.Name][n], row(n)
		key := next[:t.KeySize]
		switch {
		case old == nil:
		case g.oneIn(3):
			next = nil
		default:
			next = slices.Clone(next)
			for i := range next {
				if g.oneIn(2) {
					next[i] = old[i]
				}
			}
		}
		g.rows[t.Name][n], changes = next, append(changes, Change{key, next})
	}
	return changes
}

// of returns the number of keys of a table, and a function that makes a random row for the key with a number.
func (g *Generator) of(t Table) (keys int, row func(n int) Row) {
	switch t.Name {
	case "region":
		return len(regions), func(n int) Row { return Row{number(n), regions[n]} }
	case "nation":
		return len(nations), g.nation
	case "supplier":
		return g.suppliers, g.supplier
	case "customer":
		return g.customers, g.customer
	case "part":
		return g.parts, g.part
	case "partsupp":
		return g.parts * offersOfPart, g.offer
	case "orders":
		return g.orders, g.order
	}
	return g.orders * linesOfOrder, g.line
}

// loaded reports whether the key with a number has a row from the start.
func (g *Generator) loaded(t Table, n int) bool {
	switch t.Name {
	case "region", "nation":
		return true
	case "lineitem":
		return isBulk(n/linesOfOrder) || g.oneIn(2)
	}
	return !g.oneIn(12)
}

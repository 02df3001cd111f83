package plan

import (
	"fmt"

	"leat/operators"
	"leat/operators/lookupcache"
	"leat/operators/tables"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/relation"
)

// KeyValues are the key-value namespaces that lookups read.
type KeyValues = lookupcache.Store

// lookup is the step of a relation.Lookup.
type lookup struct {
	relation.Lookup
	memberFields
	key      *expr.Expr // over the rows before the lookup
	number   int        // from 1
	identity []int      // columns that tell rows of tables apart; nil for streams
}

func (s *stage) layOutLookup(op relation.Lookup, n *relation.Node) {
	l := &lookup{Lookup: op, number: len(s.lookups) + 1}
	if n.OverTables() {
		l.identity = s.columns.all(n.Key)
	}
	l.key = s.columns.expr(op.Key)
	s.columns.decode(op.As, "lookup "+op.As.Name, &l.memberFields)
	s.steps, s.lookups = append(s.steps, l), append(s.lookups, l)
}

func (p *lookup) build(b *building) error {
	c := operators.LookupConfig{Key: b.layout.value(p.key), Inner: !p.Left, Columns: b.layout.all(p.columns)}
	cached := lookupBytes / len(b.plan.Namespaces) / (b.total + 1)
	for range b.total + 1 {
		c.Tables = append(c.Tables, lookupcache.New(b.values, p.KV, p.paths, cached))
	}
	if !b.stage.rows.OverTables() {
		b.add("lookup", p.title(), operators.NewLookup(c))
		return nil
	}
	width := len(b.stage.ungroupedColumns())
	b.add("lookup", p.title(), tables.NewLookup(c, b.layout.all(p.identity), b.stage.unnests, width))
	b.Endless = append(b.Endless, b.last)
	return nil
}

func (p *lookup) text(*stage) []string { return []string{"look up " + p.title()} }

func (p *lookup) kind() string {
	if p.Left {
		return "left"
	}
	return "inner"
}

func (p *lookup) title() string {
	return fmt.Sprintf("%s in kv %s as %s, %s", p.key.String(), p.KV, memberText(p.As.Name), p.kind())
}

func (p *lookup) nodes(*stage) []explain.Node {
	id := "lookup"
	if p.number > 1 {
		id += fmt.Sprint(p.number)
	}
	fields := make([]string, len(p.paths))
	for i, path := range p.paths {
		fields[i] = p.As.Path.Concat(path).String()
	}
	return []explain.Node{{ID: id, Kind: "lookup", Text: p.title(), Detail: map[string]any{
		"kv": p.KV, "key": p.key.String(), "as": p.As.Name, "type": p.kind(), "fields": fields,
	}}}
}

// lookupBytes is the approximate memory limit of a query for cached values, without those used by current batches.
const lookupBytes = 32 << 20

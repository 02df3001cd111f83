package plan

import (
	"fmt"

	"leat/operators"
	"leat/operators/lookupcache"
	"leat/operators/tables"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/relation"
)

// KeyValues are the key-value namespaces that lookups read.
type KeyValues = lookupcache.Store

// lookup is the step of a relation.Lookup.
type lookup struct {
	relation.Lookup
	nestedFields
	key      *expr.Expr // over the rows before the lookup
	number   int        // from 1
	identity []int      // the key columns of table rows; nil for streams
}

func (s *stage) layOutLookup(op relation.Lookup, n *relation.Node) {
	l := &lookup{Lookup: op, number: len(s.lookups) + 1}
	if n.OverTables() {
		l.identity = s.columns.all(n.Key)
	}
	l.key = s.columns.expr(op.Key)
	s.columns.decode(op.As, "lookup "+op.As.Name, &l.nestedFields)
	s.steps, s.lookups = append(s.steps, l), append(s.lookups, l)
}

func (l *lookup) build(b *builder) error {
	c := operators.LookupConfig{Key: b.layout.value(l.key), Inner: !l.Left, Columns: b.layout.all(l.columns)}
	cached := lookupBytes / len(b.plan.Namespaces) / (b.total + 1)
	for range b.total + 1 {
		c.Tables = append(c.Tables, lookupcache.New(b.values, l.KV, l.paths, cached))
	}
	if !b.stage.rows.OverTables() {
		b.add("lookup", l.title(), operators.NewLookup(c))
		return nil
	}
	width := len(b.stage.ungroupedColumns())
	b.add("lookup", l.title(), tables.NewLookup(c, b.layout.all(l.identity), b.stage.unnests, width))
	b.Endless = append(b.Endless, b.last)
	return nil
}

func (l *lookup) text(*stage) []string { return []string{"look up " + l.title()} }

func (l *lookup) kind() string {
	if l.Left {
		return "left"
	}
	return "inner"
}

func (l *lookup) title() string {
	return fmt.Sprintf("%s in kv %s as %s, %s", l.key.String(), l.KV, quoteName(l.As.Name), l.kind())
}

func (l *lookup) nodes(*stage) []explain.Node {
	id := "lookup"
	if l.number > 1 {
		id += fmt.Sprint(l.number)
	}
	fields := make([]string, len(l.paths))
	for i, path := range l.paths {
		fields[i] = l.As.Path.Concat(path).String()
	}
	return []explain.Node{{ID: id, Kind: "lookup", Text: l.title(), Detail: map[string]any{
		"kv": l.KV, "key": l.key.String(), "as": l.As.Name, "type": l.kind(), "fields": fields,
	}}}
}

// lookupBytes is the approximate limit on a query's cache of looked-up values. Values in current batches do not count.
const lookupBytes = 32 << 20

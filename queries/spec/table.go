package spec

import (
	"slices"

	"leat/codecs"
)

// Table is the member "table" of a source whose records are rows that change: each replaces the one before of its key.
type Table struct {
	Key      []Field // what names a row
	Debezium bool    // the source has an envelope
	At       *Node
}

// Tables reports whether the query reads tables, so that its rows change.
func (q *Query) Tables() bool { return len(q.Sources) > 0 && q.Sources[0].Table != nil }

// Identity returns the fields that tell the latest rows of the query apart: those of "group_by", or RowKey.
func (q *Query) Identity() []Field {
	if !q.Tables() || q.Window != nil {
		return q.GroupBy
	}
	return q.RowKey()
}

// RowKey returns the fields that tell the rows of tables apart before they are grouped: the key of the table. Joined
// rows need the keys of both sides, unless each row of a side has at most one partner.
func (q *Query) RowKey() []Field {
	if q.FiltersLeft() {
		return q.Sources[0].Table.Key
	}
	return q.JoinedKey()
}

// JoinedKey is like RowKey, but in a join each field begins with the name of its side.
func (q *Query) JoinedKey() []Field {
	fields, _, _ := q.rowKey()
	return fields
}

// EitherKey reports whether RowKey is two fields of which the one that is not null tells the rows apart too. So it is
// after a full join by nothing but the keys of both sides: two rows with equal keys always become one.
func (q *Query) EitherKey() bool {
	_, either, _ := q.rowKey()
	return either
}

// Present is the hidden member that is 1 in each row of a stage. It is a part of the key after a full join if a row
// of either side may have a key of nothing but nulls, as a group may. Two such rows without a partner would otherwise
// have the same key.
const Present = "(present)"

// rowKey also reports whether all fields of the key may be null in a row.
func (q *Query) rowKey() (fields []Field, either, nullable bool) {
	fields, nullable = q.Sources[0].Table.Key, q.Sources[0].nullableKey()
	if q.Join != nil {
		fields = keyOf("left", fields)
	}
	for i, j := 1, q.Join; j != nil && i < len(q.Sources); i, j = i+1, j.Next {
		if j.Filters() {
			continue
		}
		right := keyOf(j.As, q.Sources[i].Table.Key)
		leftOnce, rightOnce := true, true // whether a row of the other side has at most one partner on this one
		for _, f := range fields {
			leftOnce = leftOnce && j.compares(f, 0, i == 1)
		}
		for _, f := range right {
			rightOnce = rightOnce && j.compares(f, 1, true)
		}
		switch rightNullable := q.Sources[i].nullableKey(); {
		case rightOnce && (j.Type == "inner" || j.Type == "left"):
		case leftOnce && (j.Type == "inner" || j.Type == "right"):
			fields, either, nullable = right, false, rightNullable
		default:
			either = leftOnce && rightOnce && len(fields)+len(right) == 2 && len(j.On) == 1 && j.Filter == nil
			fields = append(slices.Clip(fields), right...)
			if j.Type == "full" && nullable && rightNullable {
				present := hiddenField(Present).of(j.As)
				present.At = q.Sources[i].At
				fields = append(fields, present)
			}
			nullable = nullable || rightNullable
		}
	}
	return fields, either, nullable
}

// nullableKey reports whether all fields of the key of a table may be null in a row. The records of topics have keys,
// the rows of a union their entry, and those of a rolling stream their number.
func (s *Source) nullableKey() bool {
	return s.Newest || len(s.From) == 1 && !s.Rolling && s.From[0].nullableKey
}

// keyOf returns the key of a table as fields of joined rows.
func keyOf(side string, key []Field) (fields []Field) {
	for _, f := range key {
		fields = append(fields, f.of(side))
	}
	return fields
}

// of returns the field of a side in joined rows. An expression is key().
func (f Field) of(side string) Field {
	f.Text = side + "." + f.Text
	if f.Expr != "" {
		f.Expr = side + "." + f.Expr
		return f
	}
	f.Path = codecs.NewPath(append([]codecs.Step{{Member: side}}, f.Path.Steps()...)...)
	return f
}

// compares reports whether rows are joined only if a field of joined rows equals something. The pairs in "on" name the
// fields of a side in its own rows if own is set.
func (j *Join) compares(f Field, side int, own bool) bool {
	return slices.ContainsFunc(j.On, func(pair [2]Field) bool {
		on := pair[side]
		if own {
			on = on.of([]string{"left", j.As}[side])
		}
		return on.Expr == f.Expr && (f.Expr != "" || on.Path.Equal(f.Path))
	})
}

// HasView reports whether the latest rows can be read by their identity.
func (q *Query) HasView() bool { return q.Window != nil || q.Tables() && !q.OnlyAdds() }

// table reads true or {"key", "envelope"}. The key is that of the record if none is given.
func (p *parser) table(n *Node) *Table {
	const form = `"table" is true, or an object like {"key": "id"}`
	t := &Table{At: n, Key: []Field{{Text: "key()", Expr: "key()", At: n}}}
	t.Debezium = n.Member("envelope") != nil || n.Parent.Member("envelope") != nil
	if n.Kind == codecs.Bool {
		if !n.Value.Bool() {
			return nil
		}
		return t
	}
	if ttl := n.Member("ttl"); ttl != nil {
		p.Invalid(ttl, `"ttl" goes with the table on the right of a join: here a row counts until it is replaced or deleted`)
		return t
	}
	if !p.Object(n, form, "key", "envelope") {
		return t
	}
	key := n.Member("key")
	if key == nil {
		return t
	}
	list := []*Node{key}
	if key.Kind == codecs.Array {
		if list = key.Children; len(list) == 0 || len(list) > MaxGroupBy {
			p.Invalid(key, `"key" is a path, an expression or a list of 1 to %d of them`, MaxGroupBy)
			return t
		}
	}
	t.Key = nil
	for _, e := range list {
		field, ok := p.FieldOrExpr(e)
		if ok && t.Debezium && field.Expr != "" {
			p.Invalid(e, `with "envelope" a key is a path, so that it can also be read from the row before a change`)
		}
		if ok {
			t.Key = append(t.Key, field)
		}
	}
	return t
}

// tableJoin reads what a join of tables has besides "on" and "filter".
func (p *parser) tableJoin(join, table *Node, right *Source) {
	p.tableOf(right, table)
	if right.Table == nil && right.From != nil {
		p.Invalid(right.At, `the left side is a table, so this one has to be a table too, but the rows of %q are a stream: `+
			`add "table": {"key": "id"} here for the newest row of each key, or "emit": "changes" to a stage with windows`,
			right.From[0].Name)
	} else if right.Table == nil && right.At != nil {
		p.Invalid(right.At, `the left side is a table, so this one has to be a table too: add "table": true. `+
			`A stream is joined to a table as its left side, and the table says {"ttl": "30d"}`)
	}
	p.refuse(join, `for tables: their rows count until they are replaced or deleted`, "window", "dedupe_once",
		"allowed_lateness")
}

// ofTables checks a query over tables, and sets its defaults. A member that cannot follow changes is refused.
func (p *parser) ofTables() {
	if !p.spec.Tables() {
		return
	}
	s, root := p.spec, p.at.root
	s.Changes = true
	for i := range s.Sources {
		source := &s.Sources[i]
		if source.Table == nil { // reported by tableJoin
			source.Table = &Table{}
			continue
		}
		if source.From == nil {
			p.keyInJoin(source)
			p.checkTable(source)
		}
	}
	p.refuse(root, `for a table: a row counts until it is replaced or deleted`, "ttl", "allowed_lateness")
	if n := root.Member("window"); n != nil {
		p.Invalid(n, `rows of a table have no event time, by which windows go: group by a time in the row, as `+
			`"group_by": [{"day": "date(created)"}]`)
	}
	if n := root.Member("emit"); n != nil && n.Kind == codecs.String && n.Value.Str == "final" {
		p.Invalid(n, `the rows of a table are never final: "emit" is "changes", or {"changes": {"every": "1s"}}`)
	}
	for _, step := range p.known {
		if step.Unchanging == "" {
			continue
		}
		at := []*Node{root.Member(step.Name)}
		for _, source := range s.Sources {
			at = append(at, source.At.Member(step.Name))
		}
		for _, n := range at {
			if n != nil {
				p.Invalid(n, `%q cannot follow a table, whose rows change: %s`, step.Name, step.Unchanging)
			}
		}
	}
}

// checkTable refuses the members that a topic cannot have if it is a table.
func (p *parser) checkTable(s *Source) {
	p.refuse(s.At, `for a table: a row counts until it is replaced or deleted`, "event_time", "event_time_unit",
		"max_out_of_orderness", "max_ahead", "idle_advance")
	if start := s.At.Member("start"); start != nil && s.Start.Kind != StartEarliest {
		p.Invalid(start, `a table is read from its first record on: rows that have not changed since would be missing`)
	}
}

// keyInJoin refuses a key that joined rows cannot name.
func (p *parser) keyInJoin(s *Source) {
	for _, f := range s.Table.Key {
		if p.spec.Join != nil && f.Expr != "" && f.Expr != "key()" {
			p.Invalid(f.At, `in a join the key of a table is a path or key()`)
		}
	}
}

// refuse reports members that have no meaning for tables.
func (p *parser) refuse(in *Node, why string, names ...string) {
	for _, name := range names {
		if n := in.Member(name); n != nil {
			p.Invalid(n, `%q has no meaning %s`, name, why)
		}
	}
}

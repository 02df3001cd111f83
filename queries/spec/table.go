package spec

import "leat/codecs"

// Table is the field "table" of a source whose rows change: each record replaces the previous one with its key.
type Table struct {
	// Key is "key" as written. Without it, the rows have the key of the stage, of the source's table, or of the records.
	Key []Field
	At  *Node
}

// overTables reports whether the first source is read as a table. That decides which members the query may have.
func (q *Query) overTables() bool { return len(q.Sources) > 0 && q.Sources[0].Table != nil }

const keyForm = `"key" must be a path, an expression or a list of 1 to %d of them`

// table reads true or {"key", "envelope"}.
func (p *parser) table(n *Node) *Table {
	const form = `"table" must be true or an object like {"key": "id"}`
	t := &Table{At: n}
	if n.Kind == codecs.Bool {
		if !n.Value.Bool() {
			return nil
		}
		return t
	}
	if ttl := n.Member("ttl"); ttl != nil {
		p.Invalid(ttl, `"ttl" applies only to the table on the right of a join: here a row stays until it is replaced or `+
			`deleted`)
		return t
	}
	if !p.Object(n, form, "key", "envelope", "insert_only") {
		return t
	}
	key := n.Member("key")
	if key == nil {
		return t
	}
	list := []*Node{key}
	if key.Kind == codecs.Array {
		if list = key.Children; len(list) == 0 || len(list) > MaxGroupBy {
			p.Invalid(key, keyForm, MaxGroupBy)
			return t
		}
	}
	enveloped := n.Member("envelope") != nil || n.Parent.Member("envelope") != nil
	for _, e := range list {
		field, ok := p.FieldOrExpr(e)
		if ok && enveloped && field.Expr != "" {
			p.Invalid(e, `with "envelope", a key must be a field path, so that it can also be read from the row before a `+
				`change`)
		}
		if ok {
			t.Key = append(t.Key, field)
		}
	}
	return t
}

// insertOnly makes a table of a stream if the source says "table": {"insert_only": true}.
func (p *parser) insertOnly(s Source) Source {
	table := s.At.Member("table")
	flag := table.Member("insert_only")
	if flag == nil || s.Table != nil || s.From == nil && s.Topic == "" {
		return s
	}
	if flag.Kind != codecs.Bool || !flag.Value.Bool() {
		p.Invalid(flag, `"insert_only" must be true; leave it out to let a record replace the row with its key`)
	}
	for _, m := range table.given() {
		if m.Name != "insert_only" {
			p.Invalid(m, `%q has no meaning with "insert_only": each record is a separate row, and is never removed`, m.Name)
		}
	}
	s = p.staged(s)
	s.InsertOnly, s.Table = true, &Table{At: table}
	return s
}

// tableJoin reads what a join of tables has besides "on" and "filter".
func (p *parser) tableJoin(join, table *Node, right *Source) {
	p.tableOf(right, table)
	if right.Table == nil && right.From != nil {
		p.Invalid(right.At, `the left side is a table, so this one has to be a table too, but the rows of %q are a stream: `+
			`add "table": {"key": "id"} here for the newest row of each key, or "emit": "changes" to a stage with windows`,
			right.From[0].Name)
	} else if right.Table == nil && right.At != nil {
		p.Invalid(right.At, `the left side is a table, so this one has to be a table too: add "table": true. To join a `+
			`stream to a table, put the stream on the left, and give the right side "table": {"ttl": "30d"}`)
	}
	p.refuse(join, `for tables: their rows stay until they are replaced or deleted`, "window", "dedupe_once",
		"allowed_lateness")
}

// ofTables checks a query over tables, and sets its defaults. A member that cannot follow changes is refused.
func (p *parser) ofTables() {
	if !p.spec.overTables() {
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
	p.refuse(root, `for a table: a row stays until it is replaced or deleted`, "ttl", "allowed_lateness")
	if n := root.Member("window"); n != nil {
		p.Invalid(n, `windows need event times, which the rows of a table do not have: group by a time in the row, as in `+
			`"group_by": [{"day": "date(created)"}]`)
	}
	if n := root.Member("emit"); n != nil && n.Kind == codecs.String && n.Value.Str == "final" {
		p.Invalid(n, `the rows of a table are never final: "emit" must be "changes", or {"changes": {"every": "1s"}}`)
	}
	for _, step := range p.env.Steps {
		if step.Unchanging == "" {
			continue
		}
		at := []*Node{root.Member(step.Name)}
		for _, source := range s.Sources {
			at = append(at, source.At.Member(step.Name))
		}
		for _, n := range at {
			if n != nil {
				p.Invalid(n, `%q cannot be used on a table, whose rows change: %s`, step.Name, step.Unchanging)
			}
		}
	}
}

// checkTable refuses the members that a topic cannot have if it is a table.
func (p *parser) checkTable(s *Source) {
	p.refuse(s.At, `for a table: a row stays until it is replaced or deleted`, timeMembers...)
	if start := s.At.Member("start"); start != nil && s.Start.Kind != StartEarliest {
		p.Invalid(start, `a table must be read from its first record, or older rows would be missing: remove "start"`)
	}
}

// keyInJoin refuses a key that joined rows cannot name.
func (p *parser) keyInJoin(s *Source) {
	for _, f := range s.Table.Key {
		if p.spec.Join != nil && f.Expr != "" && f.Expr != "key()" {
			p.Invalid(f.At, `in a join, the key of a table must be a field path or key()`)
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

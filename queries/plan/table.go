package plan

import (
	"cmp"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/operators"
	"leat/operators/tables"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/plan/relation"
	"leat/queries/plan/rowformat"
	"leat/queries/spec"
	"leat/queries/spec/lower"
	"leat/queries/sql/sqltype"
)

// table is the step of a source that is a table. It keeps the newest row of each key, so that later steps get the rows
// that are added and retracted.
type table struct {
	number   int // of the source
	key      []relation.Column
	keys     []int      // columns of key
	compared []int      // like keys, with one notation for equal times
	before   []int      // columns of key in the row before the change; nil if there is none, or if the record has the key
	computed []computed // columns of keys and compared
}

// layOutTable lays out a relation.Scan of a table. as03 says that the state has the columns of release 0.3.
func (s *source) layOutTable(as03 bool) {
	t := &table{number: s.number, key: s.read.Key}
	if s.from.Writer != nil {
		s.field(codecs.MemberPath(rowformat.WholeIdentity))
	}
	for _, c := range t.key {
		column, e := s.columns.operand(relation.Output{Column: c, Expr: s.read.KeyValue(c)}, &t.computed)
		s.columns.placed[c.ID], t.keys = column, append(t.keys, column)
		key := e.Key()
		if d := s.from.SQLTable; d != nil {
			key = cmp.Or(d.ComparedKey(c.Path, column), key)
		}
		// The database keeps the values of its primary key apart, and the keys of the records spell them.
		if key != e && !s.from.ByPrimaryKey {
			column = s.columns.add(codecs.MemberPath(c.Name), "key of "+e.String())
			t.computed = append(t.computed, computed{column, key})
		}
		t.compared = append(t.compared, column)
	}
	if as03 && !s.from.Debezium && len(t.key) == 1 && t.key[0].IsField() {
		// Nothing reads this column, but the stored rows have it.
		s.parse(lower.RecordKey)
	}
	if s.from.Debezium {
		s.field(debezium.Op) // see stage.records
		for _, c := range t.key {
			if c.IsField() {
				t.before = append(t.before, s.field(codecs.NewPath(debezium.Before).Concat(c.Path)))
			}
		}
	}
	s.table = t
}

func (t *table) build(b *building) error {
	from := &b.stage.Sources[t.number]
	c := tables.Config{
		Keys: b.layout.all(t.compared), Before: b.layout.all(t.before), Computed: b.layout.computed(t.computed),
		First: len(b.Times) - b.lanes[t.number].Count, Partitions: b.lanes[t.number].Count,
		Records: b.stage.records(t.number), FromRecordKey: t.readsOnlyRecordKey(b.stage.sources[t.number]),
		Width: len(from.Paths) + len(from.Meta) + len(t.computed), // other columns are added to the rows that it emits
	}
	c.KeyPaths, c.Names = from.pathsAt(c.Keys), from.columnTexts(c.Width)
	if d := from.SQLTable; d != nil && d.CanonicalKeys { // the keys of the records spell the compared values
		c.KeyPaths = from.pathsAt(b.layout.all(t.keys))
		c.OneReading = len(d.Key) == 1 && d.Column(d.Key[0]).Type.Is(sqltype.JSONB)
	}
	if from.SQLTable != nil {
		c.KeyValue = from.SQLTable.KeyValues(c.KeyPaths)
	}
	c.ByRecord = c.FromRecordKey && len(t.keys) == 1 && t.computed == nil &&
		!from.Meta[c.Keys[0]-len(from.Paths)].DecodesKeys()
	c.Withdrawable = !slices.ContainsFunc(from.Paths, codecs.MemberPath(operators.WithdrawnMember).Equal)
	if c.OfSource {
		c.Withdrawable = false
		if !from.ByPrimaryKey { // a key may look like that of its record by chance
			c.KeyPaths = nil
		}
		for _, path := range c.KeyPaths {
			c.KeyKinds = append(c.KeyKinds, rowformat.Column(from.Described.Row, rowformat.ColumnName(path)).Kinds)
		}
	}
	if from.Writer != nil {
		from.ofResults(&c)
	}
	op := tables.New(c)
	for p := range c.Partitions {
		b.Tables[c.First+p] = op
	}
	b.tables[t.number] = op
	b.add("table", t.title(), op)
	b.Endless = append(b.Endless, b.last)
	b.behind = 0
	return nil
}

// readsOnlyRecordKey reports whether the key of a row depends on nothing but key().
func (t *table) readsOnlyRecordKey(from *source) bool {
	read := slices.Clone(t.keys)
	for _, c := range t.computed {
		read = append(slices.DeleteFunc(read, func(column int) bool { return column == c.column }), c.expr.Columns()...)
	}
	return !slices.ContainsFunc(read, func(column int) bool {
		return column < expr.MetaBase || !from.fields.Meta[column-expr.MetaBase].ReadsKeys()
	})
}

func (t *table) nodes(*stage) []explain.Node {
	return []explain.Node{{ID: "table", Kind: "table", Text: t.title()}}
}

func (t *table) text(*stage) []string { return nil } // see source.text

func (t *table) title() string { return newestText(t.key) }

func newestText(key []relation.Column) string {
	names := make([]string, len(key))
	for i, c := range key {
		names[i] = c.Name
	}
	return "the newest row of each " + strings.Join(names, ", ")
}

// changesText describes what a query over tables emits.
func (p *stage) changesText() string {
	text := "the rows that are new, and withdraw those that are gone"
	if top := p.ranked; top != nil {
		text += ", of " + top.title()
	}
	if p.EveryMs > 0 {
		text += ", every " + spec.FormatDuration(p.EveryMs)
	}
	return text
}

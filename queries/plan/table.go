package plan

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/tables"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// table is the step of a source that is a table. It keeps the newest row of each key, so that later steps get the rows
// that are added and retracted.
type table struct {
	number   int // of the source
	key      []spec.Field
	keys     []int      // columns of key
	compared []int      // like keys, with one notation for equal times
	before   []int      // columns of key in the row before the change; nil if there is none, or if the record has the key
	computed []computed // columns of keys and compared
}

// table resolves the key of a source that is a table.
func (b *binder) table(number int) {
	s := &b.bound.sources[number]
	t := &table{number: number, key: b.spec.inputs[number].key}
	for i := range t.key {
		if col, e := b.field(&t.key[i], &b.sources[number], &s.added, &t.computed); e != nil {
			t.keys = append(t.keys, col)
			// The database keeps the values of its primary key apart, and the keys of the records spell them.
			if key := e.Key(); key != e && !hasPrimaryKey(&b.spec.Sources[number]) {
				col = s.added.next(memberPath(t.key[i].Text), "key of "+e.String())
				t.computed = append(t.computed, computed{col, key})
			}
			t.compared = append(t.compared, col)
		}
	}
	as03 := b.bound.dialect != CurrentDialect || b.bound.beside03
	if key := t.key; as03 && !s.debezium && len(key) == 1 && key[0].Expr == "" {
		// Nothing reads this column, but release 0.3 writes it to the state, and cannot restore rows without it.
		b.field(&spec.Field{Text: "key()", Expr: "key()", At: key[0].At}, &b.sources[number], &s.added, &t.computed)
	}
	if s.debezium {
		column := func(steps ...codecs.Step) int {
			col, err := b.sources[number].Decoded(codecs.NewPath(steps...))
			if err != nil {
				b.Invalid(b.spec.Sources[number].Table.At, "%v", err)
			}
			return col
		}
		column(debezium.Op.Steps()...) // see stage.records
		for _, key := range t.key {
			if key.Expr == "" {
				t.before = append(t.before, column(append([]codecs.Step{debezium.Before}, key.Path.Steps()...)...))
			}
		}
	}
	s.table = t
}

// identity returns the columns that tell the rows of tables apart before they are grouped.
func (b *binder) identity() (columns []int) {
	if b.spec.Join == nil {
		if s := &b.bound.sources[0]; s.stages != nil {
			return slices.Clone(s.key)
		}
		return slices.Clone(b.bound.sources[0].table.keys)
	}
	rows, key := b.joinedRows(len(b.sources)), b.spec.joined.Key
	if b.spec.FiltersLeft() { // the name of the side keeps a field apart from one that is called "left"
		key = relation.New(relation.Alias{Name: "left"}, b.spec.joined).Key
	}
	for _, field := range fieldsOf(key, b.spec.At.Member("join")) {
		col := 0
		if b.Found() == 0 && !b.spec.Flawed { // otherwise its source may have reported it
			col, _ = b.field(&field, rows, b.added, nil) // always a field
		}
		columns = append(columns, col)
	}
	return columns
}

func (t *table) build(b *building) error {
	from := &b.stage.Sources[t.number]
	c := tables.Config{
		Keys: b.layout.all(t.compared), Before: b.layout.all(t.before), Computed: b.layout.computed(t.computed),
		First: len(b.Times) - b.lanes[t.number].Count, Partitions: b.lanes[t.number].Count,
		Records: b.stage.records(t.number), FromRecordKey: t.readsOnlyRecordKey(&b.stage.bound.sources[t.number]),
		Width: len(from.Paths) + len(from.Meta) + len(t.computed), // other columns are added to the rows that it emits
	}
	c.KeyPaths, c.Names = from.pathsAt(c.Keys), from.columnTexts(c.Width)
	c.ByRecord = c.FromRecordKey && len(t.keys) == 1 && t.computed == nil
	c.Withdrawable = !slices.ContainsFunc(from.Paths, codecs.NewPath(codecs.Step{Member: operators.WithdrawnMember}).Equal)
	if c.OfSource {
		if c.Withdrawable = false; !from.byPrimaryKey { // a key may look like that of its record by chance
			c.KeyPaths = nil
		}
		for _, path := range c.KeyPaths {
			c.KeyKinds = append(c.KeyKinds, columnOf(from.described.Row, onlyMember(path)).Kinds)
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
		return column < expr.MetaBase || !from.meta[column-expr.MetaBase].ReadsKeys()
	})
}

func (t *table) nodes(*stage) []planNode {
	return []planNode{{ID: "table", Kind: "table", Text: t.title()}}
}

func (t *table) text(*stage) []string { return nil } // see sourceStep.text

func (t *table) title() string {
	keys := make([]string, len(t.key))
	for i, k := range t.key {
		keys[i] = k.Text
	}
	return "the newest row of each " + strings.Join(keys, ", ")
}

// followsTables refuses an aggregate from which rows cannot be retracted.
func (b *binder) followsTables(at *spec.Node, fn string) {
	if f := aggregates.Named(fn); f != nil && !f.FollowsTables() {
		b.Invalid(at, `%s cannot follow a table, whose rows change: write %s`, fn, f.Instead)
	}
}

// changesText describes what a query over tables emits.
func (p *stage) changesText() string {
	text := "the rows that are new, and withdraw those that are gone"
	if top := p.bound.ranked; top != nil {
		text += ", of " + top.title()
	}
	if p.ChangesEveryMs > 0 {
		text += ", every " + spec.FormatDuration(p.ChangesEveryMs)
	}
	return text
}

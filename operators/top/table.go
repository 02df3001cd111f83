package top

import (
	"bytes"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// Table keeps the first groups of tables, whose rows change, in the same order as Top. It knows all groups, because one
// may become one of the first when another leaves them. OnChanges, or the end of a bounded run, emits the groups that
// are among the first and have changed, and withdraws the others that it has emitted.
//
// The groups with the same values of Per form a ranking. See tablestate.go for the entries.
type Table struct {
	Config
	groups, version       keyed.Map
	order, written, dirty *keyed.Multimap

	spec     uint32     // hash of the spec that ranks the groups
	outdated bool       // some groups were ranked by another spec
	reranked keyed.Walk // how far those have been ranked again
	emitting emitting

	row                                  dataflow.Batch // of a stored group
	key, per, rank, cells, member, value []byte         // buffers
}

// NewTable makes a Table without groups. Keys is the number of leading columns with the group key. spec is a text that
// changes whenever an edit of the query may change the ranks or the output rows.
func NewTable(c Config, spec string) *Table {
	return &Table{
		Config: c, order: keyed.NewMultimap(), written: keyed.NewMultimap(), dirty: keyed.NewMultimap(),
		spec: uint32(codecs.KeyHash([]byte(spec))),
	}
}

// Process implements dataflow.Operator.
func (t *Table) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	t.emitting.forget()
	defer t.stamp()
	for _, row := range b.Selected {
		t.key = t.key[:0]
		for _, c := range b.Columns.Cols[:t.Keys] {
			t.key = codecs.AppendKey(t.key, c.Value(int(row)))
		}
		if b.Acts != nil && b.Acts[row] == dataflow.Withdraw {
			t.remove(t.key)
			continue
		}
		if err := t.evaluate(b, int(row)); err != nil {
			t.remove(t.key)
			out.Dead(b, int(row), err.Error())
			continue
		}
		t.cells = t.cells[:0]
		for i := range b.Columns.Cols {
			t.cells = entry.AppendValue(t.cells, b.Columns.Cols[i].Value(int(row)))
		}
		before := t.groups.Bytes() + t.order.Bytes()
		if old, found := t.group(t.key); !found || old.is(gone) || !bytes.Equal(old.cells, t.cells) {
			t.move(t.key, old, found, group{flags: old.flags & written, per: t.per, rank: t.rank, cells: t.cells})
		}
		if err := b.Charge(int(t.groups.Bytes() + t.order.Bytes() - before)); err != nil {
			return err
		}
	}
	return nil
}

// evaluate sets t.per and t.rank for a grouped row. An expression that fails counts as null.
func (t *Table) evaluate(b *dataflow.Batch, row int) (failure error) {
	b.BeginRow()
	value := func(e dataflow.Expr) codecs.Value {
		v, err := e.Eval(b, row)
		if err == nil {
			return v
		}
		if failure == nil {
			failure = err
		}
		return codecs.NullValue()
	}
	t.rank, t.per = appendRank(t.rank[:0], value(t.By), t.Descending), t.per[:0]
	for _, per := range t.Per {
		t.per = codecs.AppendKey(t.per, value(per))
	}
	return failure
}

// remove removes a group. If its row is in the results, it is kept until that has been withdrawn.
func (t *Table) remove(key []byte) {
	if old, found := t.group(key); found && !old.is(gone) {
		next := old
		next.flags |= gone
		t.move(key, old, true, next)
	}
}

// move replaces a group, and updates the rankings that it leaves and joins. found says whether old exists.
func (t *Table) move(key []byte, old group, found bool, next group) {
	samePer := found && bytes.Equal(old.per, next.per)
	samePlace := samePer && !old.is(gone) && !next.is(gone) && bytes.Equal(old.rank, next.rank)
	if found && !old.is(gone) && !samePlace {
		t.order.Delete(old.per, t.memberOf(key, old))
	}
	if samePlace {
		t.order.Put(next.per, t.memberOf(key, next), t.placeOf(next, false))
	} else if !next.is(gone) {
		t.order.Insert(next.per, t.memberOf(key, next), t.placeOf(next, false))
	}
	if !samePer || old.is(written) != next.is(written) {
		if old.is(written) {
			t.written.Delete(old.per, key)
		}
		if next.is(written) {
			t.written.Insert(next.per, key, nil)
		}
	}
	if found && !samePer {
		t.dirty.Put(nil, old.per, nil)
	}
	t.dirty.Put(nil, next.per, nil)
	next.spec = t.spec
	t.putGroup(key, next)
}

// Open implements dataflow.Opener.
func (t *Table) Open() error {
	stored, _ := t.version.Get(nil)
	if t.outdated = t.groups.Len() > 0 && !bytes.Equal(stored, t.versionText()); t.outdated {
		t.version.Delete(nil) // the query may be edited back before all groups have been ranked again
	}
	return nil
}

// stamp records that all groups were ranked by the current spec, if that is so.
func (t *Table) stamp() {
	switch {
	case t.groups.Len() == 0 && t.version.Len() > 0:
		t.version.Delete(nil)
	case t.groups.Len() > 0 && t.version.Len() == 0 && !t.outdated:
		t.version.Insert(nil, t.versionText())
	}
}

// rerank ranks some of the groups that another spec has ranked. The first ones are then emitted again.
func (t *Table) rerank() {
	t.outdated = !t.groups.Walk(&t.reranked, maxRows, func(e keyed.Entry) {
		if old := decodeGroup(e.Value); old.spec != t.spec {
			t.place(e.Key, old.flags, old.cells)
		}
	})
	t.stamp()
}

// place ranks a stored group. If an expression of the current spec fails for it, the select makes a dead letter of its
// row as soon as it is among the first.
func (t *Table) place(key []byte, f flags, cells []byte) {
	t.row.Source, t.row.Rows = -1, 1
	t.row.Columns.Reset(1, columnsOf(cells))
	setCells(&t.row, 0, cells)
	_ = t.evaluate(&t.row, 0)
	old, found := t.group(key)
	t.move(key, old, found, group{flags: f, per: t.per, rank: t.rank, cells: cells})
}

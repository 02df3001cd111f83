package lower

import (
	"cmp"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// keySources describes the records from which some rows come.
type keySources struct {
	keyType *codecs.Type // of the first topic that has a subject for its keys; nil if none has
	results bool         // some are the results of another query, whose keys cannot be decoded
	copied  bool         // a stage on the way may have copied the text of key() to a member
}

// keySourcesOf describes the source of the stage that has a column, or all sources of rows if none has it.
func (b *binder) keySourcesOf(rows *relation.Node, id relation.ColumnID) (found keySources) {
	for _, in := range b.stage.Inputs {
		if record, _ := id.Split(); in.rows != nil && in.record == record {
			rows = in.rows
		}
	}
	seen := map[*relation.Node]bool{}
	var visit func(n *relation.Node)
	visit = func(n *relation.Node) {
		seen[n] = true
		if scan, is := n.Op.(relation.Scan); is {
			found.keyType = cmp.Or(found.keyType, scan.Fields.KeyType)
			found.results = found.results || !scan.Fields.DecodesKeys
		}
		for _, in := range n.Inputs {
			if !seen[in] {
				visit(in)
			}
		}
	}
	visit(rows)
	for _, stage := range b.done {
		found.copied = found.copied || stage.usesStoredKey && seen[stage.Rows]
	}
	return found
}

// identifier is like field for the key of a table or an operand in "on". There, a bare key() is compared by value.
func (b *binder) identifier(rows *relation.Node, f *spec.Field) relation.Output {
	b.identifies = true
	defer func() { b.identifies = false }()
	return b.field(rows, f)
}

// examineKeys warns about the stored text of keys that have a schema, and about fields that their schema lacks.
func (b *binder) examineKeys(rows *relation.Node, e *expr.Expr) {
	b.stage.usesStoredKey = b.stage.usesStoredKey || e.ReadsHeader() // a header may hold an encoded key
	if b.identifies && e.AsDecodedKey() != "" {
		return
	}
	for _, use := range e.KeyUses() {
		stored := len(use.Field.Steps()) == 0
		b.stage.usesStoredKey = b.stage.usesStoredKey || stored
		switch t := b.keySourcesOf(rows, rows.Resolve(use.Key)).keyType; {
		case t == nil:
		case stored:
			b.noticeStoredKey(expr.FieldText(use.Key))
		case !t.Leads(use.Field):
			b.noticeOnce(fmt.Sprintf("the newest schema of the record keys has no field %q", use.Field))
		}
	}
}

func (b *binder) noticeStoredKey(call string) {
	b.noticeOnce(fmt.Sprintf("the record keys have a schema, and %s gives their encoded bytes here: decoded_key() gives "+
		"their value", call))
}

// decodeKeys makes key() in a pair of "on" give the value of a framed key, if the topic has a key schema. It leaves the
// pair alone if the other operand may have encoded keys too, which match as they are. The operands keep their IDs,
// because a table by key() has one row for each value.
func (b *binder) decodeKeys(sides [2]*relation.Node, pair [2]spec.Field, values *[2]relation.Output) {
	trees := [2]*expr.Expr{values[0].Expr.Tree, values[1].Expr.Tree}
	for side, tree := range trees {
		decoded, other := tree.AsDecodedKey(), trees[1-side]
		if decoded == "" || other == nil {
			continue
		}
		own, others := b.keySourcesOf(sides[side], values[side].ID), b.keySourcesOf(sides[1-side], values[1-side].ID)
		if own.keyType == nil {
			continue
		}
		if own.results || others.results || others.copied || readsStoredKey(other) || other.ReadsHeader() {
			b.noticeStoredKey(pair[side].Text)
			continue
		}
		if own.keyType.Kinds.Values() == codecs.Kinds(codecs.Object) {
			b.noticeOnce(fmt.Sprintf(`the record keys are objects, so %s matches only an object: name their field in "on", `+
				`as in %[1]s.id`, pair[side].Text))
		}
		if other.Kinds()&^expr.KindNull == expr.KindText {
			decoded = "string(" + decoded + ")"
		}
		// A frame begins with NUL. If such a key has no schema, its decoded value is its text.
		text := fmt.Sprintf(`(%s ?? "") startsWith "\u0000" ? %s : %[1]s`, expr.FieldText(tree.Field()), decoded)
		scope := b.scope(sides[side])
		e, err := expr.Parse(text, scope)
		if err != nil {
			b.Invalid(pair[side].At, "%v", err)
		}
		values[side].Expr = scope.Expr(e, pair[side].At)
	}
}

func readsStoredKey(e *expr.Expr) bool {
	return slices.ContainsFunc(e.KeyUses(), func(use expr.KeyUse) bool { return len(use.Field.Steps()) == 0 })
}

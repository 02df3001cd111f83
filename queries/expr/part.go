package expr

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr/functions"
)

// Nested is a Scope some of whose fields lie within the value of another one, which has a column.
type Nested interface {
	Scope
	// Around returns the field with a column that has the one at path in its value, and the rest of the path; ok is false
	// if the field at path has a column of its own, or there is none.
	Around(path codecs.Path) (whole, below codecs.Path, ok bool)
}

// Part returns the field below a value: null if the value has none there. Objects and arrays have fields.
func (e *Expr) Part(below codecs.Path) *Expr {
	name := FieldText(below)
	if below.Steps()[0].Member != "" && name[0] != '[' {
		name = "." + name
	}
	return &Expr{op: opPart, args: []*Expr{e}, elements: []codecs.Path{below}, name: name, kinds: KindAny,
		changes: e.changes.Indirect()}
}

// WithPart returns the object e with another value at a path without indexes, or without that field if value is nil.
// Both expressions must have the same scope.
func (e *Expr) WithPart(below codecs.Path, value *Expr) *Expr { return e.edited(below, value, true) }

// WithExistingPart is like WithPart, but does not add the field to an object that lacks it.
func (e *Expr) WithExistingPart(below codecs.Path, value *Expr) *Expr {
	return e.edited(below, value, false)
}

// OrNullAfterFailure returns try(e, nil).
func (e *Expr) OrNullAfterFailure() (*Expr, error) {
	return newOperation(&Expr{op: opTry, args: []*Expr{e, literal(codecs.NullValue())}})
}

func (e *Expr) edited(below codecs.Path, value *Expr, adds bool) *Expr {
	args := []*Expr{e, literal(codecs.StringValue(below.String()))}
	if value != nil {
		args = append(args, value)
	}
	edit := &Expr{op: opCall, call: functions.Edit(below, adds), args: args, kinds: e.kinds}
	edit.of = edit.Type()
	return edit
}

// partOfField returns the field at a path as a part of decoded_key(), or of another field of a Nested scope;
// nil if it is none.
func partOfField(s Scope, op opcode, path codecs.Path) (*Expr, error) {
	whole, below, ok := aroundKey(path)
	if n, nested := s.(Nested); nested && !ok {
		whole, below, ok = n.Around(path)
	}
	if !ok {
		return nil, nil
	}
	e, err := newField(s, opField, whole)
	if err != nil {
		return nil, err
	}
	e = e.Part(below)
	if op == opHas {
		e.op, e.kinds = opHasPart, KindBool
	}
	e.path = path
	return e, nil
}

// compilePart compiles opPart. The value of a field that does not exist is Missing.
func compilePart(e *Expr) valueFunc {
	whole, pool := compileValue(e.args[0]), newElementsPool(e.elements, nil)
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := whole(b, row)
		if err != nil || v.Kind != codecs.Object && v.Kind != codecs.Array {
			return codecs.Value{}, err
		}
		v, err = pool.with(b, codecs.ArrayValue("["+v.Str+"]"), func(list *elements) (codecs.Value, error) {
			return list.rows.Columns.Cols[0].Value(0).Clone(), nil // the decoder reuses its memory
		})
		return v, e.at(err)
	}
}

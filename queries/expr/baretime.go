package expr

import (
	"leat/codecs"
	"leat/dataflow"
)

// append_time and produce_time are the only built-in names that also work without parentheses. They then stand for the
// field of that name if the record has one. No others may be added, because they would change existing queries.
var (
	appendTime  = codecs.MemberPath("append_time")
	produceTime = codecs.MemberPath("produce_time")
)

func isTime(path codecs.Path) bool { return path.Equal(appendTime) || path.Equal(produceTime) }

// In a record without such a field, produce_time is produce_time(), unless the query tests whether the name is null:
// produce_time() never is, so such a query expects a field that may be missing. The append time is then not used in its
// place.

// ownTime reports whether records may have a field at a path for which isTime holds, and returns its kinds.
func (f *Fields) ownTime(path codecs.Path) (kinds Kinds, possible bool) {
	if f.Format == nil {
		return KindAny, true
	}
	t, err := f.Format.TypeAt(path)
	if err != nil {
		return 0, false
	}
	return f.Envelope.FieldKinds(t), true
}

// bareTime returns what such a path stands for in a record without that field. If no record can have the field, the
// name can only mean the time.
func (f *Fields) bareTime(path codecs.Path, possible bool) dataflow.Meta {
	switch {
	case path.Equal(appendTime):
		return dataflow.AppendTime
	case f.timeTested && possible:
		return dataflow.GivenTime
	}
	return dataflow.ProduceTime
}

// NoteNullTests calls NoteNullTest for the tests in an expression over these records. e may be nil.
func (f *Fields) NoteNullTests(e *Expr) {
	for _, path := range e.NullTests() {
		f.NoteNullTest(path)
	}
}

// NoteNullTest has to be called for each field of these records of which an expression tests whether it is null.
func (f *Fields) NoteNullTest(path codecs.Path) {
	if !path.Equal(produceTime) {
		return
	}
	f.timeTested = true
	for i, m := range f.Meta {
		if m.Of == dataflow.ProduceTime && m.Field >= 0 {
			f.Meta[i].Of = dataflow.GivenTime
		}
	}
}

// NullTests returns the fields of which the expression tests whether they are null or missing. e may be nil.
func (e *Expr) NullTests() (fields []codecs.Path) {
	e.visit(func(part *Expr) {
		if x := part.testedForNull(); x != nil && len(x.path.Steps()) > 0 {
			fields = append(fields, x.path)
		}
	})
	return fields
}

// testedForNull returns the operand of which e tests whether it is null or missing, nil if e is no such test.
func (e *Expr) testedForNull() *Expr {
	switch {
	case e.op == opHas:
		return e
	case e.op == opIsNull, e.op == opNotNull, e.op == opCoalesce, e.op == opIn && e.listKinds()&KindNull != 0:
		return e.args[0]
	}
	return nil
}

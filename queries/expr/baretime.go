package expr

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
)

// append_time and produce_time are the only built-in names that also work without parentheses. They then stand for the
// field of that name if the record has one. No others may be added, because they would change existing queries.
var (
	appendTime  = codecs.NewPath(codecs.Step{Member: "append_time"})
	produceTime = codecs.NewPath(codecs.Step{Member: "produce_time"})
)

func isTime(path codecs.Path) bool { return path.Equal(appendTime) || path.Equal(produceTime) }

// In a record without such a field, produce_time is null in queries that release 0.2 stored, and produce_time() in
// those of 0.3. A new query may come from a program for either release. It gets produce_time(), unless it tests whether
// the name is null: produce_time() never is, so such a query expects a field that may be missing. The append time is
// then not used in its place.

// bareTime returns what a path for which isTime holds stands for in a record without that field.
func (f *Fields) bareTime(path codecs.Path) dataflow.Meta {
	switch {
	case path.Equal(appendTime):
		return dataflow.AppendTime
	case f.timeTested:
		return dataflow.GivenTime
	}
	return dataflow.ProduceTime
}

// NoteNullTests looks for tests whether produce_time is null. It has to be called for each expression that reads these
// records; e may be nil. side is the beginning of the paths of their fields in e, such as left in a join.
func (f *Fields) NoteNullTests(e *Expr, side ...codecs.Step) {
	if f.Earlier() {
		return
	}
	// Without a decoded field there is a schema that lacks it, so the name can only mean the time.
	column := slices.IndexFunc(f.Meta, func(m dataflow.MetaColumn) bool {
		return m.Of == dataflow.ProduceTime && m.Field >= 0
	})
	if column < 0 {
		return
	}
	path := codecs.NewPath(slices.Concat(side, produceTime.Steps())...)
	e.visit(func(part *Expr) {
		if x := part.testedForNull(); x != nil && x.path.Equal(path) {
			f.timeTested, f.Meta[column].Of = true, dataflow.GivenTime
		}
	})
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

package expr

import (
	"fmt"
	"slices"
	"time"

	"leat/codecs"
)

// AdaptToRows prepares a condition that was parsed without types for rows of a type, which may be nil. A text that is
// compared with a member that has a time in milliseconds, such as window_start, is read as a time, in zone if it names
// none. It returns Mistakes, and the comparisons that cannot hold for this type. Unlike after parsing with the type,
// the condition still works for rows of another type. It changes e, so it must be called before e is shared.
func (e *Expr) AdaptToRows(row *codecs.Type, zone *time.Location) (mistakes []string) {
	mistakes = e.Mistakes()
	e.visit(func(part *Expr) {
		if row == nil || (part.op < opEq || part.op > opGe) && part.op != opIn {
			return
		}
		typed := *part
		typed.args = slices.Clone(part.args)
		for i, a := range part.args {
			if a.op != opField {
				continue
			}
			t, err := row.At(a.path)
			if err != nil {
				continue
			}
			if t.Logical == codecs.LogicalTimestamp && t.Kinds.Has(codecs.Int) && !t.Kinds.Has(codecs.String) {
				if err := part.readTimes(codecs.Instants{Zone: zone}); err != nil {
					mistakes = append(mistakes, fmt.Sprintf(`%s is a time: %v; write one like "2024-03-05T14:07:00Z"`, a, err))
				}
				return
			}
			// Converted values are also compared across kinds, and JSON has bytes and NaN as texts.
			if a.changes == nil && !t.Kinds.Has(codecs.Bytes) && !(t.Kinds.Has(codecs.Float) && part.namesNonFinite()) {
				member := *a
				member.kinds, typed.args[i] = KindsOf(t.Kinds|t.Possible()), &member
			}
		}
		if text := typed.futility(); text != "" && !slices.Contains(mistakes, text) {
			mistakes = append(mistakes, text)
		}
	})
	return mistakes
}

// namesNonFinite reports whether a comparison has the text of a number that JSON lacks.
func (e *Expr) namesNonFinite() bool {
	is := func(v codecs.Value) bool { return slices.Contains([]string{"NaN", "Infinity", "-Infinity"}, v.Str) }
	return slices.ContainsFunc(e.list, is) || slices.ContainsFunc(e.args, func(a *Expr) bool { return is(a.value) })
}

// readTimes replaces the texts in a comparison with the milliseconds of the times that they name. After an error, the
// texts that are not times remain.
func (e *Expr) readTimes(instants codecs.Instants) (err error) {
	read := func(v codecs.Value) codecs.Value {
		if v.Kind != codecs.String {
			return v
		}
		ms, failed := instants.Text(v.Str)
		if failed != nil {
			err = failed
			return v
		}
		return codecs.IntValue(ms)
	}
	for i, a := range e.args {
		if a.op == opLiteral {
			e.args[i] = literal(read(a.value))
		}
	}
	for i, v := range e.list {
		e.list[i] = read(v)
	}
	return err
}

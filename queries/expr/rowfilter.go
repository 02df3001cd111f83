package expr

import (
	"fmt"
	"slices"
	"time"

	"leat/codecs"
)

// AdaptToRows prepares a condition that was parsed without types for rows of a type, which may be nil. A text that is
// compared with a member that has a time in milliseconds, such as window_start, is read as a time, in zone if it names
// none. It returns Mistakes, Warnings, and the comparisons that cannot hold for this type. Unlike parsing with the
// type, this refuses nothing, and the condition still works for rows of another type. It changes e, so it must be
// called before e is shared.
func (e *Expr) AdaptToRows(row *codecs.Type, zone *time.Location) (warnings []string) {
	warnings = append(e.Mistakes(), e.Warnings()...)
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
					warnings = append(warnings, fmt.Sprintf(`%s is a time: %v; write one like "2024-03-05T14:07:00Z"`, a, err))
				}
				return
			}
			if a.changes == nil { // converted values are also compared across kinds
				member := *a
				member.kinds, typed.args[i] = KindsOf(t.Kinds|t.Cells()), &member
			}
		}
		if text := typed.futility(); text != "" && !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
	})
	return warnings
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

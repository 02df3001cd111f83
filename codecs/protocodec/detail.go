package protocodec

import (
	"bytes"

	"google.golang.org/protobuf/reflect/protoreflect"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// KeepDetails makes the decoder attach a codecs.Detail to the values that need one to be encoded again.
func (d *Decoder) KeepDetails() { d.details = true }

// detailed returns the cell of a scalar with its detail, if the machine keeps details.
func (m *machine) detailed(v codecs.Value) codecs.Value {
	if m.details {
		return v.WithFloatDetail()
	}
	return v
}

// timeCell returns the cell for a Timestamp or a Duration.
func (m *machine) timeCell(seconds, nanos int64) codecs.Value {
	v := codecs.IntValue(milliseconds(seconds, nanos))
	if m.details {
		return v.WithDetail(codecs.NanosDetail(nanos))
	}
	return v
}

// absent returns the cell for a field that a message lacks.
func (m *machine) absent(f *field) codecs.Value {
	if m.details {
		return f.absent.WithDetail(f.unset)
	}
	return f.absent
}

// appendScalar appends a cell to the arena as JSON text.
func (m *machine) appendScalar(v codecs.Value) {
	switch {
	case m.details:
		m.arena = codecs.AppendDetailed(m.arena, v)
	case !v.IsFinite(): // see codecs.Value.WithFloatNames
		m.arena = codecs.AppendDetailed(m.arena, v.WithFloatDetail())
	default:
		m.arena = codecs.AppendJSON(m.arena, v)
	}
}

// unsetDetail returns the detail of f.absent. A field needs one if the encoder would otherwise set it: to its default,
// or to the null that a query makes of a missing value.
func (f *field) unsetDetail() codecs.Detail {
	if !f.explicit || f.absent.Kind == codecs.Missing && !f.takesNull() {
		return 0
	}
	return codecs.Unset | f.absent.WithFloatDetail().Detail()
}

// staysUnset reports whether v comes from an unset field, and readers get the same value if f is unset too.
func (w *writer) staysUnset(f *field, v datum.Datum) bool {
	if v.Detail&codecs.Unset == 0 || f.unset == 0 || f.required {
		return false
	}
	if f.absent.IsNull() {
		return v.Value.IsNull()
	}
	value, err := w.appendOne(nil, f, v)
	byDefault, _ := w.appendOne(nil, f, datum.Datum{Value: f.absent}) // a default fits its field
	return err == nil && bytes.Equal(value, byDefault)
}

// restoreFloat is datum.Datum.RestoreFloat, if a value of f can be a float.
func (f *field) restoreFloat(v datum.Datum) datum.Datum {
	switch {
	case v.Detail == 0:
	case f.msg != nil && f.msg.special == wrapper:
		return f.msg.fields[0].restoreFloat(v)
	case f.kind == protoreflect.FloatKind, f.kind == protoreflect.DoubleKind, f.msg != nil && f.msg.special == anyValue:
		return v.RestoreFloat()
	}
	return v
}

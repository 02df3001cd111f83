package formats

import (
	"slices"

	"leat/codecs"
)

// widening extends a type by what another version of it allows: more fields, wider numbers and null. It keeps
// everything else. A value of it is used once.
type widening struct {
	addsFields  bool
	hasDefaults bool // a field that the other version lacks has its default
	// The values of fields are widened everywhere, or only in one field.
	everywhere bool
	only       *codecs.TypeField
	outgrown   bool // the numbers in that field are out of range; see codecs.Type.Outgrown

	changed bool
	records map[[2]*codecs.TypeField][]codecs.TypeField // the results by the first fields of both, for recursive types
}

// of returns t widened by another type.
func (w *widening) of(t, by *codecs.Type) *codecs.Type {
	w.records = map[[2]*codecs.TypeField][]codecs.TypeField{}
	return w.value(t, by, false)
}

// value widens the records in t, and with scalars the other values too.
func (w *widening) value(t, by *codecs.Type, scalars bool) *codecs.Type {
	if t == nil || by == nil || t.Anything() || by.Anything() {
		return t
	}
	wider := *t
	if scalars {
		w.scalar(&wider, by)
	}
	if t.Fields != nil && len(by.Fields) > 0 {
		wider.Fields = w.fields(t.Fields, by.Fields)
	}
	wider.Items = w.value(t.Items, by.Items, scalars)
	wider.Values = w.value(t.Values, by.Values, scalars)
	wider.Branches = slices.Clone(t.Branches)
	for i, branch := range t.Branches {
		wider.Branches[i] = w.value(branch, by, scalars && branch.Kinds.Values() != 0)
	}
	return &wider
}

// scalar changes t.
func (w *widening) scalar(t, by *codecs.Type) {
	var more codecs.KindSet
	if !w.outgrown && (w.everywhere || !t.Kinds.Nullable()) {
		more = by.Kinds & codecs.Kinds(codecs.Null, codecs.Missing)
	}
	switch {
	case t.Kinds.Has(codecs.Decimal):
		if t.Scale == by.Scale && 0 < t.Precision && t.Precision < by.Precision {
			t.Precision, t.Outgrown, w.changed = by.Precision, w.outgrown, true
		}
	case t.Kinds.Has(codecs.Int) && t.Logical == codecs.NoLogical && !by.Kinds.Has(codecs.Decimal):
		more |= by.Kinds & codecs.Kinds(codecs.Uint, codecs.Float)
		if w.outgrown && by.Kinds.Has(codecs.Int) {
			t.Outgrown, w.changed = true, true
		}
	}
	w.changed = w.changed || more&^t.Kinds != 0
	*t = *t.With(more)
}

func (w *widening) fields(own, by []codecs.TypeField) []codecs.TypeField {
	pair := [2]*codecs.TypeField{1: &by[0]}
	if len(own) > 0 {
		pair[0] = &own[0]
	}
	if known := w.records[pair]; known != nil {
		return known
	}
	wider := append([]codecs.TypeField{}, own...)
	for _, f := range by {
		if w.addsFields && fieldNamed(own, f.Name) == nil {
			wider = append(wider, codecs.TypeField{Name: f.Name, Type: f.Type.With(codecs.Kinds(codecs.Missing))})
			w.changed = true
		}
	}
	w.records[pair] = wider
	for i := range own {
		f := &own[i]
		if other := fieldNamed(by, f.Name); other != nil {
			wider[i].Type = w.value(f.Type, other.Type, w.everywhere || f == w.only)
		} else if w.everywhere && !(w.hasDefaults && f.Default != "") {
			wider[i].Type = f.Type.With(codecs.Kinds(codecs.Missing))
		}
	}
	return wider
}

// fieldNamed returns the field for a member, or nil.
func fieldNamed(fields []codecs.TypeField, name string) *codecs.TypeField {
	for i := range fields {
		if fields[i].Name == name || fields[i].Also != "" && fields[i].Also == name {
			return &fields[i]
		}
	}
	return nil
}

package protocodec

import (
	"slices"

	"leat/codecs"
	"leat/codecs/internal/datum"
)

// setting is a field with its value: field.rank in the high half, and a datum.Node in the low one. So settings sort by
// the number of the field, and then by their position in the row.
type setting uint64

func settingOf(f *field, at datum.Node) setting { return setting(f.rank)<<32 | setting(at) }

func (s setting) rank() int         { return int(s >> 32) }
func (s setting) value() datum.Node { return datum.Node(s) }

// appendMembers appends the members of an object as the fields of t. Of several for one field, the last one counts.
// keeps selects members, nil all. The time depends on the members, and not on the fields that they leave unset.
func (w *writer) appendMembers(
	dst []byte, t *message, object datum.Node, keeps func(datum.Node) bool,
) ([]byte, *codecs.MemberError) {
	var room [16]setting
	settings, err := w.match(slices.Grow(room[:0], w.row.Len(object)+len(t.required)), t, object, keeps)
	if err != nil {
		return nil, err
	}
	if w.refusesUnfilled && keeps == nil && len(settings) < len(t.fields) {
		if err := t.checkFilled(settings); err != nil {
			return nil, err
		}
	}
	chosen := make([]*field, t.choices)
	for i, s := range settings {
		if i+1 < len(settings) && settings[i+1].rank() == s.rank() {
			continue
		}
		f, at, done := &t.fields[t.ordered[s.rank()]], s.value(), false
		if f.oneof < 0 && !f.list && !f.isMap {
			dst, done, err = w.appendUsual(dst, f, at, !f.explicit)
		}
		if !done {
			dst, err = w.appendMember(dst, f, w.row.Datum(at), chosen)
		}
		if err != nil {
			return nil, err.Within(codecs.Step{Member: f.name})
		}
	}
	return dst, nil
}

// match appends the settings for the members of an object, and a missing value for each required field, and sorts them.
func (w *writer) match(
	settings []setting, t *message, object datum.Node, keeps func(datum.Node) bool,
) ([]setting, *codecs.MemberError) {
	for _, place := range t.required {
		settings = append(settings, settingOf(&t.fields[place], datum.None))
	}
	inJSON := t.crossed && !w.plain && w.hasJSONNames(t, object)
	for at := w.row.First(object); at != datum.None; at = w.row.Next(at) {
		if keeps != nil && !keeps(at) {
			continue
		}
		name := w.row.Name(at)
		place, known := t.hints.Guess(name), true
		if inJSON {
			place, known = t.byJSONName[name]
		} else if place >= len(t.fields) || t.fields[place].name != name {
			if place, known = t.byName[name]; !known {
				place, known = t.byJSONName[name]
			}
		}
		if known {
			settings = append(settings, settingOf(&t.fields[place], at))
		} else if w.ignores == nil || !w.ignores(w.row.Kind(at)) {
			return nil, t.unknown(name)
		}
	}
	if !slices.IsSorted(settings) {
		slices.Sort(settings)
	}
	for i := 1; t.crossed && i < len(settings); i++ {
		a, b := settings[i-1], settings[i]
		if a.rank() == b.rank() && a.value() != datum.None && w.row.Name(a.value()) != w.row.Name(b.value()) {
			return nil, wrong("%q and %q are the same field: write only the names of the fields, or only their JSON names",
				w.row.Name(a.value()), w.row.Name(b.value()))
		}
	}
	return settings, nil
}

// hasJSONNames reports whether no member of an object names a field other than by its JSON name.
func (w *writer) hasJSONNames(t *message, object datum.Node) bool {
	for at := w.row.First(object); at != datum.None; at = w.row.Next(at) {
		_, isField := t.byName[w.row.Name(at)]
		if _, isJSON := t.byJSONName[w.row.Name(at)]; isField && !isJSON {
			return false
		}
	}
	return true
}

// appendMember appends a field, unless v leaves it unset. chosen has the field that is set for each oneof.
func (w *writer) appendMember(dst []byte, f *field, v datum.Datum, chosen []*field) ([]byte, *codecs.MemberError) {
	if v.Detail != 0 {
		v = f.restoreFloat(v)
	}
	if f.isUnset(v.Value.Kind) || v.Detail != 0 && w.staysUnset(f, v) {
		if f.required {
			return nil, wrong("missing, and the schema requires it")
		}
		if w.refusesLostNull && v.Value.Kind == codecs.Null && !f.explicit && !f.list && !f.isMap {
			return nil, wrong(`null where the schema has no presence: make the field "optional"`)
		}
		return dst, nil
	}
	if f.oneof >= 0 {
		if other := chosen[f.oneof]; other != nil {
			return nil, wrong("it cannot be set together with %q, which is in the same oneof", other.name)
		}
		chosen[f.oneof] = f
	}
	return w.appendField(dst, f, v)
}

// isUnset reports whether a value leaves f unset, because it is missing, or is null and the type of f cannot represent
// null.
func (f *field) isUnset(kind codecs.Kind) bool {
	if kind == codecs.Null && !f.list && !f.isMap {
		return !f.takesNull()
	}
	return kind <= codecs.Null
}

func (f *field) takesNull() bool {
	return f.enum != nil && f.enum.isNull || f.msg != nil && f.msg.special == anyValue
}

// order sets what the encoder needs to know about the fields of t.
func (t *message) order() {
	t.ordered, t.required, t.choices = make([]int32, len(t.fields)), nil, 0
	for i := range t.fields {
		t.ordered[i] = int32(i)
		t.choices = max(t.choices, t.fields[i].oneof+1)
		if t.fields[i].required {
			t.required = append(t.required, int32(i))
		}
	}
	slices.SortFunc(t.ordered, func(a, b int32) int { return int(t.fields[a].number) - int(t.fields[b].number) })
	for rank, place := range t.ordered {
		t.fields[place].rank = uint32(rank)
	}
	t.hints = datum.NewHints(len(t.fields), func(i int) string { return t.fields[i].name })
}

func (t *message) unknown(name string) *codecs.MemberError {
	names := make([]string, len(t.fields))
	for i := range t.fields {
		names[i] = t.fields[i].name
	}
	return codecs.NoMember(name, t.name, names)
}

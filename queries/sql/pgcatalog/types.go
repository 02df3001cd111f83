package pgcatalog

import (
	"strings"

	"leat/queries/sql/sqltype"
)

func (b *builder) types() {
	for _, t := range sqltype.All() {
		r := row{
			"oid": t.OID(), "typname": typeName(t), "typnamespace": systemOID, "typowner": userOID, "typtype": "b",
			"typlen": int(t.Length()), "typcategory": categoryOf(t), "typisdefined": true, "typdelim": ",", "typtypmod": -1,
			"typelem": when(t.Array, t.Element().OID()), "typarray": when(!t.Array, t.ArrayOf().OID()),
			"typinput":   when(t.Array && !t.Vector, sqltype.Reference(arrayInOID, arrayIn)),
			"typstorage": storageOf(t), "typcollation": collationOf(t),
		}
		if t.Base == sqltype.Unknown || t.Base == sqltype.Record {
			r["typtype"] = "p"
		}
		b.add(r)
	}
}

// arrayIn is the only function that has an OID. Drivers recognize the types of arrays by it.
const arrayIn = "array_in"

func typeName(t sqltype.Type) string {
	switch {
	case t.Vector:
		return t.String()
	case t.Array:
		return "_" + t.Base.Name()
	}
	return t.Base.Name()
}

func categoryOf(t sqltype.Type) string {
	switch {
	case t.Base == sqltype.Record:
		return "P"
	case t.Array:
		return "A"
	case t.Is(sqltype.Unknown):
		return "X"
	case t.Is(sqltype.Bool):
		return "B"
	case t.IsNumber(), t.Is(sqltype.OID), t.IsReference():
		return "N"
	case t.Is(sqltype.Letter):
		return "Z"
	case t.IsText():
		return "S"
	case t.Is(sqltype.Interval):
		return "T"
	case t.IsTime():
		return "D"
	}
	return "U"
}

func storageOf(t sqltype.Type) string {
	switch {
	case t.Is(sqltype.Numeric):
		return "m"
	case t.Length() == -1 && !t.Vector:
		return "x"
	}
	return "p"
}

func collationOf(t sqltype.Type) any {
	return when(t.Element().IsText() && t.Base != sqltype.Letter, collationOID)
}

// typeNamed finds a type by the name that a statement has for it.
func typeNamed(name string) (t sqltype.Type, ok bool) {
	name = strings.TrimPrefix(strings.ToLower(strings.Join(strings.Fields(name), " ")), systemSchema+".")
	if element, is := strings.CutPrefix(name, "_"); is {
		name = element + "[]"
	}
	ok = t.UnmarshalText([]byte(name)) == nil || t.UnmarshalText([]byte(strings.ReplaceAll(name, `"`, ""))) == nil
	return t, ok
}

func formatType(c call) (any, error) {
	t, known := sqltype.OfOID(c.oid(0))
	switch {
	case c.args[0].IsNull():
		return nil, nil
	case c.oid(0) == 0:
		return noObject, nil
	case !known:
		return "???", nil
	case c.args[1].IsNull():
		return t.String(), nil
	}
	if t = t.Modified(int32(c.oid(1))); t.Base == sqltype.Char && !t.Sized { // "character" would mean a length of 1
		return strings.Replace(t.String(), "character", t.Base.Name(), 1), nil
	}
	return t.String(), nil
}

package pgcatalog

import (
	"cmp"
	"strings"

	"leat/queries/sql/sqltype"
)

// builtinType returns the columns of pg_type that builtinsText has for a type.
func builtinType(t sqltype.Type) row { return builtins()["pg_type"].byOID[t.OID()] }

func typeName(t sqltype.Type) string { return builtinType(t).text("typname") }

// types adds the built-in types. For each relation it adds the type of its rows, and the array of that type.
func (b *builder) types() {
	hasOID, hasName := b.filter("oid"), b.filter("typname")
	add := func(oid uint32, name string, like, own row) {
		if hasOID(oid) && hasName(name) {
			b.add(like.with(own).with(row{
				"oid": oid, "typname": name, "typowner": userOID, "typisdefined": true, "typdelim": ",", "typtypmod": -1,
			}))
		}
	}
	for _, r := range builtins()["pg_type"].rows {
		add(r.oid("oid"), r.text("typname"), r, row{"typnamespace": systemOID})
	}
	record := sqltype.Of(sqltype.Record)
	for _, r := range b.objects().relations {
		schema := b.objects().schemas[r.schema]
		add(r.rowType, r.table, builtinType(record),
			row{"typnamespace": schema, "typtype": "c", "typcategory": "C", "typrelid": r.oid, "typarray": r.arrayType()})
		add(r.arrayType(), "_"+r.table, builtinType(record.ArrayOf()),
			row{"typnamespace": schema, "typtype": "b", "typcategory": "A", "typelem": r.rowType})
	}
}

// typeOID finds a type by the name that a statement has for it. It returns 0 if there is none.
func (c *Catalog) typeOID(name string) uint32 {
	var t sqltype.Type
	lower := strings.TrimPrefix(strings.ToLower(strings.Join(strings.Fields(name), " ")), systemSchema+".")
	if element, _ := strings.CutSuffix(lower, "[]"); element == "float" { // otherwise the parser translates it
		lower = sqltype.Float8.Name() + lower[len(element):]
	}
	if t.UnmarshalText([]byte(lower)) == nil {
		return t.OID()
	}
	path, rest := c.splitName(name)
	rest = strings.ReplaceAll(rest, " ", "")
	if path == nil || rest != "" && rest != "[]" {
		return 0
	}
	oid, array := c.typeWithName(path[0], path[1])
	if rest != "" {
		return array
	}
	return oid
}

// typeWithName looks up pg_type.typname, and returns the OIDs of the type and of its array. schema may be "".
func (c *Catalog) typeWithName(schema, name string) (oid, array uint32) {
	if t := builtins()["pg_type"].byName[name]; t != nil && cmp.Or(schema, systemSchema) == systemSchema {
		return t.oid("oid"), t.oid("typarray")
	}
	if r := c.objects().named(schema, name); r != nil && r.Kind != index {
		return r.rowType, r.arrayType()
	}
	if r := c.objects().named(schema, strings.TrimPrefix(name, "_")); r != nil && r.Kind != index {
		return r.arrayType(), 0
	}
	return 0, 0
}

// typeSpelling reverses typeOID. It returns "" if no type has the OID.
func (c *Catalog) typeSpelling(oid uint32) string {
	if t, ok := sqltype.OfOID(oid); ok {
		return t.String()
	}
	if t := builtins()["pg_type"].byOID[oid]; t != nil && t.oid("typelem") != 0 {
		return c.typeSpelling(t.oid("typelem")) + "[]"
	} else if t != nil {
		return t.text("typname")
	}
	r := c.objects().byType[oid]
	switch {
	case r == nil:
		return ""
	case oid == r.arrayType():
		return c.typeSpelling(r.rowType) + "[]"
	}
	return c.objects().spelling(r, builtins()["pg_type"].byName[r.table] == nil)
}

func typeIsVisible(c call) (any, error) {
	if builtins()["pg_type"].byOID[c.oid(0)] != nil {
		return true, nil
	}
	if r := c.objects().byType[c.oid(0)]; r != nil {
		return c.objects().isVisible(r) && builtins()["pg_type"].byName[r.table] == nil, nil
	}
	return nil, nil
}

func formatType(c call) (any, error) {
	t, known := sqltype.OfOID(c.oid(0))
	switch {
	case c.args[0].IsNull():
		return nil, nil
	case c.oid(0) == 0:
		return noObject, nil
	case !known:
		return cmp.Or(c.typeSpelling(c.oid(0)), "???"), nil
	case c.args[1].IsNull():
		return t.String(), nil
	}
	if t = t.Modified(int32(c.oid(1))); t.Base == sqltype.Char && !t.Sized { // "character" would mean a length of 1
		return strings.Replace(t.String(), "character", t.Base.Name(), 1), nil
	}
	return t.String(), nil
}

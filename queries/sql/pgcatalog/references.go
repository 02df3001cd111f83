package pgcatalog

import (
	"cmp"
	"strconv"

	"leat/codecs"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// noObject is the name for the OID 0.
const noObject = "-"

// castTo returns the function that makes a regclass or the like of an OID or a name. If lenient is set, an unknown name
// gives null.
func castTo(to sqltype.Base, lenient bool) evaluator {
	return func(c call) (any, error) {
		oid, err := c.find(to, c.args[0])
		if err != nil && lenient {
			return nil, nil
		}
		return sqltype.Reference(oid, cmp.Or(c.nameOf(to, oid), strconv.Itoa(int(oid)))), err
	}
}

// castElementsTo is like castTo, for an array of OIDs or of names.
func castElementsTo(to sqltype.Base) evaluator {
	return func(c call) (any, error) {
		a := sqltype.Of(sqltype.Text).ArrayOf().Unpack(c.args[0])
		for i, element := range a.Elements {
			if element.IsNull() {
				continue
			}
			found, err := castTo(to, false)(call{c.Catalog, []codecs.Value{element}})
			if err != nil {
				return nil, err
			}
			a.Elements[i] = valueOf(found)
		}
		return sqltype.Of(to).ArrayOf().Pack(a), nil
	}
}

// nameOf returns "" if no object of the type has the OID.
func (c *Catalog) nameOf(of sqltype.Base, oid uint32) string {
	switch {
	case oid == 0:
		return noObject
	case of == sqltype.RegType:
		return c.typeSpelling(oid)
	case of == sqltype.RegClass && c.objects().relation(oid) != nil:
		return c.objects().spelling(c.objects().relation(oid), true)
	case of == sqltype.RegNamespace && c.objects().schemaNames[oid] != "":
		return scalar.QuoteName(c.objects().schemaNames[oid])
	case of == sqltype.RegRole && oid == userOID:
		return scalar.QuoteName(c.settings.User())
	case of == sqltype.RegProc:
		return builtins()["pg_proc"].byOID[oid].text("proname")
	}
	return ""
}

// find returns the OID for a value that is an OID, its digits, or a name as statements write it.
func (c *Catalog) find(of sqltype.Base, v codecs.Value) (uint32, error) {
	if v.IsNumber() {
		return uint32(sqltype.Integer(v)), nil
	}
	if oid, err := strconv.ParseUint(v.Str, 10, 32); err == nil || v.Str == noObject {
		return uint32(oid), nil
	}
	if of == sqltype.RegType {
		if oid := c.typeOID(v.Str); oid != 0 {
			return oid, nil
		}
		return 0, undefined(of, v.Str)
	}
	switch path, rest := c.splitName(v.Str); {
	case path == nil || rest != "":
	case of == sqltype.RegClass:
		if r := c.objects().named(path[0], path[1]); r != nil {
			return r.oid, nil
		}
	case of == sqltype.RegProc && cmp.Or(path[0], systemSchema) == systemSchema:
		if f := builtins()["pg_proc"].byName[path[1]]; f != nil {
			return f.oid("oid"), nil
		}
	case path[0] != "":
	case of == sqltype.RegNamespace && c.objects().schemas[path[1]] != 0:
		return c.objects().schemas[path[1]], nil
	case of == sqltype.RegRole && path[1] == c.settings.User():
		return userOID, nil
	}
	return 0, undefined(of, v.Str)
}

// splitName returns the schema, which may be "", and the name at the start of a text. path is nil if there is none.
func (c *Catalog) splitName(text string) (path []string, rest string) {
	switch path, rest = scalar.SplitName(text); {
	case len(path) == 1:
		return []string{"", path[0]}, rest
	case len(path) == 2:
		return path, rest
	case len(path) == 3 && path[0] == c.settings.Database():
		return path[1:], rest
	}
	return nil, rest
}

func undefined(of sqltype.Base, name string) error {
	kind := map[sqltype.Base][2]string{
		sqltype.RegClass: {sqlstate.UndefinedTable, "relation"}, sqltype.RegType: {sqlstate.UndefinedObject, "type"},
		sqltype.RegNamespace: {sqlstate.InvalidSchemaName, "schema"}, sqltype.RegRole: {sqlstate.UndefinedObject, "role"},
		sqltype.RegProc: {sqlstate.UndefinedFunction, "function"},
	}[of]
	return sqlstate.Errorf(kind[0], "%s %s does not exist", kind[1], codecs.Excerpt(name))
}

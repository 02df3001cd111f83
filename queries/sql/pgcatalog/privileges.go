package pgcatalog

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// The functions in this file answer for the token of the statement, whichever user their first argument names.

const tablePrivileges = "SELECT INSERT UPDATE DELETE TRUNCATE REFERENCES TRIGGER"

// privilegeArguments returns the signatures with an optional user, one of some ways to name an object, and privileges.
func privilegeArguments(objects ...string) string {
	var lists []string
	for _, object := range objects {
		lists = append(lists, object+" text", "text "+object+" text", "oid "+object+" text")
	}
	return strings.Join(lists, "|")
}

// fromEnd returns an argument, where 1 is the last.
func (c call) fromEnd(n int) codecs.Value { return c.args[len(c.args)-n] }

// hasAny reports whether the client has one of the privileges in the last argument. It can grant none.
func (c call) hasAny(known string, has func(privilege string) bool) (any, error) {
	found := false
	for name := range strings.SplitSeq(strings.ToUpper(c.fromEnd(1).Str), ",") {
		name, grants := strings.CutSuffix(strings.TrimSpace(name), " WITH GRANT OPTION")
		if !slices.Contains(strings.Fields(known), name) {
			return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, "unrecognized privilege type: %s", codecs.Excerpt(name))
		}
		found = found || !grants && has(name)
	}
	return found, nil
}

func hasTablePrivilege(c call) (any, error) {
	r, err := c.relation(c.fromEnd(2))
	if r == nil {
		return nil, err
	}
	return c.hasAny(tablePrivileges, r.allows)
}

func hasColumnPrivilege(c call) (any, error) {
	r, err := c.relation(c.fromEnd(3))
	if r == nil {
		return nil, err
	}
	wanted := c.fromEnd(2)
	for i, column := range r.details().Columns {
		if codecs.Compare(wanted, valueOf(i+1)) == 0 || codecs.Compare(wanted, valueOf(column.Name)) == 0 {
			return c.hasAny(tablePrivileges, r.allows)
		}
	}
	if wanted.IsNumber() {
		return nil, nil
	}
	return nil, sqlstate.Errorf(sqlstate.UndefinedColumn, "column %s of relation %q does not exist",
		codecs.Excerpt(wanted.Str), r.table)
}

func hasSchemaPrivilege(c call) (any, error) {
	switch schema := c.fromEnd(2); {
	case schema.IsNumber() && c.objects().schemaNames[c.oid(len(c.args)-2)] == "":
		return nil, nil
	case !schema.IsNumber() && c.objects().schemas[schema.Str] == 0:
		return nil, undefined(sqltype.RegNamespace, schema.Str)
	}
	return generalPrivileges("USAGE CREATE")(c)
}

func generalPrivileges(known string) evaluator {
	return func(c call) (any, error) {
		return c.hasAny(known, func(name string) bool {
			return !strings.HasPrefix(name, "TEMP") && (name != "CREATE" || c.source.MayCreate())
		})
	}
}

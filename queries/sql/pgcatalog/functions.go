package pgcatalog

import (
	"cmp"
	"fmt"
	"runtime"
	"strings"
	"sync"

	"leat/codecs"
	"leat/internal/lists"
	"leat/queries/sql/scalar"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqltype"
)

// function is a function that depends on the catalogue or the session. takes and gives are as in scalar.External.
type function struct {
	names, takes, gives string
	eval                evaluator
}

// evaluator returns what valueOf takes.
type evaluator func(call) (any, error)

// call has the arguments for one row. Only format_type gets nulls.
type call struct {
	*Catalog
	args []codecs.Value
}

func (c call) oid(i int) uint32 { return uint32(sqltype.Integer(c.args[i])) }

var functions = sync.OnceValue(func() map[string]function {
	list := append(sessionFunctions(), objectFunctions()...)
	for b := sqltype.RegClass; b <= sqltype.RegProc; b++ {
		list = append(list, function{b.Name(), "text | oid", b.Name(), castTo(b, false)},
			function{"to_" + b.Name(), "text", b.Name(), castTo(b, true)},
			function{"_" + b.Name(), "text[] | oid[]", b.Name() + "[]", castElementsTo(b)})
	}
	byName := map[string]function{}
	for _, f := range list {
		for name := range strings.FieldsSeq(f.names) {
			byName[name] = f
		}
	}
	return byName
})

func sessionFunctions() []function {
	onObject := privilegeArguments("text", "oid")
	return []function{
		{"version", "", "text", always("PostgreSQL " + settings.Version + " (Leat) on " + runtime.GOARCH + ", 64-bit")},
		{"current_user session_user current_role user", "", "name", func(c call) (any, error) {
			return c.settings.User(), nil
		}},
		{"current_database current_catalog", "", "name", func(c call) (any, error) { return c.settings.Database(), nil }},
		{"pg_backend_pid", "", "int4", func(c call) (any, error) { return int(c.settings.ProcessID()), nil }},
		{"current_schema", "", "name", func(c call) (any, error) {
			schema := c.CreationSchema()
			return when(schema != "", schema), nil
		}},
		{"current_schemas", "bool", "name[]", currentSchemas},
		{"pg_client_encoding getdatabaseencoding", "", "name", always(encoding)},
		{"pg_encoding_to_char", "int4", "name", func(c call) (any, error) {
			return when(c.oid(0) == encodingNumber, encoding), nil
		}},
		{"pg_char_to_encoding", "name", "int4", func(c call) (any, error) {
			name := strings.ToUpper(strings.ReplaceAll(c.args[0].Str, "-", ""))
			return cmp.Or(when(name == encoding, encodingNumber), -1), nil
		}},
		{"pg_is_in_recovery", "", "bool", always(false)},
		{"pg_my_temp_schema", "", "oid", always(0)},
		{"pg_advisory_unlock_all", "", "text", always("")}, // pools call it, and no session can have such a lock
		{"has_table_privilege has_any_column_privilege", onObject, "bool", hasTablePrivilege},
		{"has_column_privilege", privilegeArguments("text text", "text int2", "oid text", "oid int2"), "bool",
			hasColumnPrivilege},
		{"has_schema_privilege", onObject, "bool", hasSchemaPrivilege},
		{"has_database_privilege", onObject, "bool", generalPrivileges("CONNECT CREATE TEMP TEMPORARY")},
		{"pg_has_role", onObject, "bool", generalPrivileges("USAGE MEMBER")},
	}
}

func objectFunctions() []function {
	return []function{
		{"format_type", "oid int4", "text", formatType},
		{"pg_get_userbyid", "oid", "name", userName},
		{"pg_table_is_visible", "oid", "bool", func(c call) (any, error) {
			return ofRelation(func(r *relation) any { return c.objects().isVisible(r) })(c)
		}},
		{"pg_type_is_visible", "oid", "bool", typeIsVisible},
		{"pg_collation_is_visible pg_function_is_visible pg_opclass_is_visible pg_statistics_obj_is_visible", "oid", "bool",
			always(true)},
		{"pg_get_function_result", "oid", "text", functionTypes("prorettype")},
		{"pg_get_function_arguments pg_get_function_identity_arguments", "oid", "text", functionTypes("proargtypes")},
		{"pg_get_viewdef", "text bool? | oid bool? | oid int4", "text", ofRelation((*relation).definition)},
		{"pg_get_indexdef", "oid | oid int4 bool", "text", indexDefinition},
		{"pg_get_constraintdef", "oid bool?", "text", constraintDefinition},
		{"pg_get_expr", "text oid bool?", "text", func(c call) (any, error) { return c.args[0], nil }},
		{"pg_relation_is_publishable pg_is_other_temp_schema", "oid", "bool", always(false)},
		{"pg_tablespace_location", "oid", "text", always("")},

		// The catalogue has no such objects, no comments and no sizes.
		{"pg_get_ruledef pg_get_triggerdef pg_get_partkeydef pg_get_statisticsobjdef_columns pg_get_functiondef " +
			"pg_get_function_sqlbody", "oid bool?", "text", always(nil)},
		{"pg_get_serial_sequence", "text text", "text", always(nil)},
		{"obj_description shobj_description", "oid text?", "text", always(nil)},
		{"col_description", "oid int4", "text", always(nil)},
		{"pg_table_size pg_relation_size pg_total_relation_size pg_indexes_size pg_database_size", "text | oid", "int8",
			always(nil)},
	}
}

// HasFunction reports whether Call takes a name. c may be nil.
func (c *Catalog) HasFunction(name string) bool {
	_, has := functions()[name]
	if c != nil && (has || strings.HasPrefix(name, "pg_") || strings.HasPrefix(name, standardSchema)) {
		c.asked = true
	}
	return has
}

// Call applies a function. The name of a type like regclass means the cast to it, and _regclass the cast to
// its array. c is nil for a continuous query.
func (c *Catalog) Call(name string, args ...*scalar.Expr) (*scalar.Expr, error) {
	if c == nil {
		return nil, errContinuous(name)
	}
	f := functions()[name]
	c.asked = true
	return scalar.External{
		Name: name, Takes: f.takes, Gives: f.gives, Nulls: name == "format_type",
		Eval: func(args []codecs.Value) (codecs.Value, error) {
			result, err := f.eval(call{c, args})
			return valueOf(result), err
		},
	}.Call(args...)
}

func always(result any) evaluator { return func(call) (any, error) { return result, nil } }

// relation returns an error for an unknown name, and nil for an unknown OID.
func (c *Catalog) relation(v codecs.Value) (*relation, error) {
	oid, err := c.find(sqltype.RegClass, v)
	return c.objects().relation(oid), err
}

func ofRelation(f func(*relation) any) evaluator {
	return func(c call) (any, error) {
		r, err := c.relation(c.args[0])
		if r == nil {
			return nil, err
		}
		return f(r), nil
	}
}

func currentSchemas(c call) (any, error) {
	path := []string{publicSchema}
	if c.settings.SearchPath() != nil {
		path = c.objects().existingPath()
	}
	if c.args[0].Bool() {
		return append([]string{systemSchema}, path...), nil
	}
	return path, nil
}

func userName(c call) (any, error) {
	if c.oid(0) == userOID {
		return c.settings.User(), nil
	}
	return fmt.Sprintf("unknown (OID=%d)", c.oid(0)), nil
}

// functionTypes returns the function that lists the types in a column of pg_proc.
func functionTypes(column string) evaluator {
	return func(c call) (any, error) {
		f := builtins()["pg_proc"].byOID[c.oid(0)]
		if f == nil {
			return nil, nil
		}
		oids := []codecs.Value{valueOf(f[column])}
		if !oids[0].IsNumber() {
			oids = sqltype.Of(sqltype.OID).ArrayOf().Unpack(oids[0]).Elements
		}
		spelling := func(oid codecs.Value) string { return c.typeSpelling(uint32(sqltype.Integer(oid))) }
		return lists.Join(oids, ", ", spelling), nil
	}
}

func indexDefinition(c call) (any, error) {
	switch r := c.objects().byOID[c.oid(0)-ofIndex].index(); {
	case r == nil:
		return nil, nil
	case len(c.args) == 1 || c.oid(1) == 0:
		return c.objects().indexDefinition(r, len(c.args) > 1 && c.args[2].Bool()), nil
	case c.oid(1) <= uint32(len(r.details().Columns)):
		return r.quotedColumns()[c.oid(1)-1], nil
	}
	return "", nil
}

func constraintDefinition(c call) (any, error) {
	key := c.objects().byOID[c.oid(0)-ofConstraint].primaryKey()
	if key == nil {
		return nil, nil
	}
	return "PRIMARY KEY (" + strings.Join(key.quotedColumns(), ", ") + ")", nil
}

package pgcatalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/sql/settings"
)

// systemContents has the tables of pg_catalog that have rows.
var systemContents = map[string]contents{
	"pg_class":            {each: (*builder).class, oid: "oid", name: "relname", indexes: true},
	"pg_attribute":        {each: (*builder).attributes, oid: "attrelid", indexes: true},
	"pg_attrdef":          {each: (*builder).defaults, oid: "adrelid"},
	"pg_index":            {each: (*builder).index, oid: "indrelid"},
	"pg_indexes":          {each: (*builder).index, name: "tablename"},
	"pg_constraint":       {each: (*builder).constraint, oid: "conrelid"},
	"pg_tables":           {each: listing(Table, "table"), name: "tablename"},
	"pg_views":            {each: listing(View, "view"), name: "viewname"},
	"pg_matviews":         {each: listing(MaterializedView, "matview"), name: "matviewname"},
	"pg_stat_user_tables": {each: (*builder).statistics, oid: "relid", name: "relname"},
	"pg_namespace":        {all: (*builder).schemas},
	"pg_type":             {all: (*builder).types},
	"pg_database":         {all: (*builder).database},
	"pg_roles":            {all: (*builder).user},
	"pg_user":             {all: (*builder).user},
	"pg_settings":         {all: (*builder).parameters},
	"pg_am": fixed(row{"oid": heapOID, "amname": "heap", "amtype": "t"},
		row{"oid": btreeOID, "amname": "btree", "amtype": "i"}),
	"pg_tablespace": fixed(row{"oid": tablespaceOID, "spcname": "pg_default", "spcowner": userOID}),
	"pg_collation": fixed(row{
		"oid": collationOID, "collname": "default", "collnamespace": systemOID, "collowner": userOID, "collprovider": "d",
		"collisdeterministic": true, "collencoding": -1,
	}),
}

func fixed(rows ...row) contents {
	return contents{all: func(b *builder) {
		for _, r := range rows {
			b.add(r)
		}
	}}
}

var accessMethods = map[Kind]int{Table: heapOID, MaterializedView: heapOID, index: btreeOID}

func (b *builder) class(r *relation) {
	b.add(row{
		"oid": r.oid, "relname": r.table, "relnamespace": b.objects().schemas[r.schema], "relowner": userOID,
		"relam": accessMethods[r.Kind], "relkind": r.Kind, "relpersistence": "p", "relispopulated": true,
		"relreplident": cmp.Or(when(r.Kind == View || r.Kind == index || r.isSystem(), "n"), "d"),
		"reltuples":    func() any { return codecs.FloatValue(float64(float32(r.details().Rows))) },
		"relhasindex":  func() any { return r.index() != nil },
		"relnatts":     func() any { return len(r.details().Columns) },
	})
}

func (b *builder) attributes(r *relation) {
	for i, c := range r.details().Columns {
		b.add(row{
			"attrelid": r.oid, "attname": c.Name, "attnum": i + 1, "atttypid": c.Type.OID(), "attlen": int(c.Type.Length()),
			"atttypmod": int(c.Type.Modifier()), "attndims": when(c.Type.Array, 1), "attnotnull": c.NotNull,
			"atthasdef": c.Default != "", "attislocal": true, "attstattarget": -1, "attcacheoff": -1,
			"attstorage": storageOf(c.Type), "attcollation": collationOf(c.Type),
		})
	}
}

func (b *builder) defaults(r *relation) {
	if r.Kind != Table || r.Plain {
		return
	}
	for i, c := range r.details().Columns {
		if c.Default != "" {
			b.add(row{"adrelid": r.oid, "adnum": i + 1, "adbin": c.Default})
		}
	}
}

func (b *builder) index(r *relation) {
	index := r.index()
	if index == nil {
		return
	}
	key := r.keyNumbers()
	zeros := make([]int, len(key))
	b.add(row{
		"indexrelid": index.oid, "indrelid": r.oid, "indnatts": len(key), "indnkeyatts": len(key), "indisunique": true,
		"indisprimary": r.Kind == Table, "indnullsnotdistinct": r.Kind != Table, "indimmediate": true, "indisvalid": true,
		"indisready": true, "indislive": true, "indkey": key, "indcollation": zeros, "indclass": zeros, "indoption": zeros,
		"schemaname": r.schema, "tablename": r.table, "indexname": index.table, "indexdef": index.indexDefinition(false),
	})
}

func (b *builder) constraint(r *relation) {
	if key := r.primaryKey(); key != nil {
		b.add(row{
			"oid": r.oid + ofConstraint, "conname": key.table, "connamespace": b.objects().schemas[r.schema], "contype": "p",
			"convalidated": true, "conrelid": r.oid, "conindid": key.oid, "conislocal": true, "connoinherit": true,
			"confupdtype": " ", "confdeltype": " ", "confmatchtype": " ", "conkey": r.keyNumbers(),
		})
	}
}

// listing makes the rows of pg_tables and the like. prefix begins the names of some of their columns.
func listing(kind Kind, prefix string) func(*builder, *relation) {
	return func(b *builder, r *relation) {
		if r.Kind == kind {
			b.add(row{
				"schemaname": r.schema, prefix + "name": r.table, prefix + "owner": b.settings.User(), "hasrules": false,
				"hastriggers": false, "rowsecurity": false, "ispopulated": true, "definition": r.definition,
				"hasindexes": func() any { return r.index() != nil },
			})
		}
	}
}

func (r *relation) definition() any {
	text := strings.TrimRight(r.details().Definition, "; \t\r\n")
	return when(text != "", " "+text+";") // tools cut off the semicolon that Postgres adds
}

func (b *builder) statistics(r *relation) {
	if r.Kind != View && !r.isSystem() {
		b.add(row{
			"relid": r.oid, "schemaname": r.schema, "relname": r.table,
			"n_live_tup": func() any { return codecs.IntValue(r.details().Rows) },
		})
	}
}

func (b *builder) schemas() {
	all := b.objects().schemas
	for _, name := range slices.Sorted(maps.Keys(all)) {
		b.add(row{
			"oid": all[name], "nspname": name, "nspowner": userOID,
			"catalog_name": b.settings.Database(), "schema_name": name, "schema_owner": b.settings.User(),
		})
	}
}

// The name and the number of the only encoding.
const (
	encoding       = "UTF8"
	encodingNumber = 6
)

func (b *builder) database() {
	b.add(row{
		"oid": databaseOID, "datname": b.settings.Database(), "datdba": userOID, "encoding": encodingNumber,
		"datlocprovider": "c", "datallowconn": true, "datconnlimit": -1, "dattablespace": tablespaceOID, "datcollate": "C",
		"datctype": "C",
	})
}

func (b *builder) user() {
	b.add(row{
		"oid": userOID, "rolname": b.settings.User(), "rolsuper": false, "rolinherit": true, "rolcreaterole": false,
		"rolcreatedb": false, "rolcanlogin": true, "rolreplication": false, "rolconnlimit": -1, "rolbypassrls": false,
		"usesysid": userOID, "usename": b.settings.User(), "usecreatedb": false, "usesuper": false, "userepl": false,
		"usebypassrls": false,
	})
}

func (b *builder) parameters() {
	defaults := settings.New(b.settings.User(), b.settings.Database(), 0)
	for _, s := range b.settings.All() {
		initial, _ := defaults.Get(s.Name) // a custom setting has none
		b.add(row{
			"name": s.Name, "setting": s.Value, "short_desc": s.Description, "pending_restart": false, "boot_val": initial,
			"source": cmp.Or(when(s.Value == initial, "default"), "session"),
		})
	}
}

// Package pgcatalog has the schemas pg_catalog and information_schema, the functions that read them, and the views of
// leat_catalog. Their tables are constants that are computed for one statement, so the engine answers any statement
// about them.
package pgcatalog

import (
	"cmp"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"leat/queries/sql/scalar"
	"leat/queries/sql/settings"
	"leat/queries/sql/sqltype"
)

// Kind is a value of pg_class.relkind.
type Kind string

// The kinds of relations.
const (
	Table            Kind = "r"
	View             Kind = "v"
	MaterializedView Kind = "m"
	index            Kind = "i"
)

// Entry is what can be known about a relation without much work.
type Entry struct {
	Name    string // with its schema, as in shop.orders
	Kind    Kind
	Plain   bool   // it is certain to have neither a key nor defaults
	KeyName string // the declared name of its primary key constraint, or ""
}

// Details describe a relation. They may take a sample of its records.
type Details struct {
	Columns  []Column
	Key      []int // indexes of Columns
	Rows     int64 // an estimate
	Writable bool  // the client may insert rows
	// Definition returns a SELECT with the columns and the rows of a view, or "" if there is none. It is nil for a table.
	Definition func() string
}

// Column is a column of a relation.
type Column struct {
	Name      string
	Type      sqltype.Type
	NotNull   bool
	Default   string
	Generated string // the expression of a generated column
}

// Cursor is a cursor or a named portal of a session.
type Cursor struct {
	Name, Statement string
	Hold            bool
	Created         time.Time
}

// Source has the relations that the client of a statement may read. It must be safe for concurrent use.
type Source interface {
	// List returns them sorted by name.
	List() []Entry
	// Schemas returns those that CREATE SCHEMA has made. Any other schema exists as long as it has a relation.
	Schemas() []string
	// Describe returns no columns for a relation that cannot be read now, so that the others can still be listed.
	Describe(Entry) Details
	// Cursors returns those of the client's session.
	Cursors() []Cursor
	// MayCreate reports whether the client may create any table.
	MayCreate() bool
	// Proceed is called while the statement is bound, before and after much work. Its error ends the statement.
	// bytes is the memory of the rows so far.
	Proceed(bytes int) error
}

// Catalog is the catalogue as one statement sees it. It asks its Source only for what the statement needs, and at most
// once. Its methods are for the binder, and are not safe for concurrent use; the expressions that they return are.
type Catalog struct {
	source   Source
	settings *settings.Values
	objects  func() *objects
	asked    bool
	cells    int // that have been computed

	inspector Inspector // may be nil
	textBytes int       // in the rows that it has added
}

// New returns the catalogue for a statement. session may be nil.
func New(source Source, session *settings.Values) *Catalog {
	c := &Catalog{source: source, settings: session}
	c.objects = sync.OnceValue(c.list)
	return c
}

// Asked reports whether the statement has named something that is in the catalogue, or that Postgres might have there.
func (c *Catalog) Asked() bool { return c != nil && c.asked }

// The names of schemas, and the OIDs that are the same for each node.
const (
	systemSchema   = "pg_catalog"
	standardSchema = "information_schema"
	publicSchema   = "public"

	heapOID       = 2
	databaseOID   = 5
	userOID       = 10
	systemOID     = 11
	languageOID   = 12
	collationOID  = 100
	btreeOID      = 403
	bytewiseOID   = 950
	posixOID      = 951
	tablespaceOID = 1663
	publicOID     = 2200
	validatorOID  = 2246
	standardOID   = 13000
	firstTypeOID  = 14000 // of the row types of system tables
	firstOwnOID   = 1 << 14
)

// A table has a block of OIDs. These are the places in it. An OID is unique only within its table of the catalogue, so
// the array of the row type has the same one as the constraint.
const (
	ofTable = iota
	ofIndex
	ofConstraint
	ofRowType
	blockSize
)

// relation is a row of pg_class.
type relation struct {
	Entry
	oid           uint32
	rowType       uint32 // 0 for an index
	schema, table string
	details       func() Details
	indexed       *relation // the table of an index
}

// objects has all relations except indexes, and their schemas. It is immutable.
type objects struct {
	relations   []*relation
	byOID       map[uint32]*relation
	byType      map[uint32]*relation // by the OIDs of the row type and of its array
	byName      map[[2]string]*relation
	byKeyName   map[[2]string]*relation // the relations that may have a key
	schemas     map[string]uint32
	schemaNames map[uint32]string
	path        []string // the schemas of search_path, after pg_catalog
}

func (c *Catalog) list() *objects {
	o := &objects{
		byOID: map[uint32]*relation{}, byType: map[uint32]*relation{}, byName: map[[2]string]*relation{},
		byKeyName:   map[[2]string]*relation{},
		schemas:     map[string]uint32{systemSchema: systemOID, publicSchema: publicOID, standardSchema: standardOID},
		schemaNames: map[uint32]string{systemOID: systemSchema, publicOID: publicSchema, standardOID: standardSchema},
	}
	if o.path = c.settings.SearchPath(); o.path == nil {
		o.path = []string{publicSchema}
	}
	add := func(r *relation) {
		o.relations, o.byOID[r.oid], o.byName[[2]string{r.schema, r.table}] = append(o.relations, r), r, r
		o.byType[r.rowType], o.byType[r.arrayType()] = r, r
		if !r.Plain {
			o.byKeyName[[2]string{r.schema, r.keyName()}] = r
		}
	}
	for _, r := range systemTables() {
		add(r)
	}
	for _, schema := range c.source.Schemas() {
		o.addSchema(schema)
	}
	for _, e := range c.source.List() {
		r := &relation{Entry: e, details: sync.OnceValue(func() Details { return c.source.Describe(e) })}
		if r.schema, r.table, _ = strings.Cut(e.Name, "."); r.table == "" || r.schema == publicSchema || r.isSystem() {
			r.schema, r.table = publicSchema, e.Name
		}
		o.addSchema(r.schema)
		r.oid = o.freeOID(e.Name)
		r.rowType = r.oid + ofRowType
		if name := [2]string{r.schema, r.KeyName}; o.byKeyName[name] != nil || o.byName[name] != nil {
			r.KeyName = "" // clients expect the names in a schema to be unique, but CREATE TABLE does not require that
		}
		add(r)
	}
	return o
}

func (o *objects) addSchema(name string) {
	if o.schemas[name] == 0 {
		oid := o.freeOID(name + ".")
		o.schemas[name], o.schemaNames[oid] = oid, name
	}
}

// CreationSchema returns the schema of a new table whose name has none: the first of search_path that exists, or else
// the first. It is "" if search_path is empty.
func (c *Catalog) CreationSchema() string {
	path := c.settings.SearchPath()
	switch {
	case path == nil:
		return publicSchema
	case len(path) == 0:
		return ""
	case len(path) == 1:
		return path[0]
	}
	return append(c.objects().existingPath(), path[0])[0]
}

// existingPath returns the schemas of search_path that exist.
func (o *objects) existingPath() []string {
	return slices.DeleteFunc(slices.Clone(o.path), func(schema string) bool { return o.schemas[schema] == 0 })
}

// freeOID returns the first OID of a block. Clients take OIDs from one statement to the next, and to other nodes, so
// they follow from names. They stay below 2^31, because some clients read them as signed integers.
func (o *objects) freeOID(name string) uint32 {
	const blocks = (math.MaxInt32 - firstOwnOID) / blockSize
	for n := crc32.ChecksumIEEE([]byte(name)); ; n++ {
		if oid := firstOwnOID + n%blocks*blockSize; o.byOID[oid] == nil && o.schemaNames[oid] == "" {
			return oid
		}
	}
}

// relation returns nil if no table, view or index has the OID.
func (o *objects) relation(oid uint32) *relation {
	if r := o.byOID[oid]; r != nil {
		return r
	}
	return o.byOID[oid-ofIndex].index()
}

// named finds a relation as a statement does. schema may be "".
func (o *objects) named(schema, table string) *relation {
	if schema == "" {
		r := o.named(systemSchema, table)
		for i := 0; r == nil && i < len(o.path); i++ {
			r = o.named(o.path[i], table)
		}
		return r
	}
	if r := o.byName[[2]string{schema, table}]; r != nil {
		return r
	}
	return o.byKeyName[[2]string{schema, table}].index()
}

const indexSuffix = "_pkey"

// KeyName returns the name of the index and of the constraint for the key of a table, whose name lacks the schema.
// declared is Entry.KeyName.
func KeyName(table, declared string) string { return cmp.Or(declared, table+indexSuffix) }

func (r *relation) keyName() string { return KeyName(r.table, r.KeyName) }

// index returns the index that stands for the key of r. It is nil if r is nil or has no key.
func (r *relation) index() *relation {
	if r == nil || r.Plain || r.details().Key == nil {
		return nil
	}
	d := Details{Rows: r.details().Rows}
	for _, i := range r.details().Key {
		c := r.details().Columns[i]
		d.Columns = append(d.Columns, Column{Name: c.Name, Type: c.Type})
	}
	return &relation{
		Entry: Entry{Kind: index, Plain: true}, oid: r.oid + ofIndex, schema: r.schema, table: r.keyName(),
		details: func() Details { return d }, indexed: r,
	}
}

// primaryKey is like index for tables. The key of a materialized view is no constraint, because it may be null.
func (r *relation) primaryKey() *relation {
	if r == nil || r.Kind != Table {
		return nil
	}
	return r.index()
}

// arrayType returns the OID of the array of the row type.
func (r *relation) arrayType() uint32 { return r.rowType - 1 }

func (r *relation) isSystem() bool { return r.schema == systemSchema || r.schema == standardSchema }

// isVisible reports whether the name of a relation means it without its schema.
func (o *objects) isVisible(r *relation) bool {
	found := o.named("", r.table)
	return found != nil && found.oid == r.oid
}

// spelling returns the name for a statement. If short is set, it has a schema only where it needs one.
func (o *objects) spelling(r *relation, short bool) string {
	if short && o.isVisible(r) {
		return scalar.QuoteName(r.table)
	}
	return scalar.QuoteName(r.schema) + "." + scalar.QuoteName(r.table)
}

func (r *relation) quotedColumns() (names []string) {
	for _, c := range r.details().Columns {
		names = append(names, scalar.QuoteName(c.Name))
	}
	return names
}

func (o *objects) indexDefinition(r *relation, short bool) string {
	text := "CREATE UNIQUE INDEX " + scalar.QuoteName(r.table) + " ON " + o.spelling(r.indexed, short) +
		" USING btree (" + strings.Join(r.quotedColumns(), ", ") + ")"
	if r.indexed.Kind != Table {
		text += " NULLS NOT DISTINCT"
	}
	return text
}

// keyNumbers returns the positions of the columns of the key, from 1.
func (r *relation) keyNumbers() []int {
	numbers := slices.Clone(r.details().Key)
	for i := range numbers {
		numbers[i]++
	}
	return numbers
}

// allows reports whether the client has a privilege, which is in capital letters.
func (r *relation) allows(privilege string) bool {
	switch privilege {
	case "INSERT":
		return r.Kind == Table && r.details().Writable
	case "UPDATE", "DELETE":
		return r.primaryKey() != nil && r.details().Writable
	}
	return privilege == "SELECT"
}

package introspect

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/lists"
)

//go:embed snapshot.sql
var snapshotSQL string

// The major versions of Postgres that make a difference.
const (
	oldestVersion    = 14
	schemasVersion   = 15 // publications may have schemas
	generatedVersion = 18 // publications may have stored generated columns
)

// snapshot is what the catalogs say about some tables at one moment. The names that are marked as quoted can be used in
// SQL as they are.
type snapshot struct {
	User            string // quoted
	PublicationName string // quoted
	Wanted          []struct {
		OID     uint32 // 0 if nothing has the name
		Visible bool   // the search path finds it by its name without the schema
	}
	Publication *publication // nil if it does not exist
	Types       []dataType
	Classes     []*class // the wanted tables, and those above and below them

	version int
	classes map[uint32]*class
	types   map[uint32]dataType
}

// class is a row of pg_class, with what belongs to it.
type class struct {
	OID                         uint32
	Schema, Table, Owner        string
	Name, QuotedSchema          string // quoted; Name includes the schema
	Kind, Persistence, Identity string // relkind, relpersistence and relreplident
	File, Toast                 uint32
	Version, Creator            uint32 // the transactions that have last written the row, and have created the table
	NameVersion                 string // see Versions.Name
	SchemaVersion               string // the transaction that has put the table into its schema
	Rows                        int64
	Owned, Usable, Secured      bool // the user has the owner's rights, may use the schema, is subject to row security
	Truncated                   bool // see Storage
	IsPartition, IsDefault      bool
	Parents                     []uint32
	Attached                    string   // the transaction that made it a partition
	Created                     bool     // by CREATE TABLE … PARTITION OF
	PartitionBy                 []string // columns; "" for an expression
	Entry                       *entry   // nil unless the publication names the table
	SchemaEntry                 uint32   // the OID of the row by which the publication has its schema
	Columns                     []attribute
	Numbers                     int16 // relnatts
	Indexes                     []index

	wanted   bool
	parent   *class // nil unless it is a partition
	children []*class

	declaredInsertOnly bool        // by the spec
	formerRestriction  Restriction // see Selection

	omitted []Omitted
	unknown []string // the elements of Selection.Exclude that stand for no known column
}

// The values of class.Kind and class.Identity that the package refers to.
const (
	ordinary    = "r"
	partitioned = "p"

	byPrimaryKey = "d"
	byIndex      = "i"
	byWholeRow   = "f"
)

type attribute struct {
	Name, Quoted, Declared string
	Number                 int16
	Type, Version          uint32
	Modifier               int32
	NotNull, Readable      bool
	Generated              string // "s" for stored, "v" for virtual, or ""
	// Collation is the zero value if the type has none, or if it sorts by bytes.
	Collation struct {
		Name             string
		Nondeterministic bool
	}

	omitted          bool // by the spec
	listed, unlisted bool // by the column list of the publication; both are false if there is none
}

// index is a valid unique index on columns of all rows.
type index struct {
	Name                         string // quoted
	OID, Constraint              uint32 // Constraint is 0 if the index belongs to none
	Node                         uint32 // relfilenode
	Primary, Identity, Immediate bool
	Columns                      []string
}

// partitions returns the partitions of a table, and their partitions.
func (c *class) partitions() (all []*class) {
	for _, child := range c.children {
		if child.IsPartition {
			all = append(append(all, child), child.partitions()...)
		}
	}
	return all
}

// column returns the column with a name, or the zero value if there is none.
func (c *class) column(name string) attribute {
	if i := slices.IndexFunc(c.Columns, func(a attribute) bool { return a.Name == name }); i >= 0 {
		return c.Columns[i]
	}
	return attribute{}
}

// columnList returns the names of columns as SQL has them in parentheses.
func (c *class) columnList(names []string) string {
	return lists.Join(names, ", ", func(name string) string { return c.column(name).Quoted })
}

// load reads the snapshot in two round trips.
func load(ctx context.Context, conn *pgconn.PgConn, names []string, publication string) (*snapshot, error) {
	path, err := searchPath(ctx, conn)
	if err != nil {
		return nil, fmt.Errorf("read the search path: %w", err)
	}
	tables := make([]tableName, len(names))
	for i, name := range names {
		tables[i] = parseName(name)
	}
	s := &snapshot{version: MajorVersion(conn), classes: map[uint32]*class{}, types: map[uint32]dataType{}}
	sql := snapshotSQL
	if s.version < schemasVersion {
		sql = strings.Replace(sql, "pg_publication_namespace", "(SELECT 0 AS oid, 0 AS pnnspid, 0 AS pnpubid)", 1)
	}
	if err := queryJSON(ctx, conn, s, sql, jsonText(tables), jsonText(path), publication); err != nil {
		return nil, fmt.Errorf("read the definitions of the tables: %w", err)
	}
	for _, t := range s.Types {
		s.types[t.OID] = t
	}
	for _, c := range s.Classes {
		s.classes[c.OID] = c
	}
	for _, w := range s.Wanted {
		if c := s.classes[w.OID]; c != nil {
			c.wanted = true
			c.applyList()
		}
	}
	for _, c := range s.Classes {
		for _, oid := range c.Parents {
			if parent := s.classes[oid]; parent != nil {
				parent.children = append(parent.children, c)
				if c.IsPartition {
					c.parent = parent
				}
			}
		}
	}
	return s, nil
}

// choose applies a Selection to each of the wanted tables. selections may be nil.
func (s *snapshot) choose(selections []Selection) {
	for i, selection := range selections {
		if c := s.classes[s.Wanted[i].OID]; c != nil {
			c.declaredInsertOnly, c.formerRestriction = selection.InsertOnly, selection.Restriction
			c.choose(selection, s.isStreamed)
		}
	}
}

// queryJSON runs a statement whose result is one JSON value, and decodes that.
func queryJSON(ctx context.Context, conn *pgconn.PgConn, into any, sql string, args ...string) error {
	values := make([][]byte, len(args))
	for i, arg := range args {
		values[i] = []byte(arg)
	}
	var batch pgconn.Batch
	// The planner overestimates recursive queries, and would spend seconds on compiling them.
	batch.ExecParams("SELECT set_config('jit', 'off', true)", nil, nil, nil, nil)
	batch.ExecParams(sql, values, nil, nil, nil)
	results, err := conn.ExecBatch(ctx, &batch).ReadAll()
	if err != nil {
		return err
	}
	if len(results) != 2 || len(results[1].Rows) != 1 || len(results[1].Rows[0]) != 1 {
		return errors.New("the server did not return exactly one value")
	}
	return json.Unmarshal(results[1].Rows[0][0], into)
}

func jsonText(v any) string {
	text, _ := json.Marshal(v) // strings and structs of them can always be marshalled
	return string(text)
}

// MajorVersion returns 15 for a server of version "15.4 (Debian 15.4-1)" or "15beta1".
func MajorVersion(conn *pgconn.PgConn) int {
	text := conn.ParameterStatus("server_version")
	version, _ := strconv.Atoi(text[:len(text)-len(strings.TrimLeft(text, "0123456789"))])
	return version
}

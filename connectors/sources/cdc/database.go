package cdc

import (
	"context"
	"encoding/json"
	"log/slog"

	"leat/queries/source"
	"leat/queries/source/store"
)

// Source is a stored source, as its Database sees it.
type Source struct {
	Name string
	// Token is 16 random lowercase letters and digits, chosen when the source is created. It makes the names of the
	// source's objects in the database unique, also among clusters. It is "" for a source that is only being checked.
	Token string
	// Restored identifies the restore from a backup that the cluster last came from, 0 if there was none. A cluster
	// that was restored may run beside the one that the backup was taken of, so it has objects of its own in the
	// database.
	Restored   uint64
	Connection string // its name in the settings of the nodes
	// Options are the members of the spec that Database.Options lists.
	Options map[string]string
	// Schemas and Except are the members of the spec. Tables includes the tables that have been discovered in them.
	Schemas, Except []string
	Tables          []Table
	// Withheld has the results of earlier calls of Discover, the latest first. Only Discover uses it.
	Withheld []Withheld
}

// Table is a table of a source.
type Table struct {
	// Name is as the user wrote it for Check, and as Check has resolved it for the other methods.
	Name  string
	Topic string // "" for Check
	// Request grows whenever the user asks for another copy. See store.Table.Request.
	// It also grows when one of the members below changes.
	Request uint64
	// Columns are the only columns to follow, and Exclude are those to leave out, as the user wrote them. At most one
	// of the two is not nil. Both are shared and must not be changed.
	Columns, Exclude []string
	// InsertOnly means that the user has declared that rows are never updated or deleted.
	InsertOnly bool
	// Detail is store.Table.Detail for Check, if the source follows the table already. It is nil for the other methods.
	Detail json.RawMessage
}

// Database reads the databases of one kind. Its methods are safe for concurrent use. No error, problem or log entry of
// them has a password.
type Database interface {
	// Name returns the member of a spec that selects the kind and names the connection.
	Name() string
	// Options returns the names of the further members of a spec. Their values are strings. If one changes, Run copies
	// all tables again.
	Options() []string
	// Connections returns the names of the connections that this node has, sorted.
	Connections() []string
	// Browse lists the tables of a database, sorted by name.
	Browse(ctx context.Context, connection string) ([]source.Offer, error)
	// Check finds everything that stands in the way of following the tables. It leaves the database unchanged. A
	// database that cannot be reached is a Problem, not an error.
	Check(ctx context.Context, s Source) (Findings, error)
	// Discover finds the tables of the source, which have a stored description each (it may be empty), and the further
	// tables of its schemas. It leaves the database unchanged.
	Discover(ctx context.Context, s Source, stored []store.Table) (Discovery, error)
	// Covers reports whether Source.Schemas and Source.Except include a table, named as Check resolves it.
	Covers(s Source, table string) bool
	// Run copies and follows the tables until ctx ends or an error occurs. It first prepares the database if necessary.
	// The caller opens a new store.Writer and calls it again after an error.
	Run(ctx context.Context, r Run) error
	// Measure asks the database how the source is doing, whether it runs or not. position is that of store.LoadPosition.
	Measure(ctx context.Context, s Source, position json.RawMessage) (source.Health, error)
	// Present returns a point after all transactions that the database had committed before the call, and sees to it
	// that Run soon stores a cut which has it. reached is the Position of a stored cut. s has only Name, Token and
	// Connection. Any node may call it, for many statements at once.
	Present(ctx context.Context, s Source, reached uint64) (Point, error)
	// Drop removes what Run has created in the database. It is idempotent, and ends a Run that still has a connection.
	Drop(ctx context.Context, s Source) error
	// DropSQL returns statements with which an administrator can do the same as Drop.
	DropSQL(s Source) string
}

// Run has what Database.Run needs.
type Run struct {
	Source
	// Writer has the tables in the order of Source.Tables.
	Writer         *store.Writer
	MaxRecordBytes int // limit for the key and the row together
	Logger         *slog.Logger
	// Report says what the run waits for and what helps, or "" once it is reading changes. It does not block.
	Report func(waiting string)
}

// Findings are the result of Database.Check.
type Findings struct {
	Problems []source.Problem
	// Notes are advice that needs no action now, such as what a later migration has to observe. Only
	// Manager.Validate reports them.
	Notes []source.Problem
	// Tables has an element for each of Source.Tables. It is the zero value if the table was not found.
	Tables []Found
}

// Found is a table that Check has found.
type Found struct {
	store.Table // with Name, Columns, Enums, Key and Estimated
	// Short is its name without quotes, and without the default schema: orders, or sales.orders.
	Short string
}

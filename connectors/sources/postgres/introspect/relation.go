// Package introspect reads the system catalogs of Postgres for a source: what its tables look like, and what has to be
// changed before they can be followed.
package introspect

import (
	"leat/connectors/sources/postgres/pgtext"
	"leat/queries/source"
	"leat/queries/source/store"
)

// Relation is a table as it is now.
type Relation struct {
	OID         uint32 // 0 if there is no table with the name
	Name        string // with its schema, quoted where SQL needs that
	Short       string // see cdc.Found
	Rows        int64  // an estimate, 0 if there is none
	Partitioned bool   // it is a partitioned table
	// Columns are those that the stream has and the spec selects, in the order of the stream. Before version 18 it has no
	// generated columns. Omitted are those that the spec leaves out.
	Columns []Column
	Omitted []Omitted
	Key     []int // the primary key, or the index of the replica identity: positions in Columns
	// InsertOnly means that the table has no Key, and that only its inserts and truncations are followed. Modifications is
	// for the caller to set: the number of rows that have been updated or deleted according to the statistics.
	InsertOnly    bool
	Modifications int64
	// MaxNumber is the highest number that a column has had, including those that are dropped or not in the stream.
	MaxNumber int16
	// Published means that the publication has all changes of the table, under its own OID.
	Published bool
	// Restricted means that the publication has a row filter or a column list for the table. Filter is the OID of the
	// row of pg_publication_rel with the row filter, or 0 if there is none.
	Restricted bool
	Filter     uint32
	// Restriction is that of the Selection while the publication lacks the table. MemberSQL has the name of the table
	// with the Restriction of the Selection, for ADD TABLE.
	Restriction Restriction
	MemberSQL   string
	// Versions changes whenever the table may have other rows than its changes say. Storage has the keys of its Files.
	Versions Versions
	Storage  map[uint32]Storage
	Identity Identity // what old shapes have instead
	// Enums has an entry for each of the Columns that has enums, by its Number.
	Enums map[int16]*Enums
	// Problems are the reasons why it cannot be followed, and warnings. Not being Published is not among them.
	Problems []source.Problem
}

// Column is a column of a table.
type Column struct {
	store.Column
	Number   int16 // attnum, which tells a column from an earlier one with the same name
	TypeOID  uint32
	Modifier int32
	Text     pgtext.Type
	// Version is the transaction that has last written the column's row in pg_attribute, or 0 in an old shape.
	// Besides ALTER TYPE, harmless statements write that row too, such as SET DEFAULT.
	Version uint32 `json:",omitempty"`
}

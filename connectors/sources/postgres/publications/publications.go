// Package publications creates the publications of a source, and keeps their tables and options up to date. It never
// changes a publication that the user has named in the spec.
//
// A source has up to two publications. The insert-only publication is for the tables whose updates and deletes are not
// published. The main publication is for all other tables.
package publications

import (
	"cmp"
	"log/slog"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/postgres/pgsession"
)

// Option is the field of a spec that names an existing publication. The source never changes that publication.
const Option = "publication"

// GeneratedVersion is the first major version of Postgres whose publications can have generated columns.
const GeneratedVersion = 18

// The operations that the main publication and the insert-only publication publish.
const (
	allOperations = "insert, update, delete, truncate"
	insertsOnly   = "insert, truncate"
)

// Set has the publications of one source: the main one, and perhaps a second one for insert-only tables. Once Prepare
// and PrepareInserts have returned, any goroutine may call Name and Inserts. The other methods are not safe for
// concurrent use.
type Set struct {
	control *pgsession.Control
	logger  *slog.Logger
	slot    string
	tables  int    // number of tables of the source
	named   bool   // the source's spec names a publication that the user manages
	isOwn   string // an SQL predicate that matches the publications created by the source

	publication string // the name of the main publication, which is the one not for insert-only tables
	// own is the OID of the main publication (the one not for insert-only tables), or 0 if the user manages that
	// publication.
	own     uint32
	inserts Publication
	former  []member // the tables in the publications at the previous Repair
}

// New returns the Set for the source s, whose slot has the given name. It does not access the database.
func New(c *pgsession.Control, s cdc.Source, slot string, logger *slog.Logger) *Set {
	named := s.Options[Option]
	return &Set{
		control: c, logger: logger, slot: slot, tables: len(s.Tables), named: named != "", isOwn: OwnSQL(slot, named),
		publication: FirstName(s, slot),
	}
}

// FirstName returns the initial name of the source's main publication. It is the name given in the source's options,
// and defaults to the name of the replication slot.
func FirstName(s cdc.Source, slot string) string { return cmp.Or(s.Options[Option], slot) }

// Name returns the name of the main publication, which is the one not for insert-only tables.
func (p *Set) Name() string { return p.publication }

// Inserts returns the publication for insert-only tables.
func (p *Set) Inserts() Publication { return p.inserts }

func (p *Set) options(operations string) string {
	options := "publish = '" + operations + "', publish_via_partition_root = true"
	if p.control.Version >= GeneratedVersion {
		options += ", publish_generated_columns = stored"
	}
	return "(" + options + ")"
}

package introspect

import (
	"fmt"
	"maps"
)

// This is how each form of ALTER TABLE, ALTER TYPE and ALTER DOMAIN is noticed:
//
//   - ADD, DROP and RENAME COLUMN, SET DATA TYPE, SET and DROP EXPRESSION: by Columns, and by Files if they rewrite.
//   - SET LOGGED, UNLOGGED, TABLESPACE and ACCESS METHOD, ATTACH and DETACH PARTITION: by Files.
//   - ADD and DROP CONSTRAINT of the key: by Key. REPLICA IDENTITY: by the stream, which describes it for each change.
//   - RENAME and SET SCHEMA: by Name, and by Membership if the publication has the schema.
//   - ADD and RENAME VALUE, ADD and DROP ATTRIBUTE: by Types. ALTER ATTRIBUTE is refused while a column uses the type.
//   - INHERIT and row security are problems while they last. The rows of the table itself stay in the stream.
//
// The other forms leave the text of each row as it is: defaults, NOT NULL, identity columns, statistics, storage,
// compression, options, other constraints, triggers, rules, CLUSTER ON, OF and OWNER TO; the names, schemas, owners and
// properties of types, and the names of their attributes; and all of ALTER DOMAIN, which cannot change the base type.

// Versions has the OIDs and row versions (xmin) by which a change of a table is noticed even if it has been undone.
// Freezing leaves a row's xmin as it is, and VACUUM and ANALYZE update pg_class in place, so they change nothing here.
type Versions struct {
	// Membership covers the publication's row and everything that makes the table a member.
	Membership string `json:"membership"`
	// Key is the OID of the key's constraint, which REINDEX CONCURRENTLY keeps. For an index without a constraint it is
	// 0, unless the table is partitioned. The stream shows whether a change was made without such an index.
	Key uint32 `json:"key,omitempty"`
	// KeyNode is relfilenode of the key's index, or 0 if the table is partitioned. ALTER COLUMN TYPE replaces the
	// constraint, but keeps this file if it keeps the values.
	KeyNode uint32 `json:"key_node,omitempty"`
	// Name covers the rows that are written when the table or its schema gets another name, or another owner.
	Name string `json:"name"`
	// Columns covers Column.Version of all columns, including those that the stream does not have.
	Columns string `json:"columns"`
	// Types has the version of each value of the enums in the columns, and of each composite type, by their OIDs.
	Types map[uint32]uint32 `json:"types,omitempty"`
	// Files has the table itself, or else its partitions at all levels, by their OIDs.
	Files map[uint32]File `json:"files,omitempty"`
}

// File describes the storage of a table or a partition.
type File struct {
	// Node is relfilenode. It equals the OID until the first rewrite or TRUNCATE, and is 0 for a partitioned table.
	Node uint32 `json:"node,omitempty"`
	// Toast is the OID of the TOAST table, 0 if there is none. A rewrite by ALTER TABLE replaces that table, whereas
	// TRUNCATE, VACUUM FULL, CLUSTER and SET TABLESPACE keep it.
	Toast uint32 `json:"toast,omitempty"`
	// Attached has the transactions that have attached the partition and those above it.
	Attached string `json:"attached,omitempty"`
}

// Equal reports whether nothing has changed.
func (v Versions) Equal(other Versions) bool {
	return v.Membership == other.Membership && v.Key == other.Key && v.KeyNode == other.KeyNode &&
		v.Name == other.Name && v.Columns == other.Columns &&
		maps.Equal(v.Types, other.Types) && maps.Equal(v.Files, other.Files)
}

// Storage has what helps to explain why a File is new. Unlike Versions, it changes in everyday use.
type Storage struct {
	Parent uint32 // of a partition
	Writer uint32 // the transaction that has last written the row in pg_class
	// Creator is the transaction that has created the relation as a partition, or 0 if it has been attached.
	Creator uint32
	// Default means that it is a default partition or below one, so its constraint depends on other partitions.
	Default bool
	// Truncated means that the file of a table without a TOAST table looks like one from TRUNCATE, not from a rewrite.
	Truncated bool
	// Logged means that Postgres refuses SET UNLOGGED, because the publication names this very table.
	Logged bool
}

func (s *snapshot) versions(c *class) (Versions, map[uint32]Storage) {
	var columns []string
	for _, a := range c.Columns {
		columns = append(columns, fmt.Sprint(a.Number, ":", a.Version))
	}
	v := Versions{
		Membership: s.membershipVersion(c), Name: c.NameVersion, Columns: digest(columns...), Types: s.typeVersions(c),
		Files: map[uint32]File{},
	}
	if key := c.key(); key != nil {
		v.Key, v.KeyNode = key.Constraint, key.Node
		if v.Key == 0 && c.Kind == partitioned {
			v.Key = key.OID
		}
	}
	if c.Kind != partitioned {
		v.Files[c.OID] = File{Node: c.File, Toast: c.Toast}
		return v, map[uint32]Storage{c.OID: {Writer: c.Version, Truncated: c.Truncated, Logged: c.Entry != nil}}
	}
	storage := map[uint32]Storage{}
	for _, p := range c.partitions() { // each comes after its parent
		above := p.parent.OID
		v.Files[p.OID] = File{Node: p.File, Toast: p.Toast, Attached: v.Files[above].Attached + "/" + p.Attached}
		st := Storage{
			Parent: above, Writer: p.Version, Default: p.IsDefault || storage[above].Default, Truncated: p.Truncated,
		}
		if p.Created {
			st.Creator = p.Creator
		}
		storage[p.OID] = st
	}
	return v, storage
}

// membershipVersion implements Versions.Membership. A table that is a member through its schema or through a table
// above it can leave the publication without a change of the publication's own rows.
func (s *snapshot) membershipVersion(c *class) string {
	p := s.Publication
	if p == nil {
		return ""
	}
	words := []string{fmt.Sprint(p.OID, " ", p.Version, s.membership(c).entries)}
	for above, path := c, ""; above != nil && !p.All; above, path = above.parent, path+"/"+above.Attached {
		if above.Entry != nil {
			words = append(words, fmt.Sprint(path, " ", above.Entry.OID))
		} else if above.SchemaEntry != 0 {
			words = append(words, path+" "+above.SchemaVersion)
		}
	}
	return digest(words...)
}

package publications

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgsql"
)

// Publication identifies the publication for insert-only tables. The zero value means that there is none.
//
// If a table has no replica identity and is in a publication that publishes updates and deletes, Postgres rejects
// UPDATE and DELETE on it. Such tables therefore go in a second publication, which publishes only inserts and
// truncations.
type Publication struct {
	Name string
	OID  uint32
}

// PrepareInserts looks up the publication for insert-only tables, and creates it if it is missing and needed is true.
//
// The publication's name includes the OID of the main publication. Replacing the main publication therefore replaces
// this one too, and no name is reused. The condition that OwnSQL returns matches the name.
func (p *Set) PrepareInserts(ctx context.Context, needed bool) error {
	if p.named {
		return nil
	}
	prefix := successorPrefix(p.slot) + strconv.FormatUint(uint64(p.own), 36) + "_"
	for name := prefix + strings.ToLower(rand.Text()[:4]); ; {
		rows, err := p.control.Query(ctx,
			"SELECT pubname, oid FROM pg_publication WHERE starts_with(pubname, $1) ORDER BY oid", prefix)
		if err != nil {
			return fmt.Errorf("look for the publication of the insert-only tables: %w", err)
		}
		if len(rows) > 0 {
			p.inserts = Publication{rows[0][0], uint32(pgsql.ParseInt(rows[0][1]))}
			return nil
		}
		if !needed {
			return nil
		}
		create := "CREATE PUBLICATION " + pgsql.QuoteName(name) + " WITH " + p.options(insertsOnly)
		if err := p.control.Exec(ctx, create); err != nil {
			return fmt.Errorf("create the publication %s: %w", name, err)
		}
	}
}

// publicationOf returns the name of the publication to which the table r belongs.
func (p *Set) publicationOf(r introspect.Relation) string {
	if r.InsertOnly && p.inserts.OID != 0 {
		return p.inserts.Name
	}
	return p.publication
}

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

// Publication is the second publication. The zero value means that there is none.
type Publication struct {
	Name string
	OID  uint32
}

// PrepareInserts finds the second publication, or creates it if it is needed. Its name is one of
// OwnSQL, and has the OID of the first publication. So it is replaced together with that, and a name is
// never used twice.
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

// publicationOf returns the name of the publication that has to have a table.
func (p *Set) publicationOf(r introspect.Relation) string {
	if r.InsertOnly && p.inserts.OID != 0 {
		return p.inserts.Name
	}
	return p.publication
}

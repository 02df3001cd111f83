package publications

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"leat/connectors/sources/postgres/pgerror"
	"leat/connectors/sources/postgres/pgsql"
)

// A dump of the database contains the source's own publication. Restoring the dump drops that publication, creates it
// again much later, and then adds its tables one by one. Each of these statements would fail if the source had already
// done the same. So the source follows these rules:
//
//   - It adds tables only to a publication that it has created itself, which it recognizes by the OID.
//   - It never reuses a name. Its first publication is named like its slot, and later ones get random names.
//   - It removes the tables from a publication that a restore has created, but keeps the publication itself, because
//     the next restore of the same dump expects to drop it.

// successorPrefix returns the name prefix of the publications that the source with this slot creates after its first
// one.
func successorPrefix(slot string) string {
	// Names have at most 63 bytes. Shorten a long slot name in the middle, because its end is what makes it unique.
	const start, maxBytes = len("leat_"), 44
	return slot[:start] + slot[max(start, len(slot)-maxBytes):] + "__"
}

// OwnSQL returns a SQL condition on pg_publication. It matches the publications that the source with this slot has
// created, and copies of them restored from a dump. The condition excludes userPublication, which is the publication
// that the source's spec names, or "".
func OwnSQL(slot, userPublication string) string {
	condition := fmt.Sprintf("(pubname = %s OR starts_with(pubname, %s))", pgsql.QuoteText(slot),
		pgsql.QuoteText(successorPrefix(slot)))
	if userPublication != "" {
		condition += " AND pubname <> " + pgsql.QuoteText(userPublication)
	}
	return condition
}

// Prepare sets up the main publication. If the source's spec names an existing publication, Prepare checks that it
// exists. Otherwise it finds or creates one that the source manages. storedOID is the result of the previous Prepare,
// or 0. Prepare returns the publication OID that the caller has to store for the next call.
func (p *Set) Prepare(ctx context.Context, storedOID uint32) (uint32, error) {
	if p.named {
		return storedOID, p.prepareNamed(ctx)
	}
	rows, err := p.control.Query(ctx, "SELECT oid, pubname FROM pg_publication WHERE "+p.isOwn)
	if err != nil {
		return 0, fmt.Errorf("look for the publication: %w", err)
	}
	i := slices.IndexFunc(rows, func(row []string) bool { return uint32(pgsql.ParseInt(row[0])) == storedOID })
	if i < 0 && storedOID != 0 {
		p.publication = successorPrefix(p.slot) + strings.ToLower(rand.Text()[:8])
	} else if i < 0 {
		// The source may have created its first publication earlier, and stopped before it stored the OID.
		i = slices.IndexFunc(rows, func(row []string) bool { return row[1] == p.slot })
	}
	if i >= 0 {
		p.own, p.publication = uint32(pgsql.ParseInt(rows[i][0])), rows[i][1]
	} else if err := p.createPublication(ctx); err != nil {
		return 0, err
	}
	return p.own, nil
}

// prepareNamed checks that the user's publication exists. It also drops the publications that the source created before
// the spec named one.
func (p *Set) prepareNamed(ctx context.Context) error {
	if err := dropWhere(ctx, p.control, p.isOwn); err != nil {
		return err
	}
	rows, err := p.control.Query(ctx, `SELECT FROM pg_publication WHERE pubname = $1`, p.publication)
	if err != nil {
		return fmt.Errorf("look for the publication: %w", err)
	}
	if len(rows) == 0 {
		return pgerror.Advised(fmt.Errorf(`publication %s does not exist: create it with the SQL that validating the source `+
			`shows, or remove "publication" from the spec to follow all columns and rows`, pgsql.QuoteName(p.publication)))
	}
	return nil
}

// createPublication creates an empty publication with the name p.publication, and sets p.own.
func (p *Set) createPublication(ctx context.Context) error {
	rows, err := p.control.Script(ctx, fmt.Sprintf(
		"CREATE PUBLICATION %s WITH %s; SELECT oid FROM pg_publication WHERE pubname = %s",
		pgsql.QuoteName(p.publication), p.options(allOperations), pgsql.QuoteText(p.publication)))
	if err != nil {
		return fmt.Errorf("create the publication %s: %w", p.publication, err)
	}
	p.own = uint32(pgsql.ParseInt(string(rows[0][0])))
	return nil
}

// yieldToRestore drops the source's publications if the database seems to have been emptied for a restore: all
// published tables are gone, together with their schemas. Otherwise, restoring a dump without DROP statements would
// fail to recreate the publications. members lists the tables that are currently published.
func (p *Set) yieldToRestore(ctx context.Context, members []member) (dropped bool, err error) {
	former := p.former
	p.former = members
	if len(members) > 0 || len(former) == 0 {
		return false, nil
	}
	schemas := make([]uint32, len(former))
	for i, m := range former {
		schemas[i] = m.schema
	}
	left, err := p.control.Query(ctx, `SELECT FROM pg_namespace WHERE oid = ANY ($1::oid[])`, pgsql.OIDArray(schemas))
	if err != nil || len(left) > 0 {
		return false, err
	}
	// Drop only the publications that the previous Repair saw. A restore in progress may just have created another.
	return true, dropWhere(ctx, p.control, p.isOwn+" AND oid = ANY ("+pgsql.QuoteText(former[0].allOwn)+")")
}

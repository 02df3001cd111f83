package catalog

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/postgres/introspect"
	"leat/connectors/sources/postgres/pgsession"
	"leat/connectors/sources/postgres/pgsql"
	"leat/connectors/sources/postgres/publications"
)

// modificationsSQL returns the number of updated and deleted rows of each table in $1, according to the statistics. The
// results are in the order of $1.
const modificationsSQL = `
SELECT (WITH RECURSIVE tree AS (SELECT t.oid UNION SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = tree.oid)
	SELECT sum(pg_stat_get_tuples_updated(oid) + pg_stat_get_tuples_deleted(oid)) FROM tree)
FROM unnest($1::oid[]) WITH ORDINALITY t(oid, n) ORDER BY t.n`

// readInserts returns the state of the source's publication for insert-only tables. It also updates each insert-only
// table in relations: it reloads the table's definition from that publication, and sets the field Modifications to the
// number of updated and deleted rows. The caller must use the same transaction in which it read relations.
func (ob *Observer) readInserts(
	ctx context.Context, conn *pgconn.PgConn, relations []introspect.Relation, selections []introspect.Selection,
) (state publications.State, err error) {
	inserts := ob.publications.Inserts()
	if inserts.OID != 0 {
		rows, err := pgsession.Query(ctx, conn,
			`SELECT pubinsert AND pubtruncate AND pubviaroot AND NOT pubupdate AND NOT pubdelete
			FROM pg_publication WHERE oid = $1 AND pubname = $2`, fmt.Sprint(inserts.OID), inserts.Name)
		if err != nil {
			return state, err
		}
		state.InsertsDropped, state.InsertsAltered = len(rows) == 0, len(rows) > 0 && rows[0][0] != "t"
	}
	var (
		indexes []int
		names   []string
		oids    []uint32
		chosen  []introspect.Selection
	)
	for i, r := range relations {
		if r.InsertOnly {
			indexes, chosen = append(indexes, i), append(chosen, selections[i])
			names, oids = append(names, r.Name), append(oids, r.OID)
		}
	}
	if indexes == nil {
		return state, nil
	}
	if inserts.OID != 0 {
		described, err := introspect.Describe(ctx, conn, names, inserts.Name, chosen...)
		if err != nil {
			return state, err
		}
		for k, i := range indexes {
			relations[i] = described[k]
		}
	}
	rows, err := pgsession.Query(ctx, conn, modificationsSQL, pgsql.OIDArray(oids))
	for k, row := range rows {
		relations[indexes[k]].Modifications = pgsql.ParseInt(row[0])
	}
	return state, err
}

package introspect

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/fault"
	"leat/internal/suggest"
	"leat/queries/source"
)

// Browse implements cdc.Database.Browse. It omits partitions, which are followed through their roots.
func Browse(ctx context.Context, config *pgconn.Config) ([]source.Offer, error) {
	offers := []source.Offer{}
	err := inspect(ctx, config, func(conn *pgconn.PgConn) error {
		if MajorVersion(conn) < oldestVersion {
			return fault.New(fault.Unprocessable, "invalid_source", "the server has version %s, and a source needs %d or "+
				"later: upgrade it", conn.ParameterStatus("server_version"), oldestVersion)
		}
		tables, err := list(ctx, conn)
		if err != nil {
			return err
		}
		tables = slices.DeleteFunc(tables, func(t listed) bool { return t.IsPartition })
		names := make([]string, len(tables))
		for i, t := range tables {
			names[i] = t.Name
		}
		s, err := load(ctx, conn, names, "")
		if err != nil {
			return err
		}
		for i, r := range s.relations(names) {
			if r.OID != 0 { // otherwise it has just been dropped
				offers = append(offers, offerOf(r, tables[i], s.Wanted[i].Visible))
			}
		}
		return nil
	})
	if err != nil && fault.As(err) == nil {
		return nil, fault.New(fault.Unavailable, "unavailable", "list the tables: %s", explain(err, config))
	}
	slices.SortFunc(offers, func(a, b source.Offer) int { return cmp.Compare(a.Name, b.Name) })
	return offers, err
}

func offerOf(r Relation, t listed, visible bool) source.Offer {
	o := source.Offer{Name: t.Name, Rows: r.Rows}
	if visible {
		o.Name = t.Bare
	}
	if i := slices.IndexFunc(r.Problems, func(p source.Problem) bool { return !p.Warning }); i >= 0 {
		o.Problem = r.Problems[i].Message
	}
	return o
}

// listed is a table of the database.
type listed struct {
	tableName
	Name, Bare  string // quoted, with and without the schema
	IsPartition bool
}

const listSQL = `
SELECT coalesce(json_agg(json_build_object(
  'schema', nspname, 'table', relname, 'name', format('%I.%I', nspname, relname), 'bare', quote_ident(relname),
  'isPartition', relispartition
) ORDER BY nspname, relname), '[]') FROM pg_class c JOIN pg_namespace s ON s.oid = c.relnamespace
WHERE relkind IN ('r', 'p') AND nspname !~ '^pg_' AND nspname <> 'information_schema'`

func list(ctx context.Context, conn *pgconn.PgConn) (tables []listed, err error) {
	if err := queryJSON(ctx, conn, &tables, listSQL); err != nil {
		return nil, fmt.Errorf("list the tables: %w", err)
	}
	return tables, nil
}

// similar returns the end of the message for a table that does not exist. It proposes one whose name is similar or in
// another case, or is the same in another schema.
func similar(text string, tables []listed) string {
	wanted := parseName(text)
	names := make([]string, len(tables))
	for i, t := range tables {
		names[i] = strings.ToLower(t.Table)
	}
	name := strings.ToLower(cmp.Or(wanted.Table, text))
	if !slices.Contains(names, name) {
		hint := suggest.DidYouMean(name, names)
		i := slices.IndexFunc(names, func(name string) bool { return strings.Contains(hint, fmt.Sprintf("%q", name)) })
		if i < 0 {
			return ": check its name, and the database in the address of the connection"
		}
		name = names[i]
	}
	best := slices.Index(names, name)
	for i, t := range tables {
		if names[i] == name && t.Schema == cmp.Or(wanted.Schema, "public") {
			best = i
		}
	}
	return fmt.Sprintf(", did you mean %s?", tables[best].Name)
}

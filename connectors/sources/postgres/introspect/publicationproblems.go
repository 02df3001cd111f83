package introspect

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/internal/lists"
)

// lastly ends the messages whose SQL publishes tables.
const lastly = ". Solve the problems of the tables first, because Postgres refuses to update a published table that " +
	"has no key"

// checkPublication makes sure that the publication has all changes of the tables, or that the source can see to that.
func (s *snapshot) checkPublication(
	ctx context.Context, conn *pgconn.PgConn, r Request, tables []*class, p *problems,
) error {
	if r.Named {
		s.checkInsertOnly(tables, p)
	}
	switch {
	case len(tables) == 0:
	case r.Named && s.Publication == nil:
		p.add(s.createSQL(s.PublicationName, tables), "publication %s does not exist: the owner of the tables has to "+
			`create it; without "publication", the source creates its own, which has all columns and rows`+lastly,
			s.PublicationName)
	case r.Named:
		s.checkOptions(tables, p)
		s.checkMembers(tables, p)
	default:
		return s.checkOwnPublication(ctx, conn, r.Source, tables, p)
	}
	return nil
}

// ownSQL returns what checkOwnPublication needs. $1 is the name of the source, and the name that it proposes for a
// publication is not in use.
const ownSQL = `
SELECT json_build_object(
  'database', quote_ident(current_database()), 'mayCreate', has_database_privilege(current_database(), 'CREATE'),
  'proposed', (SELECT name FROM generate_series(1, 1000) n,
    concat(left(lower(translate('leat_' || $1, '-', '_')), 50), '_' || nullif(n, 1)) name
    WHERE name NOT IN (SELECT pubname::text FROM pg_publication) ORDER BY n LIMIT 1))`

// checkOwnPublication checks that the user may create the publication of the source, and add the tables to it.
func (s *snapshot) checkOwnPublication(
	ctx context.Context, conn *pgconn.PgConn, source string, tables []*class, p *problems,
) error {
	var own struct {
		Database, Proposed string
		MayCreate          bool
	}
	if err := queryJSON(ctx, conn, &own, ownSQL, source); err != nil {
		return fmt.Errorf("read the rights of the user: %w", err)
	}
	foreign := slices.DeleteFunc(slices.Clone(tables), func(c *class) bool { return c.Owned || s.isPublished(c) })
	switch {
	case len(foreign) > 0:
		p.add(s.createSQL(own.Proposed, tables), "user %s may not publish %s, because only the owner (%s) may: the "+
			`owner or a superuser has to create a publication, and the spec has to name it with "publication": %q`+lastly,
			s.User, tableList(foreign), foreign[0].Owner, own.Proposed)
	case s.Publication == nil && !own.MayCreate:
		p.add(fmt.Sprintf("GRANT CREATE ON DATABASE %s TO %s;", own.Database, s.User), "user %s may not create a "+
			`publication: the owner of the database has to grant that, or create one that the spec names in "publication"`,
			s.User)
	case s.Publication != nil && !s.Publication.Owned:
		p.add(fmt.Sprintf("ALTER PUBLICATION %s OWNER TO %s;", s.PublicationName, s.User), "user %s may not change "+
			"publication %s, which the source has created: a superuser has to give it back", s.User, s.PublicationName)
	}
	return nil
}

func (s *snapshot) createSQL(name string, tables []*class) string {
	options := "publish_via_partition_root = true"
	if areInsertOnly(tables) {
		options += ", publish = 'insert, truncate'"
	}
	if s.version >= generatedVersion {
		options += ", publish_generated_columns = stored"
	}
	return fmt.Sprintf("CREATE PUBLICATION %s FOR TABLE %s WITH (%s);", name, memberList(tables), options)
}

func tableList(tables []*class) string {
	return lists.Join(tables, ", ", func(c *class) string { return c.Name })
}

// memberList is like tableList, for a statement that publishes the tables.
func memberList(tables []*class) string {
	return lists.Join(tables, ", ", (*class).memberSQL)
}

// others ends the messages whose SQL changes what a publication sends.
const others = "; if others subscribe to it, name a new publication instead"

func (s *snapshot) checkOptions(tables []*class, p *problems) {
	pub, name := s.Publication, s.PublicationName
	if !pub.hasOperationsFor(tables...) {
		p.add(fmt.Sprintf("ALTER PUBLICATION %s SET (publish = 'insert, update, delete, truncate');", name),
			"publication %s lacks some of insert, update, delete and truncate: its owner (%s) has to add them"+others,
			name, pub.Owner)
	}
	if i := slices.IndexFunc(tables, func(c *class) bool { return c.Kind == partitioned }); i >= 0 && !pub.ViaRoot {
		p.add(fmt.Sprintf("ALTER PUBLICATION %s SET (publish_via_partition_root = true);", name),
			"publication %s does not publish the changes of partitions as those of %s: its owner (%s) has to change that"+
				others, name, tables[i].Name, pub.Owner)
	}
}

func (s *snapshot) checkMembers(tables []*class, all *problems) {
	name := s.PublicationName
	var missing []*class
	for _, c := range tables {
		p := &problems{table: c.Name}
		switch m := s.membership(c); {
		case m.as == nil:
			missing = append(missing, c)
		case m.as != c:
			p.add("", "publication %s has the changes of %s under the name of %s: list that table in its place, or name "+
				"another publication", name, c.Name, m.as.Name)
		default:
			s.checkRestrictions(p, c)
		}
		all.addAll(p.all)
	}
	if missing != nil {
		all.add(fmt.Sprintf("ALTER PUBLICATION %s ADD TABLE %s;", name, memberList(missing)),
			"publication %s lacks %s: a role that owns both the publication and the tables has to add them"+lastly,
			name, tableList(missing))
	}
}

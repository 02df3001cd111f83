package introspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/connectors/sources/cdc"
	"leat/internal/fault"
	"leat/queries/source"
	"leat/queries/source/store"
)

// Covers implements cdc.Database.Covers.
func Covers(s cdc.Source, table string) bool {
	name := parseName(table)
	return slices.ContainsFunc(s.Schemas, func(schema string) bool { return schemaName(schema) == name.Schema }) &&
		!slices.ContainsFunc(s.Except, name.matches)
}

// schemaName reads the name of a schema as SQL does. It returns "" if the text is not one name.
func schemaName(text string) string {
	if name := parseName(text); name.Schema == "" {
		return name.Table
	}
	return ""
}

// matches reports whether an element of "except" stands for a table. An element that lacks the quotes which SQL would
// need matches too, because it is worse to follow a table that the user has meant to leave out.
func (n tableName) matches(pattern string) bool {
	p := parseName(pattern)
	return matchStars(p.Table, n.Table) && (p.Schema == "" || matchStars(p.Schema, n.Schema)) ||
		!strings.Contains(pattern, "*") && (pattern == n.Table || pattern == n.Schema+"."+n.Table)
}

// matchStars reports whether a name equals a pattern, in which each * stands for any text.
func matchStars(pattern, name string) bool {
	parts := strings.Split(pattern, "*")
	rest, ok := strings.CutPrefix(name, parts[0])
	if len(parts) == 1 {
		return ok && rest == ""
	}
	for _, part := range parts[1 : len(parts)-1] {
		if ok {
			_, rest, ok = strings.Cut(rest, part)
		}
	}
	return ok && strings.HasSuffix(rest, parts[len(parts)-1])
}

// schemasSQL returns those of the schemas in $1 that exist, and their tables, including partitions if $2 is true. It
// omits the tables of extensions, and the tables that Postgres sinks create, whose changes would come back to the
// queries that make them.
const schemasSQL = `WITH ` + tablesSQL + `, schemas AS (
  SELECT nspname FROM pg_namespace WHERE nspname IN (SELECT json_array_elements_text($1::json)::name)
  AND nspname !~ '^pg_' AND nspname <> 'information_schema')
SELECT json_build_object(
  'schemas', (SELECT json_agg(nspname) FROM schemas),
  'tables', (SELECT json_agg(json_build_object('name', name, 'id', id, 'partition', relispartition,
      'root', CASE WHEN relispartition THEN (` + placeSQL + `oid = pg_partition_root(t.oid)::oid) END
    ) ORDER BY nspname, relname) FROM tables t
    WHERE nspname IN (TABLE schemas) AND (NOT relispartition OR $2::bool) AND relname NOT IN ('leat_sinks', 'leat_keys')
    AND NOT EXISTS (SELECT FROM pg_description WHERE objoid = t.oid AND classoid = 'pg_class'::regclass
      AND objsubid = 0 AND strpos(description, 'Created by Leat') > 0)
    AND NOT EXISTS (SELECT FROM pg_depend WHERE objid = t.oid AND classid = 'pg_class'::regclass AND deptype = 'e')))`

// Discover implements cdc.Database.Discover. r.Selections has an element for each table of the source.
func Discover(
	ctx context.Context, r Request, s cdc.Source, stored []store.Table,
) (found cdc.Discovery, err error) {
	traces := make([]cdc.Trace, len(stored))
	for i, t := range stored {
		traces[i] = cdc.TraceOf(s.Tables[i].Name, t)
	}
	if r.Config == nil {
		return found, errors.New(UnknownConnection(r.Connection, r.Connections))
	}
	err = inspect(ctx, r.Config, func(conn *pgconn.PgConn) error {
		var tables []schemaTable
		if s.Schemas != nil {
			if tables, found.Absent, err = listSchemas(ctx, conn, s); err != nil {
				return err
			}
		}
		if found.Places, err = Locate(ctx, conn, traces); err != nil {
			return err
		}
		followed := map[string]bool{} // IDs and names, because a table may be renamed or replaced between the statements
		for _, p := range found.Places {
			followed[p.ID], followed[p.Name] = true, true
		}
		w := newWithholding(s, tables, followed)
		for _, t := range tables {
			switch held, isHeld := w.decide(t); {
			case t.Partition || followed[t.ID] || followed[t.Name] || !Covers(s, t.Name):
			case isHeld:
				found.Problems = append(found.Problems, withheldWarning(held))
			default:
				found.Unexamined = append(found.Unexamined, t.Name)
			}
		}
		for len(found.Unexamined) > 0 && max(len(traces), len(found.Tables)) < source.MaxTables {
			n := min(len(found.Unexamined), source.MaxTables)
			if err := examine(ctx, conn, r, stored, w, found.Unexamined[:n], &found); err != nil {
				return err
			}
			found.Unexamined = found.Unexamined[n:]
		}
		found.Withheld = append(w.present, w.absent...)
		return nil
	})
	if err != nil {
		return found, fault.New(fault.Unavailable, "database_error", "connection %q does not work: %s", r.Connection,
			explain(err, r.Config))
	}
	return found, nil
}

// listSchemas returns the tables in the schemas of a source, and the schemas that do not exist. It omits partitions
// if none can be withheld.
func listSchemas(ctx context.Context, conn *pgconn.PgConn, s cdc.Source) ([]schemaTable, []string, error) {
	names, partitions := make([]string, len(s.Schemas)), len(s.Except)+len(s.Withheld) > 0
	for i, schema := range s.Schemas {
		names[i] = schemaName(schema)
	}
	var listed struct {
		Schemas []string
		Tables  []schemaTable
	}
	if err := queryJSON(ctx, conn, &listed, schemasSQL, jsonText(names), jsonText(partitions)); err != nil {
		return nil, nil, fmt.Errorf("list the tables of the schemas: %w", err)
	}
	exists := func(schema string) bool { return slices.Contains(listed.Schemas, schemaName(schema)) }
	return listed.Tables, slices.DeleteFunc(slices.Clone(s.Schemas), exists), nil
}

// examine adds each of some tables to found.Tables, or else its problem to found.Problems.
func examine(
	ctx context.Context, conn *pgconn.PgConn, r Request, stored []store.Table, w *withholding, names []string,
	found *cdc.Discovery,
) error {
	all := slices.Clone(names)
	var partial []int // the source's tables that leave out columns
	for i, selection := range r.Selections {
		if selection.IsAll() && selection.Restriction.Unlisted == nil {
			continue
		}
		partial = append(partial, i)
		if found.Places[i].Name != "" {
			all = append(all, found.Places[i].Name)
		}
	}
	namesakes, wanted := map[string][]string{}, map[string]int{} // wanted has positions in all
	for _, name := range names {
		namesakes[name] = w.namesakes(name)
		for _, except := range namesakes[name] {
			if wanted[except] == 0 {
				wanted[except], all = len(all), append(all, w.excepted[except])
			}
		}
	}
	s, err := load(ctx, conn, all, r.Publication)
	if err != nil {
		return err
	}
	originals := s.originals(r.Selections, stored, found.Places, partial, len(names))
	isCopy := func(c *class) (cdc.Withheld, bool) {
		for _, o := range originals {
			if column := c.copiedSecret(o); column != "" {
				return cdc.Withheld{Original: o.name, Column: column}, true
			}
		}
		for _, except := range namesakes[c.Name] {
			if c.hasMostColumns(s.classes[s.Wanted[wanted[except]].OID]) {
				return cdc.Withheld{Except: except}, true
			}
		}
		return cdc.Withheld{}, false
	}
	var tables []*class
	for _, relation := range s.relations(all)[:len(names)] {
		c := s.classes[relation.OID]
		if c == nil || !w.isUnchanged(c) { // the next call decides about it
			continue
		}
		if reason, ok := isCopy(c); ok {
			found.Problems = append(found.Problems, withheldWarning(w.add(c.Name, reason)))
			continue
		}
		p := &problems{table: c.Name}
		checkFollowedPartitions(p, c, found.Places)
		p.addAll(relation.Problems)
		s.checkPublishable(p, c, r.Named)
		if i := slices.IndexFunc(p.all, func(p source.Problem) bool { return !p.Warning }); i >= 0 {
			first := p.all[i]
			first.Table, first.Warning = c.Name, true
			found.Problems = append(found.Problems, first)
			continue
		}
		tables, found.Tables = append(tables, c), append(found.Tables, foundOf(relation))
	}
	p := &problems{}
	err = s.checkPublication(ctx, conn, r, tables, p)
	found.Problems = append(found.Problems, p.all...)
	return err
}

// checkPublishable adds the reasons why an existing publication lacks a table, unless the source can add it.
func (s *snapshot) checkPublishable(p *problems, c *class, named bool) {
	switch {
	case named && s.Publication != nil:
		s.checkOptions([]*class{c}, p)
		s.checkMembers([]*class{c}, p)
	case !named && !c.Owned && !s.isPublished(c):
		p.add("", "user %s may not publish %s, because only its owner (%s) may: make the user a member of that role, or "+
			`name a publication that has the table in "publication"`, s.User, c.Name, c.Owner)
	}
}

// checkFollowedPartitions adds a problem if the source follows a partition of a table by itself.
func checkFollowedPartitions(p *problems, c *class, followed []cdc.Place) {
	for _, partition := range c.partitions() {
		if slices.ContainsFunc(followed, func(f cdc.Place) bool { return f.Partition && f.Name == partition.Name }) {
			p.add("", "the source follows its partition %s, and Postgres publishes a change under only one name: remove "+
				"the partition from the source", partition.Name)
			return
		}
	}
}

package introspect

import (
	"fmt"
	"slices"
	"strings"

	"leat/queries/source"
)

// problems collects the problems of one table, or of the database if table is "".
type problems struct {
	table string
	all   []source.Problem
}

// add adds a problem. sql is "" if no statement can solve it.
func (p *problems) add(sql, format string, args ...any) {
	p.all = append(p.all, source.Problem{Table: p.table, Message: fmt.Sprintf(format, args...), SQL: sql})
}

func (p *problems) warn(sql, format string, args ...any) {
	p.add(sql, format, args...)
	p.all[len(p.all)-1].Warning = true
}

func (p *problems) addAll(list []source.Problem) { p.all = append(p.all, list...) }

// tableProblems implements Relation.Problems.
func (s *snapshot) tableProblems(c *class) []source.Problem {
	p := &problems{table: c.Name}
	if checkKind(p, c) {
		checkStorage(p, c)
		s.checkRights(p, c)
		if s.checkSelection(p, c) {
			s.checkKey(p, c)
		}
		s.checkGenerated(p, c)
		if c.key() == nil && !slices.ContainsFunc(c.Columns, s.isStored) { // a key that is left out has its own problem
			p.add("", "%s has no columns, or all of them are left out: add a column, or leave out fewer", c.Name)
		}
	}
	return p.all
}

// checkKind reports whether c is a table that a publication can have.
func checkKind(p *problems, c *class) bool {
	const firstUserOID = 16384
	switch {
	case c.Kind == "v" || c.Kind == "m":
		p.add("", "%s is a view, and Postgres publishes only the changes of tables: list the tables that it reads, "+
			"and write the view as a query", c.Name)
	case c.Kind == "f":
		p.add("", "%s is a foreign table, whose changes are made in another database: follow that database", c.Name)
	case c.Kind != ordinary && c.Kind != partitioned:
		p.add("", `%s is not a table: remove it from "tables"`, c.Name)
	case c.OID < firstUserOID || c.Persistence == "t":
		p.add("", `%s is a system table or a temporary table, which Postgres does not publish: remove it from "tables"`,
			c.Name)
	default:
		return true
	}
	return false
}

// checkStorage looks for rows of the table whose changes are not in the WAL, or not under its name.
func checkStorage(p *problems, c *class) {
	if c.Kind == ordinary && len(c.children) > 0 {
		p.add("", "other tables inherit from %s, such as %s, and its changes do not include their rows: list these "+
			"tables in its place, or convert it to a partitioned table", c.Name, c.children[0].Name)
	}
	for _, t := range append(c.partitions(), c) {
		switch {
		case t.Kind == "f":
			p.add("", "partition %s is a foreign table, whose changes are made in another database: list the other "+
				"partitions in place of %s", t.Name, c.Name)
		case t.Persistence == "u" && t.Kind == ordinary:
			p.add(fmt.Sprintf("ALTER TABLE %s SET LOGGED;", t.Name),
				"%s is unlogged, so its changes are not in the WAL: its owner has to make it logged, which rewrites it",
				t.Name)
		}
	}
}

func (s *snapshot) checkRights(p *problems, c *class) {
	if !c.Usable {
		p.add(fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO %s;", c.QuotedSchema, s.User),
			"user %s may not use the schema of %s: the owner of the schema has to grant that", s.User, c.Name)
	}
	isRead := func(a attribute) bool { return s.isStored(a) || c.filterReads(a) }
	switch missing := c.columnNames(func(a attribute) bool { return !a.Readable && isRead(a) }); {
	case missing == nil:
	case c.omitted == nil && !c.isRestricted():
		p.add(fmt.Sprintf("GRANT SELECT ON %s TO %s;", c.Name, s.User),
			"user %s may not read all columns of %s: its owner has to grant that", s.User, c.Name)
	default: // the user must not get the right to read the others
		p.add(fmt.Sprintf("GRANT SELECT (%s) ON %s TO %s;", c.columnList(missing), c.Name, s.User),
			"user %s may not read the columns (%s) of %s: its owner has to grant that", s.User, c.columnList(missing), c.Name)
	}
	if c.Secured {
		p.add(fmt.Sprintf("ALTER ROLE %s BYPASSRLS;", s.User),
			"row security would hide rows of %s from the copy: a superuser has to exempt user %s from it", c.Name, s.User)
	}
}

// checkGenerated reports the generated columns that the stream does not have. From version 18 on, Postgres refuses to
// update and delete the rows of a published table whose replica identity has such a column.
func (s *snapshot) checkGenerated(p *problems, c *class) {
	var omitted []string
	virtual := false
	for _, a := range c.Columns {
		if !s.isStreamed(a) && !a.unlisted {
			omitted, virtual = append(omitted, a.Name), virtual || a.Generated != "s"
		}
	}
	if omitted == nil {
		return
	}
	const lacks = "the rows of %s will not have the generated columns (%s), because "
	list := c.columnList(omitted)
	switch {
	case s.version < generatedVersion:
		p.warn("", lacks+"Postgres publishes them only from version 18 on: compute them in a query", c.Name, list)
		return
	case virtual:
		p.warn("", lacks+"Postgres does not publish virtual columns: compute them in a query", c.Name, list)
	default:
		p.warn(s.publishGeneratedSQL(), lacks+"publication %s omits them: its owner can add them", c.Name, list,
			s.PublicationName)
	}
	var statements []string
	for _, t := range append(c.partitions(), c) {
		if t.Identity == byWholeRow {
			statements = append(statements, identitySQL(t, "DEFAULT"))
		}
	}
	if statements != nil {
		p.add(strings.Join(statements, "\n"), "%s has the replica identity FULL and generated columns that are not "+
			"published (%s), so Postgres refuses its updates and deletions while it is in the publication: its owner "+
			"has to change the identity", c.Name, list)
	}
}

func (s *snapshot) publishGeneratedSQL() string {
	return fmt.Sprintf("ALTER PUBLICATION %s SET (publish_generated_columns = stored);", s.PublicationName)
}

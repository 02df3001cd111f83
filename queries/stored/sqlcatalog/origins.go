package sqlcatalog

import (
	"maps"

	"leat/queries/plan/tablechange"
	"leat/queries/source/store"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqltype"
	"leat/queries/stored/catalogue"
)

// origins is sqltable.Definition.Origins.
type origins = map[string]sqltype.Origin

// originsOf returns the origins of the columns in the topic of a source. A renamed column also has its origin under its
// former names, which queries over all records may still use.
func originsOf(table catalogue.StoredTable) origins {
	all, described := origins{}, table.Described // which is nil only without columns
	for _, c := range table.Stored.Columns {
		differs := differencesOf(familyOf(c))
		if differs != 0 || c.Collation != "" {
			all[c.Name] = sqltype.Origin{
				Table: described.Topic, Column: c.Name, Declared: c.Declared, Differs: differs,
				Collation: c.Collation, Nondeterministic: c.Nondeterministic, User: described.UserTypes[c.Name],
			}
		}
	}
	for former, name := range table.Stored.NewNames {
		if origin, ok := all[name]; ok {
			all[former] = origin
		}
	}
	return all
}

// familyOf returns the family of a column. An old description has only the name of the type, and a source adds the
// family when it next reaches its database. Until then, any type that SQL does not know counts as FamilyOther.
func familyOf(c store.Column) store.Family {
	if c.Family != "" || c.Type != store.Text || c.Meaning != "" {
		return c.Family
	}
	var declared sqltype.Type
	if c.Declared == "" || declared.UnmarshalText([]byte(c.Declared)) == nil && declared.Element().IsText() {
		return store.FamilyText
	}
	return store.FamilyOther
}

// differencesOf returns the operations in which Postgres treats the types of a family otherwise than text.
func differencesOf(f store.Family) sqltype.Operations {
	switch f {
	case "", store.FamilyText:
		return 0
	case store.FamilyEnum:
		return sqltype.Ordering
	case store.FamilyCitext:
		return sqltype.Ordering | sqltype.Equality | sqltype.Patterns
	case store.FamilyCanonical:
		return sqltype.Ordering | sqltype.Literals
	case store.FamilyRange:
		return sqltype.Ordering | sqltype.Literals | sqltype.Bounds
	case store.FamilyInet:
		return sqltype.Ordering | sqltype.Addresses | sqltype.Conversion
	}
	return sqltype.Ordering | sqltype.Equality | sqltype.Patterns | sqltype.Bounds | sqltype.Functions
}

// lineage finds the origins of the columns of queries. It uses the present descriptions of the tables of sources,
// because a stored query has none with families. A table or a query that cannot be read has no origins; reading the
// results does not depend on it.
type lineage struct {
	*Catalog
	queries map[string]origins // by name, as far as they are known
	topics  map[string]origins // likewise
}

// TextWarnings returns the warnings about the columns that the statement of a query treats as plain text, although
// Postgres would not.
func (c *Catalog) TextWarnings(q *catalogue.Query) []string {
	g := &lineage{Catalog: c}
	inputs := g.ofInputs(q)
	if len(inputs) == 0 || q.Parsed.Statement == nil {
		return nil
	}
	return q.Parsed.Statement.TextWarnings(g.ofTablesIn(q, inputs))
}

func (g *lineage) ofQuery(q *catalogue.Query) origins {
	inputs := g.ofInputs(q)
	if len(inputs) == 0 || q.Parsed.Statement == nil {
		return inputs // a spec has no statement to follow, so a member is taken to be the input with the same name
	}
	return q.Parsed.Statement.Origins(g.ofTablesIn(q, inputs))
}

// ofInputs returns the origins of all tables and queries that a query reads.
func (g *lineage) ofInputs(q *catalogue.Query) origins {
	if q.Parsed == nil || len(q.Tables)+len(q.Reads) == 0 {
		return nil
	}
	inputs := origins{}
	for i := range q.Tables {
		maps.Copy(inputs, g.ofTopic(q.Tables[i].Topic))
	}
	for i := range q.Reads {
		maps.Copy(inputs, g.ofName(q.Reads[i].Name))
	}
	return inputs
}

// ofTablesIn returns a function that finds the origins of a table in the statement of a query. inputs is from ofInputs.
func (g *lineage) ofTablesIn(q *catalogue.Query, inputs origins) func(*sql.Table) origins {
	return func(t *sql.Table) origins {
		switch d := q.Parsed.Statement.Tables.Definition(t); {
		case d == nil:
		case d.Kind == sqltable.Source:
			return g.ofTopic(d.Topic)
		case d.Kind == sqltable.Query:
			return g.ofName(d.Name)
		case d.Kind == sqltable.Stage:
			return inputs
		}
		return nil
	}
}

func (g *lineage) ofName(query string) origins {
	if known, ok := g.queries[query]; ok {
		return known
	}
	if g.queries == nil {
		g.queries = map[string]origins{}
	}
	g.queries[query] = nil
	if q, err := g.config.Queries.Find(query); err == nil {
		g.queries[query] = g.ofQuery(q)
	}
	return g.queries[query]
}

func (g *lineage) ofTopic(name string) origins {
	if known, ok := g.topics[name]; ok {
		return known
	}
	topic, _ := g.config.Topics.Topic(name)
	if !topic.Owned {
		return nil
	}
	table, _ := g.storedTable(topic)
	if g.topics == nil {
		g.topics = map[string]origins{}
	}
	g.topics[name] = originsOf(table)
	return g.topics[name]
}

// userTypesOf returns sqltable.Definition.UserTypes for the results of a query, with the present labels. A column is
// plain text if it is so in the plan of the query, or if the database has changed its type since.
func (c *Catalog) userTypesOf(q *catalogue.Query) (types map[string]*sqltype.UserType) {
	if q.Parsed == nil || q.Parsed.Statement == nil {
		return nil
	}
	present := catalogue.SourceTables{Topics: c.config.Topics, Docs: c.config.Docs, Cache: &c.sources}
	for member, u := range q.Parsed.Statement.UserTypes {
		if now := tablechange.PresentType(u, present); now != nil {
			if types == nil {
				types = map[string]*sqltype.UserType{}
			}
			types[member] = now
		}
	}
	return types
}

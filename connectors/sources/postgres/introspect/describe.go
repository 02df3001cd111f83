package introspect

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"leat/queries/source"
)

// Describe returns a Relation for each name. A name without a schema is looked up in the user's default search path.
// The publication need not exist. Describe takes two round trips for any number of tables, and locks none of them.
//
// conn has pgtext.Settings, and is not a replication connection. It may be in a transaction. There is a
// Selection for each name, or none at all.
func Describe(
	ctx context.Context, conn *pgconn.PgConn, names []string, publication string, selections ...Selection,
) ([]Relation, error) {
	s, err := load(ctx, conn, names, publication)
	if err != nil {
		return nil, err
	}
	s.choose(selections)
	return s.relations(names), nil
}

func (s *snapshot) relations(names []string) []Relation {
	relations := make([]Relation, len(names))
	for i, w := range s.Wanted {
		if c := s.classes[w.OID]; c != nil {
			relations[i] = s.relation(c, w.Visible)
			continue
		}
		missing := source.Problem{Table: names[i], Message: fmt.Sprintf("table %s does not exist", names[i])}
		relations[i] = Relation{Name: names[i], Problems: []source.Problem{missing}}
	}
	return relations
}

func (s *snapshot) relation(c *class, visible bool) Relation {
	r := Relation{
		OID: c.OID, Name: c.Name, Short: c.Table, Rows: c.Rows, Partitioned: c.Kind == partitioned,
		MaxNumber: c.Numbers, Published: s.isPublished(c), Identity: s.identity(c), Problems: s.tableProblems(c),
	}
	r.Versions, r.Storage = s.versions(c)
	r.Enums = map[int16]*Enums{}
	r.Omitted, r.Restricted = c.omitted, c.isRestricted()
	if c.filter() != nil {
		r.Filter = c.filter().OID
	}
	r.InsertOnly, r.Restriction, r.MemberSQL = c.isInsertOnly(), s.restriction(c), c.memberSQL()
	if !visible {
		r.Short = c.Schema + "." + c.Table
	}
	if r.Partitioned {
		r.Rows = 0
		for _, p := range c.partitions() {
			if p.Kind != partitioned {
				r.Rows += p.Rows
			}
		}
	}
	for _, a := range c.Columns {
		if s.isStored(a) {
			r.Columns = append(r.Columns, s.columnOf(a))
			if e := s.enumsOf(a.Type); e != nil {
				r.Enums[a.Number] = e
			}
		}
	}
	if key := c.key(); key != nil {
		for _, name := range key.Columns {
			r.Key = append(r.Key, slices.IndexFunc(r.Columns, func(c Column) bool { return c.Name == name }))
		}
	}
	if slices.Contains(r.Key, -1) { // a generated or omitted column, which is among the problems
		r.Key = nil
	}
	return r
}

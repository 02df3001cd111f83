package plan

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/queries/spec/sqltable"
	"leat/queries/sql"
	"leat/queries/sql/sqltype"
)

// TestBindingsOfPinnedStatements makes a plain view of each statement. Its text must stay the same while its tables do.
// Its explicit text must remain valid after each table has gained the columns of all other tables.
func TestBindingsOfPinnedStatements(t *testing.T) {
	t.Parallel()
	tables := readPinnedTables(t)
	options := func(widens bool) sql.Options {
		return sql.Options{Catalog: sqltable.NewCatalog(sqltable.ResolverFunc(func(r sqltable.Request) (*sqltable.Definition, error) {
			d := tables[r.Name]
			d.Columns = slices.Clone(d.Columns)
			for _, name := range slices.Sorted(maps.Keys(tables)) {
				other := tables[name]
				for i := 0; widens && d.Kind != sqltable.View && d.Kind != sqltable.Namespace && i < len(other.Columns); i++ {
					added := sqltable.Column{Name: other.Columns[i].Name, Type: sqltype.Of(sqltype.Bytea)}
					d.AddColumns(&sqltable.Definition{Columns: []sqltable.Column{added}})
				}
			}
			return &d, nil
		}), false)}
	}
	for i, statement := range readPinnedStatements(t) {
		if i%testenv.Stride(20) != 0 || strings.HasPrefix(statement, "{") {
			continue
		}
		bindings, err := sql.ResolveNames(statement, nil, options(false))
		if text, other := sql.ExplicitText(statement, bindings, options(false)); err != nil || text != statement {
			t.Fatalf("%s\nbecomes\n%s\n%v, %v", statement, text, err, other)
		}
		text, err := sql.ExplicitText(statement, bindings, options(true))
		if err == nil {
			_, err = sql.ResolveNames(text, nil, options(true))
		}
		if err != nil {
			t.Errorf("%s\nbecomes, with further columns,\n%s\n%v", statement, text, err)
		}
	}
}

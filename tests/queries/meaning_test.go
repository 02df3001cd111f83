package queries

import (
	"testing"
	"testing/synctest"

	"leat/queries/manage/change"
	"leat/queries/source/store"
	"leat/queries/spec/sqltable"
)

func TestViewWithoutBindingsIsNotRedirected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn)
		declare := func(d sqltable.Definition) error {
			d.Kind = sqltable.View
			_, err := s.Changes.Redefine(t.Context(), change.Redefinition{
				Name: d.Name, Replace: true, Declare: func(*sqltable.Definition) (*sqltable.Definition, error) { return &d, nil },
			})
			return err
		}
		s.declareView("w", "SELECT 1 AS a")
		s.check(declare(sqltable.Definition{Name: "v", Select: "TABLE w", Columns: []sqltable.Column{{Name: "x"}}}))
		s.check(declare(sqltable.Definition{Name: "w", Select: "SELECT 1 AS a, 2 AS b"}))
		if d, err := s.Tables.Declaration(t.Context(), "v"); err != nil || d.Bindings != nil {
			t.Errorf("the view is stored as %+v, %v, want no bindings, as in release 0.6", d, err)
		}
		s.create(sqlSpec("before", "SELECT sum(x) AS x FROM v"))
		s.check(declare(sqltable.Definition{Name: "w", Select: "SELECT 2 AS b, 7 AS a"}))
		s.create(sqlSpec("after", "SELECT sum(x) AS x FROM v"))
		s.wantTable("before", `{"x":7}`)
		s.wantTable("after", `{"x":7}`)
	})
}

func TestMigrationDoesNotRedirectAMaterializedView(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn, integerV)
		s.commit(`1={"id":1,"v":2}`)
		s.create(sqlSpec("q", "SELECT z, count(y) AS n FROM (SELECT *, 5 FROM shop.t) s (x, y, z) GROUP BY 1"))
		s.wantTable("q", `{"z":5,"n":1}`)
		s.describe([]string{"v"}, idColumn, integerV, store.Column{Name: "w", Type: store.Int, Declared: "integer"})
		s.commit(`2={"id":1,"v":2,"w":3}`, "1=")
		s.wantStopped("q", "other columns")
		s.wantTable("q", `{"z":5,"n":1}`)
	})
}

package queries

import (
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/source/store"
	"leat/queries/sql/sqltype"
)

// wantDeclared checks the declared types in the plan of a stored query. "-" stands for none.
func (s *sourceScene) wantDeclared(name, want string) {
	s.t.Helper()
	q, err := s.catalogue.Find(name)
	s.check(err)
	p, err := s.catalogue.Compile(s.t.Context(), q)
	s.check(err)
	var types []string
	for _, f := range p.Row.Fields {
		if f.Type.Declared == "" {
			types = append(types, "-")
		} else {
			types = append(types, sqltype.Declared(f.Type).String())
		}
	}
	if got := strings.Join(types, ", "); got != want {
		s.t.Errorf("%s has the declared types %s, want %s", name, got, want)
	}
}

// TestDeclaredTypesArePassedOn: the plan of a spec keeps the declared types of the columns that it does not compute.
// SQL over that spec still gets the types of release 0.5.
func TestDeclaredTypesArePassedOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, store.Column{Name: "id", Type: store.Int, Declared: "integer"},
			store.Column{Name: "code", Type: store.Text, Declared: "character(4)", Width: 4},
			store.Column{Name: "state", Type: store.Text, Declared: "state"})
		s.commit(`1={"id":1,"code":"ab  ","state":"paid"}`)
		s.create(sqlSpec("statement", "SELECT id, code, id::smallint AS small FROM shop.t"))
		s.create(sqlSpec("over_statement", "SELECT * FROM statement"))
		s.wantColumns("over_statement", "id integer, code character(4), small smallint")

		for name, from := range map[string]string{"of_table": followed, "of_statement": `"source":{"query":"statement"}`} {
			s.create(named(name, from+`,"select":{"id":"id","code":"code ?? nil","next":"id + 1","either":"code ?? 'none'",`+
				`"total":"reduce([id, id], #acc + #)"}`))
			s.wantDeclared(name, "integer, character(4), -, -, -")
			s.create(named(name+"_groups", `"source":{"query":"`+name+`"},"group_by":["code"],`+
				`"aggregate":{"highest":"max(id)","total":"sum(id)"}`))
			s.wantDeclared(name+"_groups", "character(4), integer, -")
			s.create(sqlSpec(name+"_sql", "SELECT id, code FROM "+name))
			s.wantColumns(name+"_sql", "id bigint, code text")
		}
		s.create(named("whole", followed))
		s.wantDeclared("whole", "integer, character(4), -")
	})
}

// TestEditOfAWriterKeepsTheTypesOfTables: when its writer is edited, a reader derives the types of its tables from its
// stored definition.
func TestEditOfAWriterKeepsTheTypesOfTables(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSourceScene(t, idKey, idColumn, integerV)
		s.commit(`1={"id":1,"v":2}`)
		s.create(named("w", `"source":{"topic":"shop.t"},"select":{"id":"id"}`))
		s.create(sqlSpec("q", "SELECT t.v FROM shop.t t JOIN s USING (id)", `"with":{"s":{`+fromW+`}}`))
		s.wantColumns("q", "v integer")
		s.check(s.send(s.Changes.Edit, named("w", `"source":{"topic":"shop.t"},"select":{"id":"id","v":"v"}`)))
		s.wantColumns("q", "v integer")
	})
}

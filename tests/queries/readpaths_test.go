package queries

import (
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/querytest"
)

// TestReadersOfGroupsByPaths: a reader finds the group field "a.b" under the path a.b, whichever steps it has passed
// through.
func TestReadersOfGroupsByPaths(t *testing.T) {
	t.Parallel()
	const groups = tableIn + `,"group_by":["a.b"],"aggregate":{"n":"count()"}`
	const stage = `"with":{"g":{` + groups + `}},`
	const top = `,"top":{"by":"n","n":5}`
	const joined = `"join":{"left":{"topic":"in","table":{"key":"id"}},"right":{"topic":"in","table":{"key":"id"}},` +
		`"on":[["id","id"]]},"group_by":["left.a.b"],"aggregate":{"n":"count()"}`
	cases := []struct{ name, writer, path string }{
		{"groups", groups, "a.b"},
		{"top", groups + top, "a.b"},
		{"select", groups + `,"select":{"a.b":"a.b"}`, "a.b"},
		{"select_twice", groups + `,"select":{"x":"a.b","a.b":"a.b"}`, "a.b"},
		{"stage", stage + `"source":{"query":"g"}`, "a.b"},
		{"stage_top", stage + `"source":{"query":"g"}` + top, "a.b"},
		{"stage_select", stage + `"source":{"query":"g"},"select":{"a.b":"a.b"}`, "a.b"},
		{"union", `"with":{"g":{` + groups + `},"h":{` + groups + `,"having":"n > 9"}},` +
			`"source":[{"query":"g"},{"query":"h"}]`, "a.b"},
		{"reader", `"source":{"query":"groups"}`, "a.b"},
		{"side", stage + `"join":{"left":{"query":"g"},"right":{"query":"g"},"on":[["a.b.c","a.b.c"]]}`, "right.a.b"},
		{"join", `"with":{"g":{` + joined + `}},"source":{"query":"g"}`, "left.a.b"},
	}
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, []string{`{"id":1,"a":{"b":{"c":1}}}`, `{"id":2,"a":{"b":{"c":2}}}`}), "one")
		defer m.stop()
		for _, c := range cases {
			m.create(named(c.name, c.writer))
			for suffix, reader := range map[string]string{
				"_select": `"select":{"c":"` + c.path + `.c"}`,
				"_groups": `"group_by":["` + c.path + `"],"select":{"c":"` + c.path + `.c"}`,
			} {
				name := "of_" + c.name + suffix
				if _, _, _, err := m.Changes.Create(t.Context(), []byte(named(name, `"source":{"query":"`+c.name+`"},`+reader))); err != nil {
					t.Errorf("%s: %v", name, err)
				} else if got := strings.Join(m.tableOf(name), ""); got != `{"c":1}{"c":2}` {
					t.Errorf("%s has %s", name, got)
				}
			}
		}
	})
}

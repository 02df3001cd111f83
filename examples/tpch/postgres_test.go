//go:build linux

package tpch

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// database is a Postgres with the tables, and with a view for each question.
type database struct{ *testenv.Postgres }

func startDatabase(t *testing.T, views string) database {
	t.Helper()
	db := database{testenv.StartPostgres(t, "jit=off", "autovacuum=off", "max_parallel_workers_per_gather=0")}
	var script strings.Builder
	for _, table := range Tables() {
		script.WriteString(table.Declaration())
	}
	db.Query(t, script.String()+views)
	return db
}

// apply makes the changes to a table.
func (db database) apply(t *testing.T, table Table, changes []Change) {
	t.Helper()
	newest := map[string]Row{}
	for _, c := range changes {
		newest["("+strings.Join(c.Key, ",")+")"] = c.Row
	}
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(newest)), 700) { // an argument of psql has at most 128 KiB
		var rows []string
		for _, key := range keys {
			if r := newest[key]; r != nil {
				rows = append(rows, "('"+strings.Join(r, "','")+"')")
			}
		}
		script := fmt.Sprintf("delete from %s where (%s) in (values %s);", table.Name, table.key(),
			strings.Join(keys, ","))
		if rows != nil {
			script += fmt.Sprintf("insert into %s values %s;", table.Name, strings.Join(rows, ","))
		}
		db.Query(t, script)
	}
}

// answers returns the rows of each question.
func (db database) answers(t *testing.T) (all [Questions][]json.RawMessage) {
	t.Helper()
	var views []string
	for i := range Questions {
		views = append(views, fmt.Sprintf("(select json_agg(q) from q%d q)", i+1))
	}
	text := db.Query(t, "analyze "+tableNames()+"; select json_build_array("+strings.Join(views, ", ")+")")
	if err := json.Unmarshal([]byte(text), &all); err != nil {
		t.Fatal(err)
	}
	return all
}

func tableNames() string {
	var names []string
	for _, table := range Tables() {
		names = append(names, table.Name)
	}
	return strings.Join(names, ", ")
}

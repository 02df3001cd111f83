package main

import (
	"fmt"
	"strings"
	"testing"

	"leat/client"
)

func TestFlagsChangeTheTablesOfASource(t *testing.T) {
	const head, users = `{"name":"s","postgres":"db",`, `{"table":"users","exclude":["pin"]}`
	tables := []client.SourceTable{
		{Name: "public.users", Topic: "s.users"}, {Name: "public.orders", Topic: "s.orders", RenamedTo: "public.sold"},
	}
	listed := client.Source{Spec: []byte(head + `"tables":[` + users + `,"orders"]}`), Tables: tables}
	schema := client.Source{Spec: []byte(head + `"schemas":["public"],"tables":[` + users + `]}`), Tables: tables}
	for _, c := range []struct {
		source *client.Source
		flags  sourceFlags
		want   string
	}{
		{&listed, sourceFlags{add: []string{"a", "a", "s.users"}, remove: []string{"orders"}}, `"tables":[` + users + `,"a"]}`},
		{&listed, sourceFlags{exclude: []string{"users=a,b"}, insertOnly: []string{"public.orders"}},
			`["pin","a","b"]},{"table":"orders","insert_only":true}]}`},
		{&listed, sourceFlags{exclude: []string{"user=a"}}, `source s has no table "user"`},
		{&listed, sourceFlags{remove: []string{"sold"}}, `"tables":[` + users + `]}`},
		{&listed, sourceFlags{exclude: []string{"public.sold=a"}}, `{"table":"orders","exclude":["a"]}]}`},
		{&listed, sourceFlags{columns: []string{"users"}}, "--columns takes a table and its columns"},
		{&schema, sourceFlags{remove: []string{"users", "orders"}},
			`"schemas":["public"],"except":["public.users","public.orders","public.sold"]}`},
		{&schema, sourceFlags{columns: []string{"orders=id", "new=id"}},
			`{"table":"public.sold","as":"orders","columns":["id"]},{"table":"new","columns":["id"]}]}`},
	} {
		if spec, err := c.flags.edited(c.source); !strings.Contains(fmt.Sprint(string(spec), err), c.want) {
			t.Errorf("%+v gives %s, %v; want %s", c.flags, spec, err, c.want)
		}
	}
}

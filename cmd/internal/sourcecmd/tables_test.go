package sourcecmd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"leat/client"
	"leat/cmd/internal/cli"
)

func TestFlagsChangeTheTablesOfASource(t *testing.T) {
	const head, users = `{"name":"s","postgres":"db",`, `{"table":"users","exclude":["pin"]}`
	tables := []client.SourceTable{
		{Name: "public.users", Topic: "s.users"}, {Name: "public.orders", Topic: "s.orders", RenamedTo: "public.sold"},
	}
	listed := client.Source{Spec: []byte(head + `"tables":[` + users + `,"orders"]}`), Tables: tables}
	schema := client.Source{Spec: []byte(head + `"schemas":["public"],"tables":[` + users + `]}`), Tables: tables}
	const pay = `{"topic":"pay.v1","as":"pay","start":{"timestamp":5},"ttl_ms":-1,"max_bytes":9,"registry":false}`
	kafka := client.Source{Kind: "kafka", Spec: []byte(`{"name":"s","kafka":"prod","topics":["a",` + pay + `]}`)}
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
		{&listed, sourceFlags{add: []string{"a"}, start: "latest"}, "--start is for topics of Kafka"},
		{&kafka, sourceFlags{add: []string{"b", "b", "pay.v1"}, remove: []string{"s.a"}}, `"topics":[` + pay + `,"b"]}`},
		{&kafka, sourceFlags{add: []string{"b"}, remove: []string{"pay"}, start: "2026-01-01T00:00:00Z"},
			`["a",{"topic":"b","start":{"timestamp":1767225600000}}]`},
		{&kafka, sourceFlags{add: []string{"b"}, start: "soon"}, "--start has to be"},
		{&kafka, sourceFlags{start: "latest"}, "for the topics in --add"},
		{&kafka, sourceFlags{exclude: []string{"a=b"}}, "are for Postgres"},
		{&kafka, sourceFlags{remove: []string{"b"}}, `source s has no topic "b"`},
	} {
		if spec, err := c.flags.editedSpec(c.source); !strings.Contains(fmt.Sprint(string(spec), err), c.want) {
			t.Errorf("%+v gives %s, %v; want %s", c.flags, spec, err, c.want)
		}
	}
}

func TestKindOfAConnection(t *testing.T) {
	const kafka, postgres = `{"name":"a","kind":"kafka"},{"name":"both","kind":"kafka"}`, `{"name":"both","kind":"postgres"}`
	for _, c := range []struct{ connections, name, flag, want string }{
		{kafka + "," + postgres, "a", "", "kafka"},
		{kafka + "," + postgres, "both", "", "postgres"},
		{kafka + "," + postgres, "both", "kafka", "kafka"},
		{kafka, "typo", "", "kafka"},
		{"", "typo", "", "postgres"},
		{kafka, "a", "mysql", ""},
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"ok":true,"connections":[%s]}`, c.connections)
		}))
		caller, err := cli.NewClient(node.URL, "", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := connectionKind(t.Context(), caller, c.name, c.flag)
		caller.Close()
		node.Close()
		if got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%+v gives %q, %v", c, got, err)
		}
	}
}

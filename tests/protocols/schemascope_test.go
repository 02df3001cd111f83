package protocols

import (
	"encoding/binary"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/client"
	"leat/tests/nodetest"
)

// TestForeignSchemas: a spec, and a record that names a schema by its id, tell nothing of a
// schema that the token may not read: it is as if it were not registered.
func TestForeignSchemas(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "leat.yaml")
	if err := os.WriteFile(config, []byte("tokens: root:app@query=app.+produce=app.\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	server := start(t, t.TempDir(), "--config", config)
	root, app := nodetest.DialAs(t, server.URL, "root"), nodetest.DialAs(t, server.URL, "app")
	root.MustPost(t, "/broker/topics", map[string]any{"name": "app.in", "partitions": 1})
	var secret, own struct{ ID uint32 }
	schema := func(field string) map[string]any {
		return map[string]any{"schema": `{"type":"record","name":"R","fields":[{"name":"` + field + `","type":"string","default":"hidden"}]}`}
	}
	for subject, into := range map[string]*struct{ ID uint32 }{"payroll-value": &secret, "app.other-value": &own} {
		if err := json.Unmarshal(root.MustPost(t, "/subjects/"+subject+"/versions", schema(subject[:3]+"_salary")), into); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []uint32{secret.ID, own.ID, 99} {
		record := append(binary.BigEndian.AppendUint32([]byte{0}, id), 6, 'a', 'b', 'c')
		if _, err := app.Call(t.Context(), client.Request{Method: http.MethodPost, Path: "/broker/topics/app.in/produce", Body: record}); err != nil {
			t.Fatal(err)
		}
	}
	post := func(c *nodetest.Client, path, spec string) string {
		body, err := c.Call(t.Context(), client.Request{Method: http.MethodPost, Path: path, Body: []byte(spec)})
		if err != nil {
			return err.Error()
		}
		return string(body)
	}
	const all = `{"name":"q","source":{"topic":"app.in"}}`
	if got := post(root, "/queries/preview", all); !strings.Contains(got, "pay_salary") || !strings.Contains(got, "app_salary") {
		t.Errorf("root sees %s", got)
	}
	for _, path := range []string{"/queries/preview", "/queries/run"} {
		if got := post(app, path, all); strings.Contains(got, "pay_salary") || !strings.Contains(got, "app_salary") || !strings.Contains(got, `"dead_lettered":2`) {
			t.Errorf("%s shows %s", path, got)
		}
	}
	app.MustStart(t, []byte(`{"name":"q","source":{"topic":"app.in"}}`))
	app.AwaitRows(t, "q", 3)
	for _, log := range []string{"results", "dead-letters"} {
		if rows, err := root.Get(t.Context(), "/queries/q/"+log, nil); err != nil || strings.Contains(string(rows), "pay_salary") {
			t.Errorf("%s show %s, %v", log, rows, err)
		}
	}
	named := func(subject string) string {
		return post(app, "/queries/validate", `{"name":"s","source":{"topic":"app.in","schema":"`+subject+`"},"filter":"salary == \"x\""}`)
	}
	if foreign, absent := named("payroll-value"), named("nothing-value"); strings.ReplaceAll(foreign, "payroll", "nothing") != absent || !strings.Contains(absent, "there is no subject") {
		t.Errorf("a schema that is there is answered with %s, one that is not with %s", foreign, absent)
	}
	root.MustStart(t, []byte(`{"name":"theirs","source":{"topic":"app.in","schema":"payroll-value"}}`))
	if _, err := app.Get(t.Context(), "/queries/theirs/plan", nil); err == nil || !strings.Contains(err.Error(), "forbidden") {
		t.Errorf("a query with a foreign schema answers %v", err)
	}
}

// TestForeignQueries: a token with a prefix reads only the queries that it may see, and does not see their readers.
func TestForeignQueries(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "leat.yaml")
	if err := os.WriteFile(config, []byte("tokens: root:app@query=app.\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	server := start(t, t.TempDir(), "--config", config)
	root, app := nodetest.DialAs(t, server.URL, "root"), nodetest.DialAs(t, server.URL, "app")
	for name, topic := range map[string]string{"own": "app.in", "foreign": "payroll"} {
		root.MustPost(t, "/broker/topics/"+topic+"/produce", map[string]any{"a": 1})
		root.MustStart(t, []byte(`{"name":"`+name+`","source":{"topic":"`+topic+`"}}`))
		root.MustStart(t, []byte(`{"name":"of_`+name+`","source":{"query":"`+name+`"}}`))
	}
	app.MustStart(t, []byte(`{"name":"q","source":{"query":"of_own"}}`))
	app.AwaitRows(t, "q", 1)
	for _, path := range []string{"/queries", "/queries/validate", "/queries/preview", "/queries/run"} {
		_, err := app.Call(t.Context(), client.Request{Method: http.MethodPost, Path: path,
			Body: []byte(`{"name":"x","source":[{"topic":"app.in"},{"query":"of_foreign"}],"select":{"a":"a"}}`)})
		if err == nil || !strings.Contains(err.Error(), "lacks the scope") || strings.Contains(err.Error(), "payroll") {
			t.Errorf("%s answers %v", path, err)
		}
	}
	if _, err := app.Get(t.Context(), "/queries/of_foreign/results", nil); err == nil {
		t.Error("the results of a reader of a foreign query can be read")
	}
	if _, err := root.Queries().Delete(t.Context(), "own"); err == nil || !strings.Contains(err.Error(), `read by "of_own"`) {
		t.Errorf("deleting a query with a reader answers %v", err)
	}
}

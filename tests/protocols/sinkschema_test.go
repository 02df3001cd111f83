package protocols

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// putSpec puts a query in the place of the one of its name, if there is one.
func putSpec(t *testing.T, c *nodetest.Client, name, spec string) error {
	t.Helper()
	_, err := c.Call(t.Context(), client.Request{Method: http.MethodDelete, Path: "/queries/" + name})
	if err != nil && !strings.Contains(err.Error(), "there is no query") {
		t.Fatal(err)
	}
	_, err = c.Call(t.Context(), client.Request{Method: http.MethodPut, Path: "/queries/" + name, Body: []byte(spec)})
	return err
}

// TestSinkSchemas: the schema of a sink is registered with its query, another query reads
// what it writes, and a query in its place changes it as far as its level allows; a kill
// in between changes nothing.
func TestSinkSchemas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, format := range []string{"avro", "protobuf"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			server := start(t, dir)
			c := nodetest.Dial(t, server.URL)
			c.MustPost(t, "/broker/topics", map[string]any{"name": "delays", "partitions": 1})
			c.MustPost(t, "/broker/topics", map[string]any{"name": "out", "partitions": 1})
			produce := func(record string) {
				t.Helper()
				if _, err := c.Call(t.Context(), client.Request{Method: http.MethodPost, Path: "/broker/topics/delays/produce", Body: []byte(record)}); err != nil {
					t.Fatal(err)
				}
			}
			spec := func(selects string) string {
				return fmt.Sprintf(`{"name":"q","source":{"topic":"delays"},"select":{%s},"sink":{"topic":"out","format":%q}}`, selects, format)
			}
			err := putSpec(t, c, "q", spec(`"origin":"origin"`))
			if says := fmt.Sprint(err); !strings.Contains(says, `field "origin": its type is not known`) {
				t.Errorf("a type that is not known: %v", err)
			}
			if err := putSpec(t, c, "q", spec(`"origin":"string(origin)","late":"int(delay) > 15"`)); err != nil {
				t.Fatal(err)
			}
			c.MustStart(t, []byte(`{"name":"reader","source":{"topic":"out"},"filter":"late","select":{"o":"lower(origin)"}}`))
			produce(`{"origin":"JFK","delay":20}`)
			produce(`{"origin":"EWR","delay":5}`)
			c.AwaitRows(t, "reader", 2)

			server.Kill()
			server = start(t, dir)
			c = nodetest.Dial(t, server.URL)
			schemas := registryClient(t, server.URL)
			produce(`{"origin":"LGA","delay":99}`)
			c.AwaitRows(t, "reader", 3)
			if err := putSpec(t, c, "q", spec(`"late":"int(delay) > 15","minutes":"int(delay)","origin":"string(origin)"`)); err != nil {
				t.Fatal(err)
			}
			c.AwaitRows(t, "reader", 6) // a query that is deleted starts anew
			err = putSpec(t, c, "q", spec(`"late":"string(delay)","minutes":"int(delay)","origin":"string(origin)"`))
			if refused, ok := errors.AsType[*client.Error](err); !ok || refused.Code != "incompatible_schema" || refused.Status != http.StatusConflict {
				t.Errorf("another type: %v", err)
			}
			versions, err := schemas.Schemas(t.Context(), "out-value")
			if err != nil || len(versions) != 2 || versions[0].ID == versions[1].ID {
				t.Fatalf("%v: %+v", err, versions)
			}
			if text := versions[1].Schema.Schema; format == "protobuf" && !strings.Contains(text, "optional int64 minutes = 3;") || versions[1].Type != map[string]sr.SchemaType{"avro": sr.TypeAvro, "protobuf": sr.TypeProtobuf}[format] {
				t.Errorf("version 2: %s", text)
			}
			body, err := c.Get(t.Context(), "/queries/reader/results", nil)
			if want := `"rows":[{"o":"jfk"},{"o":"lga"},{"o":"jfk"},{"o":"lga"}]`; err != nil || !strings.Contains(string(body), want) {
				t.Errorf("%v: %s, want %s", err, body, want)
			}
		})
	}
}

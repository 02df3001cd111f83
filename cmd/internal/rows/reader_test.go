package rows

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"leat/client"
	"leat/codecs/formats"
)

// TestRecordsThatLookFramed: an Avro record that begins with four nulls is read as queries read it, whichever schema has
// the ID that its first bytes spell.
func TestRecordsThatLookFramed(t *testing.T) {
	t.Parallel()
	const nullable = `{"type":"record","name":"R","fields":[{"name":"a","type":["null","int"]},{"name":"b","type":["null","int"]},
		{"name":"c","type":["null","int"]},{"name":"d","type":["null","int"]},{"name":"e","type":["null","int"]}]}`
	const number = `{"type":"record","name":"N","fields":[{"name":"x","type":"int"}]}`
	const bare = `{"a":null,"b":null,"c":null,"d":null,"e":7}`
	for name, c := range map[string]struct {
		schema string // with ID 2; "" if it may not be read
		own    bool
		record string
		want   string
	}{
		"another schema that cannot decode it": {`"string"`, false, "\x00\x00\x00\x00\x02\x0e", bare},
		"another schema that can":              {number, false, "\x00\x00\x00\x00\x02\x0e", bare},
		"a schema that may not be read":        {"", false, "\x00\x00\x00\x00\x02\x0e", bare},
		"a schema of the topic":                {number, true, "\x00\x00\x00\x00\x02\x0e", `{"x":7}`},
		"a real frame of another subject":      {`"string"`, false, "\x00\x00\x00\x00\x02\x02x", `"x"`},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var answer any = map[string]any{"id": 2, "schema": c.schema}
			switch path := r.URL.Path; {
			case c.schema == "":
				w.WriteHeader(http.StatusForbidden)
			case path[len(path)-1] == 's' && c.own:
				answer = []int{1}
			case path[len(path)-1] == 's':
				answer = []int{}
			}
			_ = json.NewEncoder(w).Encode(answer)
		}))
		node, _ := client.New(client.Options{Servers: []string{server.URL}, Retry: -1})
		format, _ := formats.AvroCodec(nullable)
		reader, err := NewReader(t.Context(), node.Schemas(), "t", format)
		if err != nil {
			t.Fatal(err)
		}
		if row, reason := reader.Row([]byte(c.record)); string(row) != c.want {
			t.Errorf("%s: %s, %s", name, row, reason)
		}
		server.Close()
	}
}

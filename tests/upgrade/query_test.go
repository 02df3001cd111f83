package upgrade

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// query is a scenario with a topic of its own.
type query struct {
	*scenario
	node    *nodetest.Client
	variant string // complete, deleted or twin
}

func (q query) String() string { return q.name + "_" + q.variant }

func (q query) topic() string { return q.String() + "_in" }

func (q query) spec(members string) []byte {
	members = strings.ReplaceAll(members, "@", q.topic())
	return fmt.Appendf(nil, `{"name":%q,"emit":"changes","max_state_bytes":1000000,%s}`, q.String(), members)
}

func (q query) post(t *testing.T, path, body string) {
	t.Helper()
	fill := strings.NewReplacer("@", q.topic()).Replace
	request := client.Request{Method: http.MethodPost, Path: fill(path), Body: []byte(fill(body))}
	if _, err := q.node.Call(t.Context(), request); err != nil {
		t.Fatalf("%s: POST %s: %v", q, request.Path, err)
	}
}

// row is a version of a row. It has the value input.x[x], or is deleted if v is 0.
type row struct{ id, v, x int }

// The earlier release has read the first rows. The later ones update and delete some of them. v only grows, so it can
// serve as the event time.
var (
	firstRows = []row{{1, 1, 0}, {2, 2, 1}, {3, 4, 2}, {4, 8, 3}}
	laterRows = []row{{1, 16, 3}, {3, 0, 0}, {5, 32, 2}, {6, 64, 3}}
)

// send appends rows in one batch.
func (q query) send(t *testing.T, rows []row) {
	t.Helper()
	encode, lines := q.encode, ""
	if encode == nil {
		encode = plain
	}
	for _, r := range rows {
		key, found := q.keys[r.id]
		if !found {
			key = fmt.Sprint(r.id)
		}
		envelope := map[string]any{"key_b64": []byte(key), "value": nil}
		if r.v != 0 {
			envelope = map[string]any{"key_b64": []byte(key), "value_b64": encode(r.id, r.v, q.x[r.x%len(q.x)])}
		}
		line, _ := json.Marshal(envelope)
		lines += string(line) + "\n"
	}
	if _, err := q.node.ProduceLines(t.Context(), q.topic(), []byte(lines), client.ProduceOptions{Envelope: true}); err != nil {
		t.Fatalf("%s: %v", q, err)
	}
}

// create creates the query over the first rows.
func (q query) create(t *testing.T, members string) {
	t.Helper()
	q.post(t, "/broker/topics", `{"name":"@","partitions":1}`)
	for _, request := range q.setup {
		q.post(t, request[0], request[1])
	}
	q.send(t, firstRows)
	q.post(t, "/queries", string(q.spec(members)))
}

// rows returns the sorted rows of the view.
func (q query) rows(t *testing.T) (rows []string, _ error) {
	page, err := q.node.Queries().ViewInOrder(t.Context(), q.String(), client.ViewOrder{})
	for _, r := range page.Rows {
		rows = append(rows, string(r))
	}
	slices.Sort(rows)
	return rows, err
}

// awaitOtherRows waits until the query has read all records and its rows are not the given ones, and returns them.
func (q query) awaitOtherRows(t *testing.T, earlier []string) (rows []string) {
	t.Helper()
	testenv.Succeeds(t, q.String()+" has new rows", func() error {
		s, err := q.node.Queries().Get(t.Context(), q.String())
		if err == nil {
			rows, err = q.rows(t)
		}
		if err == nil && (s.State != "running" || s.Rebuild != nil || s.Lag() > 0 || slices.Equal(rows, earlier)) {
			err = fmt.Errorf("it has %s, and the status %s", rows, s.JSON())
		}
		return err
	})
	return rows
}

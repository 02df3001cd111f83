package queries

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors"
	"leat/connectors/sinks/webhook"
	"leat/internal/fault"
	"leat/log"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// writeChange appends a record of a table; an empty value deletes the row.
func writeChange(t *testing.T, b *fakebus.Bus, key, value string) {
	t.Helper()
	var block log.Block
	block.Add([]byte(key), []byte(value))
	if err := b.AppendBlock("in", 0, block); err != nil {
		t.Fatal(err)
	}
}

// TestTableInGroups: the rows of groups follow a table in the results, a namespace and the view, also after a restart.
func TestTableInGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		writeChange(t, b, "1", `{"city":"Rome","total":5}`)
		writeChange(t, b, "2", `{"city":"Rome","total":0.25}`)
		writeChange(t, b, "3", `{"city":"Oslo","total":1}`)
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(`{"name":"q","source":{"topic":"in","table":true},"group_by":["city"],"aggregate":{"n":"count()","value":"sum(total)"},
			"sink":{"kv":"ns","key":"city"}}`)
		want := []string{`{"city":"Oslo","n":1,"value":1}`, `{"city":"Rome","n":2,"value":5.25}`}
		m.wantResults(want...)
		m.stop()

		m = kvManager(t, b, &fakebus.Spaces{}, "two")
		writeChange(t, b, "2", `{"city":"Bonn","total":2}`)
		writeChange(t, b, "3", "")
		want = append(want, `{"city":"Oslo","n":null,"value":null,"withdrawn":true}`, `{"city":"Bonn","n":1,"value":2}`,
			`{"city":"Rome","n":1,"value":5}`)
		m.wantResults(want...)
		synctest.Wait()
		if got := b.Namespace("ns"); len(got) != 2 || got["Rome"] != want[4] || got["Bonn"] != want[3] {
			t.Errorf("the namespace has %v", got)
		}
		if rome, oslo := m.view(-1, "Rome"), m.view(-1, "Oslo"); rome != want[4] || oslo != "not_found" {
			t.Errorf("the view has %s and %s", rome, oslo)
		}
		m.stop()
	})
}

// TestTableWithoutAggregation: without groups, the result rows are identified by the table's key.
func TestTableWithoutAggregation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		writeChange(t, b, "1", `{"city":"Rome","total":5}`)
		writeChange(t, b, "2", `{"city":"Oslo","total":1}`)
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(`{"name":"q","source":{"topic":"in","table":true},"filter":"total > 2","select":{"id":"key()","city":"city"},
			"sink":{"kv":"ns","key":"id"}}`)
		m.wantResults(`{"id":"1","city":"Rome"}`)
		writeChange(t, b, "2", `{"city":"Oslo","total":3}`)
		writeChange(t, b, "1", `{"city":"Rome","total":6}`) // nothing that is selected has changed
		m.wantResults(`{"id":"1","city":"Rome"}`, `{"id":"2","city":"Oslo"}`)
		writeChange(t, b, "1", `{"city":"Rome","total":1}`)
		m.wantResults(`{"id":"1","city":"Rome"}`, `{"id":"2","city":"Oslo"}`, `{"id":"1","city":null,"withdrawn":true}`)
		synctest.Wait()
		if got := b.Namespace("ns"); len(got) != 1 || got["2"] != `{"id":"2","city":"Oslo"}` {
			t.Errorf("the namespace has %v", got)
		}
		if one, two := m.view(-1, `"1"`), m.view(-1, "2"); one != "not_found" || two != `{"id":"2","city":"Oslo"}` {
			t.Errorf("the view has %s and %s", one, two)
		}
		_, _, _, err := m.Changes.Edit(t.Context(), []byte(`{"name":"q","source":{"topic":"in","table":true},"filter":"city == 'x'",
			"select":{"id":"key()","city":"city"},"sink":{"kv":"ns","key":"id"}}`))
		if fault.KindOf(err) != fault.Conflict {
			t.Errorf("the filter was changed: %v", err)
		}
		_, _, _, err = m.Changes.Edit(t.Context(), []byte(`{"name":"q","source":{"topic":"in","table":true},"filter":"total > 2",
			"select":{"id":"key()","city":"city"},"sink":{"kv":"ns","key":"id"},"emit":{"changes":{"every":"10s"}}}`))
		if err != nil {
			t.Fatal(err)
		}
		writeChange(t, b, "2", "")
		time.Sleep(10 * time.Second) // the edited job may have emitted its changes just before this one
		m.wantResults(`{"id":"1","city":"Rome"}`, `{"id":"2","city":"Oslo"}`, `{"id":"1","city":null,"withdrawn":true}`,
			`{"id":"2","city":null,"withdrawn":true}`)
		m.stop()
	})
}

// TestJoinedTablesInSinks: an update of a customer, and a deletion with all its joined rows, reach every kind of sink.
// After a rebuild, the view has only the rows of the new spec.
func TestJoinedTablesInSinks(t *testing.T) {
	t.Parallel()
	hook := &bodies{}
	server := httptest.NewServer(hook)
	defer server.Close()
	allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		if err := b.CreateTopic("customers", 2); err != nil {
			t.Fatal(err)
		}
		customer := func(key, value string) {
			t.Helper()
			var block log.Block
			block.Add([]byte(key), []byte(value))
			if err := b.AppendBlock("customers", 1, block); err != nil {
				t.Fatal(err)
			}
		}
		customer("1", `{"city":"Rome"}`)
		customer("2", `{"city":"Oslo"}`)
		writeChange(t, b, "a", `{"customer":"1"}`)
		writeChange(t, b, "b", `{"customer":"1"}`)
		writeChange(t, b, "c", `{"customer":"2"}`)
		sinks := b.Sinks()
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) {
			c.Spaces, c.Sinks, c.SinkKinds = &fakebus.Spaces{}, sinks, connectors.Outside{Webhooks: allowed}.SinkKinds()
		})
		const join = `"join":{"on":[["customer","key()"]],"left":{"topic":"in","table":true},
			"right":{"topic":"customers","table":true}},"select":{"id":"left.key()","city":"right.city"}`
		m.create(`{"name":"q",` + join + `,"sink":{"kv":"ns","key":"id"}}`)
		m.create(`{"name":"topic",` + join + `,"sink":{"topic":"out","key":"id"}}`)
		m.create(`{"name":"hook",` + join + `,"sink":{"webhook":"` + server.URL + `"}}`)
		rome := func(id string) string { return `{"id":"` + id + `","city":"Rome"}` }
		oslo, bonn := `{"id":"c","city":"Oslo"}`, `{"id":"c","city":"Bonn"}`
		m.wantResults(rome("a"), rome("b"), oslo)
		time.Sleep(2 * time.Second)
		customer("2", `{"city":"Bonn"}`)
		m.wantResults(rome("a"), rome("b"), oslo, bonn)
		synctest.Wait() // the webhook gets the lone row at once, and the next ones together after a second
		customer("1", "")
		writeChange(t, b, "b", `{"customer":"2"}`)
		time.Sleep(3 * time.Second)
		synctest.Wait()
		moved := `{"id":"b","city":"Bonn"}`
		if got := b.Namespace("ns"); len(got) != 2 || got["b"] != moved || got["c"] != bonn {
			t.Errorf("the namespace has %v", got)
		}
		querytest.WantRows(t, "the topic", querytest.Records(t, b, "out", 0), "a="+rome("a"), "c="+oslo, "c="+bonn, "a=")
		if _, err := m.rebuild(`{"name":"q",` + join + `,"filter":"left.key() == 'c'"}`); err != nil {
			t.Error(err)
		}
		if b, c := m.view(-1, "b"), m.view(-1, "c"); b != "not_found" || c != bonn {
			t.Errorf("after the rebuild, the view has %s and %s", b, c)
		}
		m.stop()
		want := "[" + rome("a") + "," + rome("b") + "," + oslo + "]\n[" + bonn + "]\n" + `[{"id":"a","city":null,"withdrawn":true},` + moved + "]"
		if got := strings.Join(hook.text, "\n"); got != want {
			t.Errorf("the webhook got %s", got)
		}
	})
}

// bodies records the bodies of HTTP requests.
type bodies struct {
	mu   sync.Mutex
	text []string
}

func (h *bodies) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.text = append(h.text, string(body))
	w.Header().Set("Connection", "close")
}

package queries

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors/sinks/webhook"
	"leat/queries/querytest"
)

func alertTo(sink string) string {
	return `{"name":"q","source":{"topic":"in","table":{"key":"id"}},"filter":"heat > 0","select":{"id":"id"},` +
		`"sink":{` + sink + `}}`
}

// TestWithdrawalsOfAlerts raises three alerts. It then ends two, changes one in a field that is not selected, and
// raises a fourth. At last it ends that one, so that the results end with a withdrawal.
func TestWithdrawalsOfAlerts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		sink, want string // in want, 1 stands for the row with that ID, and -1 for its withdrawal
		skipped    int64
	}{
		{sink: `"topic":"out"`, want: "1 2 3 -1 -2 4 -4"},
		{sink: `"topic":"out","withdrawals":false`, want: "1 2 3 4"},
		{sink: `"webhook":"URL"`, want: "[1,2,3] [-1,-2,4] [-4]"},
		{sink: `"webhook":"URL","withdrawals":true`, want: "[1,2,3] [-1,-2,4] [-4]"},
		{sink: `"webhook":"URL","withdrawals":false`, want: "[1,2,3] [4]"},
		{sink: `"webhook":"URL","withdrawals":false,"batch":1`, want: "1 2 3 4"},
		{sink: `"webhook":"URL/refuses","withdrawals":false`, want: "[1,2,3] [1] [2] [3] [4]", skipped: 4},
	} {
		t.Run(c.sink, func(t *testing.T) {
			bodies := make(chan string, 100)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				bodies <- string(body)
				w.Header().Set("Connection", "close") // an open one would keep the bubble waiting
				if r.URL.Path == "/refuses" {
					w.WriteHeader(http.StatusBadRequest)
				}
			}))
			defer server.Close()
			allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
			if err != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, []string{})
				m := startManager(t, b, "one", withWebhooks(b, allowed))
				defer m.stop()
				m.create(alertTo(strings.Replace(c.sink, "URL", server.URL, 1)))
				for _, heats := range [][]int{{1, 1, 1, 0}, {0, 0, 2, 1}, {0, 0, 2, 0}} {
					var rows []string
					for i, heat := range heats {
						rows = append(rows, fmt.Sprintf(`{"id":%d,"heat":%d}`, i+1, heat))
					}
					querytest.Append(t, b, 0, rows...)
					time.Sleep(5 * time.Second)
				}
				var got []string
				if _, ok := b.Topic("out"); ok {
					got = querytest.Records(t, b, "out", 0)
				}
				for len(bodies) > 0 {
					got = append(got, <-bodies)
				}
				if text := abbreviateAlerts(got); text != c.want {
					t.Errorf("the target has got %s, want %s", text, c.want)
				}
				if s := m.status("q").Sinks[0]; s.Lag != 0 || s.Skipped != c.skipped || s.Error != "" {
					t.Errorf("the status of the sink is %+v", s)
				}
			})
		})
	}
}

func abbreviateAlerts(messages []string) string {
	pairs := []string{"-=", ""} // of a record without a key
	for _, id := range []string{"1", "2", "3", "4"} {
		pairs = append(pairs, `{"id":`+id+`}`, id, `{"id":`+id+`,"withdrawn":true}`, "-"+id)
	}
	return strings.NewReplacer(pairs...).Replace(strings.Join(messages, " "))
}

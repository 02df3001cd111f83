package queries

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors/sinks/webhook"
	"leat/internal/loss"
	"leat/queries/manage/change"
	"leat/queries/querytest"
)

// hookJournal is an HTTP handler that is down at first. It describes each request by its URL and its secret.
type hookJournal struct {
	mu       sync.Mutex
	isUp     bool
	tried    map[string]bool
	accepted []string // each followed by its body
}

func (j *hookJournal) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a short body fails the comparison
	request := "http://" + r.Host + r.URL.Path + " " + r.Header.Get("Authorization")
	j.mu.Lock()
	defer j.mu.Unlock()
	j.tried[request] = true
	w.Header().Set("Connection", "close") // an open one would keep the bubble waiting
	if !j.isUp {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	j.accepted = append(j.accepted, request+" "+string(body))
}

func (j *hookJournal) setUp(isUp bool) {
	synctest.Wait()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.isUp = isUp
}

// wantMove checks that the first delivered rows have gone to old, and the others to next. Both are a URL and a secret.
func (j *hookJournal) wantMove(t *testing.T, old, next string, rows []string, delivered int) {
	t.Helper()
	var want []string
	for _, row := range rows[:delivered] {
		want = append(want, old+" "+row)
	}
	for _, row := range rows[delivered:] {
		want = append(want, next+" "+row)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	querytest.WantRows(t, "requests", j.accepted, want...)
	if len(j.tried) != 2 {
		t.Errorf("a URL has got the secret of another: %v", j.tried)
	}
}

// changeTo changes a query, waits until the new spec runs, and returns the method that was used.
func (m *managed) changeTo(how change.Method, text string) change.Method {
	m.t.Helper()
	made, err := m.Changes.Change(loss.WithConsent(m.t.Context(), how == change.ByRebuild), how, []byte(text))
	if err != nil {
		m.t.Fatal(err)
	}
	time.Sleep(5 * time.Second)
	return made.Method
}

// TestBacklogFollowsTheWebhook: the rows that replaced versions have left go to the present URL, in order and with the
// present options. Those that the old URL has accepted are not sent again.
func TestBacklogFollowsTheWebhook(t *testing.T) {
	t.Parallel()
	const aboveFive = `,"filter":"v > 5"`
	type step struct {
		how     change.Method
		filter  string
		isMoved bool
	}
	for name, c := range map[string]struct {
		steps     []step
		otherHost bool
	}{
		"an edit":                 {steps: []step{{isMoved: true}}},
		"a replacement":           {steps: []step{{filter: aboveOne, isMoved: true}}},
		"a replacement elsewhere": {steps: []step{{filter: aboveOne, isMoved: true}}, otherHost: true},
		"a rebuild":               {steps: []step{{how: change.ByRebuild, filter: aboveOne, isMoved: true}}},
		"a later replacement":     {steps: []step{{filter: aboveOne}, {filter: aboveFive, isMoved: true}}},
		"a later edit elsewhere": {
			steps: []step{{filter: aboveOne}, {filter: aboveFive}, {filter: aboveFive, isMoved: true}}, otherHost: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			journal := &hookJournal{tried: map[string]bool{}}
			first, second := httptest.NewServer(journal), httptest.NewServer(journal)
			defer first.Close()
			defer second.Close()
			hosts := fmt.Sprintf("%s,%s", first.Listener.Addr(), second.Listener.Addr())
			allowed, err := webhook.ParseReceivers(hosts, "", nil)
			if err != nil {
				t.Fatal(err)
			}
			oldURL, newURL := first.URL+"/old", first.URL+"/new"
			if c.otherHost {
				newURL = second.URL + "/new"
			}
			const hook = `,"sink":{"webhook":%q,"batch":1,"headers":{"Authorization":%q}}`
			sinks := map[bool]string{false: fmt.Sprintf(hook, oldURL, "old"), true: fmt.Sprintf(hook, newURL, "new")}
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, sales)
				m := startManager(t, b, "one", withWebhooks(b, allowed))
				defer m.stop()
				journal.setUp(true)
				m.create(named("q", salesSums+sinks[false]))
				time.Sleep(5 * time.Second)
				delivered := len(m.allResults())
				journal.setUp(false)
				querytest.Append(t, b, 0, `{"t":26,"k":"d","v":1}`, `{"t":27,"k":"e","v":7}`)
				time.Sleep(5 * time.Second)
				for _, s := range c.steps {
					m.changeTo(s.how, named("q", salesSums+s.filter+sinks[s.isMoved]))
				}
				if s := m.status("q").Sinks; len(s) != 1 || int(s[0].Written) != delivered || s[0].Error == "" {
					t.Errorf("after %d rows, and while the receiver is down: %+v", delivered, s)
				}
				journal.setUp(true)
				time.Sleep(2 * time.Minute)
				synctest.Wait()
				rows := m.allResults()
				if s := m.status("q").Sinks; len(s) != 1 || int(s[0].Written) != len(rows) || s[0].Lag != 0 {
					t.Errorf("after %d rows: %+v", len(rows), s)
				}
				journal.wantMove(t, oldURL+" old", newURL+" new", rows, delivered)
			})
		})
	}
}

// TestChangeOfTheKeyFields: if other fields tell running groups apart, the results and a sink without a key get a
// withdrawal for each old row.
func TestChangeOfTheKeyFields(t *testing.T) {
	t.Parallel()
	const statement = `"sql":"SELECT %s, count(*) AS v FROM \"in\" WHERE k = 'a' GROUP BY k"`
	const gone = `{"k":"a","v":null,"withdrawn":true}`
	sums, counts := salesSums+`,"filter":"k == 'a'"`, fmt.Sprintf(statement, "k")
	for name, c := range map[string]struct {
		old, next string
		method    change.Method
		want      []string
	}{
		"computed": {sums, sums + `,"select":{"k":"upper(k)","v":"v"}`, change.ByReplace,
			[]string{gone, `{"k":"A","v":2}`}},
		"selected": {sums, sums + `,"select":{"shop":"k","v":"v"}`, change.ByReplace,
			[]string{gone, `{"shop":"a","v":2}`}},
		"grouped": {sums, strings.Replace(sums, `["k"]`, `[{"shop":"k"}]`, 1), change.ByReplace,
			[]string{gone, `{"shop":"a","v":2}`}},
		"another field": {sums, sums + `,"select":{"k":"k","v":"v * 2"}`, change.ByEdit, []string{`{"k":"a","v":4}`}},
		"computed in SQL": {counts, fmt.Sprintf(statement, "upper(k) AS k"), change.ByReplace,
			[]string{gone, `{"k":"A","v":2}`}},
		"renamed in SQL": {counts, fmt.Sprintf(statement, "k AS shop"), change.ByReplace,
			[]string{gone, `{"shop":"a","v":2}`}},
		"another field in SQL": {counts, strings.Replace(counts, "AS v", "AS n", 1), change.ByEdit,
			[]string{`{"k":"a","n":2}`}},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			b := querytest.Bus(t, sales)
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(named("q", c.old+toOut))
			time.Sleep(3 * time.Second)
			before := len(m.allResults())
			if method := m.changeTo(change.Cheapest, named("q", c.next+toOut)); method != c.method {
				t.Errorf("the method is %q, want %q", method, c.method)
			}
			all := m.allResults()
			wantDifference(t, all[before:], c.want)
			querytest.WantRows(t, "sink", valuesIn(t, b, "out"), all...)
		})
	}
}

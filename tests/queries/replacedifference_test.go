package queries

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/connectors/sinks/webhook"
	"leat/internal/feature"
	"leat/internal/loss"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/results/view"
	"leat/queries/stored/catalogue"
)

// sales end at the watermark 25, at which the windows of length 10 before 20 have closed.
var sales = []string{
	`{"t":1,"id":1,"k":"a","c":"b","v":1}`, `{"t":2,"id":2,"k":"b","c":"b","v":1}`,
	`{"t":12,"id":3,"k":"b","c":"b","v":10}`, `{"t":21,"id":4,"k":"c","c":"b","v":5}`,
	`{"t":22,"id":5,"k":"a","c":"b","v":1}`, `{"t":25,"id":6,"k":"c","c":"b","v":1}`,
}

const (
	toOut      = `,"sink":{"topic":"out"}`
	aboveOne   = `,"filter":"v > 1"`
	withStarts = `,"select":{"k":"k","w":"window_start","v":"v"}`
	salesSums  = wholeRows + `,` + sumBy + keepsGroups
)

func salesWindows(window string) string {
	return timedIn + `,` + sumBy + `,"window":` + window + withStarts
}

// TestDifference: after a replacement, the results and a sink without a key get what has changed in the rows that were
// not final, and nothing else.
func TestDifference(t *testing.T) {
	t.Parallel()
	const early = `,"emit":"changes"`
	tens, sessions := salesWindows(`{"tumbling":10}`), salesWindows(`{"session":5}`)
	hopping := salesWindows(`{"hopping":20,"every":10}`)
	gone := func(members string) string { return `{` + members + `,"withdrawn":true}` }
	noSum := func(k string) string { return gone(`"k":"` + k + `","v":null`) }
	noWindow := func(k string, w int) string { return gone(fmt.Sprintf(`"k":%q,"w":%d,"v":null`, k, w)) }
	for name, c := range map[string]struct {
		old, next string
		want      []string
	}{
		"running groups": {salesSums, salesSums + aboveOne, []string{noSum("a"), `{"k":"b","v":10}`, `{"k":"c","v":5}`}},
		"the same rows":  {salesSums, salesSums + `,"filter":"v > 0"`, nil},
		"groups with a ttl": {
			timedIn + `,` + sumBy + early + `,"ttl":"1h"`, timedIn + `,` + sumBy + early + `,"ttl":"1h","filter":"k != 'a'"`,
			[]string{noSum("a")},
		},
		"a renamed aggregate": {
			salesSums + aboveOne, strings.Replace(salesSums, `"v":"sum`, `"s":"sum`, 1) + `,"filter":"v > 5"`,
			[]string{gone(`"k":"c","s":null`), `{"k":"b","s":10}`},
		},
		"another field with the same values": {
			salesSums + `,"filter":"v > 5"`, strings.Replace(salesSums, `["k"]`, `["c"]`, 1) + `,"filter":"v > 5"`,
			[]string{noSum("b"), `{"c":"b","v":10}`},
		},
		"a key that is computed otherwise": {
			salesSums + `,"filter":"v > 5","select":{"k":"upper(k)","v":"v"}`,
			salesSums + `,"filter":"v > 5","select":{"k":"lower(k)","v":"v"}`, []string{noSum("B"), `{"k":"b","v":10}`},
		},
		"windows": {tens + early, tens + early + aboveOne, []string{noWindow("a", 20), `{"k":"c","w":20,"v":5}`}},
		"hopping windows": {hopping + early, hopping + early + `,"filter":"k != 'a'"`,
			[]string{noWindow("a", 10), noWindow("a", 20)}},
		"shorter windows": {salesWindows(`{"tumbling":100}`) + early + aboveOne, tens + early + aboveOne,
			[]string{noWindow("b", 0), noWindow("c", 0), `{"k":"b","w":10,"v":10}`, `{"k":"c","w":20,"v":5}`}},
		"longer windows": {tens + early + aboveOne, salesWindows(`{"tumbling":100}`) + early + aboveOne,
			[]string{noWindow("c", 20), `{"k":"b","w":0,"v":10}`, `{"k":"c","w":0,"v":5}`}},
		"sessions": {sessions + early, sessions + early + aboveOne, []string{noWindow("a", 22), `{"k":"c","w":21,"v":5}`}},
		"a long session": {
			timedIn + `,"aggregate":{"v":"sum(v)"},"window":{"session":15},"select":{"w":"window_start","v":"v"}` + early,
			timedIn + `,"aggregate":{"v":"max(v)"},"window":{"session":15},"select":{"w":"window_start","v":"v"}` + early +
				aboveOne, []string{gone(`"w":1,"v":null`), `{"w":12,"v":10}`},
		},
		"changes become final":    {tens + early, tens + aboveOne, []string{noWindow("a", 20), noWindow("c", 20)}},
		"final rows become early": {tens, tens + early + aboveOne, []string{`{"k":"c","w":20,"v":5}`}},
		"final windows":           {tens, tens + aboveOne, nil},
		"groups become a filter": {salesSums + aboveOne, wholeRows + `,"select":{"k":"k","v":"v"}`,
			[]string{noSum("b"), noSum("c")}},
		"a filter becomes groups": {wholeRows, salesSums + aboveOne, []string{`{"k":"b","v":10}`, `{"k":"c","v":5}`}},
		"top": {salesSums + `,"top":{"by":"-v","n":1}`, salesSums + `,"top":{"by":"v","n":1}`,
			[]string{noSum("b"), `{"k":"a","v":2}`}},
		"a table": {tableIn + aboveOne, tableIn + `,"filter":"v > 5 || id == 1"`,
			[]string{strings.TrimSuffix(sales[3], "}") + `,"withdrawn":true}`, sales[0]}},
		"a join of tables": {joinedSales("left.v > 1"), joinedSales("left.v > 5"), []string{gone(`"id":4,"v":null`)}},
		"SQL": {`"sql":"SELECT k, count(*) AS v FROM \"in\" GROUP BY k"`,
			`"sql":"SELECT k, count(*) AS v FROM \"in\" WHERE v > 1 GROUP BY k"`,
			[]string{noSum("a"), `{"k":"b","v":1}`, `{"k":"c","v":1}`}},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			b := querytest.Bus(t, sales)
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(named("q", c.old+toOut))
			time.Sleep(3 * time.Second)
			before := m.allResults()
			ctx := loss.WithConsent(t.Context(), strings.HasSuffix(name, "er windows"))
			m.replace(ctx, named("q", c.next+toOut))
			all := m.allResults()
			wantDifference(t, all[len(before):], c.want)
			querytest.WantRows(t, "sink", valuesIn(t, b, "out"), all...)
			if s := m.status("q"); s.ResultsFrom != 0 || len(s.Sinks) > 0 && s.Sinks[0].Lag != 0 {
				t.Errorf("%+v", s)
			}
			m.must(m.Changes.Delete)
			time.Sleep(time.Second)
			if err := b.DeleteTopic(t.Context(), "out"); err != nil {
				t.Fatal(err)
			}
			checkClean(t, b)
		})
	}
}

func joinedSales(filter string) string {
	const table = `{"topic":"in","table":{"key":"id"}}`
	return `"join":{"left":` + table + `,"right":` + table + `,"on":[["id","id"]]},"filter":"` + filter +
		`","select":{"id":"left.id","v":"right.v"},"max_disk_bytes":"1GiB"`
}

// wantDifference compares rows in any order, except that the withdrawals have to come first.
func wantDifference(t *testing.T, got, want []string) {
	t.Helper()
	isRow := func(row string) bool { return !strings.Contains(row, `"withdrawn"`) }
	if at := slices.IndexFunc(got, isRow); at >= 0 && slices.ContainsFunc(got[at:], func(r string) bool { return !isRow(r) }) {
		t.Errorf("a withdrawal follows a row: %q", got)
	}
	querytest.WantRows(t, "difference", slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))...)
}

// folded returns the last row of each "k" that has not been withdrawn, sorted.
func folded(rows []string) (list []string) {
	last := map[string]string{}
	for _, row := range rows {
		key, _, _ := strings.Cut(row, ",")
		last[key] = row
	}
	for _, row := range last {
		if !strings.Contains(row, `"withdrawn"`) {
			list = append(list, row)
		}
	}
	slices.Sort(list)
	return list
}

func writesDifference(t bus.Txn) bool {
	return slices.ContainsFunc(t.Appends, func(a bus.Append) bool { return catalogue.VersionID(a.Topic) != a.Topic })
}

// holdDifferences refuses the rows of all differences.
func holdDifferences(b *fakebus.Bus) {
	b.Interfere(func(_ int, t bus.Txn) fakebus.Outcome {
		if writesDifference(t) {
			return fakebus.Refused
		}
		return fakebus.Pass
	})
}

// TestDifferenceUnderLoad: while records arrive, transactions fail and nodes restart, the results and the sinks of a
// query and of its reader end up with the rows of their views.
func TestDifferenceUnderLoad(t *testing.T) {
	t.Parallel()
	for _, seed := range []uint64{0, 1, 2, 14} { // the last two often halt the query while it catches up
		inVirtualTime(t, fmt.Sprint(seed), func(t *testing.T) {
			m := replaceUnderLoad(t, seed, func(name, sink string, version int) string {
				return named(name, fmt.Sprintf(`"sink":{"topic":%q},"source":{"topic":"in"},"group_by":[{"k":"id %% %d"}],`+
					`"aggregate":{"n":"sum(id)"}`, sink, 40-7*version)+keepsGroups)
			}, func(writer string) string {
				return named(writer+"-odd", `"source":{"query":"`+writer+`"},"filter":"n % 2 == 1","sink":{"topic":"`+writer+`.odd"}`)
			})
			defer m.stop()
			querytest.WantRows(t, "results", folded(m.allResults()), m.tableOf("q")...)
			querytest.WantRows(t, "sink", valuesIn(t, m.bus, "out"), m.allResults()...)
			querytest.WantRows(t, "sink of the reader", folded(valuesIn(t, m.bus, "q.odd")), m.tableOf("q-odd")...)
		})
	}
}

// TestKillWithinADifference: the node stops after each of the blocks of a difference in turn. Until the next one has
// written all of them, none is visible, and then each row is there once.
func TestKillWithinADifference(t *testing.T) {
	t.Parallel()
	const keys = 10_000
	var records []string
	for k := range keys {
		records = append(records, fmt.Sprintf(`{"k":%d,"v":%d}`, k, k%2))
	}
	sums := wholeRows + `,"group_by":["k"],"emit":"changes","max_disk_bytes":"1GiB"` + toOut
	for blocks := range int64(4) {
		inVirtualTime(t, fmt.Sprint(blocks), func(t *testing.T) {
			b := querytest.Bus(t, records)
			sinks := b.Sinks()
			m := sinkManager(t, b, sinks, "one")
			m.create(named("q", sums+`,"aggregate":{"v":"sum(v)"}`))
			var written atomic.Int64
			b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
				switch {
				case !writesDifference(txn):
					return fakebus.Pass
				case written.Add(1) <= blocks:
					return fakebus.Pass
				case written.Load() == blocks+1:
					return fakebus.AppliedUnknown
				}
				return fakebus.Refused
			})
			if _, err := m.startReplacing(named("q", sums+`,"aggregate":{"v":"sum(v + 1)"},"filter":"v > 0"`)); err != nil {
				t.Fatal(err)
			}
			querytest.Append(t, b, 0, `{"k":1,"v":5}`)
			time.Sleep(time.Second)
			if n := len(valuesIn(t, b, "out")); n != keys || written.Load() <= blocks || m.status("q").Rebuild == nil {
				t.Fatalf("the sink has %d rows after %d blocks", n, written.Load())
			}
			m.stop()
			b.Interfere(nil)
			m = sinkManager(t, b, sinks, "two")
			defer m.stop()
			time.Sleep(3 * time.Second)
			got := valuesIn(t, b, "out")
			if live := folded(got); len(got) != 2*keys+1 || len(live) != keys/2 || !slices.Contains(live, `{"k":1,"v":8}`) {
				t.Errorf("the sink has %d rows for %d keys", len(got), len(live))
			}
			if end, err := m.Logs.End(t.Context(), "q", "results"); end != 2*keys+1 {
				t.Errorf("the results end at %d: %v", end, err)
			}
		})
	}
}

// TestChangesBeforeTheDifference: other calls come while a difference cannot be written yet.
func TestChangesBeforeTheDifference(t *testing.T) {
	t.Parallel()
	first := []string{`{"k":"b","v":10}`, `{"k":"c","v":5}`}
	for name, c := range map[string]struct {
		call func(m *managed)
		want []string // in the sink
	}{
		"a second replacement": {func(m *managed) {
			if _, err := m.startReplacing(named("q", salesSums+toOut+`,"filter":"k == 'a'"`)); err != nil {
				m.t.Fatal(err)
			}
		}, []string{`{"k":"a","v":2}`}},
		"a pause": {func(m *managed) {
			m.must(m.Changes.Pause)
			m.bus.Interfere(nil)
			time.Sleep(time.Second)
			m.must(m.Changes.Resume)
		}, first},
		"a move": {func(m *managed) { m.move(m.bus, func() {}) }, first},
		"a deletion": {func(m *managed) {
			if err := m.Changes.Delete(m.t.Context(), "q"); err == nil || !strings.Contains(err.Error(), "last replacement") {
				m.t.Errorf("Delete: %v", err)
			}
		}, first},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			b := querytest.Bus(t, sales)
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(named("q", salesSums+toOut))
			holdDifferences(b)
			if _, err := m.startReplacing(named("q", salesSums+toOut+aboveOne)); err != nil {
				t.Fatal(err)
			}
			arrived, err := m.Logs.WaitResults("q", 3)
			if err != nil {
				t.Fatal(err)
			}
			c.call(m)
			b.Interfere(nil)
			time.Sleep(10 * time.Second)
			<-arrived
			querytest.WantRows(t, "sink", folded(valuesIn(t, b, "out")), c.want...)
			querytest.WantRows(t, "results", m.allResults(), valuesIn(t, b, "out")...)
		})
	}
}

// TestSubscriberGetsTheDifference: a subscription to the view continues after replacements that keep its key.
func TestSubscriberGetsTheDifference(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, sales)
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(named("q", salesSums))
		s, err := m.Views.FollowView(t.Context(), "q", view.Order{}, "")
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		rows, ended := map[string]string{}, make(chan error)
		go func() {
			var err error
			for err == nil {
				<-s.Changed(t.Context())
				err = s.Next(t.Context(), func(c view.Change) error {
					rows[string(c.Key)] = string(c.Row)
					if c.Row == nil {
						delete(rows, string(c.Key))
					}
					return nil
				})
			}
			ended <- err
		}()
		holdDifferences(b)
		for _, filter := range []string{aboveOne, `,"filter":"k != 'b'"`} {
			if _, err := m.startReplacing(named("q", salesSums+filter)); err != nil {
				t.Fatal(err)
			}
			querytest.Append(t, b, 0, `{"k":"d","c":"d","v":2}`)
		}
		b.Interfere(nil)
		time.Sleep(10 * time.Second)
		want := m.tableOf("q")
		m.replace(t.Context(), named("q", strings.Replace(salesSums, `["k"]`, `["k","c"]`, 1)))
		if err := <-ended; !view.IsGone(err) {
			t.Errorf("with another key: %v", err)
		}
		querytest.WantRows(t, "subscriber", slices.Sorted(maps.Values(rows)), want...)
	})
}

// TestRetentionOfDifferences: no row that a difference needs is trimmed. When the earlier versions are forgotten,
// the offsets and results_from stay.
func TestRetentionOfDifferences(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, sales)
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks, c.Storage = b.Sinks(), b.Storage() })
		defer m.stop()
		specWith := func(filter string) string {
			return named("q", salesSums+toOut+`,"results":{"ttl":"5s"},"filter":"`+filter+`"`)
		}
		expire := func() {
			time.Sleep(10 * time.Second)
			b.Pass(60_000)
			time.Sleep(5 * time.Second)
		}
		m.create(specWith("v > 0"))
		if _, _, _, err := m.Changes.Rebuild(loss.WithConsent(t.Context(), true), []byte(specWith("v >= 1"))); err != nil {
			t.Fatal(err)
		}
		expire()
		holdDifferences(b)
		if _, err := m.startReplacing(specWith("v > 1")); err != nil {
			t.Fatal(err)
		}
		expire()
		b.Interfere(nil)
		expire()
		m.replace(t.Context(), specWith("v > 5"))
		expire()
		querytest.Append(t, b, 0, `{"k":"d","v":7}`)
		time.Sleep(time.Second)
		out := valuesIn(t, b, "out")
		querytest.WantRows(t, "sink", folded(out), m.tableOf("q")...)
		rows, err := fetchtest.Results(m.Logs, "q", 0, 100)
		q, _ := m.catalogue.Find("q")
		if s := m.status("q"); err != nil || rows.Next != log.Offset(len(out)) || s.ResultsFrom != 3 ||
			len(q.Earlier) > 0 {
			t.Errorf("results %d to %d, from %d, %d versions: %v", rows.From, rows.Next, s.ResultsFrom, len(q.Earlier), err)
		}
	})
}

// TestDifferenceInASchema: a sink gets the withdrawals only if its schema has them, and otherwise the call warns.
func TestDifferenceInASchema(t *testing.T) {
	t.Parallel()
	for having, withdrawals := range map[string]int{``: 0, `,"having":"n > 0"`: 1} {
		inVirtualTime(t, fmt.Sprint(withdrawals), func(t *testing.T) {
			b := querytest.Bus(t, sales)
			m := startManager(t, b, "one", func(c *manage.ManagerConfig) {
				c.Formats, c.Sinks = formats.New(formatstest.New()), b.Sinks()
			})
			defer m.stop()
			counts := wholeRows + `,"group_by":[{"k":"string(k)"}],"aggregate":{"n":"count()"}` + keepsGroups + having +
				`,"sink":{"topic":"out","format":"` + codecs.FormatAvro + `"}`
			m.create(named("q", counts))
			_, warnings, _, err := m.Changes.Replace(t.Context(), []byte(named("q", counts+aboveOne)))
			time.Sleep(3 * time.Second)
			if warns := strings.Contains(fmt.Sprint(warnings), "withdrawals"); err != nil || warns != (withdrawals == 0) {
				t.Errorf("%q: %v", warnings, err)
			}
			if n, s := len(valuesIn(t, b, "out")), m.status("q").Sinks[0]; n != 5+withdrawals || s.Skipped > 0 || s.Lag > 0 {
				t.Errorf("the topic has %d records: %+v", n, s)
			}
		})
	}
}

// TestDifferenceForAWebhook: the receiver is down during two replacements, and then gets each row once.
func TestDifferenceForAWebhook(t *testing.T) {
	t.Parallel()
	to := &receiver{status: http.StatusServiceUnavailable}
	server := httptest.NewServer(to)
	defer server.Close()
	allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, sales)
		m := startManager(t, b, "one", withWebhooks(b, allowed), func(c *manage.ManagerConfig) { c.Storage = b.Storage() })
		defer m.stop()
		sums := salesSums + `,"sink":{"webhook":"` + server.URL + `","batch":1}`
		m.create(named("q", sums))
		m.replace(t.Context(), named("q", sums+aboveOne))
		m.replace(t.Context(), named("q", sums+`,"filter":"v > 5"`))
		synctest.Wait()
		to.answer(http.StatusOK)
		time.Sleep(time.Minute)
		want := len(m.allResults())
		if n, s := to.answer(http.StatusOK), m.status("q").Sinks[0]; want != 7 || n != want || s.Written != 7 || s.Lag > 0 {
			t.Errorf("%d requests for %d results: %+v", n, want, s)
		}
	})
}

// TestNoDifferenceBeforeTheUpgrade: a node of the last release would give the rows after a difference other offsets.
func TestNoDifferenceBeforeTheUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, sales), "one", inRelease08)
		defer m.stop()
		m.create(named("q", salesSums))
		m.replace(t.Context(), named("q", salesSums+aboveOne))
		if rows := m.allResults(); len(rows) != 3 {
			t.Errorf("results %q", rows)
		}
	})
}

func inRelease08(c *manage.ManagerConfig) {
	c.Require = func(_ context.Context, f feature.Feature) error { return feature.V08.Require(f) }
}

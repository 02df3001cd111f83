package queries

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors/sinks/webhook"
	"leat/queries/querytest"
)

// wantRecords checks the values in the first partition of a topic, after sinks have had time to retry.
func (m *managed) wantRecords(topic string, want ...string) {
	m.t.Helper()
	time.Sleep(time.Minute) // virtual time
	settle()
	var got []string
	for _, record := range querytest.Records(m.t, m.bus, topic, 0) {
		_, value, _ := strings.Cut(record, "=")
		got = append(got, value)
	}
	querytest.WantRows(m.t, topic, got, want...)
}

// TestEditOfASink: a new sink gets the further rows, and those that the sink before it has not written.
func TestEditOfASink(t *testing.T) {
	t.Parallel()
	for language, members := range map[string]string{
		"JSON": wholeRows + `,"select":{"id":"id"}`,
		"SQL":  `"sql":"SELECT id FROM \"in\"","tables":{"in":{"columns":{"id":"bigint"}}}`,
	} {
		t.Run(language, func(t *testing.T) {
			inBubble(t, topicTarget, func(s *swept) {
				to := func(topic string) string { return named("q", members+`,"sink":{"topic":"`+topic+`"}`) }
				row := func(n int) string { return fmt.Sprintf(`{"id":%d}`, n) }
				send := func(n int) {
					querytest.Append(s.t, s.bus, 0, row(n))
					settle()
				}
				s.create(named("q", members))
				send(1)
				s.mustEdit(to("out"))
				send(2)
				s.wantRecords("out", row(2))

				release := s.holdSinks()
				send(3)
				s.mustEdit(to("other"))
				release()
				s.stop()
				s.start(s.bus)
				send(4)
				s.wantRecords("other", row(3), row(4))

				s.mustEdit(named("q", members))
				send(5)
				s.mustEdit(to("out"))
				send(6)
				s.wantRecords("out", row(2), row(6))
				s.wantRecords("other", row(3), row(4))
				if st := s.status("q"); len(st.Sinks) != 1 || st.Sinks[0].Lag != 0 {
					s.t.Errorf("sinks %+v", st.Sinks)
				}

				s.call(s.Changes.Restart)
				s.wantRecords("out", row(2), row(6), row(1), row(2), row(3), row(4), row(5), row(6))
			})
		})
	}
}

// TestEditOfASinkWithAKey: a new topic gets all running groups. Other views and other targets need a rebuild.
func TestEditOfASinkWithAKey(t *testing.T) {
	t.Parallel()
	inBubble(t, topicTarget, func(s *swept) {
		with := func(sink string) string { return named("q", totalsBy("id")+`,"sink":`+sink) }
		s.put(1, 10, 2, 20)
		s.create(with(`{"topic":"first","key":"id"}`))
		s.put(1, 1)
		s.quiet()
		s.mustEdit(with(`{"topic":"out","key":"id"}`))
		s.want(`{"id":1,"v":11}`, `{"id":2,"v":20}`)
		s.put(2, 2)
		s.want(`{"id":1,"v":11}`, `{"id":2,"v":22}`)
		s.wantRebuild(with(`{"topic":"out","key":"v"}`), "/sink")
		s.wantRebuild(with(`{"kv":"out","key":"id"}`), "/sink")
	})
	inBubble(t, topicTarget, func(s *swept) {
		s.create(named("q", below(100)))
		s.wantRebuild(named("q", below(100)+`,"sink":{"topic":"out","key":"id"}`), "/sink")
	})
}

// TestEditAddsANamespace: it gets all running groups, although the results have expired.
func TestEditAddsANamespace(t *testing.T) {
	t.Parallel()
	inBubble(t, kvTarget, func(s *swept) {
		members := totalsBy("id") + `,"results":{"ttl":"1s"}`
		s.put(1, 10, 2, 20)
		s.create(named("q", members))
		s.bus.SetTime(time.Hour.Milliseconds())
		time.Sleep(time.Hour) // virtual time
		s.editInPlace(members)
		s.put(3, 30)
		s.wantView(3)
		s.wantRebuild(named("q", members), "/sink")
	})
}

// TestEditAddsAWebhook: the receiver gets no row from before the edit. A topic can take its place later.
func TestEditAddsAWebhook(t *testing.T) {
	t.Parallel()
	to := &receiver{status: http.StatusOK}
	server := httptest.NewServer(to)
	defer server.Close()
	allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"a":1}`, `{"a":2}`})
		m := startManager(t, b, "one", withWebhooks(b, allowed))
		defer m.stop()
		send := func(record string) {
			querytest.Append(t, b, 0, record)
			time.Sleep(10 * time.Second) // virtual time
			synctest.Wait()
		}
		hooked := named("q", wholeRows+`,"sink":{"webhook":"`+server.URL+`","batch":1}`)
		m.create(named("q", wholeRows))
		m.mustEdit(hooked)
		send(`{"a":3}`)
		if n := to.answer(http.StatusServiceUnavailable); n != 1 {
			t.Errorf("%d requests", n)
		}
		send(`{"a":4}`)
		m.mustEdit(named("q", wholeRows+`,"sink":{"topic":"out"}`))
		m.wantRecords("out", `{"a":4}`)
		m.wantRebuild(hooked, "/sink")
		m.mustEdit(named("q", wholeRows))
		m.wantRebuild(hooked, "/sink")

		// A rebuild replaces the version before its webhook has begun. Only the new version sends rows.
		m.must(m.Changes.Delete)
		m.create(named("q", wholeRows))
		m.must(m.Changes.Pause)
		m.mustEdit(hooked)
		to.answer(http.StatusOK)
		if _, err := m.rebuild(strings.Replace(hooked, `"sink"`, `"filter":"a > 4","sink"`, 1)); err != nil {
			t.Fatal(err)
		}
		m.must(m.Changes.Resume)
		time.Sleep(time.Minute)
		send(`{"a":5}`)
		if n := to.answer(http.StatusOK); n != 1 {
			t.Errorf("%d requests after the rebuild", n)
		}
	})
}

func TestEditOfTheTopicsForRejectedRows(t *testing.T) {
	t.Parallel()
	inBubble(t, topicTarget, func(s *swept) {
		reject := func(n int) {
			querytest.Append(s.t, s.bus, 0, fmt.Sprintf(`{"t":"bad%d"}`, n), fmt.Sprintf(`{"t":%d}`, n))
			settle()
		}
		for p := range int32(2) {
			querytest.Append(s.t, s.bus, p, recordsAt(100)...)
		}
		s.create(liveSpec)
		reject(1)
		s.mustEdit(strings.Replace(liveSpec, `"group_by"`, `"on_error":{"topic":"dead"},"late":{"topic":"late"},"group_by"`, 1))
		reject(2)
		for topic, want := range map[string]string{"dead": "bad2", "late": `"offset":4`} {
			if got := querytest.Records(s.t, s.bus, topic, 0); len(got) != 1 || !strings.Contains(got[0], want) {
				s.t.Errorf("%s has %s", topic, got)
			}
		}
	})
}

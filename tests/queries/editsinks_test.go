package queries

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors/sinks/webhook"
	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log/bus"
	"leat/queries/manage/change"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/sink"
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

				s.call(s.restartAnyway)
				s.wantRecords("out", row(2), row(6), row(1), row(2), row(3), row(4), row(5), row(6))
			})
		})
	}
}

// TestEditOfASinkWithAKey: a new target gets all running groups, unless the view lacks a field of its key.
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
	})
	inBubble(t, topicTarget, func(s *swept) {
		s.create(liveSpec)
		s.wantRebuild(strings.Replace(liveSpec, `"group_by"`, `"select":{"id":"k"},"sink":{"topic":"out","key":"id"},"group_by"`, 1),
			"/sink")
	})
}

// TestEditOfTheSinkOfExpiringGroups: they can lose their topic, but not get one.
func TestEditOfTheSinkOfExpiringGroups(t *testing.T) {
	t.Parallel()
	inBubble(t, kvTarget, func(s *swept) {
		members := totalsBy("id") + `,"ttl":"1d"`
		toTopic := named("q", members+`,"sink":{"topic":"out","key":"id"}`)
		s.put(1, 10, 2, 20)
		s.create(toTopic)
		s.quiet()
		s.editInPlace(members)
		s.put(2, 2)
		s.want(`{"id":1,"v":10}`, `{"id":2,"v":22}`)
		s.wantRebuild(toTopic, "/sink")
	})
}

// TestNewSinkGetsALargeView: most rows have been trimmed from the results, and transactions fail while the sink writes.
func TestNewSinkGetsALargeView(t *testing.T) {
	t.Parallel()
	forKeyedTargets(t, "table", func(s *swept) {
		const rows = 3 * sink.BatchRows
		members := below(100) + `,"results":{"ttl":"1s"}`
		var want []string
		for id := range rows {
			s.put(id, 1)
			want = append(want, fmt.Sprintf(`{"id":%d,"v":1}`, id))
		}
		s.create(named("q", members))
		s.bus.SetTime(time.Hour.Milliseconds())
		time.Sleep(time.Minute) // virtual time
		if kept, err := fetchtest.Results(s.Logs, "q", 0, 1); err != nil || kept.Skipped != rows {
			s.t.Fatalf("the results are %+v, %v", kept, err)
		}
		s.put(0, 100, 1, 2)
		settle()
		s.call(s.Changes.Pause)
		s.editInPlace(members)
		s.call(s.Changes.Resume)
		s.bus.SetTime(2 * time.Hour.Milliseconds())
		s.bus.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
			return []fakebus.Outcome{fakebus.AppliedUnknown, fakebus.LostUnknown, fakebus.Pass}[min(2, call%7)]
		})
		time.Sleep(time.Minute)
		s.bus.Interfere(nil)
		s.want(append(want[2:], `{"id":1,"v":2}`)...)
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

		s.mustEdit(named("q", members))
		s.put(4, 40)
		settle()
		if left := s.bus.Stored(fakebus.SpaceShard, bus.ProgressPrefix); len(left) > 0 {
			s.t.Errorf("the progress is left: %v", left)
		}
		s.editInPlace(members)
		s.wantView(4)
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
		s.create(droppingLateRows(liveSpec))
		reject(1)
		s.mustEdit(strings.Replace(droppingLateRows(liveSpec), `"group_by"`, `"on_error":{"topic":"dead"},"late":{"topic":"late"},"group_by"`, 1))
		reject(2)
		for topic, want := range map[string]string{"dead": "bad2", "late": `"offset":4`} {
			if got := querytest.Records(s.t, s.bus, topic, 0); len(got) != 1 || !strings.Contains(got[0], want) {
				s.t.Errorf("%s has %s", topic, got)
			}
		}
	})
}

// TestRemovalOfASinkWithUnwrittenRows: no call drops the rows that the sink has yet to write, unless it has consent.
func TestRemovalOfASinkWithUnwrittenRows(t *testing.T) {
	t.Parallel()
	without := []byte(named("q", wholeRows))
	edit := func(ctx context.Context, m *managed) ([]string, error) {
		_, warnings, _, err := m.Changes.Edit(ctx, without)
		return warnings, err
	}
	redefine := func(ctx context.Context, m *managed) ([]string, error) {
		result, err := m.Changes.Redefine(ctx, change.Redefinition{Name: "q", Spec: without, FromNow: true})
		return result.Warnings, err
	}
	replace := func(ctx context.Context, m *managed) ([]string, error) {
		_, warnings, _, err := m.Changes.Replace(ctx, without)
		return warnings, err
	}
	const row, unwritten = `{"a":1}`, "has yet to write 1 of its rows"
	for name, c := range map[string]struct {
		call                 func(context.Context, *managed) ([]string, error)
		consents, recovers   bool
		isRefused, isDropped bool
	}{
		"edit":                      {call: edit, isRefused: true},
		"edit while it recovers":    {call: edit, recovers: true},
		"edit with consent":         {call: edit, consents: true, isDropped: true},
		"redefinition":              {call: redefine, isRefused: true},
		"redefinition with consent": {call: redefine, consents: true, isDropped: true},
		"replacement":               {call: replace},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			m := startManager(t, querytest.Bus(t, nil), "one")
			defer m.stop()
			if err := m.bus.CreateTopic("out", 1); err != nil {
				t.Fatal(err)
			}
			m.create(named("q", wholeRows+`,"sink":{"topic":"out"}`))
			release := m.holdSinks()
			querytest.Append(t, m.bus, 0, row)
			settle()
			if c.recovers {
				time.AfterFunc(time.Second, release)
			}
			warnings, err := c.call(loss.WithConsent(t.Context(), c.consents), m)
			if (err != nil) != c.isRefused || err != nil && fault.CodeOf(err) != loss.CodeRows ||
				strings.Contains(fmt.Sprint(warnings, err), unwritten) != (c.isRefused || c.isDropped) {
				t.Errorf("warnings %q, error %v", warnings, err)
			}
			settle()
			release()
			if c.isDropped {
				m.wantRecords("out")
			} else {
				m.wantRecords("out", row)
			}
		})
	}
}

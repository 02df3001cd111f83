package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/engine/monitor"
	"leat/queries/manage"
	"leat/queries/querytest/fakebus"
)

// These tests cover what depends on time or on the size of a backlog. TestReadersOfTransactions in tests/protocols
// covers each kind of reader on a real node.

// heldScene has a node, and the topic "in" with two partitions.
type heldScene struct {
	*managed
	t   *testing.T
	log *fakebus.Bus
}

func withHeldScene(t *testing.T, test func(*testing.T, heldScene)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := fakebus.New()
		b.SetTime(time.Now().UnixMilli())
		if err := b.CreateTopic("in", 2); err != nil {
			t.Fatal(err)
		}
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) {
			c.Options.Backlog, c.Options.Workers, c.Sinks = 64, 2, b.Sinks()
		})
		defer m.stop()
		test(t, heldScene{m, t, b})
	})
}

func atMinute(minute, records int) [][]byte {
	return slices.Repeat([][]byte{fmt.Appendf(nil, `{"at":%d}`, minute*60_000)}, records)
}

func (s heldScene) begin(p int32, values [][]byte) (end func(commit bool)) {
	end, err := s.log.Begin("billing", "in", p, values...)
	if err != nil {
		s.t.Fatal(err)
	}
	return end
}

func (s heldScene) append(p int32, values [][]byte) {
	if err := s.log.Append("in", p, values...); err != nil {
		s.t.Fatal(err)
	}
}

// pass advances virtual time together with log time. It hangs if a job is in a busy loop.
func (s heldScene) pass(seconds int) {
	for range seconds {
		time.Sleep(time.Second)
		s.log.Pass(1000)
		synctest.Wait()
	}
}

func TestOpenTransactionEndsIdleness(t *testing.T) {
	withHeldScene(t, func(t *testing.T, s heldScene) {
		s.create(`{"name":"q","source":{"topic":"in","event_time":"at","idle_timeout":"1s"},
			"window":{"tumbling":"1m"},"aggregate":{"n":"count()"}}`)
		s.append(0, atMinute(1, 1))
		s.pass(3) // partition 1 is idle now
		end := s.begin(1, atMinute(1, 1))
		s.append(0, atMinute(9, 1))
		s.pass(3)
		got := s.status("q")
		if p := got.Partitions[1]; got.Rows.Out > 0 || p.Idle || p.HeldBy == nil || got.Waiting != nil || got.Stale != nil {
			t.Errorf("behind a young transaction: %+v", got)
		}
		s.pass(int(monitor.StaleAfter / time.Second))
		got, stale := s.status("q"), s.Status.Stale("q")
		if len(got.Waiting) != 1 || got.Waiting[0].Reason != "transaction" || stale == nil ||
			stale.Reason != "transaction_open" || !strings.Contains(stale.Message, `"billing"`) ||
			strings.Contains(stale.WithoutDetails().Message, "billing") {
			t.Errorf("behind an old transaction: %+v, stale %+v", got.Waiting, stale)
		}
		end(true)
		s.pass(3)
		if got = s.status("q"); got.Rows.Out != 1 || got.Rows.Late > 0 || got.Waiting != nil || s.Status.Stale("q") != nil {
			t.Errorf("after the commit: %+v", got)
		}
	})
}

// TestBacklogWithAbortedRecords has one query, which reads ahead, and then several, which share their reads.
func TestBacklogWithAbortedRecords(t *testing.T) {
	withHeldScene(t, func(t *testing.T, s heldScene) {
		var names []string
		for round := range int64(3) {
			for range 3 {
				s.begin(0, atMinute(1, 100))(true)
				s.begin(0, atMinute(2, 300))(false)
			}
			s.begin(1, atMinute(2, 300))(false)
			names = append(names, fmt.Sprint("q", round))
			s.create(`{"name":"` + names[round] + `","source":{"topic":"in","event_time":"at"},
				"window":{"tumbling":"1m"},"aggregate":{"n":"count()"}}`)
			s.pass(1)
			s.begin(0, atMinute(2, 300))(false) // an epoch with nothing else
			s.pass(1)
			for _, name := range names {
				if got := s.status(name); got.Rows.In != 300*(round+1) || got.Partitions[0].Lag+got.Partitions[1].Lag > 0 {
					t.Errorf("round %d: %+v", round, got)
				}
			}
		}
	})
}

func TestBoundedQueryAwaitsAcknowledgedRecords(t *testing.T) {
	withHeldScene(t, func(t *testing.T, s heldScene) {
		end := s.begin(0, atMinute(1, 5))
		s.append(0, atMinute(1, 1))
		s.begin(1, atMinute(1, 5)) // no other record is behind this one
		s.create(`{"name":"q","source":{"topic":"in","until":"end"}}`)
		s.pass(1)
		if got := s.status("q"); got.State != stateRunning || got.Partitions[0].HeldBy == nil || got.Partitions[1].HeldBy != nil {
			t.Errorf("behind the transaction: %+v", got)
		}
		end(false)
		s.pass(1)
		if got := s.status("q"); got.State != stateCompleted || got.Rows.Out != 1 {
			t.Errorf("after the abort: %+v", got)
		}
	})
}

func TestLagOmitsAbortedRecords(t *testing.T) {
	withHeldScene(t, func(t *testing.T, s heldScene) {
		s.create(`{"name":"q","source":{"topic":"in"}}`)
		s.pass(1)
		s.must(s.Changes.Pause)
		s.pass(1)
		s.begin(0, atMinute(1, 50))(false)
		s.append(0, atMinute(1, 2))
		s.begin(0, atMinute(1, 7))
		if p := s.status("q").Partitions[0]; p.Lag != 2 {
			t.Errorf("got %+v, want a lag of 2", p)
		}
	})
}

func TestRebuildAwaitsWithheldRecords(t *testing.T) {
	withHeldScene(t, func(t *testing.T, s heldScene) {
		if err := s.log.CreateTopic("old", 1); err != nil {
			t.Fatal(err)
		}
		s.create(`{"name":"q","source":{"topic":"old"}}`)
		wantRebuild := func(spec string, waits bool) {
			t.Helper()
			if _, err := s.rebuild(spec); err != nil {
				t.Fatal(err)
			}
			s.pass(3)
			if got := s.status("q"); (got.Rebuild != nil) != waits {
				t.Errorf("%s should wait: %t, but the status is %+v", spec, waits, got)
			}
		}
		end := s.begin(0, atMinute(1, 1))
		s.append(0, atMinute(1, 3))
		wantRebuild(`{"name":"q","source":{"topic":"in"}}`, true)
		s.begin(1, atMinute(1, 1))
		end(false)
		s.pass(3)
		if got := s.status("q"); got.Rebuild != nil || got.Rows.Out != 3 {
			t.Errorf("behind a transaction that began after the edit: %+v", got)
		}
		wantRebuild(`{"name":"q","source":{"topic":"in"},"filter":"at > 0"}`, false) // the old version is no further
	})
}

func TestChainNamesTheTransaction(t *testing.T) {
	withHeldScene(t, func(t *testing.T, s heldScene) {
		if err := s.log.CreateTopic("mid", 1); err != nil {
			t.Fatal(err)
		}
		s.create(`{"name":"first","source":{"topic":"in"}}`)
		s.create(`{"name":"second","source":{"query":"first"},"sink":{"topic":"mid"}}`)
		s.append(0, atMinute(1, 1))
		s.pass(1)
		s.create(`{"name":"third","source":{"topic":"mid"}}`)
		s.begin(0, atMinute(1, 1))
		s.pass(int(monitor.StaleAfter / time.Second))
		for _, name := range []string{"second", "third"} {
			w := s.status(name).Waiting
			if len(w) != 1 || !strings.Contains(w[0].Message, `query "first", which waits: transaction "billing"`) {
				t.Errorf("%s has the status %+v", name, s.status(name))
			}
		}
	})
}

func TestYoungTransactionHidesNoOtherCause(t *testing.T) {
	withHeldScene(t, func(t *testing.T, s heldScene) {
		s.append(0, atMinute(1, 1))
		s.begin(0, atMinute(2, 1))
		const windows = `"window":{"tumbling":"1m"},"aggregate":{"n":"count()"}`
		for i, c := range []struct{ source, steps, want string }{
			{"", `"filter":"at < 0"`, "filtered"},
			{"", `"filter":"at > 0"`, "transaction"},
			{"", windows, "partition"}, // the other one is empty
			{`,"idle_timeout":"1s"`, windows, "transaction"},
		} {
			name := fmt.Sprint("q", i)
			s.create(fmt.Sprintf(`{"name":%q,"source":{"topic":"in","event_time":"at"%s},%s}`, name, c.source, c.steps))
			s.pass(3)
			if got := s.Status.WhyNoRows(t.Context(), name); got == nil || got.Reason != c.want {
				t.Errorf("%+v: got %+v", c, got)
			}
		}
	})
}

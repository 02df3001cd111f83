package queries

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/node/supervisor"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/results/snapshot"
	"leat/queries/source"
	"leat/queries/source/confirmation"
)

const (
	mirrorName = "prod.t"
	// kafkaEpochMs is a whole hour, a day before the clock and the log time of the tests.
	kafkaEpochMs = 1_700_002_800_000
	fetchPause   = 500 * time.Millisecond
)

// mirroredBus marks mirrorName as a mirror.
type mirroredBus struct{ *fakebus.Bus }

func (b mirroredBus) Topic(name string) (bus.Topic, bool) {
	topic, ok := b.Bus.Topic(name)
	topic.Mirrored = name == mirrorName
	return topic, ok
}

// mirrorScene simulates the Kafka source of mirrorName for a manager.
type mirrorScene struct {
	*managed
	publisher *confirmation.Publisher
	down      map[int32]bool // partitions whose fetches do not reach the end
	frozen    bool           // the source writes nothing

	mu       sync.Mutex
	state    source.State
	caughtUp chan struct{} // Await waits for it
}

func withMirror(t *testing.T, partitions int32, test func(*mirrorScene)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := fakebus.New()
		time.Sleep(time.Until(time.UnixMilli(kafkaEpochMs).Add(24 * time.Hour)))
		b.SetTime(time.Now().UnixMilli())
		s := &mirrorScene{down: map[int32]bool{}, state: source.Following, caughtUp: make(chan struct{})}
		s.managed = startManager(t, b, "one", func(c *manage.ManagerConfig) {
			c.Topics, c.Sinks, c.MirrorSources, c.SourceProgress = mirroredBus{b}, b.Sinks(), s, s.sourceProgress
			c.Options.GrowthCheck = time.Second
		})
		defer s.stop()
		s.check(b.CreateTopicIn(fakebus.DataShard+1, mirrorName, partitions))
		s.failOver()
		test(s)
	})
}

func (s *mirrorScene) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *mirrorScene) sourceProgress(string) (source.Progress, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return source.Progress{State: s.state}, nil
}

func (s *mirrorScene) Locate(topic string, p int32) (bus.Location, bool) {
	return s.bus.Locate(topic, p)
}

func (s *mirrorScene) Await(ctx context.Context, _ string, _ []bus.Topic) error {
	select {
	case <-s.caughtUp:
		return nil
	case <-ctx.Done():
		return source.NotCurrentError("it is behind")
	}
}

func (s *mirrorScene) OffsetAtTimestamp(_ context.Context, topic string, p int32, ms int64) (log.Timestamped, error) {
	for offset := log.Offset(0); ; offset++ {
		if r, ok := output.RecordAt(s.bus, topic, p, offset); !ok {
			return log.Timestamped{Offset: -1}, nil
		} else if r.TimestampMs() >= ms {
			return log.Timestamped{Offset: offset}, nil
		}
	}
}

func (s *mirrorScene) failOver() {
	s.publisher = confirmation.NewPublisher(s.bus, supervisor.Node{Clock: querytest.BubbleClock{}}, fakebus.DataShard+1, "prod")
}

// copy stores records whose timestamps are some seconds after kafkaEpochMs.
func (s *mirrorScene) copy(p int32, seconds ...int64) {
	var block log.Block
	for _, second := range seconds {
		ms := kafkaEpochMs + second*1000
		block.AddTimestamped(ms, []byte("1"), fmt.Appendf(nil, `{"id":1,"s":%d,"at":%d,"items":[1,2]}`, second, ms))
	}
	s.check(s.bus.AppendBlock(mirrorName, p, block))
	synctest.Wait()
}

// pass lets time pass, in which the source confirms the partitions that are not down.
func (s *mirrorScene) pass(d time.Duration) {
	for range d / fetchPause {
		sent := time.Now()
		time.Sleep(fetchPause)
		s.bus.SetTime(time.Now().UnixMilli())
		if s.frozen {
			continue
		}
		topic, _ := s.bus.Topic(mirrorName)
		for p := range topic.Partitions {
			at, err := s.bus.Partition(mirrorName, p)
			s.check(err)
			if !s.down[p] {
				s.publisher.Confirm(topic.ID, p, confirmation.Fetch{Sent: sent, End: at.Next})
			}
		}
		s.check(s.publisher.Publish(s.t.Context()))
	}
	synctest.Wait()
}

// wantCounts checks the field "n" of the results of "q", and that no row was late or a dead letter.
func (s *mirrorScene) wantCounts(counts ...int) {
	s.t.Helper()
	var want []string
	for _, n := range counts {
		want = append(want, fmt.Sprintf(`{"n":%d}`, n))
	}
	s.wantResults(want...)
	if rows := s.status("q").Rows; rows.Late+rows.DeadLettered > 0 {
		s.t.Errorf("rows = %+v", rows)
	}
}

func countsByMinute(source string) string {
	return `{"name":"q","source":{` + source + `},"window":{"tumbling":"1m"},"aggregate":{"n":"count()"},"select":{"n":"n"}}`
}

const (
	orderedMirror = `"topic":"prod.t","max_out_of_orderness":"0s"`
	idleMirror    = orderedMirror + `,"idle_timeout":"5s"`
)

func TestMirrorHasKafkaTimestampsAsEventTimes(t *testing.T) {
	t.Parallel()
	inSQL := func(text string) string { return `{"name":"q","emit":"final","sql":"` + text + `"}` }
	for name, c := range map[string]struct {
		spec string
		want []int
	}{
		"window": {countsByMinute(`"topic":"prod.t"`), []int{2, 1}},
		"unnest": {countsByMinute(`"topic":"prod.t","unnest":{"path":"items","as":"i"}`), []int{4, 2}},
		"join": {`{"name":"q","join":{"left":{"topic":"prod.t"},"right":{"topic":"prod.t"},"on":[["id","id"]],` +
			`"window":{"within":"10s"}},"filter":"left.s < right.s","select":{"n":"right.s"}}`, []int{61}},
		"SQL window": {inSQL(`SELECT count(*) AS n FROM tumble(prod.t, record_time(), INTERVAL '1 minute') ` +
			`GROUP BY window_start`), []int{2, 1}},
		"SQL join": {inSQL(`SELECT b.s AS n FROM prod.t a JOIN prod.t b ON a.id = b.id AND a.s < b.s AND ` +
			`record_time(b) BETWEEN record_time(a) AND record_time(a) + INTERVAL '10 seconds'`), []int{61}},
	} {
		t.Run(name, func(t *testing.T) {
			withMirror(t, 1, func(s *mirrorScene) {
				s.copy(0, 1, 55, 61, 260)
				s.create(c.spec)
				s.pass(time.Second)
				s.wantCounts(c.want...)
			})
		})
	}
}

func TestMirrorRefusesMaxDelay(t *testing.T) {
	withMirror(t, 2, func(s *mirrorScene) {
		s.copy(0, 1)
		for _, text := range []string{
			countsByMinute(`"topic":"prod.t","max_delay":"5s"`),
			countsByMinute(`"topic":"prod.t","event_time":"at","max_delay":"5s"`),
			`{"name":"q","sql":"SELECT s FROM prod.t","tables":{"prod.t":{"event_time":"at","max_delay":"5s"}}}`,
		} {
			_, _, _, err := s.Changes.Create(s.t.Context(), []byte(text))
			if !strings.Contains(fmt.Sprint(err), `Set "max_out_of_orderness"`) {
				s.t.Errorf("%s: %v", text, err)
			}
		}
		_, warnings, _, err := s.Changes.Create(s.t.Context(), []byte(countsByMinute(`"topic":"prod.t"`)))
		if text := fmt.Sprint(warnings); err != nil || !strings.Contains(text, "idle_advance") ||
			strings.Contains(text, "max_delay") {
			s.t.Errorf("the advice for an empty partition is %s, %v", text, err)
		}
	})
}

// TestMirrorOutageIsNotSilence: partition 1 is idle when an outage begins, and has old records after it.
func TestMirrorOutageIsNotSilence(t *testing.T) {
	t.Parallel()
	writer := func(source string) string { return `{"name":"w","source":{` + source + `},"sink":{"topic":"out"}}` }
	for name, specs := range map[string][]string{
		"direct":            {countsByMinute(idleMirror)},
		"reader":            {writer(idleMirror), countsByMinute(`"query":"w"`)},
		"sink":              {writer(idleMirror), countsByMinute(`"topic":"out","event_time":"at"`)},
		"timeout of reader": {writer(orderedMirror), countsByMinute(`"topic":"out","event_time":"at","idle_timeout":"5s"`)},
	} {
		for _, frozen := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " frozen=", frozen), func(t *testing.T) {
				withMirror(t, 2, func(s *mirrorScene) {
					s.copy(0, 1, 61)
					for _, text := range specs {
						s.create(text)
					}
					s.pass(15 * time.Second)
					s.copy(0, 62)
					s.pass(5 * time.Second)
					s.wantCounts(1)
					s.down[1], s.frozen = true, frozen
					s.copy(0, 130, 131)
					s.pass(time.Minute)
					s.wantCounts(1)
					s.down[1], s.frozen = false, false
					s.pass(3 * time.Second) // the producers have yet to reconnect
					s.copy(1, 70)
					s.pass(15 * time.Second)
					s.wantCounts(1, 3)
				})
			})
		}
	}
}

func TestMirrorAdvancesByConfirmedTime(t *testing.T) {
	withMirror(t, 2, func(s *mirrorScene) {
		s.create(strings.Replace(countsByMinute(idleMirror+`,"idle_advance":true`), `"1m"`, `"5m"`, 1))
		s.copy(0, 0)
		s.pass(3 * time.Minute)
		s.frozen = true
		s.pass(10 * time.Minute)
		s.frozen = false
		s.failOver()
		s.pass(110 * time.Second)
		s.wantCounts()
		s.pass(30 * time.Second)
		s.wantCounts(1)
	})
}

func TestMirrorWithSkewedBacklog(t *testing.T) {
	withMirror(t, 64, func(s *mirrorScene) {
		s.create(countsByMinute(orderedMirror + `,"idle_timeout":"1s","idle_advance":true`))
		for p := range int32(64) {
			s.down[p] = true
		}
		for p := range int32(64) {
			s.copy(p, 1, 61, 121)
			s.down[p] = false
			s.pass(3 * time.Second)
		}
		s.wantCounts(64, 64)
	})
}

func TestMirrorWaitsForNewPartition(t *testing.T) {
	withMirror(t, 1, func(s *mirrorScene) {
		s.create(countsByMinute(idleMirror))
		s.copy(0, 1)
		s.check(s.bus.Grow(mirrorName, 2))
		s.down[1] = true
		s.copy(0, 61)
		s.pass(time.Minute)
		s.copy(1, 2, 62)
		s.wantCounts(2)
	})
}

func TestMirrorMakesResultsStale(t *testing.T) {
	withMirror(t, 2, func(s *mirrorScene) {
		want := func(reason string, age time.Duration) {
			s.t.Helper()
			for _, name := range []string{"q", "reader"} {
				got := s.status(name).Stale
				if (got == nil) != (reason == "") || got != nil && (got.Reason != reason || got.AgeMs/1000 != int64(age.Seconds())) {
					s.t.Errorf("%s has %+v, want %q for %v", name, got, reason, age)
				}
			}
		}
		s.create(`{"name":"q","source":{"topic":"prod.t"}}`)
		s.create(`{"name":"reader","source":{"query":"q"}}`)
		s.copy(0, 1)
		s.pass(time.Minute)
		want("", 0)
		s.down[1] = true
		s.pass(time.Minute)
		want("source_silent", time.Minute)
		s.copy(1, 2)
		want("source_behind", time.Minute)
		s.down[1] = false
		s.pass(time.Second)
		want("", 0)
		s.mu.Lock()
		s.state = source.Paused
		s.mu.Unlock()
		want("source_paused", 0)
	})
}

func TestMirrorIsAwaitedForStartsAndEnds(t *testing.T) {
	t.Parallel()
	for member, want := range map[string][]int{
		`"until":"end"`:    {1, 2},
		`"start":"latest"`: {3},
		fmt.Sprintf(`"start":{"timestamp":%d}`, kafkaEpochMs+2000): {2, 3},
		fmt.Sprintf(`"start":{"timestamp":%d}`, kafkaEpochMs+3000): {3},
	} {
		t.Run(member, func(t *testing.T) {
			withMirror(t, 1, func(s *mirrorScene) {
				s.create(`{"name":"q","source":{"topic":"prod.t",` + member + `},"select":{"n":"s"}}`)
				s.pass(20 * time.Second)
				s.wantWait("start", "has yet to catch up")
				s.copy(0, 1, 2)
				close(s.caughtUp)
				s.pass(time.Second)
				s.copy(0, 3)
				s.wantCounts(want...)
			})
		})
	}
}

// TestRunOverAMirrorThatLags: the copy has yet to reach the start when the run is compiled.
func TestRunOverAMirrorThatLags(t *testing.T) {
	withMirror(t, 1, func(s *mirrorScene) {
		s.copy(0, 1)
		spec := fmt.Sprintf(`{"source":{"topic":"prod.t","start":{"timestamp":%d}},"select":{"n":"s"}}`, kafkaEpochMs+3000)
		p, _, err := s.Previews.CompileRun(s.t.Context(), []byte(spec))
		s.check(err)
		s.copy(0, 2, 3)
		var rows []string
		add := func(row []byte) error {
			rows = append(rows, string(row))
			return nil
		}
		run := snapshot.Run{Plan: p, Tables: snapshot.TablesOf(p), Row: add}
		s.check(s.Snapshots.Run(s.t.Context(), run, new(snapshot.Notices)))
		querytest.WantRows(s.t, "run", rows, `{"n":3}`)
	})
}

func TestMirrorHoldsNowBack(t *testing.T) {
	withMirror(t, 1, func(s *mirrorScene) {
		s.create(`{"name":"q","source":{"topic":"prod.t"},"filter":"append_time() + 30000 < now()","select":{"n":"s"}}`)
		s.copy(0, 1)
		s.pass(10 * time.Second)
		s.frozen = true
		s.pass(time.Minute)
		s.wantCounts()
		s.frozen = false
		s.pass(2 * time.Second)
		s.wantCounts(1)
	})
}

func TestMirrorDeletesVersionsAtTheirTimestamps(t *testing.T) {
	withMirror(t, 1, func(s *mirrorScene) {
		var tombstone log.Block
		tombstone.AddTimestamped(kafkaEpochMs+20_000, []byte("1"), nil)
		s.copy(0, 10)
		s.check(s.bus.AppendBlock(mirrorName, 0, tombstone))
		s.copy(0, 30, 100)
		s.create(`{"name":"q","join":{"left":{` + orderedMirror + `,"event_time":"at + 15000"},` +
			`"right":{"topic":"prod.t","table":{"ttl":"1h"}},"on":[["id","id"]]},"select":{"n":"right.s"}}`)
		s.wantCounts(30)
	})
}

func (*mirrorScene) Origin(string) (kind, connection, name string, ok bool) { return "", "", "", false }

package queries

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// awaitReplace replaces "q", and returns the outcome, which has to come within a second.
func (m *managed) awaitReplace(ctx context.Context, text string) error {
	m.t.Helper()
	if _, _, _, err := m.Changes.Replace(ctx, []byte(text)); err != nil {
		m.t.Fatal(err)
	}
	return m.awaitOutcome(time.Second)
}

func (m *managed) awaitOutcome(limit time.Duration) error {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), limit)
	defer cancel()
	rebuilding, err := m.Changes.AwaitReplacement(ctx, "q")
	if rebuilding {
		m.t.Fatalf("the replacement has not ended: %+v", m.status("q").Rebuild)
	}
	return err
}

func wantRowsLost(t *testing.T, err error, text string) {
	t.Helper()
	if fault.CodeOf(err) != loss.CodeRows || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want rows_lost with %q", err, text)
	}
}

func (m *managed) hasWarning(name, text string) bool {
	return slices.ContainsFunc(m.status(name).Warnings, func(w string) bool { return strings.Contains(w, text) })
}

// totalOf is a running total with further aggregates.
func totalOf(more string) string {
	return wholeRows + `,"aggregate":{"n":"sum(x)"` + more + `}` + keepsGroups
}

const (
	dividesByA = `,"a":"sum(x % a)"`
	dividesByB = `,"b":"sum(x % b)"`
)

// riskyRecords has a late record at offset 2, and the divisor 0 at offsets 1 and 2.
var riskyRecords = []string{
	`{"k":1,"t":1,"x":1,"a":1,"b":1}`, `{"k":2,"t":25,"x":2,"a":0,"b":1}`,
	`{"k":3,"t":18,"x":4,"a":1,"b":0}`, `{"k":4,"t":90,"x":8,"a":1,"b":1}`,
}

// TestReplaceLeavesOutNoFurtherRecord: a replacement is refused if it leaves out a record that the old version has used
// and that is still needed. With consent it warns.
func TestReplaceLeavesOutNoFurtherRecord(t *testing.T) {
	t.Parallel()
	timed := func(delay int) string {
		return fmt.Sprintf(`{"topic":"in","event_time":"t","max_out_of_orderness":%d}`, delay)
	}
	windows := func(delay int, window string) string {
		return `"source":` + timed(delay) + `,"window":` + window + `,"aggregate":{"n":"sum(x)"}`
	}
	groups := func(n string) string {
		return windows(10, `{"tumbling":10}`) + `,"group_by":["a"],"select":{"n":"` + n + `"},` + withErrors
	}
	join := func(delay, within int) string {
		return fmt.Sprintf(`"join":{"left":%s,"right":%[1]s,"on":[["k","k"]],"window":{"within":%d}}`, timed(delay), within)
	}
	const tumbling, hopping = `{"tumbling":10}`, `{"hopping":20,"every":10}`
	const filter, failingFilter = wholeRows + `,"filter":"x > 0"`, wholeRows + `,"filter":"x % a == 0"`
	for name, c := range map[string]struct {
		old, next, reader string
		loss              string // "" if it is accepted
	}{
		"a dead letter":        {old: totalOf(""), next: totalOf(dividesByA), loss: `offset 1 in partition 0 of topic "in"`},
		"the same dead letter": {old: totalOf(dividesByA), next: totalOf(dividesByA + `,"c":"count()"`)},
		"another dead letter":  {old: totalOf(dividesByA), next: totalOf(dividesByB), loss: "offset 2"},
		"after on_error stop":  {old: totalOf("") + `,"on_error":"stop"`, next: totalOf(dividesByB), loss: "offset 2"},
		"a late row":           {old: windows(10, tumbling), next: windows(0, tumbling), loss: "offset 2"},
		"a recovered row":      {old: windows(0, tumbling), next: windows(10, tumbling)},
		"some of its windows":  {old: windows(10, hopping), next: windows(0, hopping), loss: "some of their windows"},
		"a group":              {old: groups("n"), next: groups("n % a"), loss: `the row {"a":0`},
		"a filter":             {old: filter, next: failingFilter},
		"a filter with a reader": {
			old: filter, next: failingFilter, reader: `"aggregate":{"n":"count()"}` + keepsGroups, loss: "offset 1",
		},
		"beyond a join": {old: join(10, 1), next: join(0, 1)},
		"SQL": {
			old: `"sql":"SELECT sum(x) AS n FROM \"in\""`, next: `"sql":"SELECT sum(x) AS n, sum(x / a) FROM \"in\""`,
			loss: "offset 1",
		},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			b := querytest.Bus(t, riskyRecords)
			m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks = b.Sinks() })
			defer m.stop()
			m.create(named("q", c.old))
			if c.reader != "" {
				m.create(named("reader", `"source":{"query":"q"},`+c.reader))
			}
			before := m.rowsOf("q")
			err := m.awaitReplace(t.Context(), named("q", c.next))
			if c.loss != "" {
				wantRowsLost(t, err, c.loss)
				querytest.WantRows(t, "results", m.rowsOf("q"), before...)
				err = m.awaitReplace(loss.WithConsent(t.Context(), true), named("q", c.next))
			}
			if warns := m.hasWarning("q", "the new spec leaves out"); err != nil || warns != (c.loss != "") {
				t.Errorf("got %v with the warnings %q", err, m.status("q").Warnings)
			}
		})
	}
}

// TestRefusalIsStored: a late refusal frees the new version, lasts until the next change, and lets the old one run.
func TestRefusalIsStored(t *testing.T) {
	t.Parallel()
	old, next := named("q", totalOf("")), named("q", totalOf(dividesByA))
	for name, cancel := range map[string]func(*managed) error{
		"an edit":       func(m *managed) error { _, err := m.edit(old); return err },
		"a replacement": func(m *managed) error { _, err := m.startReplacing(old); return err },
		"a definition":  func(m *managed) error { return m.redefine("q", old) },
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			b := querytest.Bus(t, riskyRecords)
			m := startManager(t, b, "one")
			defer func() { m.stop() }()
			m.create(old)
			settle()
			topics := b.TopicNames()
			refusal := m.awaitReplace(t.Context(), next)
			wantRowsLost(t, refusal, "allow_loss")
			m.stop()
			m = startManager(t, b, "two")
			querytest.Append(t, b, 0, `{"x":16}`)
			querytest.WantRows(t, "view", m.tableOf("q"), `{"n":31}`)
			querytest.WantRows(t, "topics", b.TopicNames(), topics...)
			if s := m.status("q"); s.State != "running" || s.Rebuild.State != "failed" || s.Rebuild.Error != refusal.Error() {
				t.Fatalf("the status is %+v, %+v", s, s.Rebuild)
			}
			m.wantNoReplace(next, loss.CodeRows, refusal.Error())
			wantRowsLost(t, m.redefine("q", next), refusal.Error())
			wantRowsLost(t, m.Changes.Refusal([]string{"q"}), refusal.Error())
			if err := cancel(m); err != nil || m.status("q").Rebuild != nil {
				t.Fatalf("got %v, %+v", err, m.status("q").Rebuild)
			}
			wantRowsLost(t, m.awaitReplace(t.Context(), next), "offset 1")
		})
	}
}

// TestRefusalInTheLastPass: a record that the old version reads while it is halting counts too.
func TestRefusalInTheLastPass(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "json", func(t *testing.T) {
		b := querytest.Bus(t, riskyRecords[:1])
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(named("q", totalOf("")))
		settle()
		var mayHalt atomic.Bool
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			halts := func(d bus.Doc) bool { return strings.Contains(string(d.Value), `"halt":true`) }
			if slices.ContainsFunc(txn.Puts, halts) {
				mayHalt.Store(true)
			} else if !mayHalt.Load() && txn.Appends != nil && txn.Fence != nil && txn.Fence.Key == checkpoint.Key("1") {
				return fakebus.Refused
			}
			return fakebus.Pass
		})
		querytest.Append(t, b, 0, riskyRecords[1])
		if _, _, _, err := m.Changes.Replace(t.Context(), []byte(named("q", totalOf(dividesByA)))); err != nil {
			t.Fatal(err)
		}
		wantRowsLost(t, m.awaitOutcome(time.Minute), "offset 1")
		querytest.Append(t, b, 0, riskyRecords[2])
		querytest.WantRows(t, "view", m.tableOf("q"), `{"n":7}`)
	})
}

// TestDeletionDuringAReplacement: records that go before the new version has read them are a loss, at any time.
func TestDeletionDuringAReplacement(t *testing.T) {
	t.Parallel()
	for name, hasBegun := range map[string]bool{"before the first checkpoint": false, "after it": true} {
		for _, consent := range []bool{false, true} {
			inVirtualTime(t, fmt.Sprint(name, "/", consent), func(t *testing.T) {
				b := &unavailableTopic{Bus: querytest.Bus(t, riskyRecords)}
				m := startManager(t, b.Bus, "one", func(c *manage.ManagerConfig) { c.Topics = b })
				defer m.stop()
				m.create(named("q", totalOf("")))
				settle()
				b.failsReads.Store(true)
				b.Interfere(func(int, bus.Txn) fakebus.Outcome {
					if !hasBegun { // the job cannot even look for the oldest record
						b.isDown.Store(true)
					}
					return fakebus.Pass
				})
				next := named("q", totalOf(`,"c":"count()"`))
				if _, _, _, err := m.Changes.Replace(loss.WithConsent(t.Context(), consent), []byte(next)); err != nil {
					t.Fatal(err)
				}
				settle()
				if got := m.status("q").Rebuild.Checkpoint.Generation; got > 0 != hasBegun {
					t.Fatalf("the new version has the generation %d", got)
				}
				if err := b.Trim("in", 0, 1); err != nil {
					t.Fatal(err)
				}
				b.Interfere(nil)
				b.isDown.Store(false)
				b.failsReads.Store(false)
				want := `{"n":14,"c":3}`
				err := m.awaitOutcome(time.Minute)
				if !consent {
					wantRowsLost(t, err, "deleted")
					m.wantNoReplace(next, loss.CodeRows, "deleted")
					want = `{"n":15}`
				}
				querytest.WantRows(t, "view", m.tableOf("q"), want)
			})
		}
	}
}

// unavailableTopic has no quorum for the topic "in" while isDown is set, or only for its reads.
type unavailableTopic struct {
	*fakebus.Bus
	isDown, failsReads atomic.Bool
}

func (u *unavailableTopic) Read(name string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if name == "in" && u.failsReads.Load() {
		return log.Frames{}, fault.New(fault.Unavailable, "no_quorum", "no quorum")
	}
	return u.Bus.Read(name, p, from, maxBytes, buf)
}

func (u *unavailableTopic) Partition(name string, p int32) (bus.Partition, error) {
	if name == "in" && u.isDown.Load() {
		return bus.Partition{}, fault.New(fault.Unavailable, "no_quorum", "no quorum")
	}
	return u.Bus.Partition(name, p)
}

// TestLostQuorumIsNoLoss: a check that cannot be made is a reason to try again, and not to consent.
func TestLostQuorumIsNoLoss(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "json", func(t *testing.T) {
		topics := &unavailableTopic{Bus: querytest.Bus(t, riskyRecords)}
		m := startManager(t, topics.Bus, "one", func(c *manage.ManagerConfig) { c.Topics = topics })
		defer m.stop()
		m.create(named("q", totalOf("")))
		settle()
		topics.isDown.Store(true)
		next := []byte(named("q", totalOf(`,"c":"count()"`)))
		_, _, _, replaced := m.Changes.Replace(t.Context(), next)
		_, redefined := m.Changes.Redefine(t.Context(), change.Redefinition{Name: "q", Spec: next})
		_, _, _, rebuilt := m.Changes.Rebuild(t.Context(), next)
		for _, err := range []error{replaced, redefined, rebuilt, m.Changes.Restart(t.Context(), "q")} {
			if fault.KindOf(err) != fault.Unavailable {
				t.Errorf("got %v", err)
			}
		}
	})
}

// TestRecoveredRecords: they reach the readers, and the user is told if a sink keeps final rows without them.
func TestRecoveredRecords(t *testing.T) {
	t.Parallel()
	const warning = "keeps its final rows"
	windows := func(delay int, sink string) string {
		return named("q", fmt.Sprintf(`"source":{"topic":"in","event_time":"t","max_out_of_orderness":%d},`+
			`"window":{"tumbling":10},"aggregate":{"n":"sum(x)"},"select":{"n":"n"}%s`, delay, sink))
	}
	const out = `,"sink":{"topic":"out"}`
	for name, c := range map[string]struct {
		sink, reader string
		delay        int
		warns        bool
	}{
		"no sink":              {delay: 10},
		"a sink":               {sink: out, delay: 10, warns: true},
		"nothing is recovered": {sink: out, delay: 1},
		"the sink of a reader": {reader: `"source":{"query":"q"},"filter":"n > 0"` + out, delay: 10, warns: true},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			b := querytest.Bus(t, riskyRecords)
			m := sinkManager(t, b, b.Sinks(), "one")
			defer m.stop()
			m.create(windows(0, c.sink))
			m.create(named("total", `"source":{"query":"q"},"aggregate":{"n":"sum(n)"}`+keepsGroups))
			if c.reader != "" {
				m.create(named("reader", c.reader))
			}
			settle()
			if err := m.awaitReplace(t.Context(), windows(c.delay, c.sink)); err != nil {
				t.Fatal(err)
			}
			answer := strings.Join(m.Changes.ReplacementWarnings("q"), "\n")
			if strings.Contains(answer, warning) != c.warns || m.hasWarning("q", warning) != c.warns {
				t.Errorf("the warnings are %q and %q", answer, m.status("q").Warnings)
			}
			if got := m.tableOf("total"); slices.Contains(got, `{"n":7}`) != (c.delay == 10) {
				t.Errorf("the reader has %q", got)
			}
		})
	}
}

// TestReaderOnlyWarnsOfRejects: its writer has switched, so it cannot keep its old version.
func TestReaderOnlyWarnsOfRejects(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "json", func(t *testing.T) {
		m := startManager(t, querytest.Bus(t, riskyRecords), "one")
		defer m.stop()
		m.create(named("q", wholeRows+`,"filter":"a > 0"`))
		m.create(named("reader", `"source":{"query":"q"},"aggregate":{"n":"sum(x % a)"}`+keepsGroups))
		settle()
		m.replace(t.Context(), named("q", wholeRows+`,"filter":"a >= 0"`))
		if s := m.status("reader"); s.Rebuild != nil || !m.hasWarning("reader", "leaves out more records: 1 instead of 0") {
			t.Errorf("the reader has %+v and %q", s.Rebuild, s.Warnings)
		}
	})
}

// TestReplaceAfterTrimmedRejects: the counters decide on the dead letters that are gone.
func TestReplaceAfterTrimmedRejects(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "json", func(t *testing.T) {
		b := querytest.Bus(t, riskyRecords)
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(named("q", totalOf(dividesByA)))
		settle()
		if err := b.Trim(output.Dead.Topic("1"), 0, 1); err != nil {
			t.Fatal(err)
		}
		wantRowsLost(t, m.awaitReplace(t.Context(), named("q", totalOf(dividesByA+dividesByB))), "offset 2")
		m.replace(t.Context(), named("q", totalOf(dividesByA+`,"c":"count()"`)))
	})
}

// TestReplaceAfterJSONGotASchema: the new version reads the records in JSON as the old one has.
func TestReplaceAfterJSONGotASchema(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "avro", func(t *testing.T) {
		s := &passScene{registry: formatstest.New(), format: codecs.FormatAvro}
		s.managed = startManager(t, querytest.Bus(t, []string{`{"x":350}`}), "one",
			func(c *manage.ManagerConfig) { c.Formats = formats.New(s.registry) })
		defer s.stop()
		s.create(named("q", totalOf("")))
		s.register("in", avroRecordOf(`{"name":"x","type":"long"}`))
		s.send(`{"x":1000}`)
		s.replace(t.Context(), named("q", totalOf(`,"c":"count()"`)))
		querytest.WantRows(t, "view", s.tableOf("q"), `{"n":1350,"c":2}`)
	})
}

package engine

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/engine/internal/eventtime"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// timedRig runs a query over the topics "orders" and "payments". Log time is in minutes since 1970.
type timedRig struct {
	*fakebus.Bus
	t       *testing.T
	spec    string
	options Options
	minute  int64
	down    atomic.Bool                   // the shard of "payments" has no leader
	slow    atomic.Pointer[chan struct{}] // if set, the job reads nothing until it is closed
	commits atomic.Int64                  // transactions
	seen    int                           // results that want has compared
	jobs    int
	stop    func()
}

func withTimedRig(t *testing.T, fields string, test func(r *timedRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &timedRig{Bus: fakebus.New(), t: t, spec: `{"name":"q",` + fields + `}`, stop: func() {}}
		for _, topic := range []string{"orders", "payments"} {
			if err := r.CreateTopic(topic, 1); err != nil {
				t.Fatal(err)
			}
		}
		r.Watch(func(bus.Txn) { r.commits.Add(1) })
		defer func() { r.stop() }()
		test(r)
	})
}

func (r *timedRig) LogTimes(ctx context.Context, topic string, wantMs int64) ([]bus.PartitionTime, error) {
	if topic == "payments" && r.down.Load() {
		return nil, fault.New(fault.Unavailable, "no_leader", "no leader")
	}
	return r.Bus.LogTimes(ctx, topic, wantMs)
}

func (r *timedRig) Partition(topic string, p int32) (bus.Partition, error) {
	if slow := r.slow.Load(); slow != nil {
		<-*slow
	}
	return r.Bus.Partition(topic, p)
}

// start starts a job, after it has stopped the previous one.
func (r *timedRig) start() {
	r.stop()
	c := trialConfig(r.Bus, querytest.Plan(r.t, r, r.spec), r.options)
	r.jobs++
	c.Topics, c.Clock, c.Owner = r, querytest.BubbleClock{}, fmt.Sprint("job", r.jobs)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := NewJob(c).Run(ctx); err != nil && ctx.Err() == nil {
			r.t.Error(err)
		}
	}()
	r.stop = func() { cancel(); <-ended }
	synctest.Wait()
}

// at moves log time to a minute, and gives the job the time to notice.
func (r *timedRig) at(minute int64) {
	r.minute = minute
	r.SetTime(minute * 60_000)
	time.Sleep(eventtime.MaxTimeCheck)
	synctest.Wait()
}

// add appends rows with the ids and the present time as t.
func (r *timedRig) add(topic string, ids ...int) {
	var values [][]byte
	for _, id := range ids {
		values = append(values, fmt.Appendf(nil, `{"id":%d,"t":%d}`, id, r.minute*60_000))
	}
	if err := r.Append(topic, 0, values...); err != nil {
		r.t.Fatal(err)
	}
	synctest.Wait()
}

// want compares the results since the last call.
func (r *timedRig) want(rows ...string) {
	r.t.Helper()
	got, err := querytest.WrittenBy(r, "q1")
	if err != nil {
		r.t.Fatal(err)
	}
	querytest.WantRows(r.t, fmt.Sprint("results at minute ", r.minute), got.Results[r.seen:], rows...)
	r.seen = len(got.Results)
}

func (r *timedRig) checkpoint() checkpoint.Checkpoint {
	c, _, err := checkpoint.Load(r, fakebus.DataShard, "q1")
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

const (
	ordersTable   = `{"topic":"orders","table":{"key":"id"}`
	paymentsTable = `{"topic":"payments","table":{"key":"id"}}`
)

// unpaidSpecs are the ways to ask for the orders that have had no payment for 15 minutes.
var unpaidSpecs = []string{
	`"join":{"type":"anti","on":[["id","id"]],"left":` + ordersTable + `},"right":` + paymentsTable + `},
		"filter":"now() - left.t >= duration('15m')","select":{"id":"left.id"}`,
	`"join":{"type":"left","on":[["id","id"]],"left":` + ordersTable + `},"right":` + paymentsTable + `},
		"filter":"right.id == nil and now() - left.t >= duration('15m')","select":{"id":"left.id"}`,
	`"join":{"type":"left","on":[["id","id"]],"left":` + ordersTable + `,"filter":"now() - t >= duration('15m')"},
		"right":` + paymentsTable + `},"filter":"right.id == nil","select":{"id":"left.id"}`,
	`"join":{"type":"left","on":[["id","id"]],"left":{"topic":"orders","filter":"now() - t >= duration('15m')"},
		"right":` + paymentsTable + `},"filter":"right.id == nil","select":{"id":"left.id"}`,
}

// TestAlarms: an alarm is raised when it is due, and not while a source cannot say that it is complete. An idle query
// commits nothing.
func TestAlarms(t *testing.T) {
	t.Parallel()
	for _, spec := range unpaidSpecs[:3] {
		withTimedRig(t, spec, func(r *timedRig) {
			r.at(100)
			r.start()
			r.add("orders", 1, 2, 3)
			r.at(110)
			r.add("payments", 2)
			commits, asked := r.commits.Load(), r.AskedQuiet()
			r.at(114)
			r.want()
			if r.commits.Load() != commits || r.AskedQuiet() > asked+2 {
				t.Errorf("%d commits and %d questions while idle", r.commits.Load()-commits, r.AskedQuiet()-asked)
			}
			r.down.Store(true)
			r.at(130)
			r.start()
			r.want()
			r.add("payments", 3)
			r.down.Store(false)
			r.at(131)
			r.want(`{"id":1}`)
			r.add("payments", 1)
			r.want(`{"id":1,"withdrawn":true}`)
			if now := r.checkpoint().Now; now.Time != 131*60_000 || now.Due != nil {
				t.Errorf("the checkpoint has %+v", now)
			}
		})
	}
}

// TestNoFalseAlarms: an order that was paid in time is never reported, however the topics are read afterwards.
func TestNoFalseAlarms(t *testing.T) {
	t.Parallel()
	for i, spec := range unpaidSpecs {
		for seed := range testenv.Seeds(t, 9) {
			withTimedRig(t, spec, func(r *timedRig) {
				r.options = Options{ReadSeed: seed, BatchRows: 1 + int(seed/3%3), EpochRows: 1 + int(seed/3%3)*7}
				catchUp := r.start
				switch seed % 3 {
				case 1: // the backlog comes from a pause
					r.start()
					r.stop()
				case 2: // or from a job that is slow
					r.start()
					slow := make(chan struct{})
					r.slow.Store(&slow)
					catchUp = func() { close(slow); synctest.Wait() }
				}
				for id := range 40 {
					r.at(int64(100 + id*10))
					r.add("orders", id)
					r.at(r.minute + 9)
					if id != 7 {
						r.add("payments", id)
					}
				}
				r.at(1000)
				catchUp()
				r.want(`{"id":7}`)
				if r.t.Failed() {
					r.t.Fatalf("spec %d, seed %d", i, seed)
				}
			})
		}
	}
}

// TestRollingResult: a stream's rows count for a span of time, and then leave the state too.
func TestRollingResult(t *testing.T) {
	t.Parallel()
	const filter = `"filter":"t > now() - duration('1h')"`
	for _, source := range []string{`{"topic":"orders"},` + filter, `{"topic":"orders",` + filter + `}`} {
		withTimedRig(t, `"source":`+source+`,"group_by":["id"],"aggregate":{"n":"count()"}`, func(r *timedRig) {
			r.add("orders", 9) // it has left before the query starts
			r.at(100)
			r.add("orders", 1, 1)
			r.start()
			r.want(`{"id":1,"n":2}`)
			r.at(130)
			r.add("orders", 1)
			r.want(`{"id":1,"n":3}`)
			r.start()
			r.at(160)
			r.want(`{"id":1,"n":1}`)
			r.stop()
			r.add("orders", 2) // its whole hour passes while the query is paused
			r.at(500)
			r.start()
			r.want(`{"id":1,"n":null,"withdrawn":true}`)
			if c := r.checkpoint(); c.StateBytes > 200 || c.Rows.In != 5 {
				t.Errorf("%d bytes of state, rows %+v", c.StateBytes, c.Rows)
			}
		})
	}
}

func firstIDs(n int) (ids []int) {
	for id := range n {
		ids = append(ids, id)
	}
	return ids
}

// TestFirstRowsOfTimedQueriesAreFinal: the rows of a first load do not wait in the state to be consolidated.
func TestFirstRowsOfTimedQueriesAreFinal(t *testing.T) {
	t.Parallel()
	const rows, recent, consolidator = 2500, `"filter":"t > now() - duration('1h')"`, 253
	for _, fields := range append([]string{`"source":` + ordersTable + `},` + recent}, unpaidSpecs...) {
		withTimedRig(t, fields, func(r *timedRig) {
			var waited atomic.Int64
			r.Watch(func(txn bus.Txn) {
				for _, a := range txn.Appends {
					records := a.Block.Records(0, 0)
					for e, ok := records.Next(); ok && a.Topic == output.Keyed.Topic("q1"); e, ok = records.Next() {
						if len(e.Key) > 1 && e.Key[1] == consolidator {
							waited.Add(1)
						}
					}
				}
			})
			r.add("orders", firstIDs(rows)...)
			r.at(30)
			r.options.EpochBytes = 1 << 10
			r.start()
			if out := r.checkpoint().Rows.Out; out != rows || waited.Load() > 0 {
				t.Errorf("%s: %d rows, and %d entries for those that have waited", fields, out, waited.Load())
			}
		})
	}
}

// TestWideRowsAreStoredOnce: a filter with now() finds the rows of a table in that table, also after a restart.
func TestWideRowsAreStoredOnce(t *testing.T) {
	t.Parallel()
	const span, noteBytes = `"filter":"t > now() - duration('1h') and t < now() - duration('10m')"`, 2000
	row := func(id, minute int) string {
		return fmt.Sprintf(`{"id":%d,"t":%d,"note":"%s"}`, id, minute*60_000, strings.Repeat(fmt.Sprint(minute%10), noteBytes))
	}
	withdrawn := func(row string) string { return row[:len(row)-1] + `,"withdrawn":true}` }
	for _, source := range []string{`},` + span, `,` + span + `}`, `,"filter":"id > 0"},` + span} {
		withTimedRig(t, `"source":`+ordersTable+source, func(r *timedRig) {
			put := func(id, minute int) {
				if err := r.Append("orders", 0, []byte(row(id, minute))); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
			r.at(100)
			r.start()
			put(1, 81)
			put(2, 95)
			put(2, 96)
			r.want(row(1, 81))
			if size := r.checkpoint().StateBytes; size > 3*noteBytes {
				t.Errorf("%s: two rows take %d bytes of state", source, size)
			}
			r.start()
			r.at(110)
			r.want(row(2, 96))
			r.at(200)
			r.want(withdrawn(row(1, 81)), withdrawn(row(2, 96)))
		})
	}
}

// TestRowsAreNotFinalBeforeTheirTime: a row is not written if the time retracts it in the same round.
func TestRowsAreNotFinalBeforeTheirTime(t *testing.T) {
	t.Parallel()
	for kind, filter := range map[string]string{"anti": ">=", "semi": "<"} {
		withTimedRig(t, `"join":{"type":"`+kind+`","on":[["id","id"]],"left":`+ordersTable+`},
			"right":{"topic":"payments","table":{"key":"id"},"filter":"now() - t `+filter+` duration('15m')"}}`,
			func(r *timedRig) {
				ids := firstIDs(5000) // so many that the join emits before the time has passed
				r.add("payments", ids...)
				r.start()
				r.stop()
				r.add("orders", ids...)
				r.at(30)
				r.start()
				r.want()
			})
	}
}

// TestTimedRows: which rows come out at minute 110, and at minute 130, for records at minute 100.
func TestTimedRows(t *testing.T) {
	t.Parallel()
	const recent, old = `"t > now() - duration('20m')"`, `"t < now() - duration('20m')"`
	for _, c := range []struct{ fields, first, later string }{
		{`"source":{"topic":"orders"},"filter":` + old + `,"select":{"i":"id"}`, ``, `{"i":1} {"i":1}`},
		{`"source":{"topic":"orders"},"filter":` + recent + `,"select":{"i":"id"}`, `{"i":1} {"i":1}`,
			`{"i":1,"withdrawn":true} {"i":1,"withdrawn":true}`},
		{`"source":` + ordersTable + `},"filter":` + recent, `{"id":1,"t":6000000}`, `{"id":1,"t":6000000,"withdrawn":true}`},
		{`"source":{"topic":"orders"},"group_by":["id"],"aggregate":{"t":"max(t)"},"max_state_bytes":"1MiB",
			"having":` + old, ``, `{"id":1,"t":6000000}`},
		{`"source":` + ordersTable + `},"group_by":["id"],"aggregate":{"t":"max(t)"},"having":` + old + `,"select":{"i":"id"}`,
			``, `{"i":1}`},
		{`"source":[{"topic":"orders"},{"topic":"payments"}],"filter":` + old + `,"group_by":["id"],"aggregate":{"n":"count()"}`,
			``, `{"id":1,"n":2}`},
		{`"with":{"a":{"source":{"topic":"orders"},"filter":` + old + `}},"source":{"query":"a"},
			"filter":"t > now() - duration('1h')","select":{"i":"id"}`, ``, `{"i":1} {"i":1}`},
		{`"source":{"topic":"orders","until":"end"},"filter":` + recent + `,"group_by":["id"],"aggregate":{"n":"count()"}`,
			`{"id":1,"n":2}`, ``},
		{`"source":{"topic":"orders","until":"end"},"filter":` + old, ``, ``},
	} {
		withTimedRig(t, c.fields, func(r *timedRig) {
			r.at(100)
			r.add("orders", 1, 1)
			r.at(110)
			r.start()
			r.want(strings.Fields(c.first)...)
			r.at(130)
			r.want(strings.Fields(c.later)...)
			if r.t.Failed() {
				t.Errorf("for %s", c.fields)
			}
		})
	}
}

// TestOtherQueriesAskForNoTime: without now(), the log time is never asked for.
func TestOtherQueriesAskForNoTime(t *testing.T) {
	t.Parallel()
	withTimedRig(t, `"source":`+ordersTable+`},"filter":"t < duration('1d')"`, func(r *timedRig) {
		r.start()
		r.add("orders", 1)
		r.at(100)
		if r.AskedQuiet() != 0 || r.checkpoint().Now != nil {
			t.Errorf("%d questions, time %v", r.AskedQuiet(), r.checkpoint().Now)
		}
	})
}

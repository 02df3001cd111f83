package queries

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/manage/status"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/results"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

const idleSpec = `{"name":"q","source":{"topic":"in","event_time":"t","idle_timeout":"30s"},"group_by":["k"],` +
	`"window":{"tumbling":10},"aggregate":{"n":"count()"}}`

// pass advances log time by ms, and gives the job enough time to notice.
func pass(b *fakebus.Bus, ms int64) {
	b.Pass(ms)
	time.Sleep(time.Minute)
	synctest.Wait()
}

// partitionsOf describes each partition: its watermark, and whether it is idle or holds back the query.
func partitionsOf(s status.Status) string {
	var list []string
	for _, p := range s.Partitions {
		text := "none"
		if p.Watermark != nil {
			text = spec.FormatDuration(*p.Watermark)
		}
		if p.Holds {
			text += " holds"
		}
		if p.Idle {
			text += " idle"
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}

func (m *managed) wantPartitions(want string) {
	m.t.Helper()
	if got := partitionsOf(m.status("q")); got != want {
		m.t.Errorf("partitions: %s, want %s", got, want)
	}
}

// TestSemantics01IdlePartition: a partition without records stops holding back windows once its log time has advanced
// by the timeout. The reader's clock does not matter. Later records of that partition are compared with the idle
// marker, also after a restart.
func TestSemantics01IdlePartition(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`}, nil)
		m := startManager(t, b, "one")
		m.create(droppingLateRows(idleSpec))
		pass(b, 29_999)
		querytest.Append(t, b, 0, `{"t":16,"k":"a"}`)
		pass(b, 0)
		m.wantResults()
		m.wantPartitions("16ms, none holds")
		pass(b, 1)
		m.wantResults(firstRow)
		m.wantPartitions("16ms holds, 16ms idle")

		querytest.Append(t, b, 0, `{"t":25,"k":"a"}`) // the marker is raised without a new wait
		m.wantResults(firstRow, secondRow)
		m.wantPartitions("25ms holds, 25ms idle")

		querytest.Append(t, b, 1, `{"t":19,"k":"a"}`, `{"t":21,"k":"a"}`)
		synctest.Wait()
		m.wantPartitions("25ms holds, 25ms holds")
		m.stop()
		querytest.Append(t, b, 1, `{"t":18,"k":"a"}`, `{"t":31,"k":"a"}`)
		m = startManager(t, b, "two")
		synctest.Wait()
		m.wantPartitions("25ms holds, 31ms")
		late, err := fetchtest.Late(m.Logs, "q", 0, 10)
		if err != nil {
			t.Fatal(err)
		}
		querytest.WantRows(t, "late", late.Rows,
			`{"topic":"in","partition":1,"offset":0,"event_time":19,"watermark":25,"window_start":10,"window_end":20,"value_b64":"eyJ0IjoxOSwiayI6ImEifQ=="}`,
			`{"topic":"in","partition":1,"offset":2,"event_time":18,"watermark":25,"window_start":10,"window_end":20,"value_b64":"eyJ0IjoxOCwiayI6ImEifQ=="}`)
		if s := m.status("q"); s.Rows != (checkpoint.RowCounts{In: 8, Used: 6, Late: 2, Out: 2}) {
			t.Errorf("rows %+v", s.Rows)
		}
		m.stop()
	})
}

// TestIdleAdvance: while no partition has new records, event time advances with log time, so that sessions end. After
// that, the job stops polling. A row that is older than the idle marker is late, also after a restart.
func TestIdleAdvance(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1000,"k":"a"}`, `{"t":61000,"k":"b"}`}, nil)
		m := startManager(t, b, "one")
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t","idle_timeout":"30s","idle_advance":true,` +
			`"max_out_of_orderness":"0s"},"group_by":["k"],"window":{"session":"5m"},"aggregate":{"last":"max(t)"},"select":{"k":"k","last":"last"}}`)
		pass(b, 30_000)
		pass(b, 180_000)
		m.wantResults()
		pass(b, 30_000) // 61 s and 240 s
		m.wantResults(`{"k":"a","last":1000}`)
		m.stop()
		m = startManager(t, b, "two")
		querytest.Append(t, b, 0, `{"t":300999,"k":"c"}`, `{"t":301000,"k":"c"}`)
		synctest.Wait()
		pass(b, 300_000)
		pass(b, 30_000)
		m.wantResults(`{"k":"a","last":1000}`, `{"k":"b","last":61000}`, `{"k":"c","last":301000}`)
		if s := m.status("q"); s.Rows != (checkpoint.RowCounts{In: 4, Used: 3, Late: 1, Out: 3}) {
			t.Errorf("rows %+v", s.Rows)
		}
		asked := b.AskedQuiet()
		pass(b, 300_000)
		if n := b.AskedQuiet(); n != asked {
			t.Errorf("asked %d times more while nothing waits", n-asked)
		}
		m.stop()
	})
}

// TestIdleAdvanceOfEndlessGroups: nothing waits for the watermark, so no epoch is committed while there is nothing to
// read.
func TestIdleAdvanceOfEndlessGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1000,"k":"a"}`})
		m := startManager(t, b, "one")
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t","idle_timeout":"30s","idle_advance":true},"group_by":["k"],` +
			`"max_state_bytes":100000,"aggregate":{"n":"count()"},"emit":"changes"}`)
		pass(b, 30_000)
		m.wantResults(`{"k":"a","n":1}`)
		epoch := m.status("q").Checkpoint.Epoch
		for range 5 {
			pass(b, 60_000)
		}
		if s := m.status("q"); s.Checkpoint.Epoch != epoch {
			t.Errorf("%d epochs without a new record", s.Checkpoint.Epoch-epoch)
		}
		querytest.Append(t, b, 0, `{"t":900,"k":"a"}`)
		m.wantResults(`{"k":"a","n":1}`, `{"k":"a","n":2}`)
		m.stop()
	})
}

// lateQuiet is a bus on which partition 1 is always quiet, partition 2 is quiet from the second call of Quiet on, and
// partition 0 never is.
type lateQuiet struct {
	*fakebus.Bus
	asked int
}

func (b *lateQuiet) Quiet(
	ctx context.Context, name string, p int32, spanMs int64,
) (leftMs int64, end log.Offset, err error) {
	_, end, err = b.Bus.Quiet(ctx, name, p, spanMs)
	if p == 2 {
		b.asked++
	}
	if p == 1 || p == 2 && b.asked > 1 {
		return 0, end, err
	}
	return spanMs, end, err
}

// leapClock jumps forward at each call of Now, and its timers never fire.
type leapClock struct{ looks atomic.Int64 }

func (c *leapClock) Now() time.Time {
	return time.Time{}.Add(time.Duration(c.looks.Add(1)) * time.Hour)
}
func (c *leapClock) After(time.Duration) <-chan time.Time { return nil }

// TestSemantics01MarkerInBetween: closing windows takes several epochs. An idle marker that is set meanwhile is applied
// at once, and not at the job's next wake-up.
func TestSemantics01MarkerInBetween(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &lateQuiet{Bus: querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":35,"k":"a"}`}, []string{`{"t":2,"k":"a"}`}, []string{`{"t":3,"k":"a"}`, `{"t":12,"k":"b"}`})}
		config := boundedRunConfig(b.Bus, querytest.Plan(t, b.Bus, idleSpec), engine.Options{EpochBytes: 1, Workers: 3})
		config.Topics, config.Clock = b, &leapClock{}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- engine.NewJob(config).Run(ctx) }()
		synctest.Wait()
		rows, err := results.ReadLog(b, output.Results.Topic("q1"), 0, 10, memory.Unmetered)
		if err != nil {
			t.Fatal(err)
		}
		querytest.WantRows(t, "result", rows.Rows, `{"k":"a","n":3,"window_start":0,"window_end":10}`, `{"k":"b","n":1,"window_start":10,"window_end":20}`)
		stop()
		<-done
	})
}

// TestSemantics01ReaderLagIsNotIdle: a partition with unread records is not idle, even if it has had no append for an
// hour.
func TestSemantics01ReaderLagIsNotIdle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var rows, want []string
		for i := range 100 {
			rows = append(rows, fmt.Sprintf(`{"t":%d,"k":"a"}`, i))
		}
		for start := 0; start < 90; start += 10 {
			want = append(want, fmt.Sprintf(`{"k":"a","n":10,"window_start":%d,"window_end":%d}`, start, start+10))
		}
		b := querytest.Bus(t, rows, nil)
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Options = engine.Options{BatchRows: 1, LeadBytes: 1, EpochRows: 1} })
		m.create(idleSpec)
		if s := m.status("q"); s.Partitions[0].Lag == 0 {
			t.Fatal("nothing was held back")
		}
		pass(b, 3_600_000)
		m.wantResults(want...)
		docs := b.Stored(fakebus.DataShard, "checkpoint/")
		saved, err := bus.DecodeDoc[checkpoint.Checkpoint](docs[0])
		if err != nil || saved.Sources[0].Partitions[0].Idle != nil || saved.Sources[0].Partitions[1].Idle == nil {
			t.Errorf("marks %+v and %+v, %v", saved.Sources[0].Partitions[0].Idle, saved.Sources[0].Partitions[1].Idle, err)
		}
		m.stop()
	})
}

// TestSemantics01NoTimeoutNoClock: without an idle timeout, the job never asks for log time.
func TestSemantics01NoTimeoutNoClock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":16,"k":"a"}`}, nil)
		m := startManager(t, b, "one")
		m.create(liveSpec)
		pass(b, 3_600_000)
		m.wantResults()
		if n := b.AskedQuiet(); n > 0 {
			t.Errorf("asked %d times", n)
		}
		m.stop()
	})
}

// TestSemantics01IdleSide: a side of a join without new records becomes idle like any partition. Rows that were waiting
// for a match are emitted, and its later rows are compared with the idle marker.
func TestSemantics01IdleSide(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct{ window, row string }{
		"tumbling": {`{"tumbling":10}`, `{"left":{"t":1,"k":"a"},"right":null,"window_start":0,"window_end":10}`},
		"within":   {`{"within":5}`, `{"left":{"t":1,"k":"a"},"right":null}`},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
			if err := b.CreateTopic("other", 2); err != nil {
				t.Fatal(err)
			}
			m := startManager(t, b, "one")
			m.create(droppingLateRows(`{"name":"q","join":{"type":"left","on":[["k","k"]],"window":` + c.window + `,
				"left":{"topic":"in","event_time":"t","idle_timeout":"30s"},"right":{"topic":"other","event_time":"t","idle_timeout":"30s"}}}`))
			pass(b, 29_999)
			querytest.Append(t, b, 0, `{"t":25,"k":"b"}`)
			pass(b, 0)
			m.wantResults()
			m.wantPartitions("25ms, none holds, none holds")
			pass(b, 1)
			m.wantResults(c.row)
			m.wantPartitions("25ms holds, 25ms idle, 25ms idle")
			if err := b.Append("other", 1, []byte(`{"t":2,"k":"a"}`), []byte(`{"t":26,"k":"b"}`)); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			m.wantResults(c.row)
			if s := m.status("q"); s.Rows.Late != 1 || s.Rows.Used != 3 || s.Rows.In != 4 {
				t.Errorf("%s: rows %+v", name, s.Rows)
			}
			m.stop()
		})
	}
}

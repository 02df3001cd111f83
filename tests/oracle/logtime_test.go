package oracle

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
)

// TestLogTime runs live queries by append time and with "max_delay", with kills, spilling, open transactions and gaps.
// At random log times it compares all that the query has written with the oracle, which derives the watermarks from the
// log time alone. So a row may come neither too early nor too late.
func TestLogTime(t *testing.T) {
	t.Parallel()
	var released, late, held, spilled, restarted atomic.Int64
	usual := usualCases()
	cases := eachCase(t, usual, func(seed uint64) (err error) {
		r := &logTimeRun{}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { err = r.run(t.Context(), logTimeCase(seed)) })
		})
		switch {
		case errors.Is(err, errRefused):
			return nil
		case err != nil:
			return fmt.Errorf("seed %d: %w\n%s\nrerun with: LEAT_SEED=%[1]d LEAT_ORACLE_CASES=1 go test -run '^TestLogTime$' "+
				"./tests/oracle", seed, err, logTimeCase(seed).Query.JSON())
		}
		for counter, happened := range map[*atomic.Int64]bool{
			&released: r.released, &late: r.late, &held: r.held, &spilled: r.keyed.spilled.Load(), &restarted: r.started.Load() > 1,
		} {
			if happened {
				counter.Add(1)
			}
		}
		return nil
	})
	counts := []int64{released.Load(), late.Load(), held.Load(), spilled.Load(), restarted.Load()}
	t.Logf("cases with rows that the log time released, late rows, open transactions, spilling and restarts: %v", counts)
	if cases >= usual && slices.Contains(counts, 0) {
		t.Error("one of these situations has not occurred")
	}
}

// logTimeCase returns the case of a seed as a live query whose sources follow the log time.
func logTimeCase(seed uint64) *Case {
	c, g := Generate(seed), newGenerator(seed, 98, leaves{})
	q := c.Query
	q.UntilEnd, q.Start, q.Idle, q.Ahead, q.ChangesEvery = false, Start{}, 0, 0, 0
	q.emitIfEndless()
	q.MaxDelay, q.OutOfOrder = true, max(1, q.OutOfOrder)
	q.Pairs = q.Join != nil && q.Window == 0 && seed%2 == 0
	clear(c.Trimmed[:])
	for j := q.Join; j != nil; j = j.Next {
		j.Start, j.OutOfOrder = Start{}, max(1, j.OutOfOrder)
	}
	e := &evaluation{c: c, q: q}
	for p, log := range c.Logs {
		var at int64
		for i := range log {
			if row, ok := parseRecord(log[i].Value); ok {
				if t, ok := e.eventTime(p, row, log[i].AppendMs); ok && t < maxTime/2 {
					at = max(at, t+g.Int64N(1+e.delay(p)*3/2))
				}
			}
			log[i].AppendMs = at
		}
	}
	if g.chance(0.4) {
		q.EventTime, q.OutOfOrder, q.Times = nil, 0, Times{}
		for j := q.Join; j != nil; j = j.Next {
			j.EventTime, j.OutOfOrder = nil, 0
		}
		q.setZone()
	}
	addGaps(c, newGenerator(seed, 97, leaves{}))
	return c
}

// addGaps gives a case up to three gaps, each from about the append time of one record to that of another.
func addGaps(c *Case, g *generator) {
	var bounds []int64
	for range 2 * g.IntN(4) {
		if log := c.Logs[g.IntN(len(c.Logs))]; len(log) > 0 {
			bounds = append(bounds, log[g.IntN(len(log))].AppendMs+g.Int64N(2))
		}
	}
	for slices.Sort(bounds); len(bounds) >= 2; bounds = bounds[2:] {
		c.Gaps = append(c.Gaps, [2]int64(bounds))
	}
}

// LogTimes promises nothing unless the logs are appended in the order of their append times, or in the rounds of a
// Graph.
func (e *caseRun) LogTimes(ctx context.Context, topic string, wantMs int64) ([]bus.PartitionTime, error) {
	list, err := e.Bus.LogTimes(ctx, topic, wantMs)
	for i := 0; i < len(list) && !e.inLogTime && e.c.Topics == nil; i++ {
		list[i].LogMs = math.MinInt64
	}
	return list, err
}

// logTimeRun appends the logs of a case in the order of their append times.
type logTimeRun struct {
	*caseRun
	logs  *feeding
	open  []*openTransaction // by partition
	nowMs int64
	gaps  int // the number of the gaps of the case that the bus has

	released, late, held bool // whether a comparison has met that situation
}

// openTransaction has one record.
type openTransaction struct {
	offset int
	end    func(commit bool)
}

func (r *logTimeRun) run(ctx context.Context, c *Case) (err error) {
	s := newSchedule(c)
	s.options.FixedEpochs = false
	if r.caseRun, err = newCaseRun(ctx, c, s); err != nil {
		return err
	}
	r.inLogTime, r.logs, r.open = true, r.newFeed(), make([]*openTransaction, len(c.Logs))
	r.Interfere(r.judge())
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- r.runJobs(ctx) }()
	err = r.appendAll()
	stop()
	return errors.Join(<-ended, err)
}

func (r *logTimeRun) runJobs(ctx context.Context) error {
	for n := 0; ; n++ {
		err := r.job(n).Run(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if !isInterruption(err) {
			return err
		}
	}
}

func (r *logTimeRun) appendAll() error {
	for r.logs.left > 0 {
		p := r.earliest()
		record := r.c.Logs[p][r.logs.next[p]]
		if r.s.IntN(r.logs.total) < 8 {
			if err := r.compareAt(r.nowMs + r.s.Int64N(1+record.AppendMs-r.nowMs)); err != nil {
				return err
			}
		}
		if err := r.appendNext(p, record); err != nil {
			return err
		}
		if r.s.IntN(3) == 0 {
			r.endTransaction(r.s.IntN(len(r.open)))
			time.Sleep(time.Duration(r.s.IntN(100)) * time.Millisecond)
		}
	}
	for step := int64(1); step < 10_000*day; step *= 2 + r.s.Int64N(30) {
		if err := r.compareAt(r.nowMs + step); err != nil {
			return err
		}
		for p := range r.open {
			r.endTransaction(p)
		}
	}
	return nil
}

// earliest returns the partition whose next record has the lowest append time.
func (r *logTimeRun) earliest() (partition int) {
	lowest := int64(math.MaxInt64)
	for p, next := range r.logs.next {
		if log := r.c.Logs[p]; next < len(log) && log[next].AppendMs < lowest {
			partition, lowest = p, log[next].AppendMs
		}
	}
	return partition
}

// reach sets nowMs. The bus gets each gap only just before log time enters it, as it does after an election.
func (r *logTimeRun) reach(ms int64) {
	for r.nowMs = ms; r.gaps < len(r.c.Gaps) && r.c.Gaps[r.gaps][0] < ms; r.gaps++ {
		r.AddGap(bus.Gap{FromMs: r.c.Gaps[r.gaps][0], UntilMs: r.c.Gaps[r.gaps][1]})
	}
}

// appendNext appends the next record of a partition, sometimes in a transaction that it leaves open.
func (r *logTimeRun) appendNext(p int, record Record) error {
	r.reach(record.AppendMs)
	if r.open[p] != nil || r.s.IntN(10) > 0 {
		return r.logs.one(p)
	}
	r.SetTime(r.nowMs)
	_, topic, number := r.c.place(p)
	end, err := r.Begin("producer", topic, int32(number), record.stored())
	r.open[p] = &openTransaction{r.logs.next[p], end}
	r.logs.next[p]++
	r.logs.left--
	return err
}

func (r *logTimeRun) endTransaction(p int) {
	if open := r.open[p]; open != nil {
		commit := r.s.IntN(3) > 0
		open.end(commit)
		r.c.Logs[p][open.offset].Deleted, r.open[p] = !commit, nil
	}
}

// compareAt moves the log time, lets the query come to rest, and compares what it has written.
func (r *logTimeRun) compareAt(ms int64) error {
	r.reach(ms)
	r.SetTime(ms)
	time.Sleep(time.Minute)
	synctest.Wait()
	visible, e := *r.c, evaluation{c: r.c, q: r.c.Query}
	visible.Logs = nil
	var marks []Mark
	for p, log := range r.c.Logs {
		end, completeMs := r.logs.next[p], ms
		if open := r.open[p]; open != nil {
			end, completeMs, r.held = open.offset, log[open.offset].AppendMs, true
		}
		visible.Logs = append(visible.Logs, log[:end])
		marks = append(marks, Mark{Partition: p, Offset: end, Watermark: e.excused(p, completeMs) - e.delay(p)})
	}
	want := Evaluate(&visible, marks...)
	r.released = r.released || len(want.Rows) > len(Evaluate(&visible).Rows)
	r.late = r.late || want.Counts.Late > 0
	got, err := observe(r.Bus, queryID)
	if err == nil {
		err = difference(&visible, want, got)
	}
	if err != nil {
		return fmt.Errorf("at log time %d: %w", ms, err)
	}
	return nil
}

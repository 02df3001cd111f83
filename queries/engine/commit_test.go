package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/input"
	"leat/queries/engine/internal/schemawatch"
	"leat/queries/plan"
	"leat/queries/plan/sourcetable"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	tablestore "leat/queries/source/store"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// slowCommits is a bus on which the first epoch with results is not durable before records behind it have
// been read.
type slowCommits struct {
	*fakebus.Bus
	behind log.Offset
	read   chan struct{}
	once   sync.Once
}

func (s *slowCommits) Read(topic string, p int32, from log.Offset, max int, buf []byte) (log.Frames, error) {
	if from >= s.behind {
		s.once.Do(func() { close(s.read) })
	}
	return s.Bus.Read(topic, p, from, max, buf)
}

func (s *slowCommits) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	if len(t.Appends) > 0 {
		<-s.read
	}
	return s.Bus.Transact(ctx, t)
}

// TestCommitsWhileReading: the job reads the next epoch while the last one is being committed. If it did not,
// all would wait for ever, which synctest reports.
func TestCommitsWhileReading(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		for range 10 { // as many frames, one for each epoch
			querytest.Append(t, b, 0, slices.Repeat([]string{`{"t":1}`}, 10)...)
		}
		plan := querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","until":"end"},"filter":"t == 1"}`)
		config := trialConfig(b, plan, Options{EpochRows: 10, BatchRows: 10, ReadBytes: 1, Workers: 1, FixedEpochs: true})
		slow := &slowCommits{Bus: b, behind: 10, read: make(chan struct{})}
		config.Topics, config.Docs = slow, slow
		if err := NewJob(config).Run(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

// TestShortestEpoch: expensive snapshots make epochs longer, but only during a backlog.
func TestShortestEpoch(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, c := range []struct {
		backlog        log.Offset
		snapshot, want time.Duration
	}{
		{1 << 20, 20 * ms, 600 * ms},
		{1 << 20, 900 * ms, 2000 * ms},
		{100, 900 * ms, 0},
	} {
		behind := &input.Sources{Readers: []*input.Reader{{End: c.backlog, Stop: -1, Limit: -1}}}
		p := pacer{snapshotTime: c.snapshot}
		p.flow = &flow{options: new(Options{}.withDefaults(1)), sources: behind}
		if got := p.shortestEpoch(); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// heldLog applies no transaction before open is closed.
type heldLog struct {
	bus.Documents
	open chan struct{}
}

func (h heldLog) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	<-h.open
	return h.Documents.Transact(ctx, t)
}

// commitRig has an open job whose loop does not run. The test reads records and ends epochs in its place.
type commitRig struct {
	*Job
	t   *testing.T
	bus *fakebus.Bus
}

// The query of withOpenJob counts usedRecord in a window, and drops filteredRecord.
const usedRecord, filteredRecord = `{"t":1,"v":1}`, `{"t":1,"v":0}`

// withOpenJob runs a test with a job over the topic "in", which has two partitions. source has more fields of the source.
func withOpenJob(t *testing.T, source string, o Options, test func(r *commitRig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil, nil)
		p := querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","event_time":"t"`+source+`},"filter":"v > 0",`+
			`"window":{"tumbling":10},"aggregate":{"n":"count()"}}`)
		test(openJob(t, b, p, o))
	})
}

// openJob returns a job that has claimed its query, and reads batches of one record.
func openJob(t *testing.T, b *fakebus.Bus, p *plan.Plan, o Options) *commitRig {
	t.Helper()
	o.Workers, o.BatchRows = 1, 1
	config := trialConfig(b, p, o.withDefaults(1))
	config.Clock = querytest.BubbleClock{}
	j := NewJob(config)
	j.tableWatch = schemawatch.New(p, b, b)
	t.Cleanup(j.workers.stop)
	if err := j.open(t.Context()); err != nil {
		t.Fatal(err)
	}
	j.pace.lastCommit = time.Now()
	return &commitRig{Job: j, t: t, bus: b}
}

// read appends a record to partition 0, and has the job read the next record.
func (r *commitRig) read(record string) {
	r.t.Helper()
	querytest.Append(r.t, r.bus, 0, record)
	_, err := r.processor.readNext(r.t.Context())
	r.check(err)
}

func (r *commitRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Error(err)
	}
}

// wantStored waits for the pending commits, and checks the stored checkpoint.
func (r *commitRig) wantStored(epoch uint64, records int64) {
	r.t.Helper()
	r.check(r.commits.finish(0))
	saved, _, err := checkpoint.Load(r.bus, fakebus.DataShard, "q1")
	if err != nil || saved.Epoch != epoch || saved.Rows.In != records {
		r.t.Errorf("epoch %d with %d records is stored, want %d with %d; error %v", saved.Epoch, saved.Rows.In, epoch, records, err)
	}
}

// TestWhatACommitWaitsFor counts the epochs that a job can end while none becomes durable.
func TestWhatACommitWaitsFor(t *testing.T) {
	t.Parallel()
	const epochs = 6
	for name, c := range map[string]struct {
		mode                       commitMode
		behind, markers, completed bool
		ended                      int
	}{
		"a backlog":             {mode: commitMode{overlap: 3}, behind: true, ended: 4},
		"no backlog":            {mode: commitMode{overlap: 3}, ended: 1},
		"a backlog with state":  {mode: commitMode{overlap: 3, stateful: true}, behind: true, ended: 1},
		"no overlap is allowed": {behind: true, ended: 1},
		"idle markers":          {mode: commitMode{overlap: 3}, behind: true, markers: true},
		"the last epoch":        {mode: commitMode{overlap: 3}, behind: true, completed: true},
	} {
		source, o := "", Options{EpochRows: 1}
		if c.markers {
			source = `,"idle_timeout":1000`
		}
		if c.behind {
			o.Backlog = 1
		}
		withOpenJob(t, source, o, func(r *commitRig) {
			held := heldLog{r.bus, make(chan struct{})}
			r.store.Docs, r.commits.mode = held, c.mode
			for i := range 2 * epochs {
				querytest.Append(r.t, r.bus, 0, fmt.Sprintf(`{"t":%d,"v":0}`, i+1))
			}
			r.bus.SetTime(1 << 50) // partition 1 is idle, and gets a marker whenever partition 0 advances
			marked := func() dataflow.Time { return max(0, r.flow.sources.Times[1].Watermark(1)) }
			var job sync.WaitGroup
			ended, applied := 0, 0
			job.Go(func() {
				for ; ended < epochs; ended++ {
					before := marked()
					r.read(filteredRecord)
					r.check(r.commits.commit(r.t.Context(), c.completed))
					if marked() > before {
						applied++
					}
				}
			})
			synctest.Wait()
			if ended != c.ended || marked() > 0 {
				r.t.Errorf("%s: %d epochs have ended, want %d; a marker at %d was applied", name, ended, c.ended, marked())
			}
			close(held.open)
			job.Wait()
			r.wantStored(epochs, epochs)
			if c.markers && applied != epochs {
				r.t.Errorf("%s: markers were applied %d times", name, applied)
			}
		})
	}
}

func TestChangedInputsEndNoEpoch(t *testing.T) {
	t.Parallel()
	withBank(t, func(bank *bankRig) {
		describe := func(v tablestore.Column) *tablestore.Table {
			table := tablestore.Table{Name: "public.a", State: tablestore.Following, Key: []string{"id"}}
			table.Columns = []tablestore.Column{{Name: "id", Type: tablestore.Int}, v}
			bank.a.Describe(table)
			bank.commit()
			return &table
		}
		tables := spec.PinnedTables{*sourcetable.Describe("bank.a", describe(tablestore.Column{Name: "v", Type: tablestore.Int}))}
		p, _, problems := plan.Names{Topics: bank, Tables: tables}.Compile(bank.t.Context(),
			[]byte(`{"name":"q","source":{"topic":"bank.a"},"select":{"v":"v"}}`))
		if len(problems) > 0 {
			bank.t.Fatal(problems)
		}
		r := openJob(bank.t, bank.Bus, p, Options{})
		describe(tablestore.Column{Name: "w", Type: tablestore.Int})
		for _, err := range []error{r.commits.commit(r.t.Context(), false), r.commits.skip()} {
			if !errors.Is(err, ErrTablesChanged) {
				r.t.Errorf("the epoch has ended with %v", err)
			}
		}
		r.check(r.commits.saveSkipped(r.t.Context()))
		r.wantStored(0, 0)
	})
}

func TestSkippedEpochsArePartOfTheNextCommit(t *testing.T) {
	t.Parallel()
	withOpenJob(t, "", Options{}, func(r *commitRig) {
		skip := func() {
			r.read(filteredRecord)
			r.check(r.commits.skip())
		}
		skip()
		skip()
		r.wantStored(0, 0)
		r.read(filteredRecord)
		r.check(r.commits.commit(r.t.Context(), false))
		r.wantStored(1, 3)

		stopped, stop := context.WithCancel(r.t.Context())
		stop()
		r.check(r.commits.saveSkipped(stopped))
		r.wantStored(1, 3)
		skip()
		r.check(r.commits.saveSkipped(stopped))
		r.wantStored(2, 4)
	})
}

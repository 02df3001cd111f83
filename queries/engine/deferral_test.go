package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

const (
	sideOfJoin = `{"topic":"in","event_time":"t","max_out_of_orderness":20,"until":"end"}`
	joinSpec   = `{"name":"q","join":{"left":` + sideOfJoin + `,"right":{"topic":"clean","event_time":"t","until":"end"}` +
		`,"on":[["k","k"]],"window":{"within":15}},"select":{"a":"left.t","b":"right.t"}}`
	windowsSpec      = `{"name":"q","source":` + sideOfJoin + `,"group_by":["k"],"window":{"tumbling":30},"aggregate":{"n":"count()"}}`
	distinctSpec     = `{"name":"q","source":` + sideOfJoin + `,"distinct":{"by":["x"],"within":100}}`
	endingGroupsSpec = `{"name":"q","source":` + sideOfJoin + `,"group_by":["x"],"ttl":400,"aggregate":{"at":"last(t)"}}`
)

// deferring are options with which a job over randomRows has many epochs, and saves its state only when it has to.
func deferring() Options {
	return Options{BatchRows: 40, EpochRows: 60, EpochBytes: 600, Backlog: 1, SaveInterval: time.Hour, FixedEpochs: true}
}

// randomBus has two partitions of randomRows in the topic "in", and rows without faults in the topic "clean".
func randomBus(t *testing.T) *fakebus.Bus {
	t.Helper()
	r := rand.New(rand.NewPCG(5, 9))
	b := querytest.Bus(t, randomRows(r, 200), randomRows(r, 150))
	err := b.CreateTopic("clean", 1)
	for i := 0; i < 300 && err == nil; i++ {
		var record log.Block
		record.Add(fmt.Append(nil, i), fmt.Appendf(nil, `{"t":%d,"k":"k%d"}`, 2*i, i%7))
		err = b.AppendBlock("clean", 0, record)
	}
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func storedCheckpoint(t *testing.T, b *fakebus.Bus) checkpoint.Checkpoint {
	t.Helper()
	c, _, err := checkpoint.Load(b, fakebus.DataShard, "q1")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// watchCheckpoints calls seen with each checkpoint that is stored, and the bytes of state that have been written.
func watchCheckpoints(b *fakebus.Bus, seen func(c checkpoint.Checkpoint, stateBytes int)) {
	stateBytes := 0
	b.Watch(func(t bus.Txn) {
		for _, a := range t.Appends {
			if a.Topic == output.State.Topic("q1") || a.Topic == output.Keyed.Topic("q1") {
				stateBytes += len(a.Block.Bytes)
			}
		}
		for _, doc := range t.Puts {
			c, _ := bus.DecodeDoc[checkpoint.Checkpoint](doc)
			seen(c, stateBytes)
		}
	})
}

// TestKillsBetweenAnyTwoCommits: a job that has deferred its state is continued with the same rows and counters,
// wherever it is killed.
func TestKillsBetweenAnyTwoCommits(t *testing.T) {
	t.Parallel()
	for name, spec := range map[string]string{
		"windows": randomSpec, "join": joinSpec, "groups": endingGroupsSpec, "distinct": distinctSpec,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plain := randomBus(t)
			want, behind := runTrial(t, plain, spec, Options{}), 0
			// A job may outlive its kill: if commits overlap, it looks whether one that has failed was applied after all.
			var reached atomic.Bool
			for at := 1; at == 1 || reached.Swap(false); at++ {
				b := randomBus(t)
				b.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
					if call == at {
						reached.Store(true)
						return fakebus.KillAfter
					}
					return fakebus.Pass
				})
				o := deferring()
				o.Workers, o.ReadSeed = []int{1, 2, 7}[at%3], uint64(at%2*at)
				got, err := RunTrial(t.Context(), trialConfig(b, querytest.Plan(t, b, spec), o), func(err error) bool {
					if storedCheckpoint(t, b).Deferred != nil {
						behind++
					}
					return errors.Is(err, fakebus.ErrKilled)
				})
				if err != nil {
					t.Fatal(err)
				}
				compareTrials(t, got, want)
				c, plainly := storedCheckpoint(t, b), storedCheckpoint(t, plain)
				for step, s := range plainly.Steps {
					if own := c.Steps[step]; own.RowsIn != s.RowsIn || own.RowsOut != s.RowsOut {
						t.Errorf("step %s has counted %+v, want %+v", step, own, s)
					}
				}
				if t.Failed() || !slices.Equal(c.Warnings, plainly.Warnings) {
					t.Fatalf("killed after transaction %d, warnings %q", at, c.Warnings)
				}
			}
			if behind < 5 {
				t.Errorf("only %d jobs were killed before they had saved their state", behind)
			}
		})
	}
}

// tickingClock advances by a millisecond with each call.
type tickingClock struct {
	querytest.Clock
	ms atomic.Int64
}

func (c *tickingClock) Now() time.Time { return time.UnixMilli(c.ms.Add(1)) }

// TestWhatIsDeferred: only repeatable plans over topics without compaction defer their state, and only for a while.
func TestWhatIsDeferred(t *testing.T) {
	t.Parallel()
	// run returns the longest series of epochs without the state, and the bytes of state.
	run := func(spec string, change func(*fakebus.Bus, *Config)) (longest, written int) {
		b, series := randomBus(t), 0
		watchCheckpoints(b, func(c checkpoint.Checkpoint, stateBytes int) {
			series++
			if c.Deferred == nil {
				series = 0
			}
			longest, written = max(longest, series), stateBytes
		})
		config := trialConfig(b, querytest.Plan(t, b, spec), deferring())
		change(b, &config)
		if err := NewJob(config).Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		return longest, written
	}
	asItIs := func(*fakebus.Bus, *Config) {}
	all, little := run(joinSpec, asItIs)
	if _, much := run(joinSpec, func(_ *fakebus.Bus, c *Config) { c.Options.SaveInterval = 0 }); 4*little > much {
		t.Errorf("%d bytes of state are written, and %d if each epoch saves it", little, much)
	}
	some, _ := run(joinSpec, func(_ *fakebus.Bus, c *Config) {
		c.Clock, c.Options.SaveInterval = &tickingClock{}, 100*time.Millisecond
	})
	if some == 0 || 2*some > all {
		t.Errorf("with a short interval, %d of %d epochs in a row leave out the state", some, all)
	}
	with := func(spec, fields string) string { return strings.TrimSuffix(spec, "}") + "," + fields + "}" }
	for name, c := range map[string]struct {
		spec   string
		change func(*fakebus.Bus, *Config)
	}{
		"changes": {with(randomSpec, `"emit":"changes"`), asItIs},
		"compaction": {joinSpec, func(b *fakebus.Bus, _ *Config) {
			if err := b.Compact("clean"); err != nil {
				t.Fatal(err)
			}
		}},
		"lookup": {
			with(randomSpec, `"lookup":{"kv":"names","key":"k","as":"name","type":"left"}`),
			func(_ *fakebus.Bus, c *Config) { c.Values = &fakebus.Values{} },
		},
	} {
		if longest, _ := run(c.spec, c.change); longest > 0 {
			t.Errorf("%s: %d epochs in a row leave out the state", name, longest)
		}
	}
}

// TestStoppedJobSavesItsState: a job that is stopped while it defers its state saves it first.
func TestStoppedJobSavesItsState(t *testing.T) {
	t.Parallel()
	b := randomBus(t)
	ctx, stop := context.WithCancel(t.Context())
	watchCheckpoints(b, func(c checkpoint.Checkpoint, _ int) {
		if c.Deferred != nil && c.Rows.In > 100 {
			stop()
		}
	})
	config := trialConfig(b, querytest.Plan(t, b, joinSpec), deferring())
	err := NewJob(config).Run(ctx)
	if c := storedCheckpoint(t, b); !errors.Is(err, context.Canceled) || c.Deferred != nil || c.Completed {
		t.Fatalf("%v after %+v", err, c)
	}
	got, err := RunTrial(t.Context(), config, nil)
	if err != nil {
		t.Fatal(err)
	}
	compareTrials(t, got, runTrial(t, randomBus(t), joinSpec, Options{}))
}

// killWhileDeferring runs a job until it has committed some results without its state.
func killWhileDeferring(t *testing.T, b *fakebus.Bus, config Config) checkpoint.Checkpoint {
	t.Helper()
	dead := false
	watchCheckpoints(b, func(c checkpoint.Checkpoint, _ int) { dead = c.Deferred != nil && c.Rows.Out > c.Deferred.Rows.Out+50 })
	b.Interfere(func(int, bus.Txn) fakebus.Outcome {
		if dead {
			return fakebus.KillBefore
		}
		return fakebus.Pass
	})
	if err := NewJob(config).Run(t.Context()); !errors.Is(err, fakebus.ErrKilled) {
		t.Fatal(err)
	}
	b.Interfere(nil)
	return storedCheckpoint(t, b)
}

// wantEachWindowOnce fails if two results of windowsSpec have the same group and window, or if they are miscounted.
func wantEachWindowOnce(t *testing.T, got Trial) {
	t.Helper()
	seen := map[string]bool{}
	for _, text := range got.Results {
		var row map[string]any
		if err := json.Unmarshal(text, &row); err != nil {
			t.Fatal(err)
		}
		window := fmt.Sprint(row["k"], " ", row["window_start"])
		if seen[window] {
			t.Errorf("the window %s is written twice", window)
		}
		seen[window] = true
	}
	if got.Rows.Out != int64(len(got.Results)) {
		t.Errorf("%d results are counted as %d", len(got.Results), got.Rows.Out)
	}
}

// TestRecomputationWithoutRecords: if records since the last save are gone, the query fails. When it continues without
// them, it warns, and neither repeats a window nor loses its counts.
func TestRecomputationWithoutRecords(t *testing.T) {
	t.Parallel()
	for _, kept := range []log.Offset{0, 20} {
		b := randomBus(t)
		config := trialConfig(b, querytest.Plan(t, b, windowsSpec), deferring())
		c := killWhileDeferring(t, b, config)
		if err := b.Trim("in", 0, c.Replayed(0)[0].To-kept); err != nil {
			t.Fatal(err)
		}
		if err := NewJob(config).Run(t.Context()); fault.KindOf(err) != fault.OutOfRange {
			t.Fatalf("without the records: %v", err)
		}
		config.SkipDeleted = true
		got, err := RunTrial(t.Context(), config, nil)
		if err != nil {
			t.Fatal(err)
		}
		wantEachWindowOnce(t, got)
		if warnings := fmt.Sprint(storedCheckpoint(t, b).Warnings); !strings.Contains(warnings, RecomputedWarning) ||
			got.Rows.In != 350 {
			t.Errorf("%d of 350 records are counted, with the warnings %s", got.Rows.In, warnings)
		}
	}
}

// overtakingBus deletes the first 160 records of the first partition when the job is about to read offset 120 or later.
type overtakingBus struct{ *fakebus.Bus }

func (b overtakingBus) Read(topic string, p int32, from log.Offset, most int, buf []byte) (log.Frames, error) {
	if topic == "in" && p == 0 && from >= 120 {
		if err := b.Trim(topic, p, 160); err != nil {
			return log.Frames{}, err
		}
	}
	return b.Bus.Read(topic, p, from, most, buf)
}

// TestOvertakenByRetention: a job whose next records have been deleted saves its state before it fails.
func TestOvertakenByRetention(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, nil)
	for row := range slices.Chunk(randomRows(rand.New(rand.NewPCG(5, 9)), 200), 10) {
		querytest.Append(t, b, 0, row...)
	}
	o := deferring()
	o.ReadBytes = 1
	o.Workers = 1 // reading ahead could delete the records before the first commit, which would then not be deferred
	config, deferred := trialConfig(b, querytest.Plan(t, b, windowsSpec), o), false
	config.Topics = overtakingBus{b}
	watchCheckpoints(b, func(c checkpoint.Checkpoint, _ int) { deferred = deferred || c.Deferred != nil })
	err := NewJob(config).Run(t.Context())
	if c := storedCheckpoint(t, b); fault.KindOf(err) != fault.OutOfRange || !deferred || c.Deferred != nil ||
		c.Rows.In != 120 {
		t.Errorf("%v after %+v", err, c)
	}
}

// TestOvertakenAfterASave: a job also commits the records that it has read since it last saved its state, because it
// cannot read them again. That does not depend on whether it may defer its state.
func TestOvertakenAfterASave(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		spec         string
		saveInterval time.Duration
	}{
		"may defer":     {windowsSpec, time.Hour},
		"always saves":  {windowsSpec, 0},
		"without state": {`{"name":"q","source":{"topic":"in"}}`, time.Hour},
	} {
		b := querytest.Bus(t, nil)
		for row := range slices.Chunk(randomRows(rand.New(rand.NewPCG(5, 9)), 200), 10) {
			querytest.Append(t, b, 0, row...)
		}
		o := deferring()
		o.ReadBytes, o.EpochRows, o.EpochBytes = 1, 1000, 1<<20 // no epoch ends before the failure, so none is deferred
		o.SaveInterval = c.saveInterval
		config := trialConfig(b, querytest.Plan(t, b, c.spec), o)
		config.Topics = overtakingBus{b}
		err := NewJob(config).Run(t.Context())
		if at := storedCheckpoint(t, b); fault.KindOf(err) != fault.OutOfRange || at.Deferred != nil || at.Rows.In != 120 {
			t.Errorf("%s: %v after %d records, want 120", name, err, at.Rows.In)
		}
	}
}

// TestRecomputationWithOtherRows: the job warns if it computes as many rows as before, but other ones.
func TestRecomputationWithOtherRows(t *testing.T) {
	t.Parallel()
	b := randomBus(t)
	config := trialConfig(b, querytest.Plan(t, b, joinSpec), deferring())
	killWhileDeferring(t, b, config)
	config.Plan = querytest.Plan(t, b, strings.Replace(joinSpec, `"a":`, `"c":`, 1))
	if err := NewJob(config).SaveDeferred(t.Context()); err != nil {
		t.Fatal(err)
	}
	if c := storedCheckpoint(t, b); c.Deferred != nil || c.Completed || !strings.Contains(fmt.Sprint(c.Warnings), RecomputedWarning) {
		t.Errorf("%+v", c)
	}
}

// TestRelease04RefusesDeferredState: that release cannot decode the checkpoint, so it cannot continue with an old
// state.
func TestRelease04RefusesDeferredState(t *testing.T) {
	t.Parallel()
	var old struct {
		StateFrom log.Offset `json:"state_from"`
	}
	c := checkpoint.Checkpoint{StateFrom: 7}
	if err := json.Unmarshal(bus.EncodeDoc(c), &old); err != nil || old.StateFrom != 7 {
		t.Errorf("with the state: %+v, %v", old, err)
	}
	c.Deferred = &checkpoint.DeferredState{Checksum: 9}
	if err := json.Unmarshal(bus.EncodeDoc(c), &old); err == nil {
		t.Error("a checkpoint without the state is decoded")
	}
	if now, err := bus.DecodeDoc[checkpoint.Checkpoint](bus.Doc{Value: bus.EncodeDoc(c)}); err != nil || now.StateFrom != 7 ||
		now.Deferred.Checksum != 9 {
		t.Errorf("%+v, %v", now, err)
	}
}

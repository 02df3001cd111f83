package engine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// residentSpec returns a bounded query over the topic "in".
func residentSpec(delay int, steps string) string {
	return fmt.Sprintf(`{"name":"q","source":{"topic":"in","event_time":"t","until":"end","max_out_of_orderness":%d},%s}`,
		delay, steps)
}

func selfJoinSpec(kind, right string) string {
	return `{"name":"q","join":{"type":"left","on":[["k","k"]],` + kind +
		`"left":{"topic":"in","event_time":"t","until":"end"},` +
		`"right":{"topic":"in","event_time":"t","until":"end"` + right + `}},"select":{"l":"left.t","r":"right.t"}}`
}

// cyclingRows returns two partitions of rows with the event times from 0 to n, whose keys k come again after some rows.
// The number of keys is odd, so each key alternates between the partitions. The fields often and seldom are keys
// that some rows have for themselves.
func cyclingRows(n, keys int) (partitions [2][]string) {
	for i := range n {
		often, seldom := i%keys, i/900
		if i%5 == 0 {
			often = -i
		}
		if i%50 == 0 {
			seldom = -i
		}
		partitions[i%2] = append(partitions[i%2],
			fmt.Sprintf(`{"t":%d,"k":"key-%d","g":%d,"often":%d,"seldom":%d}`, i, i%keys, i%3, often, seldom))
	}
	return partitions
}

// stateLogWatch has figures of the state log of a query.
type stateLogWatch struct {
	epoch, largestEpoch int   // bytes appended for one checkpoint
	largestState        int64 // in memory
	largestLog          int64 // including the records of epochs that were never committed
	rewrites            int   // completed, other than full snapshots
	sizes               []int // by offset
	first               int   // offset
}

func watchStateLog(t testing.TB, b *fakebus.Bus) *stateLogWatch {
	w, topic := &stateLogWatch{}, output.State.Topic("q1")
	var size int64
	b.Watch(func(txn bus.Txn) {
		begins := false
		for _, a := range txn.Appends {
			records := a.Block.Records(0, 0)
			for r, ok := records.Next(); ok && a.Topic == topic; r, ok = records.Next() {
				n := len(r.Key) + len(r.Value)
				w.sizes, w.epoch, size = append(w.sizes, n), w.epoch+n, size+int64(n)
				begins = begins || string(r.Key) == "\xfe\x01" // epochBegin in package state
			}
		}
		w.largestLog = max(w.largestLog, size)
		for _, trim := range txn.Trims {
			if trim.Topic == topic && begins {
				w.rewrites++
			}
			for ; trim.Topic == topic && w.first < int(trim.Before); w.first++ {
				size -= int64(w.sizes[w.first])
			}
		}
		for _, d := range txn.Puts {
			saved, err := bus.DecodeDoc[checkpoint.Checkpoint](d)
			if err != nil {
				t.Error(err)
			}
			w.largestState = max(w.largestState, saved.StateBytes)
			w.largestEpoch, w.epoch = max(w.largestEpoch, w.epoch), 0
		}
	})
	return w
}

func wasKilled(err error) bool { return errors.Is(err, fakebus.ErrKilled) }

// TestRewriteIsSpreadOverEpochs: the state log stays within a multiple of the state, although no epoch writes more than
// a small part of the state.
func TestRewriteIsSpreadOverEpochs(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const counts = `"aggregate":{"n":"count()"}`
	for name, spec := range map[string]string{
		"tumbling":    residentSpec(0, `"group_by":["k"],"window":{"tumbling":"1h"},`+counts),
		"hopping":     residentSpec(0, `"group_by":["k"],"window":{"hopping":"2h","every":"1h"},`+counts),
		"large group": residentSpec(0, `"window":{"tumbling":"1h"},"aggregate":{"n":"count_distinct(k)","m":"mode(k)"}`),
		"sessions":    residentSpec(0, `"group_by":["k"],"window":{"session":"1h"},`+counts),
		"join":        selfJoinSpec(`"window":{"within":400},`, ""),
		"table":       selfJoinSpec("", `,"table":{"ttl":"1h"}`),
		"held rows":   residentSpec(400, `"distinct":{"by":["g"],"within":10}`),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rows := cyclingRows(9000, 401)
			b := querytest.Bus(t, rows[:]...)
			w := watchStateLog(t, b)
			runTrial(t, b, spec, Options{BatchRows: 4, EpochRows: 8, ReadBytes: 1, Workers: 1, StateChunkBytes: 500,
				StateLogBytes: 1, FixedEpochs: true})
			if w.rewrites == 0 || w.largestEpoch > 5000 || w.largestLog > 6*w.largestState {
				t.Errorf("%d rewrites; %d bytes in an epoch and %d in the log, for %d bytes of state",
					w.rewrites, w.largestEpoch, w.largestLog, w.largestState)
			}
		})
	}
}

// TestKillsDuringRewrites: a job that continues from any point of a rewrite has the same results. Transactions are also
// applied twice and late.
func TestKillsDuringRewrites(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const large = `"aggregate":{"all":"collect(k)","n":"count_distinct(t)","about":"approx_count_distinct(t)"}`
	const small = `"aggregate":{"n":"count()","last":"last(t)"}`
	for name, spec := range map[string]string{
		"hopping":      residentSpec(0, `"group_by":["k"],"window":{"hopping":300,"every":100},`+small),
		"large groups": residentSpec(0, `"window":{"tumbling":700},`+large),
		// A session has a partial session for each row, and is still open when the first of these have ended. Other
		// sessions end all the time.
		"chains of sessions": residentSpec(0, `"group_by":["often"],"window":{"session":130},`+small),
		"large sessions":     residentSpec(0, `"group_by":["seldom"],"window":{"session":20},`+large),
		"join":               selfJoinSpec(`"window":{"within":70},`, ""),
		"table":              selfJoinSpec("", `,"table":{"ttl":"1h"}`),
		"held rows":          residentSpec(100, `"distinct":{"by":["k"],"within":100}`),
		"top": residentSpec(0, `"group_by":["t","k"],"window":{"tumbling":1400},"aggregate":{"n":"count()"},`+
			`"top":{"by":"-t","n":20,"per":["k"]}`),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rows := cyclingRows(1500, 61)
			want := runTrial(t, querytest.Bus(t, rows[:]...), spec, Options{})
			b := querytest.Bus(t, rows[:]...)
			w, random, trimmed := watchStateLog(t, b), rand.New(rand.NewPCG(1, 2)), false
			b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
				trimmed = trimmed || len(txn.Trims) > 0
				switch n := random.IntN(40); {
				case n < 4:
					return fakebus.DelayedUnknown
				case n < 20 && trimmed || random.IntN(200) == 0: // mostly when the log begins with a rewrite
					trimmed = false
					return fakebus.KillBefore + fakebus.Outcome(n%3)
				}
				return fakebus.Pass
			})
			config := trialConfig(b, querytest.Plan(t, b, spec), Options{BatchRows: 8, EpochRows: 16, EpochBytes: 1000,
				ReadBytes: 1, Workers: 1, StateChunkBytes: 1500, RewriteBytes: 4000, FixedEpochs: true})
			got, err := RunTrial(t.Context(), config, wasKilled)
			if err != nil {
				t.Fatal(err)
			}
			compareTrials(t, got, want)
			if w.rewrites < 3 || got.Runs < 3 {
				t.Errorf("%d rewrites and %d jobs: the case shows nothing", w.rewrites, got.Runs)
			}
		})
	}
}

// TestStateLogOfShortJobs: the state log stays bounded if no job lives long enough for a rewrite, and each leaves
// records that were never committed.
func TestStateLogOfShortJobs(t *testing.T) {
	t.Parallel()
	rows := cyclingRows(5000, 201)
	b := querytest.Bus(t, rows[:]...)
	w, epochs := watchStateLog(t, b), 0
	b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
		if len(txn.Puts) > 0 && len(txn.Appends) > 0 {
			if epochs++; epochs%4 == 0 {
				return fakebus.KillBefore
			}
		}
		return fakebus.Pass
	})
	spec := residentSpec(0, `"group_by":["k"],"window":{"tumbling":"1h"},"aggregate":{"n":"count()"}`)
	got, err := RunTrial(t.Context(), trialConfig(b, querytest.Plan(t, b, spec), Options{BatchRows: 16, EpochRows: 16,
		Workers: 1, StateChunkBytes: 200, StateLogBytes: 1, FixedEpochs: true}), wasKilled)
	if err != nil {
		t.Fatal(err)
	}
	compareTrials(t, got, runTrial(t, querytest.Bus(t, rows[:]...), spec, Options{}))
	if w.largestLog > 8*w.largestState || w.rewrites > 0 {
		t.Errorf("%d rewrites; %d bytes in the log for %d bytes of state", w.rewrites, w.largestLog, w.largestState)
	}
}

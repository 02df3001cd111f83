package engine

import (
	"compress/gzip"
	"encoding/json"
	"os"
	"slices"
	"testing"

	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// recordedRun is a run of a query over two partitions, by a job that kept all state in the format of release 0.3.
type recordedRun struct {
	Name, Spec   string
	Input        [2][]string
	Transactions []recordedTransaction
}

type recordedTransaction struct {
	Appends []recordedAppend
	Puts    map[string]string
	Trims   map[string]int64 // the first offset that is kept, by topic
}

type recordedAppend struct {
	Topic   string
	Count   int
	Headers bool
	Records []byte
}

// after returns a bus on which the run has crashed after n transactions.
func (r *recordedRun) after(t *testing.T, n int) *fakebus.Bus {
	b := querytest.Bus(t, r.Input[:]...)
	for _, topic := range output.Topics("q1") {
		if err := output.Open(t.Context(), b, topic, fakebus.DataShard); err != nil {
			t.Fatal(err)
		}
	}
	for _, recorded := range r.Transactions[:n] {
		txn := bus.Txn{Shard: fakebus.DataShard}
		for _, a := range recorded.Appends {
			block := log.Block{Count: a.Count, Bytes: a.Records, Headers: a.Headers}
			txn.Appends = append(txn.Appends, bus.Append{Topic: a.Topic, Block: block})
		}
		for key, value := range recorded.Puts {
			txn.Puts = append(txn.Puts, bus.Doc{Key: key, Value: []byte(value)})
		}
		for topic, first := range recorded.Trims {
			txn.Trims = append(txn.Trims, bus.Trim{Topic: topic, Before: log.Offset(first)})
		}
		if _, err := b.Transact(t.Context(), txn); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

func recordedRuns(t *testing.T) (runs []recordedRun) {
	file, err := os.Open("testdata/release03.json.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	text, err := gzip.NewReader(file)
	if err == nil {
		err = json.NewDecoder(text).Decode(&runs)
	}
	if err != nil || len(runs) == 0 {
		t.Fatalf("%d runs: %v", len(runs), err)
	}
	return runs
}

// TestStateOfRelease03: a job continues from any transaction of a recorded run, and converts its state. It is killed
// once around the conversion. The old format does not say which groups have been emitted, so rows may come twice.
func TestStateOfRelease03(t *testing.T) {
	t.Parallel()
	for _, run := range recordedRuns(t) {
		t.Run(run.Name, func(t *testing.T) {
			t.Parallel()
			rowsOf := func(trial Trial) []string {
				return slices.Compact(slices.Sorted(slices.Values(stringsOf(trial.Results))))
			}
			want := rowsOf(runTrial(t, run.after(t, 0), run.Spec, Options{}))
			if len(want) == 0 {
				t.Fatal("the query has no results")
			}
			for n := 1; n < len(run.Transactions); n++ {
				b := run.after(t, n)
				b.Interfere(func(call int, _ bus.Txn) fakebus.Outcome {
					if call == 1+n%4 {
						return fakebus.KillAfter
					}
					return fakebus.Pass
				})
				o := Options{BatchRows: 8, EpochRows: 16, StateChunkBytes: 1000, FixedEpochs: true}
				got, err := RunTrial(t.Context(), trialConfig(b, querytest.Plan(t, b, run.Spec), o), wasKilled)
				if err != nil || !slices.Equal(rowsOf(got), want) {
					t.Fatalf("after %d transactions: %v; got\n%s\nwant\n%s", n, err, rowsOf(got), want)
				}
			}
		})
	}
}

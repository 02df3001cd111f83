package engine

import (
	"fmt"
	"testing"
	"time"

	"leat/codecs/codecstest"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/stored/checkpoint"
)

// BenchmarkPause reports the most processor time and the most bytes of the state log between two checkpoints, for two
// sizes of state. Run it with -cpu 1 -benchtime 1x.
func BenchmarkPause(b *testing.B) {
	const source = `{"topic":"in","event_time":"t","until":"end"}`
	const groups = `{"name":"q","source":` + source + `,"group_by":["k"],"aggregate":{"n":"count()"},"window":`
	for _, keys := range []int{100_000, 1_000_000} {
		for _, c := range []struct{ name, spec string }{
			{"window", groups + `{"tumbling":"1d"}}`},
			{"session", groups + `{"session":"1d"}}`},
			{"join", fmt.Sprintf(`{"name":"q","join":{"on":[["t","never"]],"type":"left","window":{"within":%d},`+
				`"left":%s,"right":%[2]s},"select":{"k":"left.k"},"filter":"left.k < 0"}`, keys/2, source)},
		} {
			b.Run(fmt.Sprint(c.name, "/", keys), func(b *testing.B) {
				for b.Loop() {
					measurePause(b, c.spec, keys)
				}
			})
		}
	}
}

func measurePause(b *testing.B, spec string, keys int) {
	const rounds = 16
	topics, rows := querytest.Bus(b, nil), make([]string, keys)
	for round := range rounds {
		for k := range rows {
			rows[k] = fmt.Sprintf(`{"t":%d,"k":%d}`, round*keys+k, k)
		}
		querytest.Append(b, topics, 0, rows...)
	}
	began := codecstest.ProcessorTime(b)
	last, longest, bytes, most, state := began, time.Duration(0), 0, 0, int64(0)
	topics.Watch(func(txn bus.Txn) {
		for _, a := range txn.Appends {
			if a.Topic == output.State.Topic("q1") {
				bytes += len(a.Block.Bytes)
			}
		}
		for _, d := range txn.Puts {
			saved, _ := bus.DecodeDoc[checkpoint.Checkpoint](d)
			now := codecstest.ProcessorTime(b)
			if !saved.Sources[0].Partitions[0].Finished() { // at the end, all windows are sorted for their output
				longest, most, state = max(longest, now-last), max(most, bytes), max(state, saved.StateBytes)
			}
			last, bytes = now, 0
		}
	})
	if err := NewJob(trialConfig(topics, querytest.Plan(b, topics, spec), Options{FixedEpochs: true})).Run(b.Context()); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(longest.Milliseconds()), "ms/longest-epoch")
	b.ReportMetric(float64(most)/(1<<20), "MiB/largest-epoch")
	b.ReportMetric(float64(state)/(1<<20), "MiB-state")
	b.ReportMetric((codecstest.ProcessorTime(b) - began).Seconds(), "core-s")
}

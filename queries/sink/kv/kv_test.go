package kv_test

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"

	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/sinktest"
	. "leat/queries/sink"
	"leat/queries/sink/kv"
)

// monotone watches a namespace: no key may ever go back to an older row.
type monotone struct {
	mu   sync.Mutex
	seen map[string]int
	back string
}

func (m *monotone) look(b *fakebus.Bus) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, value := range b.Namespace("ns") {
		var row struct{ A int }
		if json.Unmarshal([]byte(value), &row) != nil || row.A < m.seen[key] {
			m.back = fmt.Sprintf("key %s went from row %d to %s", key, m.seen[key], value)
		}
		m.seen[key] = row.A
	}
}

// TestSemantics09KVSink: whatever fails at whatever write, and with several pumps at
// once, each key goes through the rows of the log forwards only and ends at the last.
func TestSemantics09KVSink(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	outcomes := []fakebus.Outcome{
		fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.DelayedUnknown, fakebus.Refused,
		fakebus.KillBefore, fakebus.KillAfter, fakebus.KillDelayed,
	}
	const n, keys = 60_000, 23
	var rows []string
	want, skipped := map[string]string{}, int64(0)
	for i := range n {
		row := fmt.Sprintf(`{"a":%d,"k":"%d"}`, i, i*i%keys)
		if i%100 == 0 {
			row = fmt.Sprintf(`{"a":%d}`, i)
			skipped++
		} else {
			want[fmt.Sprint(i*i%keys)] = row
		}
		rows = append(rows, row)
	}
	b := querytest.Bus(t, rows)
	spec := `{"name":"q","source":{"topic":"in","until":"end"},"sink":{"kv":"ns","key":"k"}}`
	sinktest.RunQuery(t, b, querytest.Plan(t, b, spec), engine.Options{})
	var mu sync.Mutex
	most := 0
	b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
		mu.Lock()
		defer mu.Unlock()
		most = max(most, len(txn.Puts))
		if r.IntN(2) == 0 {
			return outcomes[r.IntN(len(outcomes))]
		}
		return fakebus.Pass
	})
	watch := &monotone{seen: map[string]int{}}
	sink := querytest.Plan(t, b, spec).Sinks[0]
	var all sync.WaitGroup
	pumps := make([]int, 3)
	for i := range pumps {
		all.Go(func() { pumps[i] = sinktest.PumpAll(t, b, sink, kv.Driver{}, func() { watch.look(b) }) })
	}
	all.Wait()
	if pumps[0]+pumps[1]+pumps[2] < 6 {
		t.Errorf("only %v pumps: nothing was tested", pumps)
	}
	if watch.back != "" {
		t.Error(watch.back)
	}
	got := b.Namespace("ns")
	for key, row := range want {
		if got[key] != row {
			t.Errorf("key %s is %s, want %s", key, got[key], row)
		}
	}
	if len(got) != len(want) {
		t.Errorf("%d keys, want %d", len(got), len(want))
	}
	if p, _, err := LoadProgress(b, &fakebus.Spaces{}, fakebus.DataShard, "q1", sink); err != nil || p.Done != n || p.Skipped != skipped || p.LastSkip.Offset != n-100 {
		t.Errorf("the progress is %+v, %d are to be skipped", p, skipped)
	}
	if dead := querytest.Records(t, b, output.Dead.Topic("q1"), 0); len(dead) != int(skipped) {
		t.Errorf("%d dead letters, want %d", len(dead), skipped)
	}
	if most != len(want)+1 {
		t.Errorf("a transaction of %d documents, not one for each key and the progress", most)
	}
}

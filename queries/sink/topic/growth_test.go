package topic_test

import (
	"fmt"
	"slices"
	"testing"

	"leat/queries/engine"
	"leat/queries/querytest"
	"leat/queries/querytest/sinktest"
	"leat/queries/sink/topic"
)

// TestTopicGrowsUnderASink: a pump that goes on after the topic has got more partitions writes each row once, and the
// rows of a key stay in one partition.
func TestTopicGrowsUnderASink(t *testing.T) {
	t.Parallel()
	var rows []string
	for i := range 40 {
		rows = append(rows, fmt.Sprintf(`{"t":%d,"k":"k%d"}`, i, i%20))
	}
	b := querytest.Bus(t, append(rows, `{"t":1000}`))
	if err := b.CreateTopic("out", 2); err != nil {
		t.Fatal(err)
	}
	spec := `{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},"group_by":["k"],"window":{"tumbling":20},` +
		`"aggregate":{"n":"count()"},"sink":{"topic":"out","key":"k"}}`
	sinktest.RunQuery(t, b, querytest.Plan(t, b, spec), engine.Options{})
	first := sinktest.Config(b, querytest.Plan(t, b, spec).Sinks[0], topic.Driver{Topics: b.Sinks()}, sinktest.Nothing).NewWriter()
	if err := first.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := first.Write(t.Context(), 20); err != nil {
		t.Fatal(err)
	}
	if err := b.Grow("out", 7); err != nil {
		t.Fatal(err)
	}
	sinktest.PumpAll(t, b, querytest.Plan(t, b, spec).Sinks[0], topic.Driver{Topics: b.Sinks()}, sinktest.Nothing)
	var all []string
	for p := range int32(7) {
		got := querytest.Records(t, b, "out", p)
		if p >= 2 && len(got) > 0 {
			t.Errorf("partition %d has %d rows", p, len(got))
		}
		all = append(all, got...)
	}
	slices.Sort(all)
	if len(all) != 41 || len(slices.Compact(all)) != 41 {
		t.Errorf("%d rows, want 41 different ones", len(all))
	}
}

// TestNarrowTopic: rows go to the partition with the number of their own, which begins again at 0.
func TestNarrowTopic(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"p":0}`}, []string{`{"p":1}`}, []string{`{"p":2}`}, []string{`{"p":3}`})
	if err := b.CreateTopic("out", 3); err != nil {
		t.Fatal(err)
	}
	spec := `{"name":"q","source":{"topic":"in","until":"end"},"sink":{"topic":"out"}}`
	sinktest.RunQuery(t, b, querytest.Plan(t, b, spec), engine.Options{Workers: 1})
	sinktest.PumpAll(t, b, querytest.Plan(t, b, spec).Sinks[0], topic.Driver{Topics: b.Sinks()}, sinktest.Nothing)
	for p, want := range [][]string{{`-={"p":0}`, `-={"p":3}`}, {`-={"p":1}`}, {`-={"p":2}`}} {
		got := querytest.Records(t, b, "out", int32(p))
		slices.Sort(got)
		querytest.WantRows(t, fmt.Sprint("partition ", p), got, want...)
	}
}

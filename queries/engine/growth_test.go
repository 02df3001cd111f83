package engine

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// TestPartitionsAreAdded: while a query runs, and while it does not, its topics get partitions. State that was saved
// before still belongs to the rows that it came from.
func TestPartitionsAreAdded(t *testing.T) {
	t.Parallel()
	const one = `{"name":"q","source":{"topic":"in","event_time":"t"},"group_by":["k"],"aggregate":{"n":"count()"},`
	for name, c := range map[string]struct {
		query string
		want  []string
	}{
		"windows": {
			one + `"window":{"tumbling":10}}`,
			[]string{`{"k":1,"n":3,"window_start":0,"window_end":10}`, `{"k":2,"n":2,"window_start":0,"window_end":10}`},
		},
		"sessions": {
			one + `"window":{"session":10}}`,
			[]string{`{"k":1,"n":3,"window_start":2,"window_end":15}`, `{"k":2,"n":2,"window_start":3,"window_end":14}`},
		},
		"join": {
			`{"name":"q","join":{"on":[["k","k"]],"window":{"tumbling":10},"left":{"topic":"in","event_time":"t"},"right":{"topic":"other","event_time":"t"}},
				"select":{"k":"left.k","l":"left.t","r":"right.t"}}`,
			[]string{`{"k":1,"l":2,"r":6}`, `{"k":1,"l":4,"r":6}`, `{"k":1,"l":5,"r":6}`, `{"k":2,"l":3,"r":7}`, `{"k":2,"l":4,"r":7}`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := growing{t: t, b: querytest.Bus(t, []string{`{"t":2,"k":1}`}, []string{`{"t":3,"k":2}`})}
			if err := g.b.CreateTopic("other", 1); err != nil {
				t.Fatal(err)
			}
			querytest.WantRows(t, "results", g.run(c.query, len(c.want)), c.want...)
		})
	}
}

// growing is a query whose topics get partitions.
type growing struct {
	t      *testing.T
	b      *fakebus.Bus
	config Config
}

// run returns the results, sorted, once there are so many.
func (g *growing) run(query string, results int) (got []string) {
	g.config = trialConfig(g.b, querytest.Plan(g.t, g.b, query), Options{GrowthCheck: time.Millisecond})
	g.add("other", 0, `{"t":6,"k":1}`)
	g.during(func() {
		testenv.Eventually(g.t, "the first rows are read", func() bool { return g.read(2, 2, 1, 1) })
		g.grow("in", 3)
		g.add("in", 2, `{"t":4,"k":1}`)
		testenv.Eventually(g.t, "the new partition is read", func() bool { return g.read(3, 3, 1, 1) })
	})
	g.grow("in", 4)
	g.grow("other", 3)
	g.add("in", 3, `{"t":5,"k":1}`)
	g.add("other", 2, `{"t":7,"k":2}`)
	g.during(func() { testenv.Eventually(g.t, "the others are read", func() bool { return g.read(4, 4, 3, 2) }) })
	g.add("in", 0, `{"t":4,"k":2}`)
	for p := range int32(4) {
		g.add("in", p, `{"t":50,"k":null}`)
	}
	for p := range int32(3) {
		g.add("other", p, `{"t":50,"k":null}`)
	}
	g.during(func() {
		testenv.Eventually(g.t, "the windows are closed", func() bool {
			rows, err := querytest.Collect(g.b, output.Results.Topic("q1"))
			if err != nil {
				g.t.Error(err)
			}
			got = got[:0]
			for _, row := range rows {
				got = append(got, string(row))
			}
			return len(got) >= results
		})
	})
	slices.Sort(got)
	return got
}

// during runs a job while something happens.
func (g *growing) during(what func()) {
	g.t.Helper()
	ctx, stop := context.WithCancel(g.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- NewJob(g.config).Run(ctx) }()
	what()
	stop()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		g.t.Errorf("the query ended with %v", err)
	}
}

// read reports whether the checkpoint has the given numbers of partitions and records for each source.
func (g *growing) read(want ...int) bool {
	saved, _, err := checkpoint.Load(g.b, fakebus.DataShard, "q1")
	for i, s := range saved.Sources {
		records := 0
		for _, p := range s.Partitions {
			records += int(p.Offset)
		}
		if len(s.Partitions) != want[2*i] || records != want[2*i+1] {
			return false
		}
	}
	return err == nil && len(saved.Sources) > 0
}

func (g *growing) add(topic string, p int32, row string) {
	g.t.Helper()
	if err := g.b.Append(topic, p, []byte(row)); err != nil {
		g.t.Fatal(err)
	}
}

func (g *growing) grow(topic string, partitions int32) {
	g.t.Helper()
	if err := g.b.Grow(topic, partitions); err != nil {
		g.t.Fatal(err)
	}
}

// TestGrowthEndsReadingAhead: nobody goes on reading for the readers that are replaced.
func TestGrowthEndsReadingAhead(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, slices.Repeat([]string{`{"t":1,"k":1}`}, 100))
	j := NewJob(trialConfig(b, querytest.Plan(t, b, `{"name":"q","source":{"topic":"in"}}`), Options{}))
	j.options = Options{BatchRows: 2, EpochRows: 4, Workers: 2, Backlog: 1}.withDefaults(1)
	defer j.workers.stop()
	if err := j.open(t.Context()); err != nil {
		t.Fatal(err)
	}
	if picked, err := j.processor.pick(); err != nil || j.step(t.Context(), picked) != nil {
		t.Fatal(picked, err)
	}
	before := j.flow.lanes[0]
	if before.ahead == nil {
		t.Fatal("nobody reads ahead")
	}
	if err := b.Grow("in", 2); err != nil {
		t.Fatal(err)
	}
	if err := j.grow(t.Context()); err != nil || len(j.flow.sources.Readers) != 2 {
		t.Fatalf("%v, %d readers", err, len(j.flow.sources.Readers))
	}
	if _, ended := before.ahead.first(); !ended {
		t.Error("the first reader still reads ahead")
	}
}

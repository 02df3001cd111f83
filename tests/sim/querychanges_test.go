package sim_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/simquery"
)

const (
	numbersPerWindow = 25
	// A batch ends within a window, so that a change finds state.
	numbersPerBatch = 35

	sumAll = `"source":{"topic":"numbers","event_time":"at"},"window":{"tumbling":"1s"},
		"aggregate":{"n":"count()","total":"sum(id)"}`
)

// TestPauseThroughEveryNode: whichever node is asked, a query stops, and continues where it stopped.
func TestPauseThroughEveryNode(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		c := sim.Start(t, seed, 3)
		s, nodes := startSumming(c, "changed", "witness"), c.Nodes()
		through := func(n *sim.Node, action string) {
			testenv.Succeeds(t, action, func() error { return c.Admin.CallAt(n, "POST", "/queries/changed/"+action, "").Failure() })
		}
		for i, n := range nodes {
			through(n, "pause")
			time.Sleep(time.Second) // the job stops after the answer
			read := s.next
			s.addAndAwait("witness")
			time.Sleep(time.Second)
			simquery.Await(c, "changed", "is paused and has read nothing", func(status simquery.Status) bool {
				return status.State == "paused" && status.Rows.In == read
			})
			through(nodes[(i+1)%len(nodes)], "resume")
			s.addAndAwait("changed")
		}
		c.Must(s.compare(s.results(0), s.next))
	})
}

// TestQueryChanges: the spec of a query is changed under load, and all nodes are killed right after the answer. If the
// state is kept, the new spec applies from some record on. After a rebuild, it applies to all records.
func TestQueryChanges(t *testing.T) {
	for _, nodes := range []int{1, 3}[:testenv.Count(1, 2)] {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				s := startSumming(sim.Start(t, seed, nodes), "changed")
				s.addAndAwait("changed")
				from := s.next
				s.changeAndKill("keep", `"filter":"id % 2 == 0",`+sumAll)
				last := s.next
				s.add()
				s.addAndAwait("changed")
				rows := s.results(0)
				for at := from; s.compare(rows, at) != nil; at++ {
					if at == last {
						t.Fatalf("these are not the rows of a spec that changed between records %d and %d: %s", from, last, rows)
					}
				}

				s.changeAndKill("rebuild", `"having":"n > 0",`+sumAll)
				status := s.addAndAwait("changed")
				if status.ResultsFrom == 0 {
					t.Fatalf("the results have not begun again: %+v", status)
				}
				s.Must(s.compare(s.results(status.ResultsFrom), s.next))
			})
		})
	}
}

// TestReplaceWithKills: a query is replaced again and again under load, and nodes are killed at random times during the
// handover. Each window is in the results exactly once.
func TestReplaceWithKills(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				s := startSumming(sim.Start(t, seed, nodes), "changed")
				s.addAndAwait("changed")
				for round := range testenv.Count(2, 4) {
					s.Go("producer", 20*time.Millisecond, s.producer.Step(s.add))
					s.Admin.Retry("PUT", "/queries/changed?state=replace",
						fmt.Sprintf(`{"name":"changed","having":"n > -%d",%s}`, round+1, sumAll))
					s.Sleep(0, 200*time.Millisecond)
					killed := s.Shuffled()[:1+round%2*(nodes-1)]
					sim.Kill(killed...)
					s.StopClients()
					for _, n := range killed {
						n.Start()
					}
					s.AwaitReady()
					status := s.addAndAwait("changed")
					if !strings.Contains(string(status.Spec), fmt.Sprint("-", round+1)) || status.ResultsFrom != 0 {
						t.Fatalf("no new version has taken over: %+v", status)
					}
					s.addAndAwait("changed")
					s.Must(s.compare(s.results(0), s.next))
				}
			})
		})
	}
}

// summing produces the numbers from 0 on, for queries that sum them by window.
type summing struct {
	*sim.Cluster
	producer simquery.Producer
	next     int
}

func startSumming(c *sim.Cluster, queries ...string) *summing {
	c.CreateTopic("numbers", 1)
	for _, name := range queries {
		simquery.Create(c, name, sumAll)
	}
	return &summing{Cluster: c}
}

// add queues a batch.
func (s *summing) add() {
	var lines []byte
	for range numbersPerBatch {
		lines = fmt.Appendf(lines, `{"id":%d,"at":%d}`+"\n", s.next, s.next*1000/numbersPerWindow)
		s.next++
	}
	s.producer.Add(simquery.Batch{Topic: "numbers", Lines: lines})
}

// addAndAwait stores another batch, and waits until a query has read all numbers.
func (s *summing) addAndAwait(query string) simquery.Status {
	s.add()
	s.producer.Flush(s.Cluster)
	return simquery.Await(s.Cluster, query, fmt.Sprintf("reads %d records", s.next), func(status simquery.Status) bool {
		return status.Rows.In == s.next && status.Rebuild == nil
	})
}

// changeAndKill gives the query "changed" another spec while numbers are produced, and then kills and starts all nodes.
func (s *summing) changeAndKill(state, members string) {
	s.Go("producer", 5*time.Millisecond, s.producer.Step(s.add))
	s.Sleep(0, 100*time.Millisecond)
	s.Admin.Retry("PUT", "/queries/changed?state="+state, `{"name":"changed",`+members+`}`)
	sim.Kill(s.Nodes()...)
	s.StopClients()
	for _, n := range s.Nodes() {
		n.Start()
	}
	s.AwaitReady()
}

func (s *summing) closedWindows() int { return (s.next - 1) / numbersPerWindow }

// results returns the results of the query "changed" from an offset on.
func (s *summing) results(from int) []string {
	return simquery.Results("changed").ReadAll(s.Cluster, s.Shuffled()[0], from+s.closedWindows())[from:]
}

// compare compares rows with the sums of all closed windows, in which only even numbers count from evenFrom on. The
// window that was open at that point has no values, because it has records of the old spec.
func (s *summing) compare(rows []string, evenFrom int) error {
	var want []string
	for w := range s.closedWindows() {
		if evenFrom > 0 && evenFrom < s.next && w == (evenFrom-1)/numbersPerWindow {
			want = append(want, fmt.Sprintf(`{"n":null,"total":null,"window_start":%d,"window_end":%d}`, w*1000, w*1000+1000))
			continue
		}
		count, total := 0, 0
		for id := w * numbersPerWindow; id < (w+1)*numbersPerWindow; id++ {
			if id < evenFrom || id%2 == 0 {
				count, total = count+1, total+id
			}
		}
		want = append(want, fmt.Sprintf(`{"n":%d,"total":%d,"window_start":%d,"window_end":%d}`, count, total, w*1000, w*1000+1000))
	}
	return simquery.Diff(rows, want)
}

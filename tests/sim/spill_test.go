package sim_test

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/cluster/disk"
	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/simquery"
	"leat/tests/spillload"
)

// spillLimit is the memory for the state of each query.
const spillLimit = 256 << 10

// TestSpill: a query whose state is 20 times its limit writes the results and late rows of one without a limit, in the
// same order, and frees its disk space afterwards. Its node is killed in each portion of the input, and returns with
// another number of workers.
func TestSpill(t *testing.T) {
	testenv.Slow(t)
	for _, kind := range spillload.Kinds() {
		t.Run(kind.Name, func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				in := spillload.NewInput(seed)
				filling, closing := in.AddFilling(spillLimit), in.AddClosing()
				want := runUnlimited(t, seed, in, kind)
				s := newSpilling(sim.Start(t, seed, 1), in)
				s.create(kind, 0, spillLimit)
				interrupt := func(portions []spillload.Portion) {
					for i, p := range portions {
						n := s.killDuring(p, kind.Name, want)
						runtime.GOMAXPROCS([]int{2, 7, 1}[i]) // there are no more workers than processors
						n.Start()
						s.awaitAllRead()
					}
				}
				interrupt(filling)
				s.checkSpilled()
				simquery.Await(s.Cluster, kind.Name, "has a local copy", func(status simquery.Status) bool {
					return status.Copy.Bytes > status.DiskBytes/4
				})
				full := s.diskUse()
				interrupt(closing)
				s.compare(kind.Name, want)
				s.awaitQuarterOf(full)
			})
		})
	}
}

// TestSpillTakeover is TestSpill for a window, sessions and a join, each on one of three nodes. Each is taken over
// once: the first while its state grows, the others while they release it.
func TestSpillTakeover(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		in, kinds := spillload.NewInput(seed), spillload.Kinds()[:3]
		filling, closing := in.AddFilling(spillLimit), in.AddClosing()
		var want []spillOutput
		for _, k := range kinds {
			want = append(want, runUnlimited(t, seed, in, k))
		}
		s := newSpilling(sim.Start(t, seed, 3, func(s *server.Settings) { s.StateBytes = 1 << 20 }), in)
		for i, k := range kinds {
			s.create(k, i, spillLimit)
		}
		interrupt := func(p spillload.Portion, i int) {
			s.awaitOnDisk(kinds[i].Name)
			n := s.killDuring(p, kinds[i].Name, want[i])
			s.awaitAllRead()
			n.Start()
			awaitSpreadLeaders(s.Cluster)
		}
		s.send(filling[:2]...)
		s.awaitAllRead()
		interrupt(filling[2], 0)
		s.checkSpilled()
		interrupt(closing[0], 1)
		interrupt(closing[1], 2)
		s.send(closing[2])
		for i, k := range kinds {
			s.compare(k.Name, want[i])
		}
	})
}

// TestSpillAfterFailover: each of three nodes has windows that take 60 % of its --max-state-bytes, and one node is
// killed. The node that takes its query over continues on disk, and no query fails.
func TestSpillAfterFailover(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		const budget = 8 << 20
		in, window := spillload.NewInput(seed), spillload.Kinds()[0]
		s := newSpilling(sim.Start(t, seed, 3, func(s *server.Settings) { s.StateBytes = budget }), in)
		for i := range s.Nodes() {
			window.Name = fmt.Sprint("windows_", i)
			s.create(window, i, 0)
		}
		isSmall := func(status simquery.Status) bool { return status.StateBytes < budget*60/100 }
		for slices.ContainsFunc(s.awaitAllRead(), isSmall) {
			s.send(in.Add(budget/100/spillload.RecordBytes, 0))
		}
		for i, status := range s.awaitAllRead() {
			if status.Node != s.Nodes()[i].ID || status.Spilled || status.StateBytes > budget*2/3 {
				t.Fatalf("%s should have 60 %% of %d bytes in memory, on a node of its own: %+v", s.queries[i], budget, status)
			}
		}
		lost := s.queries[s.Rand.IntN(len(s.queries))]
		s.killNodeOf(lost)
		s.awaitOnDisk(lost)
		s.send(in.AddClosing()...)
		want := runUnlimited(t, seed, in, window)
		for _, name := range s.queries {
			s.compare(name, want)
		}
	})
}

// spilling is a cluster with queries of package spillload.
type spilling struct {
	*sim.Cluster
	input   *spillload.Input
	queries []string
}

// newSpilling creates the topic, with the first portion of the input.
func newSpilling(c *sim.Cluster, in *spillload.Input) *spilling {
	awaitSpreadLeaders(c)
	c.CreateTopic("events", 1)
	s := &spilling{Cluster: c, input: in}
	s.send(in.Portions[0])
	return s
}

// awaitSpreadLeaders waits until the nodes lead the shards round-robin, as they prefer if each keeps all of them. Until
// then leaders move, and queries move with them.
func awaitSpreadLeaders(c *sim.Cluster) {
	testenv.Succeeds(c.T, "each shard has its preferred leader", func() error {
		nodes := c.Nodes()
		for i, n := range nodes {
			state, err := c.State(n)
			if err != nil {
				return err
			}
			for number, s := range state.Shards {
				if number%len(nodes) == i && s.Role != "leader" {
					return fmt.Errorf("%s does not lead shard %d", n, s.Shard)
				}
			}
		}
		return nil
	})
}

func (s *spilling) create(k spillload.Kind, node int, stateLimit int64) {
	s.Admin.Retry("POST", "/queries?node="+s.Nodes()[node].ID, k.Spec(stateLimit))
	s.queries = append(s.queries, k.Name)
}

func (s *spilling) send(portions ...spillload.Portion) {
	for _, p := range portions {
		for path, body := range s.input.Requests(p) {
			s.Admin.Retry("POST", path, body)
		}
	}
}

// killDuring sends a portion, and calls killNodeOf when a query has done a random part of the work that it causes.
func (s *spilling) killDuring(p spillload.Portion, name string, want spillOutput) *sim.Node {
	for _, n := range s.Nodes() {
		n.Disk.SetSyncDelay(10 * time.Millisecond) // otherwise that work takes no virtual time
	}
	before := simquery.Await(s.Cluster, name, "has a status", func(simquery.Status) bool { return true })
	s.send(p)
	in, out := before.Rows.In+s.Rand.IntN(p.Records()), 0
	if p.Closes() {
		all := len(want["results"])
		out = min(before.Rows.Out, int(float64(all)*p.ClosedBefore())) + s.Rand.IntN(2)*s.Rand.IntN(all/10)
	}
	now := simquery.Await(s.Cluster, name, fmt.Sprintf("reads %d rows and writes %d", in, out),
		func(status simquery.Status) bool { return status.Rows.In >= in && status.Rows.Out >= out })
	s.Logf("%s has read %d rows and written %d", name, now.Rows.In, now.Rows.Out)
	return s.killNodeOf(name)
}

// killNodeOf kills the node that runs a query. If there are other nodes, it waits until one has taken the query over.
func (s *spilling) killNodeOf(name string) *sim.Node {
	nodes := s.Nodes()
	if len(nodes) == 1 {
		sim.Kill(nodes[0])
		return nodes[0]
	}
	before := simquery.Await(s.Cluster, name, "has a node", func(status simquery.Status) bool { return status.Node != "" })
	victim := s.Node(before.Node)
	sim.Kill(victim)
	simquery.Await(s.Cluster, name, "is taken over", func(now simquery.Status) bool {
		return now.Node != "" && now.Node != before.Node && now.Checkpoint.Generation > before.Checkpoint.Generation
	})
	return victim
}

func (s *spilling) awaitOnDisk(name string) {
	simquery.Await(s.Cluster, name, "is on disk", func(status simquery.Status) bool { return status.Spilled })
}

// events returns the end and the size of the topic.
func (s *spilling) events() (next, bytes int64) {
	var topic struct {
		Detail []struct {
			Next  int64 `json:"next_offset"`
			Bytes int64
		}
	}
	s.Must(s.Admin.Retry("GET", "/broker/topics/events", "").Decode(&topic))
	return topic.Detail[0].Next, topic.Detail[0].Bytes
}

// awaitAllRead waits until the queries have committed all records of the topic, and returns their statuses.
func (s *spilling) awaitAllRead() (all []simquery.Status) {
	end, _ := s.events()
	isBehind := func(p simquery.Partition) bool { return p.Offset < end }
	for _, name := range s.queries {
		all = append(all, simquery.Await(s.Cluster, name, "reads all records", func(status simquery.Status) bool {
			return !status.Restoring && len(status.Partitions) > 0 && !slices.ContainsFunc(status.Partitions, isBehind)
		}))
	}
	return all
}

// checkSpilled checks that the states have the size that the test is about, and are on disk.
func (s *spilling) checkSpilled() {
	const least = spillload.Factor * spillLimit
	for _, name := range s.queries {
		simquery.Await(s.Cluster, name, fmt.Sprintf("has about %d bytes, on disk", least), func(got simquery.Status) bool {
			return got.StateBytes >= least && got.StateBytes <= least*3/2 && got.Spilled && got.DiskBytes >= got.StateBytes/2
		})
	}
}

// spillOutput has the rows of a query, by the name of their log.
type spillOutput map[string][]string

// runUnlimited runs a query without a limit and without interruption, on a node of its own.
func runUnlimited(t *testing.T, seed uint64, in *spillload.Input, k spillload.Kind) spillOutput {
	s := newSpilling(sim.Start(t, seed, 1), in)
	n := s.Nodes()[0]
	defer n.Stop()
	s.send(in.Portions[1:]...)
	s.Admin.Retry("POST", "/queries", k.BoundedSpec())
	got := simquery.Await(s.Cluster, k.Name, "completes", func(got simquery.Status) bool { return got.State == "completed" })
	if got.Misses > 0 || got.Rows.Out == 0 || got.Rows.Late == 0 || got.Rows.Dead+got.Rows.Failed > 0 {
		t.Fatalf("%s is not fit for a comparison: %+v", k.Name, got)
	}
	output := spillOutput{}
	for _, log := range []string{"results", "late"} {
		output[log] = simquery.Log("/queries/"+k.Name+"/"+log).ReadAll(s.Cluster, n, 1)
	}
	return output
}

func (s *spilling) compare(name string, want spillOutput) {
	s.awaitAllRead()
	for log, rows := range want {
		for _, n := range s.Nodes() {
			if !n.Running() {
				continue
			}
			got := simquery.Log("/queries/"+name+"/"+log).ReadAll(s.Cluster, n, len(rows))
			if err := simquery.Diff(got, rows); err != nil {
				s.Fatalf("%s/%s on %s differs from the run without a limit: %v", name, log, n, err)
			}
		}
	}
}

const stateLogFiles = "the files of the state logs"

// diskUse returns the bytes that the state of the only query takes on the only node, by what they measure.
func (s *spilling) diskUse() map[string]int64 {
	status, n := s.awaitAllRead()[0], s.Nodes()[0]
	_, events := s.events()
	return map[string]int64{
		"state_disk_bytes": status.DiskBytes, "state_log_bytes": status.Checkpoint.LogBytes, "state_copy": status.Copy.Bytes,
		"the files of the local copy": fileBytes(n, n.Settings.DataDir+"/local", "/state-"),
		// The directories of partitions do not tell their topics, so the logs that have no state are subtracted.
		stateLogFiles: fileBytes(n, n.Settings.DataDir+"/shards", "/p/") - events - status.ResultsBytes - status.LateBytes,
	}
}

// awaitQuarterOf waits until each figure of diskUse is at most a quarter of what it was. The query keeps running.
func (s *spilling) awaitQuarterOf(full map[string]int64) {
	n := s.Nodes()[0]
	testenv.Succeeds(s.T, "the disk use falls to a quarter", func() (err error) {
		time.Sleep(5 * time.Second) // measuring reads all files
		for what, now := range s.diskUse() {
			most := full[what] / 4
			if what == stateLogFiles { // each of the two logs keeps its segment with the oldest live record
				most = max(most, 2*disk.SegmentBytes(n.Disk, n.Settings.DataDir))
			}
			if now > most || full[what] <= 0 {
				err = errors.Join(err, fmt.Errorf("%s: %d KiB, from %d KiB", what, now>>10, full[what]>>10))
			}
		}
		return err
	})
}

// fileBytes returns the size of the files at or below path whose paths contain a text, without their holes. It
// ignores errors, because the node may delete files meanwhile.
func fileBytes(n *sim.Node, path, containing string) (total int64) {
	if file, err := n.Disk.Open(path); err == nil && strings.Contains(path, containing) {
		var block, hole [4096]byte
		for at, read := int64(0), len(block); read == len(block); at += int64(read) {
			read, _ = file.ReadAt(block[:], at)
			if block != hole {
				total += int64(read)
			}
		}
	}
	names, _ := n.Disk.List(path)
	for _, name := range names {
		total += fileBytes(n, path+"/"+name, containing)
	}
	return total
}

package sim_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/tests/sim"
)

// TestTieredRecords: every reader gets the same answers while ever more records move, and after crashes, an outage of
// the store, and a deletion within an object, after which the sweep deletes the one before it.
func TestTieredRecords(t *testing.T) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newTieredTopic(sim.Start(t, seed, 3, sim.Tiered, func(s *server.Settings) { s.Tiering.Keep = "4s" }), 1)
		s.moveEra(0)
		s.check("with one object")
		s.moveEra(1)
		sim.Kill(s.Shuffled()...)
		s.StartAll()
		s.moveEra(2)
		s.check("with three objects")

		s.Objects.FailShare(1)
		s.restartAll(sim.CutPower)
		s.expectError(0, 503, bus.CodeStoreUnavailable)
		s.Objects.Heal()
		s.check("after a power cut and an outage")

		oldest := s.Objects.Names()[0]
		within := s.partitions[0].eras[1] + 2*int64(eraRecords[1]) + 3 // of a compressed batch
		s.Admin.Retry("POST", "/broker/delete-before",
			fmt.Sprintf(`{"topic":"old","partition":0,"before_offset":%d}`, within))
		s.awaitFirst(func(*tieredPartition) int64 { return within })
		s.moveEra(3)
		time.Sleep(6 * time.Second)
		if names := s.Objects.Names(); slices.Contains(names, oldest) {
			s.Fatalf("the sweep has left %s among %v", oldest, names)
		}
		s.check("after a deletion, with no record on the disks")
		s.saveImages()
		s.restartAll(sim.CutPower)
		s.check("after a start from images")
	})
}

// restartAll also empties the caches.
func (s *tieredTopic) restartAll(end func(...*sim.Node)) {
	end(s.Shuffled()...)
	s.StartAll()
}

func (s *tieredTopic) saveImages() {
	for _, n := range s.Nodes() {
		n.SaveImages()
	}
	time.Sleep(time.Second)
}

// expectError checks that each node refuses a read of many records from an offset in time, with an error that has some
// words.
func (s *tieredTopic) expectError(offset int64, status int, code string, words ...string) {
	s.Admin.Expects = code
	defer func() { s.Admin.Expects = "" }()
	for _, n := range s.Nodes() {
		for from := offset; ; { // the records before the damage may come first
			var page struct {
				Next int64 `json:"next_offset"`
			}
			began := time.Now()
			r := s.Admin.CallAt(n, "GET", fmt.Sprint("/broker/consume/old/audit/0?limit=1000&offset=", from), "")
			if r.Decode(&page) == nil && page.Next > from {
				from = page.Next
				continue
			}
			lacks := slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(string(r.Body), word) })
			if took := time.Since(began); r.Status != status || r.Code() != code || lacks || took > 3100*time.Millisecond {
				s.Fatalf("%s answers after %s with %s, want %d %s with %q", n, took, r, status, code, words)
			}
			break
		}
	}
}

// TestLostObjects: a missing or damaged object is named, and never skipped. It can be put back, or its records can be
// deleted. A store that hangs or is not mounted has lost nothing.
func TestLostObjects(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newTieredTopic(sim.Start(t, seed, 3, sim.Tiered), 1)
		s.moveEra(0)
		s.moveEra(1)
		flip := func(at func(size int) int) func([]byte) []byte {
			return func(b []byte) []byte {
				b[at(len(b))] ^= 1
				return b
			}
		}
		name, end := s.Objects.Names()[0], s.partitions[0].eras[1]
		for _, damage := range []func([]byte) []byte{
			func([]byte) []byte { return nil },
			func(b []byte) []byte { return b[:len(b)-1] },
			flip(func(size int) int { return size / 2 }),
			flip(func(size int) int { return size - 30 }),
		} {
			putBack := s.Objects.Damage(name, damage)
			s.restartAll(sim.Kill)
			s.expectError(0, 500, bus.CodeObjectLost, name, fmt.Sprint("0 to ", end-1))
			putBack()
			time.Sleep(time.Second)
			s.checkConsume(s.Shuffled()[0], s.partitions[0])
		}
		for _, n := range s.Nodes() {
			s.Objects.Unmount(n)
		}
		s.restartAll(sim.Kill)
		s.expectError(0, 503, bus.CodeStoreUnavailable, "mounted")
		s.Objects.Heal()
		s.Objects.Hang()
		time.Sleep(time.Second)
		s.expectError(0, 503, bus.CodeStoreUnavailable)
		s.Objects.Remove(name)
		s.Objects.Heal()
		s.Admin.Retry("POST", "/broker/delete-before", fmt.Sprintf(`{"topic":"old","partition":0,"before_offset":%d}`, end))
		s.awaitFirst(func(*tieredPartition) int64 { return end })
		s.check("after the lost records were deleted")
	})
}

// TestTieredRetention: limits count both places, and objects expire whole. With "tier": false nothing more moves. A new
// topic with the same name has none of the old records.
func TestTieredRetention(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newTieredTopic(sim.Start(t, seed, 3, sim.Tiered), 1)
		for era := range 3 {
			s.moveEra(era)
		}
		s.set(`"tier":false,"local_ms":1`)
		time.Sleep(30 * time.Second)
		s.awaitAll("the last era has stayed", func(p *tieredPartition, e tieredExtent) bool { return e.Local == p.eras[3] })

		const kinds = 8 // of records in an era
		s.set(fmt.Sprint(`"max_bytes":`, kinds*eraRecordBytes*(eraRecords[3]+eraRecords[2]+eraRecords[1]/2)))
		s.awaitFirst(func(p *tieredPartition) int64 { return p.eras[1] })
		s.check("with a limit on the size")

		// The first records of the next era have expired, but not its last ones.
		p := s.partitions[0]
		s.set(fmt.Sprint(`"max_bytes":null,"ttl_ms":`, 2*3600_000+600_000))
		firstMs := p.appendMs[p.from(1, p.eras[1])[0].offset]
		s.Skip(time.UnixMilli(firstMs + 2*3600_000 + 600_000).Add(time.Minute).Sub(s.Nodes()[0].Clock.Now()))
		s.awaitFirst(func(p *tieredPartition) int64 { return p.eras[2] })
		s.check("with a limit on the age")

		s.Admin.Retry("DELETE", "/broker/topics/old", "")
		s = newTieredTopic(s.Cluster, 1)
		s.moveEra(0)
		s.check("in a new topic with the same name")
	})
}

// TestTieredRecordsTravel: the list of objects reaches a new replica, a new shard and a restored cluster, without the
// records in them.
func TestTieredRecordsTravel(t *testing.T) {
	testenv.Slow(t)
	sim.Test(t, func(t *testing.T, seed uint64) {
		s := newTieredTopic(sim.Start(t, seed, 3, sim.Tiered), 4)
		s.moveEra(0)
		s.moveEra(1)
		s.Admin.Retry("POST", "/broker/delete-before", `{"topic":"old","partition":0,"before_offset":100}`)
		s.partitions[0].first = 100
		objects := s.Objects.Names()

		added := s.AddMember()
		added.Start()
		s.Within(sim.SettleLimit, "a partition is in the new shard", func() error {
			if shards := s.AwaitSettled().Shards; len(shards) < 5 || len(added.Glob("shards/5/p/*-0/*")) == 0 {
				return fmt.Errorf("there are %d shards, and %s has %v", len(shards), added, added.Glob("shards/*/p/*/*"))
			}
			return nil
		})
		s.check("after a split")
		if got := s.Objects.Names(); !slices.Equal(got, objects) {
			s.Fatalf("the split has changed the objects from %v to %v", objects, got)
		}

		backup := s.Admin.Retry("GET", "/cluster/backup", "").Body
		if len(backup) > 1<<20 {
			s.Fatalf("the backup has %d bytes, so it has records of objects", len(backup))
		}
		sim.Kill(s.Nodes()...)
		s.Restore(backup)
		s.check("after a restore")
	})
}

// TestTieringNeedsEveryNode: nothing moves while one node has another store, or none.
func TestTieringNeedsEveryNode(t *testing.T) {
	testenv.Slow(t)
	for name, change := range map[string]func(*sim.Node){
		"unshared": func(n *sim.Node) { n.Objects = sim.NewObjectStore(0) },
		"no flag":  func(n *sim.Node) { n.Settings.Tiering = server.Tiering{} },
	} {
		t.Run(name, func(t *testing.T) {
			sim.Test(t, func(t *testing.T, seed uint64) {
				c := sim.New(t, seed, 3, sim.Tiered)
				odd := c.Nodes()[0]
				change(odd)
				c.StartAll()
				s := newTieredTopic(c, 1)
				s.set(`"local_ms":1`)
				for _, leader := range c.Nodes()[:2] {
					for shard := range uint64(4) {
						c.Transfer(1+shard, leader)
					}
					time.Sleep(20 * time.Second)
				}
				if names := append(c.Objects.Names(), odd.Objects.Names()...); len(names) > 0 {
					c.Fatalf("records have moved to %v", names)
				}
				odd.Stop()
				odd.Objects = c.Objects
				sim.Tiered(&odd.Settings)
				odd.Start()
				s.moveEra(3)
				s.check("with the same store on all nodes")
			})
		})
	}
}

package cluster

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/proposal"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// TestReplicaDiverges: a replica whose state differs from that of the majority stops, whether it follows or leads,
// and cannot be started again. The others keep running and report it.
func TestReplicaDiverges(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, leads := range []bool{false, true} {
		runVirtual(t, fmt.Sprintf("leads=%t", leads), func(t *testing.T) {
			strays := make(map[string]*stray)
			g := startGroup(t, 3, func(c *Config) {
				c.CompareEvery = 50 * time.Millisecond
				own := &stray{}
				strays[c.NodeID] = own
				c.intercept = func(shard uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
					return &strayMachine{m, shard, own}
				}
			})
			g.createTopic("orders", 1)
			g.append("orders", 0, "first")
			shard := g.nodes[0].shards.Topic("orders").Shards[0]
			victim := g.follower(shard)
			if leads {
				victim = g.leader(shard)
			}
			g.awaitCompared(shard)
			strays[g.configs[victim].NodeID].due.Store(shard)
			// Comparisons follow what is written.
			through := g.nodes[(victim+1)%3].Forwarding()
			err := g.awaitEnd(victim, func() {
				// It may be just the one asked that ends.
				_, _ = through.Append(within(t, time.Second), bus.Append{Topic: "orders", Block: block("more")})
			})
			if f := fault.As(err); f == nil || f.Code != "diverged" {
				t.Fatalf("it ended with %v", err)
			}
			g.nodes[victim] = nil
			if _, err := Open(t.Context(), listening(t, g.configs[victim])); err == nil || fault.As(err).Code != "diverged" {
				t.Errorf("it starts again: %v", err)
			}
			g.append("orders", 0, "last")
			testenv.Eventually(t, "the others tell", func() bool {
				for _, r := range g.nodes {
					if r == nil {
						continue
					}
					at := slices.IndexFunc(r.Members(), func(m bus.Member) bool { return m.ID == g.configs[victim].NodeID })
					if got := r.Members()[at].Diverged; !slices.Equal(got, []uint64{shard}) {
						return false
					}
				}
				return true
			})
		})
	}
}

// stray lets a shard of a node apply a change that the other nodes do not have, after its next entries.
type stray struct{ due atomic.Uint64 } // the shard, 0 = none

type strayMachine struct {
	sm.IOnDiskStateMachine
	shard uint64
	*stray
}

func (m *strayMachine) Update(entries []sm.Entry) ([]sm.Entry, error) {
	entries, err := m.IOnDiskStateMachine.Update(entries)
	if err == nil && m.due.CompareAndSwap(m.shard, 0) {
		other := proposal.Txn{Puts: []proposal.Put{{Key: "nobody wrote this"}}}
		_, err = m.IOnDiskStateMachine.Update([]sm.Entry{{Index: entries[len(entries)-1].Index, Cmd: other.Encode(proposal.Begin(nil))}})
	}
	return entries, err
}

// awaitCompared waits until every node was seen to have the state of the majority.
func (g *group) awaitCompared(shard uint64) {
	g.t.Helper()
	testenv.Eventually(g.t, "the replicas are compared", func() bool {
		for _, r := range g.nodes {
			if r != nil && r.shards.Get(shard).ComparedIndex.Load() == 0 {
				g.append("orders", 0, "something to compare")
				return false
			}
		}
		return true
	})
}

// awaitEnd waits until a node ends by itself, and calls meanwhile until then.
func (g *group) awaitEnd(i int, meanwhile func()) error {
	g.t.Helper()
	deadline := time.After(testenv.Patience)
	for {
		select {
		case err := <-g.nodes[i].over:
			g.nodes[i].over <- nil // that is how it was meant to end
			return err
		case <-deadline:
			g.t.Fatalf("node %d goes on", i)
		case <-time.After(20 * time.Millisecond):
			meanwhile()
		}
	}
}

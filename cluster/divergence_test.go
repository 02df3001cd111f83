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
			strays := make(map[string]*divergenceTrigger)
			g := startGroup(t, 3, func(c *Config) {
				c.CompareEvery = 50 * time.Millisecond
				own := &divergenceTrigger{}
				strays[c.NodeID] = own
				c.intercept = func(shard uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
					return &divergingMachine{m, shard, own}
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
			// Replicas are only compared after a write.
			through := g.nodes[(victim+1)%3].Forwarding()
			err := g.awaitEnd(victim, func() {
				// The write may fail, because the node that handles it may be the one that stops.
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

// divergenceTrigger makes one shard of a node diverge: after its next entries, it applies a change that the other nodes
// do not have.
type divergenceTrigger struct{ due atomic.Uint64 } // the shard, 0 = none

type divergingMachine struct {
	sm.IOnDiskStateMachine
	shard uint64
	*divergenceTrigger
}

func (m *divergingMachine) Update(entries []sm.Entry) ([]sm.Entry, error) {
	entries, err := m.IOnDiskStateMachine.Update(entries)
	if err == nil && m.due.CompareAndSwap(m.shard, 0) {
		other := proposal.Txn{Puts: []proposal.Put{{Key: "nobody wrote this"}}}
		_, err = m.IOnDiskStateMachine.Update([]sm.Entry{{Index: entries[len(entries)-1].Index, Cmd: other.Encode(proposal.Begin(nil))}})
	}
	return entries, err
}

// awaitCompared waits until a comparison has confirmed that every node has the state of the majority.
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

// awaitEnd waits until a node shuts down on its own. Until then it calls the function meanwhile repeatedly.
func (g *group) awaitEnd(i int, meanwhile func()) error {
	g.t.Helper()
	deadline := time.After(testenv.Patience)
	for {
		select {
		case err := <-g.nodes[i].result:
			g.nodes[i].result <- nil // the failure was expected
			return err
		case <-deadline:
			g.t.Fatalf("node %d goes on", i)
		case <-time.After(20 * time.Millisecond):
			meanwhile()
		}
	}
}

package control

import (
	"context"
	"slices"
	"testing"
	"time"

	"leat/internal/fault"
	"leat/log/bus"
)

// three are the priorities of a cluster that gets no further shards when a member joins.
var three = []int{1, 0, 0}

// TestJoin: a new member is added once it runs, and votes once it has caught up.
func TestJoin(t *testing.T) {
	simulate(t, 1, []int{1, 0}, func(w *world) {
		id, err := w.add("c", 0)
		w.must(err)
		w.run()
		w.wantEvents()
		w.wantObstacle(`node "c" was added and does not answer at c:1`)

		c := w.start(id)
		c.behind = true
		w.run()
		w.wantEvents("shard 1: Add 3", "shard 2: Add 3")
		w.wantMembers("a b c:joining")
		w.wantObstacle("")

		c.behind, c.empty = false, true // the shards have few entries, and their snapshots have not arrived
		w.run()
		w.wantEvents()

		c.empty = false
		w.run()
		w.wantEvents("shard 1: Promote 3", "shard 2: Promote 3")
		w.wantMembers("a b c")
	})
}

// TestRemove: a leader passes on its shards before it leaves them, leaves the metadata shard last, and is not added
// again while the list still has it.
func TestRemove(t *testing.T) {
	simulate(t, 1, three, func(w *world) {
		w.must(w.remove("a"))
		w.run()
		w.wantEvents("shard 2: Transfer 2", "shard 2: Remove 1", "shard 1: Transfer 2", "shard 1: Remove 1")
		w.wantMembers("b c")
		w.wantObstacle("")
	})
}

func TestRemoveWaitsForBackup(t *testing.T) {
	simulate(t, 1, three, func(w *world) {
		w.nodes[3].state.InBackup = true
		w.must(w.remove("c"))
		w.run()
		w.wantEvents("shard 2: Remove 3")
		w.wantObstacle(`node "c" will leave when the running backup has finished`)
		w.nodes[3].state.InBackup = false
		w.run()
		w.wantMembers("a b")
	})
}

func TestRemoveKeepsMajority(t *testing.T) {
	simulate(t, 1, three, func(w *world) {
		w.must(w.remove("c"))
		w.stop(2)
		w.run()
		w.wantEvents()
		w.wantObstacle("removing replica 3 of shard 2 would leave no reachable majority")
	})
}

func TestLeaderLeavesBeforeItIsReady(t *testing.T) {
	simulate(t, 1, three, func(w *world) {
		w.nodes[1].starting = true
		w.must(w.remove("a"))
		w.run()
		w.wantMembers("b c")
	})
}

// TestReplace: the old replica leaves a shard before the one with the same name joins it.
func TestReplace(t *testing.T) {
	simulate(t, 1, three, func(w *world) {
		w.stop(3)
		w.join("c", 3)
		w.run()
		w.wantEvents("shard 2: Remove 3", "shard 2: Add 4", "shard 2: Promote 4",
			"shard 1: Remove 3", "shard 1: Add 4", "shard 1: Promote 4")
		w.wantObstacle("")
		w.wantMembers("a b c")
		if id, err := w.add("c", 3); id != 4 || err != nil {
			t.Errorf("the same request again returns member %d, %v", id, err)
		}
	})
}

// TestSlowReplacement: the old replica stays in the metadata shard while the new member copies the data. The new one
// waits for that, and nothing is reported as blocked.
func TestSlowReplacement(t *testing.T) {
	simulate(t, 1, three, func(w *world) {
		w.stop(3)
		replacement := w.join("c", 3)
		replacement.behind = true
		w.run()
		w.wantEvents("shard 2: Remove 3", "shard 2: Add 4")
		w.wantObstacle("")
		replacement.behind = false
		w.run()
		w.wantEvents("shard 2: Promote 4", "shard 1: Remove 3", "shard 1: Add 4", "shard 1: Promote 4")
	})
}

// TestOutdatedList: a leader with an outdated list does not remove a new member, which raft would never accept again.
func TestOutdatedList(t *testing.T) {
	simulate(t, 1, []int{1, 0}, func(w *world) {
		w.version = 1
		old := w.nodes[1].List()
		w.join("c", 0)
		w.run()
		w.events, w.nodes[1].old = nil, &old
		w.run()
		w.wantEvents()
	})
}

func TestRefusedChanges(t *testing.T) {
	add := func(w *world, name string, replaces uint64) error {
		_, err := w.add(name, replaces)
		return err
	}
	for name, c := range map[string]struct {
		code    string
		request func(w *world) error
	}{
		"unknown node":      {"not_found", func(w *world) error { return w.remove("x") }},
		"wrong number":      {"not_found", func(w *world) error { return add(w, "b", 3) }},
		"replaces itself":   {"member_exists", func(w *world) error { return add(w, "a", 1) }},
		"two additions":     {"membership_changing", func(w *world) error { w.join("d", 0); return add(w, "e", 0) }},
		"two removals":      {"membership_changing", func(w *world) error { w.must(w.remove("c")); return w.remove("b") }},
		"no majority stays": {"quorum_at_risk", func(w *world) error { w.stop(2); return w.remove("c") }},
		"one member stays": {"quorum_at_risk", func(w *world) error {
			w.must(w.remove("c"))
			w.run()
			return w.remove("b")
		}},
	} {
		simulate(t, 1, three, func(w *world) {
			if f := fault.As(c.request(w)); f == nil || f.Code != c.code {
				t.Errorf("%s: the error is %v, not %s", name, f, c.code)
			}
		})
	}
}

// TestChangeAfterAMissedPoll: a member that has missed a poll, but answers now, counts for the majority.
func TestChangeAfterAMissedPoll(t *testing.T) {
	for name, request := range map[string]func(w *world) error{
		"removal":     func(w *world) error { return w.remove("c") },
		"replacement": func(w *world) error { _, err := w.add("c", 3); return err },
	} {
		simulate(t, 1, three, func(w *world) {
			w.stop(3)
			w.nodes[2].missedPoll = true
			if err := request(w); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// TestGrow: a cluster gets a data shard for each member with the highest priority. Every shard has three replicas, the
// members keep the same number of them, and the new shard is filled once.
func TestGrow(t *testing.T) {
	simulate(t, 3, []int{0, 0, 0}, func(w *world) {
		w.join("d", 0)
		w.run()
		w.wantMembers("a b c d")
		w.wantObstacle("")
		load := make(map[uint64]int)
		for _, shard := range w.operator().DataShards() {
			if len(w.keepers(shard)) != 3 {
				t.Errorf("shard %d is on %v", shard, w.keepers(shard))
			}
			for _, member := range w.keepers(shard) {
				load[member]++
			}
		}
		if len(w.groups) != 5 || load[1] != 3 || load[2] != 3 || load[3] != 3 || load[4] != 3 {
			t.Errorf("%d shards, replicas by member: %v", len(w.groups), load)
		}
		if !slices.Contains(w.events, "shard 5: Fill 4") || w.operator().r.Filling() != 0 {
			t.Errorf("the new shard was not filled: %q", w.events)
		}
	})
}

// TestAddShards: the added shards are filled one at a time.
func TestAddShards(t *testing.T) {
	simulate(t, 1, []int{0, 0, 0}, func(w *world) {
		n := w.operator()
		if shards, err := n.r.AddShards(t.Context(), n); shards != 3 || err != nil {
			t.Errorf("%d data shards, %v", shards, err)
		}
		w.groups[3].leader = 0
		w.run()
		w.wantEvents()
		w.wantObstacle("shard 3 has no leader")
		w.elect()
		w.run()
		w.wantEvents("shard 3: Fill 1", "shard 4: Fill 1")
		w.wantObstacle("")
	})
}

// TestShardWithoutMajority: a member that is needed to restore the majority of a shard cannot leave. The cluster says
// so, and completes the change when another replica returns.
func TestShardWithoutMajority(t *testing.T) {
	simulate(t, 5, []int{1, 0, 0}, func(w *world) {
		for _, name := range []string{"d", "e", "f", "g"} {
			w.join(name, 0)
			w.run()
		}
		keepers := w.keepers(2)
		w.stop(keepers[1:]...)
		leaving := w.list.Replica(keepers[0]).ID
		w.must(w.remove(leaving))
		w.run()
		w.wantObstacle(`node "` + leaving + `" cannot leave, because shard`)
		if got := w.keepers(2); !slices.Equal(got, keepers) || w.list.Node(leaving) == nil {
			t.Errorf("the shard has moved from %v to %v, and the members are %v", keepers, got, w.list.Members)
		}
		w.start(keepers[1])
		w.start(keepers[2])
		w.elect()
		w.run()
		w.wantObstacle("")
		if got := w.keepers(2); len(got) != 3 || slices.Contains(got, keepers[0]) || w.list.Node(leaving) != nil {
			t.Errorf("the shard is on %v, and the members are %v", got, w.list.Members)
		}
	})
}

// TestFailuresAreReported: whichever step of a change fails, the failure is listed until the step succeeds, and the
// change is then completed.
func TestFailuresAreReported(t *testing.T) {
	for _, method := range []string{"Replicas", "Add", "Promote", "Remove", "Read", "Write", "Fill"} {
		t.Run(method, func(t *testing.T) {
			simulate(t, 3, []int{0, 0, 0}, func(w *world) {
				w.join("d", 0)
				w.fails[method] = errInjected
				w.run()
				w.wantObstacle(errInjected.Error())
				clear(w.fails)
				w.run()
				w.wantObstacle("")
				w.wantMembers("a b c d")
			})
		})
	}
}

// TestLoopsEnd: the loops run until their context ends. The test would deadlock if one of them did not return.
func TestLoopsEnd(t *testing.T) {
	simulate(t, 1, three, func(w *world) {
		n := w.operator()
		w.fails["RemoveMoved"] = errInjected
		for _, loop := range []func(context.Context){
			n.r.Rebalance,
			func(ctx context.Context) { n.r.Reconfigure(ctx, n) },
			func(ctx context.Context) { n.r.Controller.Fill(ctx, n, n) },
		} {
			ctx, cancel := context.WithTimeout(w.t.Context(), 3*time.Second)
			loop(ctx)
			cancel()
		}
		w.wantObstacle(taskCleanUp + ": " + errInjected.Error())
	})
}

// TestObstacles: a failure is listed after obstaclePatience, and expires when its loop stops reporting it.
func TestObstacles(t *testing.T) {
	simulate(t, 1, three, func(w *world) {
		o := w.operator().r.Obstacles
		o.Report(TaskFill, bus.MetaShard, errInjected)
		w.wantObstacle("")
		time.Sleep(obstaclePatience)
		o.Report(TaskFill, bus.MetaShard, errInjected)
		w.wantObstacle(TaskFill)
		time.Sleep(obstacleLife + time.Second)
		w.wantObstacle("")
	})
}

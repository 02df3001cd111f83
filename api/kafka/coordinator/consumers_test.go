package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/api/kafka/assignment"
)

// beater is a client with the consumer protocol. It subscribes to the topic "t", which has four partitions.
type beater struct {
	f        *fixture
	member   Member
	pattern  *string
	assigned []assignment.Share
	last     BeatAnswer
}

func (f *fixture) beater(id, instance string) *beater {
	return &beater{f: f, member: Member{Group: "g", ID: id, Instance: instance}}
}

func (c *beater) send(b Beat) Code {
	if c.last = c.f.Beat(c.f.t.Context(), b); c.last.Code == OK {
		c.member.Generation = c.last.Epoch
	}
	if c.last.Reassigned {
		c.assigned = c.last.Assigned
	}
	return c.last.Code
}

// report sends a full heartbeat, in which the client owns what it was last assigned. The first one joins.
func (c *beater) report() Code {
	owned := assignment.Report{}
	for _, share := range c.assigned {
		for _, index := range share.Partitions {
			owned[assignment.Reported{Topic: share.ID, Index: index}] = true
		}
	}
	return c.send(Beat{
		Member: c.member, Rebalance: rebalance, Topics: []string{"t"}, Pattern: c.pattern, Prefixes: []string{""}, Owned: owned,
	})
}

// stay sends a heartbeat in which nothing has changed.
func (c *beater) stay() Code {
	return c.send(Beat{Member: c.member, Rebalance: -1, Prefixes: []string{""}})
}

func (c *beater) stayFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		c.stay()
	}
}

func (c *beater) leave(epoch int32) Code {
	m := c.member
	m.Generation = epoch
	return c.f.Beat(c.f.t.Context(), Beat{Member: m, Rebalance: -1}).Code
}

// has checks the epoch and the partitions of a client, such as "2 t[0 1]".
func (c *beater) has(want string) {
	c.f.t.Helper()
	got := fmt.Sprint(c.member.Generation)
	for _, share := range c.assigned {
		got += fmt.Sprint(" ", share.Topic, share.Partitions)
	}
	c.f.want("what "+c.member.ID+" has", got, want)
}

// sharers returns the two members of a stable group in epoch 2.
func (f *fixture) sharers(instance string) (a, b *beater) {
	f.t.Helper()
	a, b = f.beater("a", ""), f.beater("b", instance)
	for _, c := range []*beater{a, b, a, a, b, b} {
		f.want("heartbeat", c.report(), OK)
	}
	a.has("2 t[0 1]")
	b.has("2 t[2 3]")
	return a, b
}

func (f *fixture) writes() (n uint64) {
	synctest.Wait()
	f.store.change(func() { n = f.store.version })
	return n
}

func TestHandOver(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		scenario(t, fmt.Sprint("restarts ", restarts), func(f *fixture) {
			step := func(call func() Code) {
				if restarts {
					f.restart()
				}
				f.want("heartbeat", call(), OK)
			}
			a, b := f.beater("a", ""), f.beater("b", "")
			step(a.report)
			a.has("1 t[0 1 2 3]")
			step(b.report)
			b.has("2")
			f.want("interval while it waits", b.last.Interval, 200*time.Millisecond)
			step(a.stay)
			a.has("1 t[0 1]")
			step(a.stay)
			step(b.stay)
			b.has("2")
			f.want("state", f.describe().State, "Reconciling")
			f.want("commit of a partition that it is revoking", f.commit(a.member, 3), OK)
			f.want("commit of the next owner", f.commit(b.member, 3), StaleEpoch)
			earlier := a.member
			step(a.report)
			step(b.stay)
			a.has("2 t[0 1]")
			b.has("2 t[2 3]")
			f.want("usual interval", b.last.Interval, session/5)
			f.want("state", f.describe().State, Stable)
			f.want("earlier epoch, for a partition that it has kept", f.commit(earlier, 0), OK)
			f.want("commit of the previous owner", f.commit(a.member, 3), StaleEpoch)
			f.want("leave", b.leave(Leaving), OK)
			step(a.stay)
			a.has("3 t[0 1 2 3]")
			f.want("earlier epoch, for a partition that has come back", f.commit(earlier, 3), StaleEpoch)
		})
	}
}

func TestConsumerFailures(t *testing.T) {
	scenario(t, "a silent member", func(f *fixture) {
		a, b := f.sharers("")
		a.stayFor(session - time.Second)
		a.has("2 t[0 1]")
		a.stayFor(3 * time.Second)
		a.has("3 t[0 1 2 3]")
		f.want("commit", f.commit(b.member, 2), UnknownMember)
		f.want("heartbeat", b.stay(), UnknownMember)
	})
	scenario(t, "a member that does not revoke", func(f *fixture) {
		a, b := f.beater("a", ""), f.beater("b", "")
		a.report()
		b.report()
		a.stay()
		f.restart()
		for range rebalance/time.Second - 1 {
			f.want("heartbeat", a.stay(), OK)
			b.stayFor(time.Second)
		}
		b.stayFor(3 * time.Second)
		b.has("3 t[0 1 2 3]")
		f.want("heartbeat", a.stay(), UnknownMember)
	})
	scenario(t, "lost answers", func(f *fixture) {
		a, b := f.sharers("")
		b.leave(Leaving)
		for _, other := range []string{"c", "d"} {
			lost := *a
			f.want("heartbeat", lost.stay(), OK)
			c := f.beater(other, "")
			c.report()
			c.leave(Leaving)
		}
		stale := *a
		f.want("heartbeat", a.report(), OK)
		a.has("7 t[0 1 2 3]")
		a.stay()
		f.want("an epoch that it has left", stale.report(), FencedEpoch)
		stale.member.Generation = 8
		f.want("a future epoch", stale.report(), FencedEpoch)
	})
}

func TestConsumersAndTheirStore(t *testing.T) {
	scenario(t, "nothing is told before it is saved", func(f *fixture) {
		a, b := f.sharers("")
		f.store.fail(errors.New("no majority"))
		f.want("heartbeat without a change", a.stay(), OK)
		f.want("leave", b.leave(Leaving), OK)
		f.want("heartbeat", a.stay(), NotAvailable)
		f.store.fail(context.DeadlineExceeded)
		f.want("heartbeat", a.stay(), NotAvailable)
		f.store.fail(nil)
		time.Sleep(time.Second)
		f.want("heartbeat", a.stay(), OK)
		a.has("3 t[0 1 2 3]")
	})
	scenario(t, "another node has changed the group", func(f *fixture) {
		a, b := f.sharers("")
		f.store.change(func() { f.store.version++ })
		f.want("leave", b.leave(Leaving), NotCoordinator)
		f.want("heartbeat", a.stay(), OK)
		a.has("2 t[0 1]")
		f.want("a fence of another node", f.Overtaken(f.t.Context(), a.member, 100), NotCoordinator)
	})
	scenario(t, "calls of an earlier member with the same ID", func(f *fixture) {
		a := f.beater("a", "")
		a.report()
		earlier := *a
		a.leave(Leaving)
		b := f.beater("b", "")
		b.report()
		f.beater("c", "").report()
		b.leave(Leaving)
		a = f.beater("a", "")
		a.report()
		for index := range int32(4) {
			f.want("commit", f.commit(earlier.member, index), StaleEpoch)
		}
		f.want("heartbeat", earlier.report(), FencedEpoch)
	})
	scenario(t, "a record without the assignment", func(f *fixture) {
		a, _ := f.sharers("")
		f.store.change(func() {
			f.store.value = []byte(`{"generation":9,"members":[{"id":"a"},{"id":"b"}],"consumers":{"epoch":2}}`)
		})
		f.restart()
		f.want("heartbeat", a.stay(), UnknownMember)
		a = f.beater("a", "")
		a.report()
		a.has("3 t[0 1 2 3]")
	})
	scenario(t, "a full group", func(f *fixture) {
		f.sharers("")
		f.want("third member", f.beater("c", "").report(), OK)
		f.want("fourth member", f.beater("d", "").report(), GroupFull)
	})
}

func TestConsumerWrites(t *testing.T) {
	scenario(t, "members whose partitions stay write nothing", func(f *fixture) {
		a, b := f.sharers("")
		f.want("join of a member that gets nothing", f.beater("c", "").send(Beat{
			Member: Member{Group: "g", ID: "c"}, Topics: []string{"other"}, Owned: assignment.Report{},
		}), OK)
		before := f.writes()
		a.stay()
		b.report()
		f.want("writes", f.writes(), before)
		f.restart()
		f.want("heartbeat in an epoch that was not saved", a.stay(), OK)
		a.has("3 t[0 1]")
	})
	scenario(t, "the fence advances with each change of owner", func(f *fixture) {
		a, b := f.sharers("i")
		fence := func(c *beater) int32 {
			permit, _ := f.Committing(f.t.Context(), c.member)
			return permit.Fence
		}
		first := fence(a)
		b.leave(Suspending)
		b = f.beater("b2", "i")
		b.report()
		second := fence(a)
		b.leave(Leaving)
		a.stay()
		f.want(fmt.Sprint("the fences ", first, second, fence(a), " grow"), first < second && second < fence(a), true)
		f.want("a commit that they have overtaken", f.Overtaken(f.t.Context(), a.member, first+1), OK)
	})
}

func TestStaticConsumers(t *testing.T) {
	scenario(t, "a restart", func(f *fixture) {
		a, b := f.sharers("i")
		next := f.beater("b2", "i")
		f.want("a second process", next.report(), UnreleasedInstance)
		f.want("stop", b.leave(Suspending), OK)
		f.restart()
		f.want("commit after the stop", f.commit(b.member, 2), StaleEpoch)
		a.stay()
		f.want("start", next.report(), OK)
		a.has("2 t[0 1]")
		next.has("2 t[2 3]")
		f.want("the old process", b.stay(), FencedInstance)
	})
	scenario(t, "no return", func(f *fixture) {
		a, b := f.sharers("i")
		b.leave(Suspending)
		c := f.beater("c", "")
		c.report()
		a.stayFor(session + 2*time.Second)
		a.has("5 t[0 1 2 3]")
	})
	scenario(t, "an operator removes the instance", func(f *fixture) {
		a, _ := f.sharers("i")
		codes, _ := f.Leave(f.t.Context(), "g", Member{Instance: "i"})
		f.want("leave", codes[0], OK)
		a.stay()
		a.has("3 t[0 1 2 3]")
	})
}

func TestChangingTopics(t *testing.T) {
	scenario(t, "new topics and partitions", func(f *fixture) {
		a := f.beater("a", "")
		a.pattern = new("u.*")
		a.report()
		f.topics.create("t", 5)
		f.topics.create("us", 1)
		f.topics.create("bus", 1)
		a.stayFor(2 * lookUpEvery)
		a.has("2 t[0 1 2 3 4] us[0]")
		a.pattern = new("")
		a.report()
		a.report()
		a.has("3 t[0 1 2 3 4]")
	})
}

func TestDeletedTopic(t *testing.T) {
	scenario(t, "a partition that was never reported needs no revocation", func(f *fixture) {
		a := f.beater("a", "")
		a.pattern = new("[uv]")
		a.report()
		a.report()
		f.topics.create("u", 1)
		a.stayFor(2 * lookUpEvery)
		f.topics.byName.Delete("u")
		f.topics.create("v", 1)
		a.stayFor(2 * lookUpEvery)
		a.has("3 t[0 1 2 3] v[0]")
	})
}

func TestBurstOfJoins(t *testing.T) {
	scenario(t, "members that join during a save are assigned together", func(f *fixture) {
		saving := make(chan struct{})
		f.store.change(func() { f.store.hold = saving })
		var joins sync.WaitGroup
		all := []*beater{f.beater("a", ""), f.beater("b", ""), f.beater("c", "")}
		for _, c := range all {
			joins.Go(func() { c.report() })
			synctest.Wait()
		}
		close(saving)
		joins.Wait()
		all[1].has("3")
		all[2].has("3")
	})
}

func TestChangeOfProtocol(t *testing.T) {
	scenario(t, "only without members", func(f *fixture) {
		classic, a := f.consumer(""), f.beater("a", "")
		f.settle(classic)
		f.want("join beside a classic member", a.report(), GroupNotFound)
		classic.leave()
		f.want("join", a.report(), OK)
		classic = f.consumer("")
		f.want("classic join", classic.join(), InconsistentProtocol)
		f.want("classic heartbeat", f.Heartbeat(f.t.Context(), a.member), UnknownMember)
		permit, _ := f.Committing(f.t.Context(), a.member)
		a.leave(Leaving)
		f.want("the empty group keeps its protocol", f.describe().ServerSide, true)
		f.settle(classic)
		f.want("the generation is beyond the fence", classic.request.Generation > permit.Fence, true)
		f.restart()
		f.want("the protocol has changed", f.describe().ServerSide, false)
		f.want("heartbeat of the former member", a.stay(), UnknownMember)
	})
}

// TestLongRebalanceTimeout has a member that is busy for its whole max.poll.interval.ms while another one joins.
func TestLongRebalanceTimeout(t *testing.T) {
	const timeout = time.Hour
	scenario(t, "classic", func(f *fixture) {
		slow := f.consumer("")
		slow.request.Rebalance = timeout
		f.settle(slow)
		f.restart()
		f.consumer("").ask()
		slow.beat(timeout - time.Second)
		f.want("commit within the timeout", slow.commit(), OK)
		slow.beat(2 * time.Second)
		f.want("commit after it", slow.commit(), UnknownMember)
	})
	scenario(t, "consumer", func(f *fixture) {
		slow := f.beater("a", "")
		slow.send(Beat{Member: slow.member, Rebalance: timeout, Topics: []string{"t"}})
		f.restart()
		f.beater("b", "").report()
		slow.stayFor(timeout - time.Second)
		f.want("commit within the timeout", f.commit(slow.member, 3), OK)
		slow.stayFor(2 * time.Second)
		f.want("commit after it", f.commit(slow.member, 3), UnknownMember)
	})
}

package coordinator

import (
	"context"
	"errors"
	"testing"
	"time"
)

// TestRebalance lets members come and change.
func TestRebalance(t *testing.T) {
	t.Parallel()
	scenario(t, "a member comes", func(f *fixture) {
		a, b := f.pair("", "")
		c := f.consumer("").ask()
		f.want("heartbeat", b.heartbeat(), Rebalancing)
		f.want("commit before the join", b.commit(), OK)
		old := *a
		f.settle(a, b)
		f.want("join of the third", c.await(), OK)
		f.want("generation", c.request.Generation, int32(2))
		f.want("commit of the last generation", old.commit(), IllegalGeneration)
		f.want("commit that the new generation has overtaken", f.Overtaken(f.t.Context(), old.request.Member, old.request.Generation+1), Rebalancing)
	})
	scenario(t, "a cooperative member gives up partitions", func(f *fixture) {
		a, b := f.pair("", "")
		f.want("join without a change", b.join(), OK)
		f.want("heartbeat", a.heartbeat(), OK)
		b.request.Protocols = []Protocol{{Name: "range", Metadata: []byte("owns less"), Topics: []string{"t"}}}
		b.ask()
		f.want("heartbeat after the change", a.heartbeat(), Rebalancing)
	})
}

// TestTimeouts goes on without the members that fall silent or are late.
func TestTimeouts(t *testing.T) {
	t.Parallel()
	scenario(t, "a member falls silent", func(f *fixture) {
		a, b := f.pair("", "")
		a.beat(session + time.Second)
		f.want("heartbeat", a.heartbeat(), Rebalancing)
		f.settle(a)
		for call, code := range map[string]Code{"heartbeat": b.heartbeat(), "commit": b.commit(), "sync": b.sync(), "join": b.join(), "leave": b.leave()} {
			f.want(call+" of the expired member", code, UnknownMember)
		}
	})
	scenario(t, "the only member falls silent", func(f *fixture) {
		a := f.consumer("")
		f.settle(a)
		time.Sleep(session + time.Second)
		f.want("groups in memory", len(f.Names()), 0)
		f.want("heartbeat", a.heartbeat(), UnknownMember)
		f.settle(f.consumer(""))
		f.want("heartbeat after another has its partitions", a.heartbeat(), UnknownMember)
	})
	for instance, want := range map[string]Code{"": UnknownMember, "static": IllegalGeneration} {
		scenario(t, "a member does not join in time/"+instance, func(f *fixture) {
			a, b := f.pair("", instance)
			a.ask()
			b.beat(rebalance + time.Second)
			f.want("join", a.await(), OK)
			f.want("heartbeat of the late member", b.heartbeat(), want)
		})
	}
	scenario(t, "a member does not ask for its share", func(f *fixture) {
		a, b := f.consumer("").ask(), f.consumer("").ask()
		a.await()
		b.await()
		f.want("commit before the assignment", b.commit(), Rebalancing)
		f.want("sync", a.sync(), OK)
		go a.beat(rebalance)
		b.beat(rebalance + time.Second)
		f.want("heartbeat", b.heartbeat(), UnknownMember)
	})
	scenario(t, "a client leaves before it has joined with its ID", func(f *fixture) {
		a, b := f.consumer(""), f.consumer("")
		f.settle(a)
		b.request.NeedsID = true
		f.want("first join", b.join(), MemberIDRequired)
		start := time.Now()
		a.ask()
		f.want("leave", b.leave(), OK)
		f.want("join", a.await(), OK)
		f.want("waiting time", time.Since(start), time.Duration(0))
	})
}

// TestStaticMember restarts an instance. It keeps its share unless the assignment has to change, and its old process is
// fenced.
func TestStaticMember(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		instance string
		protocol Protocol
		want     Code // heartbeat of the other member
	}{
		"the leader":             {"a", Protocol{"range", []byte("owns nothing"), []string{"t"}}, OK},
		"other owned partitions": {"b", Protocol{"range", []byte("owns other partitions"), []string{"t"}}, OK},
		"another subscription":   {"b", Protocol{"range", []byte("owns nothing"), []string{"t", "u"}}, Rebalancing},
	} {
		for suffix, between := range map[string]func(*fixture){"": func(*fixture) {}, " with restarts": (*fixture).restart} {
			scenario(t, name+suffix, func(f *fixture) {
				other, old := f.pair("a", "b")
				if c.instance == "a" {
					old, other = other, old
				}
				between(f)
				again := f.consumer(c.instance)
				again.request.Protocols = []Protocol{c.protocol}
				again.ask()
				f.want("heartbeat of the other member", other.heartbeat(), c.want)
				if c.want == OK {
					f.want("join", again.await(), OK)
					f.want("it assigns again", again.joined.Leader == again.request.ID, false)
					between(f)
					f.want("sync", again.sync(), OK)
					f.want("share", again.share, old.share)
				}
				f.want("heartbeat of the old process", old.heartbeat(), FencedInstance)
				f.want("an operator removes the instance", f.consumer(c.instance).leave(), OK)
			})
		}
	}
}

// TestTakeOver continues a group from its record, in each of its states.
func TestTakeOver(t *testing.T) {
	t.Parallel()
	for name, takeOver := range map[string]func(*fixture){
		"restart":  (*fixture).restart,
		"new term": func(f *fixture) { f.store.change(func() { f.store.term++ }) },
	} {
		scenario(t, name+" of a stable group", func(f *fixture) {
			a, b := f.pair("", "")
			takeOver(f)
			f.want("heartbeat", a.heartbeat(), OK)
			f.want("sync", b.sync(), OK)
			f.want("share", b.share, "for "+b.request.ID)
			a.ask()
			time.Sleep(session - time.Second)
			f.want("answers while the other member has its partitions", len(a.answer), 0)
			f.want("commit of the other member", b.commit(), OK)
			f.want("join once its session has ended", a.await(), OK)
			f.want("members", len(a.joined.Members), 1)
		})
		scenario(t, name+" before the assignment", func(f *fixture) {
			a, b := f.consumer("").ask(), f.consumer("").ask()
			a.await()
			b.await()
			takeOver(f)
			f.want("sync", b.sync(), Rebalancing)
			f.settle(a, b)
			f.want("generation", a.request.Generation, int32(2))
		})
		scenario(t, name+" of an empty group", func(f *fixture) {
			a, b := f.pair("", "")
			a.leave()
			b.leave()
			takeOver(f)
			f.want("heartbeat", a.heartbeat(), UnknownMember)
			d := f.describe()
			f.want("description", [3]any{d.Exists, d.State, d.ProtocolType}, [3]any{true, Empty, "consumer"})
		})
	}
	scenario(t, "another node coordinates in between", func(f *fixture) {
		a, b := f.pair("", "")
		a.ask()
		f.store.change(func() { f.store.term = 0 })
		f.want("waiting join", a.await(), NotCoordinator)
		f.want("heartbeat", b.heartbeat(), NotCoordinator)
		time.Sleep(2 * session)
		f.store.change(func() { f.store.term = 3 })
		f.want("heartbeat when the group is back", b.heartbeat(), OK)
	})
	scenario(t, "another node has written the record", func(f *fixture) {
		a := f.consumer("")
		f.settle(a)
		f.store.change(func() { f.store.version++ })
		f.want("join", a.join(), NotCoordinator)
		f.settle(a)
		f.want("commit that another node's generation fences", f.Overtaken(f.t.Context(), a.request.Member, a.request.Generation+1), NotCoordinator)
	})
}

// TestLateSave: a save that takes effect after its timeout is not taken for the work of another coordinator.
func TestLateSave(t *testing.T) {
	t.Parallel()
	scenario(t, "join", func(f *fixture) {
		a := f.consumer("")
		f.settle(a)
		f.store.fail(errors.New("unknown outcome"))
		f.want("join while the store is slow", a.join(), NotAvailable)
		f.store.change(func() { f.store.failure, f.store.version = nil, f.store.version+1 })
		f.want("join after the late save", a.join(), NotAvailable)
		f.settle(a)
	})
}

// TestStoreFails: a call that needs the store is refused within its timeout, and succeeds when it is repeated later.
func TestStoreFails(t *testing.T) {
	t.Parallel()
	for name, failure := range map[string]error{"full disk": errors.New("full"), "timeout": context.DeadlineExceeded} {
		for call, prepare := range map[string]func(f *fixture, c *consumer) func() Code{
			"first join": func(_ *fixture, c *consumer) func() Code { return c.join },
			"next join":  func(f *fixture, c *consumer) func() Code { f.settle(c); return c.join },
			"sync":       func(_ *fixture, c *consumer) func() Code { c.join(); return c.sync },
			"load":       func(f *fixture, c *consumer) func() Code { f.settle(c); f.restart(); return c.heartbeat },
			"static restart": func(f *fixture, c *consumer) func() Code {
				f.settle(f.consumer(c.request.Instance))
				return c.join
			},
		} {
			scenario(t, name+" at "+call, func(f *fixture) {
				c := f.consumer("static")
				try, start := prepare(f, c), time.Now()
				f.store.fail(failure)
				f.want("code", try(), NotAvailable)
				f.want("within the timeout", time.Since(start) <= f.limits.Store, true)
				f.store.fail(nil)
				f.settle(c)
			})
		}
		scenario(t, name+" at the last leave", func(f *fixture) {
			c := f.consumer("")
			f.settle(c)
			f.store.fail(failure)
			f.want("leave", c.leave(), OK)
			f.store.fail(nil)
			time.Sleep(session)
			f.restart()
			f.want("state", f.describe().State, Empty)
			f.want("claimed", f.store.claimed, false)
		})
	}
}

// TestRefusals gives each mistake its own answer.
func TestRefusals(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*JoinRequest)
		want   Code
	}{
		"no common protocol":  {func(r *JoinRequest) { r.Protocols = []Protocol{{Name: "sticky"}} }, InconsistentProtocol},
		"other protocol type": {func(r *JoinRequest) { r.ProtocolType = "connect" }, InconsistentProtocol},
		"no session timeout":  {func(r *JoinRequest) { r.Session = 0 }, InvalidTimeout},
		"an invented ID":      {func(r *JoinRequest) { r.ID = "x" }, UnknownMember},
		"another's instance":  {func(r *JoinRequest) { r.ID, r.Instance = "x", "a" }, FencedInstance},
	} {
		scenario(t, name, func(f *fixture) {
			a, _ := f.pair("a", "")
			other := f.consumer("")
			c.change(&other.request)
			f.want("join", other.join(), c.want)
			f.want("heartbeat of a member", a.heartbeat(), OK)
		})
	}
	scenario(t, "too many members", func(f *fixture) {
		f.settle(f.consumer(""), f.consumer(""), f.consumer(""))
		f.want("join", f.consumer("").join(), GroupFull)
	})
	scenario(t, "commit and deletion from outside", func(f *fixture) {
		ctx, outsider, existed := f.t.Context(), Member{Group: "g", Generation: -1}, false
		remove := func(_ context.Context, exists bool) error { existed = exists; return nil }
		a := f.consumer("")
		f.want("commit of a member of no group", a.commit(), GroupNotFound)
		f.settle(a)
		f.want("commit while there are members", f.commit(outsider), UnknownMember)
		f.want("deletion while there are members", f.Delete(ctx, "g", remove), NonEmptyGroup)
		a.leave()
		f.want("commit", f.commit(outsider), OK)
		f.want("deletion", f.Delete(ctx, "g", remove), OK)
		f.want("it existed", existed, true)
	})
}

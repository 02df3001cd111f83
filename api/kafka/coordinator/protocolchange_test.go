package coordinator

import (
	"testing"
	"time"
)

func TestStaticMembersChangeToConsumerProtocol(t *testing.T) {
	scenario(t, "all restart", func(f *fixture) {
		old, _ := f.pair("one", "two")
		a, b := f.beater("a", "one"), f.beater("b", "two")
		f.want("the first join", a.report(), Loading)
		f.want("a commit of its previous process", old.commit(), UnknownMember)
		f.want("the last join", b.report(), OK)
		b.has("1 t[0 1 2 3]")
		f.restart()
		f.want("the first join again", a.report(), OK)
	})
	scenario(t, "one keeps running, and then does not return", func(f *fixture) {
		_, running := f.pair("one", "two")
		a := f.beater("a", "one")
		f.want("join", a.report(), Loading)
		f.want("heartbeat", running.heartbeat(), Rebalancing)
		f.settle(running)
		running.beat(2 * session)
		f.want("join beside it", a.report(), Loading)
		time.Sleep(session)
		f.want("join after its session", a.report(), OK)
	})
	scenario(t, "a client that falls back disturbs nobody", func(f *fixture) {
		_, running := f.pair("one", "two")
		a := f.beater("a", "one")
		f.want("join", a.send(Beat{Member: a.member, FallsBack: true}), GroupNotFound)
		f.want("heartbeat", running.heartbeat(), OK)
	})
}

func TestStaticMembersChangeToClassicProtocol(t *testing.T) {
	start := func(f *fixture) (a, b *beater) {
		a, b = f.beater("a", "one"), f.beater("b", "two")
		for _, c := range []*beater{a, b, a, a, b} {
			c.report()
		}
		a.leave(Suspending)
		return a, b
	}
	scenario(t, "all have stopped", func(f *fixture) {
		_, b := start(f)
		permit, _ := f.Committing(f.t.Context(), b.member)
		b.leave(Suspending)
		one, _ := f.pair("one", "two")
		f.want("the generation is beyond the fence", one.request.Generation > permit.Fence, true)
		f.restart()
		f.want("commit", one.commit(), OK)
	})
	scenario(t, "one keeps running, and then crashes", func(f *fixture) {
		_, b := start(f)
		f.want("join", f.consumer("one").join(), Loading)
		f.want("join as the running instance", f.consumer("two").join(), Loading)
		b.report()
		b.has("3 t[0 1 2 3]")
		time.Sleep(session + time.Second)
		f.pair("one", "two")
	})
}

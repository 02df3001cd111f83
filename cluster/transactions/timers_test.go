package transactions

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
)

func TestTimeoutCountsLogTimeFromTheBeginning(t *testing.T) {
	for _, skewMs := range []int64{0, -1e5, 1e9} {
		r := newRig(t)
		skewed := r.other()
		skewed.follows, skewed.skewMs = true, skewMs
		p := skewed.begin("a")
		skewed.after(0)
		r.after(timeoutMs - 1)
		r.produce(p, 1, "b")
		r.after(1)
		r.shows("", 0)
		r.end(p, true, bus.CodeProducerFenced)
		expect(t, r.AddPartitions(t.Context(), p, in(2)), bus.CodeProducerFenced)
		p = r.init(p, "") // no other producer has taken the ID
		r.produce(p, 0, "c")
		r.end(p, true, "")
		r.shows("c", 0)
	}
}

func TestProducerCanAbortAfterATimeout(t *testing.T) {
	r := newRig(t)
	slow, replaced, stopped := r.begin("slow"), r.begin("replaced"), r.begin("stopped")
	_, err := r.AbortTransaction(t.Context(), stopped.ID, nil)
	expect(t, err, "")
	r.after(timeoutMs)
	r.init(nobody(replaced.ID), "")
	r.end(replaced, false, bus.CodeProducerFenced)
	r.end(stopped, false, bus.CodeProducerFenced)
	r.end(nobody(stopped.ID), false, bus.CodeProducerMismatch)

	r.end(slow, false, "")
	r.end(slow, true, bus.CodeProducerFenced)
	expect(t, r.AddPartitions(t.Context(), slow, in(1)), bus.CodeProducerFenced)
	next := r.init(slow, "")
	r.produce(next, 0, "next")
	r.end(slow, false, bus.CodeProducerFenced) // a late copy of the abort
	r.end(next, true, "")
	r.shows("next", 0)
}

func TestLateTimerSparesTheNextTransaction(t *testing.T) {
	r := newRig(t)
	p := r.begin("a")
	r.pass(timeoutMs)
	due, err := r.dueTimers(t.Context())
	expect(t, err, "")
	r.end(p, true, "")
	r.produce(p, 0, "b")
	expect(t, r.expire(t.Context(), due[0]), "")
	r.end(p, true, "")
	r.shows("a b", 0)
}

func TestIdleIDsCostNoWorkAndAreForgotten(t *testing.T) {
	r := newRig(t)
	idle := r.begin("idle")
	r.end(idle, true, "")
	r.after(completionDelayMs)
	r.docsRead, r.trips = 0, 0
	r.after(idleLife.Milliseconds() - 1)
	if r.docsRead+r.trips+len(r.delivered) > 0 {
		t.Errorf("%d documents read, %d round trips, %d IDs in memory", r.docsRead, r.trips, len(r.delivered))
	}
	r.end(idle, true, "")
	r.begin("open")
	r.after(2 * idleLife.Milliseconds()) // a jump of the clock must not make the coordinator forget this one
	r.shows("idle", 0)
	_, err := r.Transaction(t.Context(), "idle")
	expect(t, err, "unknown_transaction")
	if p := r.init(idle, ""); p.Epoch != 0 || p.Producer == idle.Producer {
		t.Errorf("%v follows %v", p, idle)
	}
}

func TestShardThatIsDownDelaysOnlyItsTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for i := range 50 {
			r.produce(r.init(nobody(fmt.Sprint(i)), ""), 1, "x")
		}
		p := r.begin("a")
		r.produce(p, 1, "b")
		r.begin("unaffected")
		r.partitions[1].down = true
		r.end(p, true, "")
		r.init(p, bus.CodeTransactionEnding)
		expect(t, r.AddPartitions(t.Context(), p, nil), bus.CodeTransactionEnding)
		r.pass(timeoutMs)

		reports, began := make(chan error, 1), time.Now()
		go r.other().Run(t.Context(), func(err error) { reports <- err })
		<-reports
		synctest.Wait()
		r.shows("a", 51)
		if time.Since(began) > timersEvery {
			t.Errorf("the other transaction has waited for %v", time.Since(began))
		}
		r.pass(completionDelayMs)
		for <-reports == nil {
		}
		r.locked(func() { r.partitions[1].down = false })
		for <-reports != nil {
		}
		r.shows("a b", 0)
	})
}

package engine

import (
	"testing"
	"time"

	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/moments"
)

// wantNoMoment checks that a reader would not take the results of a query for those of a moment.
func (q *bankQuery) wantNoMoment(momentMs int64) {
	t := q.bankRig.t
	t.Helper()
	finder := moments.Finder{Log: q.Bus, Topics: q.Bus, Docs: q.Bus}
	cut, err := finder.At(t.Context(), []string{output.Results.Topic(q.name)}, momentMs)
	if err != nil || cut.IsWhole() {
		t.Errorf("%s has the moment: %+v, %v", q.name, cut, err)
	}
}

// passByCompaction lets a moment come, and then replaces the rows of the first id by newer ones.
func (r *bankRig) passByCompaction(momentMs int64) {
	r.Advance(bankShard, momentMs, 0)
	r.put(r.a, 0, 80)
	r.put(r.b, 0, 120)
	r.commit()
	if err := r.Compact("bank.a"); err != nil {
		r.t.Error(err)
	}
}

// The job reads to a cut that compaction has passed. The next cut has the same ends, because it is that of a pin.
func TestCompactionPassesAPinnedMoment(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.aligns, r.options.Workers = true, 1
		r.copied(2)
		q, momentMs := r.query("q", bankSums), bus.MomentAfter(0)
		r.onRead.Store(new(func() {
			r.passByCompaction(momentMs)
			r.Pin(r.t.Context(), bus.Pin{Ms: momentMs})
		}))
		for id := range 2 {
			r.put(r.a, id, 90)
			r.put(r.b, id, 110)
		}
		r.commit()
		q.want(sums(200, 200), sums(170, 230))
		q.wantNoMoment(momentMs)
	})
}

// Compaction has removed all records of a pass, and an epoch ends after it. Its offsets are those of the moment, but
// its results are those of the cut before.
func TestEpochEndsInAGap(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.aligns, r.options.Workers = true, 1
		r.copied(1)
		q, momentMs := r.query("q", sumOf(tableA)), bus.MomentAfter(0)
		r.onRead.Store(new(func() {
			r.passByCompaction(momentMs)
			time.Sleep(time.Minute) // the epoch is due
			r.onRead.Store(new(func() {
				time.Sleep(time.Second) // and has been committed
				q.wantNoMoment(momentMs)
			}))
		}))
		r.put(r.a, 0, 90)
		r.commit()
		time.Sleep(time.Hour)
		q.want(`{"v":100}`, `{"v":80}`)
		if r.onRead.Load() != nil {
			r.t.Error("the job has read only once")
		}
	})
}

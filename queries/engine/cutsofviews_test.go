package engine

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
	"leat/queries/output"
	tablestore "leat/queries/source/store"
	"leat/queries/stored/moments"
)

// sumsOfViews joins the queries "left" and "right".
const sumsOfViews = `"join":{"left":{"query":"left"},"right":{"query":"right"}},"select":{"a":"left.v","b":"right.v"}`

func sumOf(source string) string { return `"source":` + source + `,"aggregate":{"v":"sum(v)"}` }

// A table that has left the cut keeps its end. So the query over it has read up to there, and yet lacks the changes
// that the database has made since.
func TestViewOverATableOutsideTheCutHoldsBackItsReaders(t *testing.T) {
	t.Parallel()
	for _, state := range []tablestore.State{tablestore.Copying, tablestore.Stopped} {
		for name, right := range map[string]string{"view": tableB, "view over a view": `{"query":"inner"}`} {
			t.Run(fmt.Sprint(state, " ", name), func(t *testing.T) {
				withBank(t, func(r *bankRig) {
					r.aligns = true
					r.copied(1)
					r.query("inner", sumOf(tableB))
					left := r.query("left", sumOf(tableA))
					r.query("right", sumOf(right))
					q := r.query("q", sumsOfViews)
					r.describe(state, r.b)
					r.put(r.a, 0, 90)
					r.commit()
					time.Sleep(time.Minute)
					left.want(`{"v":100}`, `{"v":90}`)
					q.want(sums(100, 100))

					r.put(r.b, 0, 110)
					r.describe(tablestore.Following, r.b)
					r.commit()
					time.Sleep(time.Minute)
					q.want(sums(100, 100), sums(90, 110))

					r.describe(state, r.b)
					r.put(r.a, 1, 5)
					r.commit()
					time.Sleep(time.Minute)
					q.want(sums(100, 100), sums(90, 110))
					r.describe(tablestore.Following, r.b) // without a record, so no checkpoint announces it
					r.commit()
					time.Sleep(time.Minute)
					q.want(sums(100, 100), sums(90, 110), sums(95, 110))
				})
			})
		}
	}
}

// Statements get their cuts in this way. A query that had noted the moment would be believed without a look at its
// inputs.
func TestViewOverATableOutsideTheCutHasNoMoment(t *testing.T) {
	t.Parallel()
	withBank(t, func(r *bankRig) {
		r.aligns = true
		r.copied(1)
		r.query("a", sumOf(tableA))
		r.query("b", sumOf(tableB))
		outer := r.query("outer", sumOf(`{"query":"b"}`))
		r.describe(tablestore.Copying, r.b)
		r.put(r.a, 0, 90)
		r.commit()
		momentMs := bus.MomentAfter(0)
		defer r.Pin(r.t.Context(), bus.Pin{Ms: momentMs})()
		r.Advance(bankShard, momentMs, 0)
		outer.start()
		synctest.Wait()
		finder := moments.Finder{Log: r.Bus, Topics: r.Bus, Docs: r.Bus}
		for _, ms := range []int64{bus.Present, momentMs} {
			for name, behind := range map[string]bool{"a": false, "b": true, "outer": true} {
				cut, err := finder.At(r.t.Context(), []string{output.Results.Topic(name)}, ms)
				r.check(err)
				if cut.Lacks(name) != behind || cut.IsWhole() == behind {
					r.t.Errorf("the cut of %s at %d is whole: %v, and lacks %v", name, ms, cut.IsWhole(), cut.Behind)
				}
			}
		}
	})
}

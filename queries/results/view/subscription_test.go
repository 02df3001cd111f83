package view

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/stored/catalogue"
)

// reader keeps a table up to date, as a web page does.
type reader struct {
	*rig
	order        Order
	subscription *Subscription
	rows         map[string]string
	needless     int // withdrawals of keys that it did not have
}

func (r *rig) follow(order Order) *reader {
	f := &reader{rig: r, order: order}
	f.open("")
	return f
}

func (f *reader) open(offset string) {
	f.Helper()
	var err error
	f.subscription, err = f.FollowView(f.Context(), "q", f.order, offset)
	if IsGone(err) {
		f.subscription, err = f.FollowView(f.Context(), "q", f.order, "")
	}
	f.check(err)
	if !f.subscription.Resumed() {
		f.rows = map[string]string{}
	}
}

func (f *reader) take(c Change) error {
	_, had := f.rows[string(c.Key)]
	if c.Row != nil {
		f.rows[string(c.Key)] = string(c.Row)
		return nil
	}
	delete(f.rows, string(c.Key))
	if !had {
		f.needless++
	}
	return nil
}

// catchUp reads the changes, and compares the rows with those of the model.
func (f *reader) catchUp() {
	f.Helper()
	for range 2 { // the present rows may be old by now
		err := f.subscription.Next(f.Context(), f.take)
		if IsGone(err) {
			f.open("")
			err = f.subscription.Next(f.Context(), f.take)
		}
		f.check(err)
	}
	want := map[string]string{}
	for _, at := range f.want("", f.order.WindowStart) {
		if row := f.log[at]; f.order.Filter == "" || row.value > 5 && row.value%7 != 0 {
			want[fmt.Sprintf("[%d]", row.group)] = row.text(at)
		}
	}
	if !maps.Equal(f.rows, want) {
		f.Fatalf("%+v after %d records: got %v, want %v", f.order, len(f.log), f.rows, want)
	}
}

// TestSubscriptionsMatchTheModel: a reader has the rows of the view after each call, also if it is resumed, is
// interrupted in the middle of changes, or falls behind a trim. With a filter it gets withdrawals for the rows that
// leave it.
func TestSubscriptionsMatchTheModel(t *testing.T) {
	t.Parallel()
	for name, spec := range map[string]string{
		"running": runningSpec, "final": finalSpec, "changes": changesSpec, "changes in rounds": changesSpec,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, spec, name == "changes")
			if strings.HasSuffix(name, "rounds") {
				r.endRound()
			}
			readers := []*reader{r.follow(Order{}), r.follow(Order{Filter: "v > 5", By: "-v"})}
			for range 60 {
				r.write(1+r.random.IntN(40), 20)
				if r.whole != nil && r.random.IntN(2) == 0 {
					r.endRound()
				}
				p := r.extent("results")
				if r.random.IntN(8) == 0 {
					r.check(r.trim(p.First + log.Offset(r.random.IntN(int(p.Next-p.First)+1))))
				}
				for _, f := range readers {
					if f.subscription.Resumed() && r.random.IntN(4) == 0 {
						left := r.random.IntN(10)
						_ = f.subscription.Next(t.Context(), func(c Change) error {
							if left--; left < 0 {
								return context.Canceled
							}
							return f.take(c)
						})
						f.open(f.subscription.Offset())
					}
					if r.random.IntN(3) > 0 {
						f.catchUp()
					}
				}
			}
			for _, f := range readers {
				f.subscription.Close()
			}
		})
	}
}

// TestSubscriptionLeavesOutOtherRows: changes of rows that are outside of the filter or the window do not reach a
// reader.
func TestSubscriptionLeavesOutOtherRows(t *testing.T) {
	t.Parallel()
	r := newRig(t, changesSpec, false)
	r.write(100, 20)
	filtered, window := r.follow(Order{Filter: "v > 5"}), r.follow(Order{WindowStart: new(int64(2 * windowMs))})
	for i := range 12 {
		if i == 5 {
			filtered.open(filtered.subscription.Offset())
		}
		r.write(100, 20)
		window.catchUp()
		filtered.catchUp()
		if i != 5 && filtered.needless > 0 { // a resumed subscription first has to find out what is shown
			t.Fatalf("%d needless withdrawals in epoch %d", filtered.needless, i)
		}
		filtered.needless = 0
	}
}

// TestSubscriptionCannotResume: an offset is refused if changes after it are missing, or if it belongs to another log.
func TestSubscriptionCannotResume(t *testing.T) {
	t.Parallel()
	for why, change := range map[string]func(r *rig){
		"older than": func(r *rig) { r.write(10, 5); r.check(r.trim(11)) },
		"rebuilt": func(r *rig) {
			txn, e := bus.Txn{Shard: bus.MetaShard}, r.query.Entry
			e.ID = "2"
			r.check(catalogue.Put(&txn, e))
			r.commit(txn)
		},
		"restored": func(r *rig) {
			other := newRig(t, runningSpec, false)
			other.write(5, 5)
			other.write(20, 5)
			r.Bus = other.Bus
		},
	} {
		r := newRig(t, runningSpec, false)
		r.write(10, 5)
		f := r.follow(Order{})
		f.catchUp()
		change(r)
		if _, err := r.FollowView(t.Context(), "q", Order{}, f.subscription.Offset()); !IsGone(err) || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: resuming gives %v", why, err)
		}
		if err := f.subscription.Next(t.Context(), f.take); why != "restored" && !IsGone(err) { // a restore ends all streams
			t.Errorf("%s: continuing gives %v", why, err)
		}
	}
	r := newRig(t, runningSpec, false)
	for _, offset := range []string{"5", "1-2", "1--2-0", "1-0-0x", "x-0-0"} {
		if _, err := r.FollowView(t.Context(), "q", Order{}, offset); fault.KindOf(err) != fault.Invalid {
			t.Errorf("offset %q: %v", offset, err)
		}
	}
}

// TestSubscriptionWaitsForTheEndOfARound, which may come without results.
func TestSubscriptionWaitsForTheEndOfARound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, runningSpec, false)
		r.endRound()
		f := r.follow(Order{})
		for i, step := range []func(){r.endRound, func() { r.write(10, 5) }, func() {}, r.endRound} {
			f.catchUp()
			changed := f.subscription.Changed(t.Context())
			step()
			synctest.Wait()
			select {
			case <-changed:
				if i%2 == 0 {
					t.Errorf("step %d wakes the reader", i)
				}
			default:
				if i == 3 {
					t.Error("the end of the round does not wake the reader")
				}
			}
		}
		f.catchUp()
	})
}

// TestFilteredPagesInSeveralOrders compares pages with the model, after each restart of the node.
func TestFilteredPagesInSeveralOrders(t *testing.T) {
	t.Parallel()
	for _, disk := range []bool{false, true} {
		r := newRig(t, runningSpec, disk)
		for range 4 {
			r.write(200, 60)
			r.wantPages("-v", nil)
			want := slices.DeleteFunc(r.want("-k", nil), func(at int) bool { return r.log[at].group%3 == 0 })
			rank := func(at int) int {
				return slices.IndexFunc(r.want("-v", nil), func(i int) bool { return valueOf(r, i) == valueOf(r, at) })
			}
			slices.SortStableFunc(want, func(a, b int) int { return rank(a) - rank(b) })
			var got []json.RawMessage
			for order := (Order{By: "-v, -k", Filter: "k % 3 != 0", Limit: 1 + r.random.IntN(9)}); ; {
				page, err := r.ViewInOrder(t.Context(), "q", order)
				r.check(err)
				got, order.After = append(got, page.Rows...), page.Next
				if page.Next == "" {
					break
				}
			}
			r.wantRows("by -v,-k", got, want)
			r.check(r.warm(t.Context()))
			r.start()
		}
	}
}

// valueOf returns the member v of a row; 0 if it has none.
func valueOf(r *rig, at int) int {
	if v := r.log[at].value; v%7 != 0 {
		return v
	}
	return 0
}

// TestPageEndsAtTheDeadline: a filter that few rows pass gives a short page, and the next one continues there.
func TestPageEndsAtTheDeadline(t *testing.T) {
	t.Parallel()
	r := newRig(t, finalSpec, false)
	r.write(200, 10)
	ended, end := context.WithCancel(t.Context())
	end()
	order, pages := Order{Filter: "k == 7"}, 0
	for ; ; pages++ {
		rows, err := r.OpenView(t.Context(), "q", order)
		r.check(err)
		page := rows.page(ended, 10)
		r.check(rows.Close())
		if len(page.Rows) > 0 || page.Next == "" {
			break
		}
		order.After = page.Next
	}
	if pages != 7 {
		t.Errorf("the row is in page %d, want 7", pages)
	}
}

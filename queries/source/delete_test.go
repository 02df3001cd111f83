package source_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"leat/connectors/sources/cdc"
	"leat/log/bus"
	"leat/queries/querytest/fakebus"
	"leat/queries/source"
)

func TestDelete(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start(readBy("totals", "shop.orders"))
		for _, paused := range []bool{false, true} { // the second source has the name of the first
			n.follow(`"orders","customers"`)
			if paused {
				_, err := n.Pause(r.Context(), "shop")
				r.must(err)
			}
			_, err := n.Delete(r.Context(), "shop", source.DeleteOptions{})
			r.refused(err, "source_has_readers", "force=1")
			if d, err := n.Delete(r.Context(), "shop", source.DeleteOptions{Force: true}); err != nil || !d.Deleted || d.DropSQL != "" {
				r.Fatalf("delete gives %+v, %v", d, err)
			}
			r.isEmpty()
		}
		_, err := n.Delete(r.Context(), "shop", source.DeleteOptions{})
		r.refused(err, "unknown_source", "shop")
		pass(2 * time.Minute)
		if len(r.bus.Stored(bus.MetaShard, "")) > 0 {
			r.Errorf("the documents %v are left", r.bus.Stored(bus.MetaShard, ""))
		}
	})
}

func TestDeletionIsCompletedAfterACrashAtAnyStep(t *testing.T) {
	simulate(t, func(r *rig) {
		for step := 1; ; step++ { // the first transaction marks the entry
			n := r.start()
			n.follow(`"orders","customers"`)
			killed := r.killAt(step)
			d, _ := n.Delete(r.Context(), "shop", source.DeleteOptions{})
			n.stop()
			if !killed() || d.Deleted {
				return
			}
			n = r.start()
			pass(time.Second)
			r.isEmpty()
			n.stop()
		}
	})
}

func TestDeletionWaitsForTheDatabase(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start()
		for _, giveUp := range []bool{false, true} {
			n.follow(`"orders"`)
			r.fail(errDown, "Drop")
			sql := "drop slot_" + r.kind.Slots()[0] + ";"
			d, err := n.Delete(r.Context(), "shop", source.DeleteOptions{})
			if err != nil || d.Deleted || d.DropSQL != sql || !strings.Contains(d.Warnings[0], errDown.Error()) {
				r.Fatalf("delete gives %+v, %v", d, err)
			}
			r.hasTopics()
			if s := n.becomes(source.Deleting, time.Minute); s.DropSQL != sql || !warns(s, "keep_slot=1") || !strings.Contains(s.Error, errDown.Error()) {
				r.Errorf("the status is %+v", s)
			}
			_, err = n.Create(r.Context(), n.spec(`"orders"`))
			r.refused(err, "source_deleting", "keep_slot=1")
			if giveUp {
				if d, err = n.Delete(r.Context(), "shop", source.DeleteOptions{Abandon: true}); err != nil || !d.Deleted || d.DropSQL != sql {
					r.Fatalf("giving up gives %+v, %v", d, err)
				}
			}
			r.kind.Intercept(nil)
			pass(2 * time.Minute)
			if !giveUp {
				r.isEmpty()
			} else if len(r.kind.Slots()) != 1 {
				r.Error("the slot has not been kept")
			}
		}
	})
}

// A run on another node is held up just before it creates the slot, and continues after the source has been deleted.
func TestLateRunLeavesNoSlot(t *testing.T) {
	simulate(t, func(r *rig) {
		first := r.start(leads(bus.MetaShard))
		for _, crashes := range []bool{false, true} {
			held := make(chan struct{})
			r.kind.Intercept(func(_ context.Context, method string, _ cdc.Source) error {
				if method == "Run" {
					<-held
				}
				return nil
			})
			late := r.start(leads(fakebus.DataShard))
			_, err := first.Create(r.Context(), first.spec(`"orders"`))
			r.must(err)
			pass(time.Second)
			if d, err := first.Delete(r.Context(), "shop", source.DeleteOptions{}); err != nil || !d.Deleted {
				r.Errorf("delete gives %+v, %v", d, err)
			}
			if !crashes {
				pass(time.Hour) // longer than the other nodes remember the source
			}
			close(held)
			pass(0)
			if len(r.kind.Slots()) != 1 {
				r.Error("the run has not created its slot")
			}
			if crashes {
				late.stop()
				late = r.start(leads(fakebus.DataShard)) // its successor deletes a report that was written after the deletion
				pass(time.Minute)
			}
			pass(5 * time.Second)
			r.isEmpty()
			late.stop()
		}
	})
}

// deaf has the documents of a node that is not told about changes of the catalogue until it asks for the latest ones.
type deaf struct {
	*fakebus.Bus
	entries []bus.Doc
}

func (d deaf) Docs(shard uint64, prefix string) ([]bus.Doc, error) {
	if shard == bus.MetaShard && prefix == "source/" {
		return d.entries, nil
	}
	return d.Bus.Docs(shard, prefix)
}

func TestOutdatedNodeDoesNotRunADeletedSourceOnTheTopicsOfANewOne(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start()
		n.follow(`"orders"`)
		entries := r.bus.Stored(bus.MetaShard, "source/")
		_, err := n.Delete(r.Context(), "shop", source.DeleteOptions{})
		r.must(err)
		n.follow(`"orders"`)
		runs := r.fail(nil, "Run")
		r.start(leads(fakebus.DataShard), func(c *source.Config) { c.Docs = deaf{r.bus, entries} })
		pass(30 * time.Second)
		if runs.Load() != 0 || len(r.kind.Slots()) != 1 {
			r.Errorf("%d runs have begun, and the slots are %v", runs.Load(), r.kind.Slots())
		}
	})
}

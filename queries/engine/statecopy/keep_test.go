package statecopy

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/queries/node/localstore"
	"leat/queries/stored/checkpoint"
)

// large returns a rig whose checkpoint says that the state is large, and whose log is long enough for that.
func large(t *testing.T) *rig {
	r := newRig(t, "")
	r.saved.Keyed.EncodedBytes, r.saved.Keyed.Bytes = largeBytes+1, largeBytes+1
	r.commit(map[string]string{key(1): strings.Repeat("x", largeBytes/16), key(2): strings.Repeat("y", largeBytes/16)})
	return r
}

func (r *rig) hasCopy() bool { return r.stores.Has(storePrefix + id) }

func TestWhichCopiesANodeKeeps(t *testing.T) {
	sized := func(p checkpoint.KeyedProgress) func(*rig) { return func(r *rig) { *r.saved.Keyed = p } }
	for name, c := range map[string]struct {
		change      func(*rig)
		made, stays bool
	}{
		"large":            {func(*rig) {}, true, true},
		"small entries":    {sized(checkpoint.KeyedProgress{EncodedBytes: 4 << 20, Bytes: 100 << 20}), true, true},
		"partial":          {sized(checkpoint.KeyedProgress{EncodedBytes: 1 << 20, Partial: true}), true, true},
		"a little smaller": {sized(checkpoint.KeyedProgress{EncodedBytes: largeBytes / 2}), false, true},
		"small":            {sized(checkpoint.KeyedProgress{EncodedBytes: 1 << 20}), false, false},
		"completed":        {func(r *rig) { r.saved.Completed = true }, false, false},
		"deleted":          {func(r *rig) { r.deleted.Store(true) }, false, false},
		"moved":            {func(r *rig) { r.moved.Store(true) }, false, false},
		"little space":     {func(r *rig) { r.spare.Store(largeBytes) }, false, true},
		"no space":         {func(r *rig) { r.spare.Store(0) }, false, false},
		"no space for a leader": {func(r *rig) {
			r.spare.Store(0)
			r.leads.Store(true)
			r.saved.Keyed.Partial = true
		}, true, true},
	} {
		for _, exists := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				r, want := large(t), c.made
				r.run()
				if exists {
					r.pass(2 * reviewEvery)
					want = c.stays
				}
				c.change(r)
				r.save()
				r.pass(2 * reviewEvery)
				if r.hasCopy() != want {
					t.Errorf("%s: there was a copy: %v; there is one: %v", name, exists, r.hasCopy())
				}
			})
		}
	}
}

func TestOnlyStrayCopiesAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "")
		for _, name := range []string{"state-6", "view-6"} {
			s, err := r.stores.Open(name, localstore.Options{})
			must(t, err)
			s.Close()
		}
		job := r.copies.Hold(id)
		must(t, job.Advance(t.Context(), r.commit(map[string]string{key(1): "a"})))
		r.spare.Store(0)
		r.run()
		r.pass(3 * reviewEvery)
		r.expect(job)
		job.Release()
		r.deleted.Store(true)
		r.pass(3 * reviewEvery)
		if names, _ := r.stores.Names(); len(names) != 1 || names[0] != "view-6" || len(r.copies.ids()) > 0 {
			t.Errorf("the stores are %v, and the copies %v", names, r.copies.ids())
		}
	})
}

func TestAFollowerWritesWhenThatIsWorthIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := large(t)
		r.saved.Keyed.Backlog = true
		r.run()
		for range 30 {
			r.commit(map[string]string{key(3): "a"})
			r.pass(time.Second)
		}
		r.opensAt(0)
		r.saved.Keyed.Backlog = false
		r.save()
		r.pass(time.Second)
		end := r.next()
		r.opensAt(end)

		r.saved.Keyed.LogBytes = 1000
		r.commit(map[string]string{key(3): "b"})
		r.pass(maxDelay / 2)
		r.opensAt(end)
		if r.copies.Figures(id).Lag != 2 {
			t.Errorf("the figures are %+v, want a lag of 2", r.copies.Figures(id))
		}
		r.pass(maxDelay)
		r.opensAt(r.next())

		must(t, r.stores.Delete(storePrefix+id))
		r.pass(2 * maxDelay)
		r.opensAt(r.next())
	})
}

// TestACopyShrinksWithItsState: the files of deleted entries are freed although nothing more is written, and the job
// that holds the copy can still read it.
func TestACopyShrinksWithItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := large(t)
		entries, deletions := map[string]string{}, map[string]string{}
		for n := 1; n <= 1000; n++ {
			entries[key(n)], deletions[key(n)] = strings.Repeat("x", largeBytes/1000), ""
		}
		job := r.copies.Hold(id)
		defer job.Release()
		must(t, job.Advance(t.Context(), r.commit(entries)))
		r.run()
		r.pass(3 * reviewEvery)
		if size := r.stores.DiskBytes(storePrefix + id); size < largeBytes/2 {
			t.Fatalf("the copy of the large state takes %d bytes", size)
		}
		deletions[key(0)] = "stays"
		r.saved.Keyed.EncodedBytes, r.saved.Keyed.Bytes = 100, 100
		r.commit(deletions)
		r.pass(2 * maxDelay)
		if size := r.stores.DiskBytes(storePrefix + id); size > shrinkBytes {
			t.Errorf("the copy of the small state takes %d bytes", size)
		}
		r.expect(job)
	})
}

func TestAJobWaitsForSpace(t *testing.T) {
	r := newRig(t, "")
	job := r.copies.Hold(id)
	first := r.commit(map[string]string{key(1): "a"})
	must(t, job.Advance(t.Context(), first))
	r.full.Store(true)
	end := r.commit(map[string]string{key(1): "b"})
	if err := job.Advance(t.Context(), end); fault.KindOf(err) != fault.DiskFull {
		t.Fatalf("Advance on a full disk: %v", err)
	}
	r.opensAt(first)
	r.full.Store(false)
	must(t, job.Advance(t.Context(), end))
	r.expect(job)
}

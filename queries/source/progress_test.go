package source_test

import (
	"testing"
	"time"

	"leat/queries/source"
)

// TestProgress: another node than the one that runs a source knows its state, and the time of its cut by its own clock.
// The clock of the database says 1250 at each measurement, and that of the cut 1000.
func TestProgress(t *testing.T) {
	simulate(t, func(r *rig) {
		n := r.start(leads())
		_, err := n.Progress("shop")
		r.refused(err, "unknown_source", "shop")
		_, err = n.Create(r.Context(), n.spec(`"orders"`))
		r.must(err)
		r.start()
		want := func(state source.State) source.Progress {
			measured := n.becomes(state, time.Minute).Database.MeasuredMs
			p, err := n.Progress("shop")
			if err != nil || p.State != state || p.LocalMs(p.Cut.ClockMs) != measured-250 {
				r.Fatalf("the progress is %+v, %v; want %s at %d", p, err, state, measured-250)
			}
			return p
		}
		want(source.Following)
		_, err = n.Pause(r.Context(), "shop")
		r.must(err)
		want(source.Paused)
		r.fail(errDown, "Run")
		r.must(n.resume("shop"))
		if p := want(source.Retrying); p.Error != errDown.Error() {
			r.Errorf("the error is %q", p.Error)
		}
	})
}

func TestCutIsNotNewerThanItsWrite(t *testing.T) {
	p := source.Progress{StoredMs: 5000, OffsetMs: 1000} // the clock of the database has been set back
	if got := p.LocalMs(9000); got != 5000 {
		t.Errorf("the cut is of %d", got)
	}
}

package engine

import (
	"slices"
	"testing"

	"leat/log"
	"leat/log/bus"
	"leat/operators"
	"leat/queries/engine/internal/cuts"
	"leat/queries/engine/internal/input"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/moments"
)

// startSources returns the first checkpoint of a plan, and its readers without any operators.
func startSources(t *testing.T, topics bus.Topics, p *plan.Plan) (*checkpoint.Checkpoint, *input.Sources) {
	t.Helper()
	saved, err := input.FirstCheckpoint(topics, p, p.Sources[0].Cuts, false)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, s := range saved.Sources {
		n += len(s.Partitions)
	}
	times := operators.NewEventTime(operators.EventTimeConfig{Partitions: n})
	return &saved, input.NewSources(p, slices.Repeat([]*operators.EventTime{times}, n), &saved)
}

// passRig has a CatchUp whose readers the test moves by hand.
type passRig struct {
	cuts.CatchUp
	t        *testing.T
	readers  []*input.Reader
	follower *cuts.Follower
}

// startPasses begins to catch up like a job. earlier is Checkpoint.CatchUp of the job before.
func startPasses(t *testing.T, b *fakebus.Bus, fields string, earlier *checkpoint.CatchUp) *passRig {
	t.Helper()
	p := querytest.Plan(t, b, `{"name":"q",`+fields+`}`)
	saved, s := startSources(t, b, p)
	saved.CatchUp = earlier
	scope := cuts.Scope{Some: p.Sources[0].Cuts}
	c, err := cuts.BeginCatchUp(p, b, saved, scope)
	c.SetReaders(s.Readers)
	var all *cuts.Follower
	if err == nil && scope.Some {
		all = cuts.NewFollower(cuts.FollowerConfig{Topics: b, Docs: b, Finder: &moments.Finder{Topics: b, Docs: b}}, scope, s.Readers, saved)
		err = c.Follow(t.Context(), all, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	return &passRig{c, t, s.Readers, all}
}

// readTo moves the readers to offsets, and checks whether the job has become consistent by that.
func (r *passRig) readTo(consistent bool, offsets ...log.Offset) {
	r.t.Helper()
	for i, offset := range offsets {
		r.readers[i].Next = offset
	}
	if reached, err := r.Update(r.t.Context()); err != nil || reached != consistent || r.IsConsistent() != consistent {
		r.t.Fatalf("at %v: reached %v, consistent %v, error %v", offsets, reached, r.IsConsistent(), err)
	}
}

func (r *passRig) wantProgress(records, left int64) {
	r.t.Helper()
	if got := r.Saved(); got == nil || *got != (checkpoint.CatchUp{Records: records, Left: left}) {
		r.t.Errorf("progress %+v, want %d of %d left", got, left, records)
	}
}

const tableIn = `"source":{"topic":"in","table":{"key":"id"}}`

func someRecords(n int) []string { return slices.Repeat([]string{`{"id":1}`}, n) }

func TestWhoCatchesUp(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		fields  string
		records int
		want    bool
	}{{tableIn, 1, true}, {tableIn, 0, false}, {`"source":{"topic":"in"}`, 1, false}} {
		r := startPasses(t, querytest.Bus(t, someRecords(c.records)), c.fields, nil)
		if r.IsConsistent() == c.want || (r.Saved() != nil) != c.want {
			t.Errorf("%s with %d records: consistent %v, progress %+v", c.fields, c.records, r.IsConsistent(), r.Saved())
		}
	}
}

func TestPassesRepeatWhileTheBacklogShrinks(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, someRecords(8), someRecords(2))
	r := startPasses(t, b, tableIn, &checkpoint.CatchUp{Records: 50, Left: 20})
	r.wantProgress(40, 10)
	querytest.Append(t, b, 1, someRecords(4)...)
	r.readTo(false, 7, 3) // a partition that is ahead does not make up for one that is behind
	r.wantProgress(40, 1)
	r.readTo(false, 8, 3)
	r.wantProgress(43, 3)
	querytest.Append(t, b, 0, someRecords(3)...)
	r.readTo(true, 8, 6) // the next pass would be as long

	last := &checkpoint.Checkpoint{CatchUp: r.Saved()}
	r.wantProgress(43, 0)
	if r.EndedAfter(last) {
		t.Error("it has caught up before it has emitted the changes")
	}
	r.NoteEmitted()
	if r.Saved() != nil || !r.EndedAfter(last) {
		t.Errorf("after the changes: %+v", r.Saved())
	}
}

// The job before has read the whole backlog, and has failed while it was writing the rows.
func TestCatchUpOutlastsARestart(t *testing.T) {
	t.Parallel()
	r := startPasses(t, querytest.Bus(t, nil), tableIn, &checkpoint.CatchUp{Records: 50})
	r.wantProgress(50, 0)
	if !r.IsConsistent() {
		t.Error("it cannot emit the rest")
	}
}

func TestPassEndsAtTheCutOfItsBeginning(t *testing.T) {
	t.Parallel()
	withBank(t, func(b *bankRig) {
		r := startPasses(b.t, b.Bus, bankSums, nil)
		r.readTo(false, 0, 0) // there is no backlog, but no cut either
		b.copied(2)
		r.readTo(false, 0, 0)
		r.readTo(true, 2, 2)
		begins := func(want bool) {
			b.t.Helper()
			if began, err := r.TakeNewerCuts(r.t.Context(), 0); err != nil || began != want {
				b.t.Fatalf("a pass has begun: %v, error %v", began, err)
			}
		}
		begins(false)
		for id := range 2 {
			b.put(b.a, id, 90)
			b.put(b.b, id, 110)
			b.commit()
			begins(id == 0)
		}
		r.readTo(false, 3, 2)
		if !r.HoldsBack(0) || r.HoldsBack(1) {
			b.t.Error("only the first reader is at the cut")
		}
		r.readTo(true, 3, 3)
		begins(true)
		r.readTo(true, 4, 4)
	})
}

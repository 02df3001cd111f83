package eventtime

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/operators"
	"leat/queries/engine/internal/input"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// fakeWriter is a query whose sink writes a topic.
type fakeWriter struct {
	earliest          dataflow.Time
	computed, written log.Offset
}

func (*fakeWriter) Unordered() bool { return false }

func (w *fakeWriter) Earliest(_ context.Context, partitions int, seen dataflow.Time) ([]dataflow.Time, error) {
	return slices.Repeat([]dataflow.Time{min(w.earliest, seen)}, partitions), nil
}

func (w *fakeWriter) Computed(context.Context) (log.Offset, error) { return w.computed, nil }

func (w *fakeWriter) Written(_ context.Context, rows log.Offset) (bool, error) {
	return w.written >= rows, nil
}

// upstreamRig has the upstream of a job that reads a topic of two partitions. Partition 0 has reached the event time
// 1000, and partition 1 has had no record.
type upstreamRig struct {
	Writers
	t      *testing.T
	bus    *fakebus.Bus
	u      upstream
	writer Writer
	large  bool
	sparse *input.Reader // of partition 1
}

func withUpstream(t *testing.T, w Writer, guided bool, test func(r *upstreamRig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &upstreamRig{t: t, bus: querytest.Bus(t, nil, nil), writer: w}
		p := querytest.Plan(t, r.bus, `{"name":"q","source":{"topic":"in","event_time":"t"},"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()"}}`)
		saved, err := input.FirstCheckpoint(r.bus, p, false, false)
		if err != nil {
			t.Fatal(err)
		}
		times := operators.NewEventTime(operators.EventTimeConfig{Partitions: 2})
		s := input.NewSources(p, []*operators.EventTime{times, times}, &saved)
		s.Times[0].SetHighest(0, 1000)
		s.Times[0].SetGuided(guided)
		s.Readers[0].Guided, s.Readers[1].Guided, r.sparse = guided, guided, s.Readers[1]
		timed := &timedSources{Sources: s, timed: []*timedPartition{{Reader: s.Readers[0]}, {Reader: s.Readers[1]}}}
		r.u = upstream{timedSources: timed, writers: r, topics: r.bus, clock: querytest.BubbleClock{}, links: []link{{to: 2}}}
		test(r)
	})
}

func (r *upstreamRig) Writer(context.Context, int) (Writer, error) { return r.writer, nil }

// want polls the writer, and checks the marker of partition 1. The zero value means no marker.
func (r *upstreamRig) want(want checkpoint.IdleMarker) {
	r.t.Helper()
	time.Sleep(maxWriterCheck)
	r.u.check(r.t.Context(), func() bool { return r.large })
	var got checkpoint.IdleMarker
	markers, err := r.u.addMarkers(nil)
	if markers != nil && markers[1] != nil {
		got = *markers[1]
		r.u.Times[1].SetMark(1, got.Watermark)
	}
	if err != nil || got != want {
		r.t.Errorf("marker %+v, want %+v; error %v", got, want, err)
	}
}

func TestMarkerFollowsTheRowsOfTheWriter(t *testing.T) {
	t.Parallel()
	w := &fakeWriter{earliest: 500, computed: 2}
	withUpstream(t, w, false, func(r *upstreamRig) {
		r.want(checkpoint.IdleMarker{}) // the sink has not written the rows
		w.earliest, w.computed, w.written = 600, 3, 2
		querytest.Append(r.t, r.bus, 1, "{}", "{}")
		r.want(checkpoint.IdleMarker{}) // the job has not read them
		r.sparse.Next = 2
		r.want(checkpoint.IdleMarker{Offset: 2, Watermark: 500})
		r.want(checkpoint.IdleMarker{})
		w.written = 3
		r.want(checkpoint.IdleMarker{Offset: 2, Watermark: 600})
		w.earliest = 5000
		r.want(checkpoint.IdleMarker{Offset: 2, Watermark: 1000})
	})
}

func TestMarkerOfAGrowingPartition(t *testing.T) {
	t.Parallel()
	for guided, want := range map[bool]checkpoint.IdleMarker{false: {}, true: {Offset: 1, Watermark: 500}} {
		w := &fakeWriter{earliest: 500}
		withUpstream(t, w, guided, func(r *upstreamRig) {
			for range 2 {
				querytest.Append(r.t, r.bus, 1, "{}")
				r.want(checkpoint.IdleMarker{})
				w.earliest += 100
			}
			r.sparse.Next = 1
			if markers, err := r.u.addMarkers(make([]*checkpoint.IdleMarker, 2)); err != nil || (markers[1] != nil) != guided || guided && *markers[1] != want {
				r.t.Errorf("guided %v: marker %+v, want %+v; error %v", guided, markers[1], want, err)
			}
		})
	}
}

func TestBoundsOfAFormerWriterDoNotCount(t *testing.T) {
	t.Parallel()
	withUpstream(t, &fakeWriter{earliest: 900, computed: 1}, false, func(r *upstreamRig) {
		r.want(checkpoint.IdleMarker{})
		r.writer = &fakeWriter{earliest: 100, computed: 5, written: 5}
		r.want(checkpoint.IdleMarker{Watermark: 100})
	})
}

func TestGuidanceEnds(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*upstreamRig){
		"the writer is gone": func(r *upstreamRig) { r.writer = nil },
		"the state is large": func(r *upstreamRig) { r.large = true },
	} {
		withUpstream(t, &fakeWriter{computed: 1}, true, func(r *upstreamRig) {
			r.want(checkpoint.IdleMarker{})
			before := r.u.HighestWatermark()
			change(r)
			r.want(checkpoint.IdleMarker{})
			if before != dataflow.MinTime || r.u.HighestWatermark() != 1000 || r.sparse.Guided {
				r.t.Errorf("%s: the watermark has moved from %d to %d", name, before, r.u.HighestWatermark())
			}
		})
	}
}

package state

import (
	"slices"
	"testing"
	"unsafe"

	"leat/internal/testenv"
	"leat/log"
)

// TestSpanSet compares every version of a set with a list of its offsets, after later versions have been made.
func TestSpanSet(t *testing.T) {
	t.Parallel()
	const end = 3000
	rng := testenv.Rand(t)
	type version struct {
		set             spanSet
		first           log.Offset
		hidden, markers []log.Offset
	}
	var now version
	var versions []version
	var open [4][]span // the first of these transactions is long, so it is merged into old chunks
	for next := log.Offset(0); next < end; {
		i, s := rng.IntN(len(open)), span{from: next, to: next + 1 + log.Offset(rng.IntN(3))}
		s.marked, next = rng.IntN(3) == 0 && (i > 0 || rng.IntN(30) == 0), s.to
		open[i] = append(open[i], s)
		if !s.marked {
			continue
		}
		if rng.IntN(4) > 0 {
			now.set, now.markers = now.set.with(open[i]).with(open[i]), append(now.markers, s.to-1)
			for _, added := range open[i] {
				for at := added.from; at < added.to; at++ {
					now.hidden = append(now.hidden, at)
				}
			}
		}
		open[i] = nil
		if rng.IntN(30) == 0 {
			now.first += log.Offset(rng.Int64N(int64(next-now.first))) / 2
			now.set = now.set.trimmed(now.first)
		}
		versions = append(versions, now)
	}
	for _, old := range versions {
		v, from := Visibility{hidden: old.set}, old.first+log.Offset(rng.IntN(200))
		to := from + log.Offset(rng.IntN(end))
		within := func(all []log.Offset) []log.Offset {
			return slices.DeleteFunc(slices.Sorted(slices.Values(all)), func(o log.Offset) bool { return o < from || o >= to })
		}
		var ranged, tested []log.Offset
		for r := range v.Hidden(from, to) {
			if r.From >= r.To || len(ranged) > 0 && ranged[len(ranged)-1]+1 >= r.From {
				t.Fatalf("the range %v is empty or adjacent to the previous one", r)
			}
			for at := r.From; at < r.To; at++ {
				ranged = append(ranged, at)
			}
		}
		isHidden := v.HiddenTest()
		isHidden(to) // compaction goes back after its first pass
		for at := from; at < to; at++ {
			if isHidden(at) {
				tested = append(tested, at)
			}
		}
		want := within(old.hidden)
		if !slices.Equal(ranged, want) || !slices.Equal(tested, want) || v.CountHidden(from, to) != int64(len(want)) {
			t.Fatalf("%d to %d: %d are hidden, %v and %v; want %v", from, to, v.CountHidden(from, to), ranged, tested, want)
		}
		if got := slices.Collect(v.Markers(from, to)); !slices.Equal(got, within(old.markers)) {
			t.Fatalf("%d to %d: the markers are %v, want %v", from, to, got, within(old.markers))
		}
		if n := len(slices.Collect(old.set.after(0))); n != old.set.spans {
			t.Fatalf("the set has %d spans, and counts %d", n, old.set.spans)
		}
	}
}

// TestManyAborts: an aborted transaction takes a few bytes until it is trimmed, and all of them survive an export.
func TestManyAborts(t *testing.T) {
	t.Parallel()
	const aborts = 5000
	s, other, id := New(), New(), PartitionID{Topic: 1}
	Open{id}.Apply(s)
	Open{id}.Apply(other)
	for i := range log.Offset(aborts) {
		BeginTxn{Partition: id}.Apply(s)
		AddToTxn(id, 0, 5000*i, 500).Apply(s)
		AddToTxn(id, 0, 5000*i+500, 500).Apply(s)
		EndTxn{Partition: id, Marker: 5000*i + 1000}.Apply(s)
	}
	chunks := s.Partition(id).txns.hidden.chunks
	bytes := cap(chunks) * int(unsafe.Sizeof(spanChunk{}))
	for _, c := range chunks {
		bytes += cap(c.encoded)
	}
	if s.TxnRanges() != aborts || bytes > 6*aborts {
		t.Errorf("%d aborts take %d ranges and %d bytes", aborts, s.TxnRanges(), bytes)
	}
	Trim{id, 5000 * 100}.Apply(s)
	for range 2 {
		if err := s.Freeze().Export([]PartitionID{id}, 100, other.Replay); err != nil {
			t.Fatal(err)
		}
	}
	if other.TxnRanges() != aborts-100 ||
		!slices.Equal(slices.Concat(pieces(t, s.Freeze(), 100)...), slices.Concat(pieces(t, other.Freeze(), 100)...)) {
		t.Errorf("the copy has %d ranges, or another image", other.TxnRanges())
	}
	Trim{id, 5000 * aborts}.Apply(s)
	(Drop{id.Topic}).Apply(other)
	if s.TxnRanges() != 0 || other.TxnRanges() != 0 {
		t.Errorf("%d ranges are left after a trim, and %d after a drop", s.TxnRanges(), other.TxnRanges())
	}
}

// TestInterleavedAborts aborts transactions whose records alternate. The set equals one that is built at once, and an
// abort encodes only the chunks around its own records.
func TestInterleavedAborts(t *testing.T) {
	t.Parallel()
	const producers, batches = 600, 3
	var set spanSet
	var all []span
	for n := range producers {
		producer := n * 377 % producers // each once, in a scattered order
		var own []span
		for at := log.Offset(producer); at < producers*batches; at += producers {
			own = append(own, span{at, at + 1, at > producers && at%5 > 0})
		}
		old := set
		set, all = set.with(own), mergeSpans(append(all, own...))
		if !slices.Equal(slices.Collect(set.after(0)), all) || set.spans != len(all) {
			t.Fatalf("the set has %d spans, %v; want %v", set.spans, slices.Collect(set.after(0)), all)
		}
		if i := producer % len(all); set.rank(all[i].from) != countOffsets(all[:i]) {
			t.Fatalf("%d offsets precede %v, want %d", set.rank(all[i].from), all[i], countOffsets(all[:i]))
		}
		encoded := slices.DeleteFunc(slices.Clone(set.chunks), func(c spanChunk) bool {
			return slices.ContainsFunc(old.chunks, func(o spanChunk) bool { return &o.encoded[0] == &c.encoded[0] })
		})
		if len(encoded) > 3*batches {
			t.Fatalf("%d of %d chunks were encoded again", len(encoded), len(set.chunks))
		}
	}
}

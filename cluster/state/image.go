package state

import (
	"cmp"
	"errors"
	"io"
	"slices"

	"leat/cluster/internal/wire"
	"leat/log/bus"
)

// View is a copy-on-write snapshot of a State. One goroutine may read it while the State changes. Making one costs
// little for each partition, and nothing for documents, groups and keys. While a view exists, the first
// change of a tree node in the State copies that node.
type View struct {
	logTimeMs   int64
	gaps        bus.Gaps
	recordsGaps bool
	lastTopic   uint64
	docVersion  uint64
	topics      sortedMap[*Topic]
	partitions  []partitionView
	groups      tree[groupOffset]
	queues      queues
	producers   ProducerSet
	slots       Slots
	docs        sortedMap[storedDoc]
	expired     sortedMap[int64]
}

type partitionView struct {
	id PartitionID
	Partition
}

// Freeze makes a view of the present state. During the call nobody else may use the state, not even to read.
func (s *State) Freeze() *View {
	v := &View{
		logTimeMs: s.logTimeMs, lastTopic: s.lastTopic, docVersion: s.docVersion,
		gaps: s.gaps, recordsGaps: s.recordsGaps,
		topics: copyMap(s.topics), groups: copyTree(s.groups), queues: s.queues.freeze(),
		producers: ProducerSet{all: copyTree(s.Producers.all)},
		slots:     Slots{count: s.Slots.count, known: s.Slots.All()},
		docs:      copyMap(s.docs), expired: copyMap(s.expired),
		partitions: make([]partitionView, 0, len(s.partitions)),
	}
	for id, p := range s.partitions {
		// Keys are only appended, and removed at the front.
		v.partitions = append(v.partitions, partitionView{id, Partition{
			First: p.First, Compaction: p.Compaction, MoveState: p.MoveState, ArrivedMs: p.ArrivedMs,
			keys: keyWindow{kept: p.keys.kept}, txns: p.txns.freeze(), gaps: p.gaps, Objects: p.Objects,
		}})
	}
	return v
}

// Image encodes the view in pieces of about the given size and passes them to emit in order. A piece is valid
// until emit returns. An error of emit ends the image.
//
// The image is the shortest list of operations that leads from the empty state to this
// one, in a fixed order, so equal states have equal images, and reading one is Replay.
// Each piece has whole operations. Two counters that no operation of the list would
// restore come first:
//
//	uvarint last topic number | uvarint last document version | operations
func (v *View) Image(pieceBytes int, emit func(piece []byte) error) error {
	w := imageWriter{most: pieceBytes, emit: emit}
	w.piece = wire.AppendUint(wire.AppendUint(nil, v.lastTopic), v.docVersion)
	w.piece = Clock{TimeMs: v.logTimeMs}.Append(w.piece)
	if v.recordsGaps {
		w.piece = SetGaps{Gaps: v.gaps}.Append(w.piece)
	}
	v.topics.Scan(func(_ string, t *Topic) bool {
		w.piece = CreateTopic{Topic: *t}.Append(w.piece)
		return w.full()
	})
	v.imagePartitions(&w)
	v.producers.image(&w)
	v.slots.image(&w)
	v.groups.Scan(func(g groupOffset) bool {
		w.piece = Commit{ID: g.id, Offset: g.offset, Note: g.note}.Append(w.piece)
		return w.full()
	})
	v.queues.image(&w, func(PartitionID) bool { return true })
	v.docs.Scan(func(_ string, d storedDoc) bool {
		w.piece = append(append(w.piece, tagPut), d...)
		return w.full()
	})
	v.expired.Scan(func(key string, atMs int64) bool {
		w.piece = Expired{Key: key, AtMs: atMs}.Append(w.piece)
		return w.full()
	})
	return w.flush()
}

func (v *View) imagePartitions(w *imageWriter) {
	slices.SortFunc(v.partitions, func(a, b partitionView) int { return ComparePartitions(a.id, b.id) })
	for i := range v.partitions {
		p := &v.partitions[i]
		w.piece = Open{ID: p.id}.Append(w.piece)
		if p.MoveState != Settled || p.ArrivedMs != 0 {
			w.piece = SetMoveState{ID: p.id, To: p.MoveState, ArrivedMs: p.ArrivedMs}.Append(w.piece)
		}
		imageGaps(w, p.id, p.gaps)
		if !p.image(w) {
			return
		}
	}
}

// image encodes the partition, and reports whether to continue.
func (p *partitionView) image(w *imageWriter) bool {
	w.piece = Trim{ID: p.id, First: p.First}.Append(w.piece)
	if p.Compaction.Began() {
		w.piece = Compact{ID: p.id, Compaction: p.Compaction}.Append(w.piece)
	}
	for _, o := range p.Objects {
		w.piece = ListObject{ID: p.id, Object: o}.Append(w.piece)
		if !w.full() {
			return false
		}
	}
	p.txns.image(w, p.id)
	for _, k := range p.keys.kept {
		w.piece = Remember{ID: p.id, Key: k.key, Entry: k.entry}.Append(w.piece)
		if !w.full() {
			return false
		}
	}
	return true
}

// imageWriter gathers pieces of an image.
type imageWriter struct {
	most  int
	piece []byte
	emit  func([]byte) error
	err   error
}

// full emits the piece if it is large enough, and reports whether to continue.
func (w *imageWriter) full() bool { return len(w.piece) < w.most || w.flush() == nil }

func (w *imageWriter) flush() error {
	if w.err == nil && len(w.piece) > 0 {
		w.err = w.emit(w.piece)
	}
	w.piece = w.piece[:0]
	return w.err
}

// ReadImage makes a state from the pieces of an image. next returns them in order, then io.EOF. A piece has to be
// valid until the next call.
func ReadImage(next func() ([]byte, error)) (*State, error) {
	s := New()
	s.silent, s.ascending = true, true
	var lastTopic, docVersion uint64
	for first := true; ; first = false {
		piece, err := next()
		if errors.Is(err, io.EOF) && !first {
			break
		}
		if err != nil {
			return nil, err
		}
		if first {
			r := &wire.Reader{Rest: piece}
			lastTopic, docVersion = r.Uint(), r.Uint()
			if r.Err != nil {
				return nil, r.Err
			}
			piece = r.Rest
		}
		if err := s.Replay(piece); err != nil {
			return nil, err
		}
	}
	s.lastTopic, s.docVersion, s.Slots.changedAfter = lastTopic, docVersion, docVersion
	s.silent, s.ascending = false, false
	return s, nil
}

func compareGroups(a, b GroupID) int {
	return cmp.Or(ComparePartitions(a.PartitionID, b.PartitionID), cmp.Compare(a.Group, b.Group))
}

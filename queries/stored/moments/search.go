package moments

import (
	"context"
	"fmt"
	"math"
	"slices"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
)

// Newest returns the present end of each topic by itself: for a source that is its last cut, and for the results of a
// query the end of its last round. These are a cut if they are all in one source or in one query.
func (f *Finder) Newest(topics []string) (*Cut, error) {
	s := search{Finder: f, cut: &Cut{logMs: math.MaxInt64}}
	return s.run(topics, f.unalignedEnds)
}

// CutOf returns the newest cut of a source, which must not be changed.
func (f *Finder) CutOf(shard uint64, source string) (bus.Cut, error) {
	doc, err := f.Docs.Doc(shard, bus.CutKey(source))
	if err != nil {
		return bus.Cut{}, err
	}
	return f.decodeCut(source, bus.CutDoc{Doc: doc, Shard: shard})
}

// decodeCut returns the cut of a source, which must not be changed. It reads the base unless doc has it.
func (f *Finder) decodeCut(source string, doc bus.CutDoc) (bus.Cut, error) {
	doc.Key, doc.Base.Key = bus.CutKey(source), bus.CutBaseKey(source)
	stored, err := f.cuts.Decode(doc.Doc, bus.DecodeDoc[bus.Cut])
	if err != nil || stored.Base == 0 {
		return stored, err
	}
	base, err := f.cuts.Decode(doc.Base, bus.DecodeDoc[bus.Cut])
	if doc.Base.Version == 0 {
		base, err = f.cuts.Load(f.Docs, doc.Shard, doc.Base.Key, bus.DecodeDoc[bus.Cut])
	}
	if err != nil {
		return bus.Cut{}, err
	}
	if base.Base != stored.Base { // the result is not the cut in doc, so it must not be cached
		return stored.WithBase(base)
	}
	return f.wholeCuts.Decode(doc.Doc, func(bus.Doc) (bus.Cut, error) { return stored.WithBase(base) })
}

// At returns the cut of some topics at a moment, or at bus.Present. It does not wait, so the cut may not be whole yet.
func (f *Finder) At(ctx context.Context, topics []string, momentMs int64) (*Cut, error) {
	s := search{Finder: f, cut: &Cut{Ms: momentMs}, aligns: true}
	return s.run(topics, func(leaves []string) (bus.Ends, error) { return f.Log.Ends(ctx, leaves, momentMs) })
}

// unalignedEnds reads the present ends one after the other.
func (f *Finder) unalignedEnds(topics []string) (bus.Ends, error) {
	ends := bus.Ends{Offsets: map[string][]log.Offset{}}
	for _, name := range topics {
		topic, _ := f.Topics.Topic(name)
		for p := range topic.Partitions {
			at, err := f.Topics.Partition(name, p)
			if _, known := ends.Cuts[topic.Source()]; err == nil && topic.Owned && !known {
				cut := bus.CutDoc{Shard: at.Shard}
				cut.Doc, err = f.Docs.Doc(at.Shard, bus.CutKey(topic.Source()))
				if ends.Cuts == nil {
					ends.Cuts = map[string]bus.CutDoc{}
				}
				ends.Cuts[topic.Source()] = cut
			}
			if err != nil {
				return ends, fmt.Errorf("look at %s/%d: %w", name, p, err)
			}
			ends.Offsets[name] = append(ends.Offsets[name], at.Next)
		}
	}
	return ends, nil
}

// search is one call of Newest or At. It reads the checkpoints before the ends of the topics, so these are not older.
type search struct {
	*Finder
	cut    *Cut
	aligns bool

	seen    []string // the topics that have been added
	leaves  []string // those whose ends the log has
	writers []writer // each after those that it reads
}

// writer is a query whose results are among the topics.
type writer struct {
	Query
	topic string
	saved *checkpoint.Stored // nil if its job has not started
	noted *checkpoint.MomentEnd
}

func (s *search) run(topics []string, endsOf func(leaves []string) (bus.Ends, error)) (*Cut, error) {
	for _, topic := range topics {
		if err := s.add(topic); err != nil {
			return nil, err
		}
	}
	ends, err := endsOf(s.leaves)
	if err != nil {
		return nil, err
	}
	c := s.cut
	c.Offsets, c.Lost, c.Undecided, c.undecidedMs = ends.Offsets, ends.Lost, ends.Awaited, ends.AwaitedMs
	c.logMs = max(c.logMs, ends.LogMs)
	if c.Ms != bus.Present && (c.Lost || c.Undecided != nil) {
		return c, nil
	}
	if err := s.addSources(ends.Cuts); err != nil {
		return nil, err
	}
	for _, w := range s.writers {
		if err := s.place(w); err != nil {
			return nil, err
		}
	}
	if c.Ms != bus.Present {
		c.logMs = c.Ms
	}
	return c, nil
}

// add adds a topic. If it has the results of a query that is in step, it first adds what that query reads.
func (s *search) add(topic string) error {
	if slices.Contains(s.seen, topic) {
		return nil
	}
	s.seen = append(s.seen, topic)
	id, isResults := output.Results.Owner(topic)
	if !isResults {
		if _, exists := s.Topics.Topic(topic); exists {
			s.leaves = append(s.leaves, topic)
		}
		return nil
	}
	w, err := s.load(id, topic)
	if err != nil {
		return err
	}
	switch {
	case w.saved == nil, w.noted != nil:
	case s.isInStep(w):
		for _, input := range w.saved.Inputs {
			if err := s.add(input); err != nil {
				return err
			}
		}
	default:
		s.leaves = append(s.leaves, topic)
	}
	s.writers = append(s.writers, w)
	return nil
}

func (s *search) isInStep(w writer) bool { return s.aligns && w.saved.Inputs != nil }

// load reads the checkpoint of a query, on which the cut then depends.
func (s *search) load(id, topic string) (writer, error) {
	w, err := s.writerOf(id, topic)
	if w.saved != nil {
		w.noted = w.saved.EndAt(s.cut.Ms)
	}
	if err == nil && w.Shard != 0 {
		s.cut.docs = append(s.cut.docs, w.checkpoint())
	}
	return w, err
}

// writerOf reads the checkpoint of the query whose results are in a topic.
func (f *Finder) writerOf(id, topic string) (w writer, _ error) {
	w = writer{Query: Query{ID: id}, topic: topic}
	at, err := f.Topics.Partition(topic, 0)
	if fault.KindOf(err) == fault.NotFound {
		return w, nil
	} else if err == nil {
		w.Shard = at.Shard
		w.saved, err = f.Checkpoints.Load(f.Docs, at.Shard, id)
	}
	if err != nil {
		return w, fmt.Errorf("find the last round in %s: %w", topic, err)
	}
	if w.saved != nil {
		w.Name, w.version = w.saved.Query, w.saved.Version
	}
	return w, nil
}

// addSources decodes the cuts of sources.
func (s *search) addSources(docs map[string]bus.CutDoc) error {
	for name, doc := range docs {
		cut, err := s.decodeCut(name, doc)
		if err != nil {
			return err
		}
		if s.cut.Sources == nil {
			s.cut.Sources = map[string]SourceCut{}
		}
		s.cut.Sources[name] = SourceCut{cut, doc.Shard, doc.Version}
		if s.cut.Ms == bus.Present {
			s.cut.docs = append(s.cut.docs, docVersion{doc.Shard, bus.CutKey(name), doc.Version})
		}
	}
	return nil
}

// place finds the end of the results of a query, after those of its inputs.
func (s *search) place(w writer) error {
	switch c := s.cut; {
	case w.saved == nil:
		c.Behind = append(c.Behind, w.Query)
	case w.noted != nil:
		s.setEnd(w, w.noted.End, w.noted.ClockMs)
	case s.isInStep(w):
		if c.inStep == nil {
			c.inStep = map[string]uint64{}
		}
		c.inStep[w.ID] = w.Shard
		s.placeByInputs(w)
	case w.saved.Whole == nil: // each epoch counts as a round
	case c.Ms != bus.Present:
		return s.placeByTime(w)
	default:
		s.setEnd(w, *w.saved.Whole, w.saved.WholeMs)
		if !w.saved.HasRound() {
			c.Behind = append(c.Behind, w.Query)
		}
	}
	return nil
}

func (s *search) setEnd(w writer, end log.Offset, clockMs int64) {
	s.cut.Offsets[w.topic] = []log.Offset{end}
	if clockMs == 0 {
		return
	}
	if s.cut.ClockMs == nil {
		s.cut.ClockMs = map[string]int64{}
	}
	s.cut.ClockMs[w.topic] = clockMs
}

// placeByInputs places a query at its last round if that has read exactly the cut.
func (s *search) placeByInputs(w writer) {
	reached, passed := w.saved.EndsRound(), false
	for i, topic := range w.saved.Inputs {
		read := &w.saved.Sources[i]
		ends, id := s.endsOf(topic)
		if ends == nil || id != read.TopicID {
			reached = false
			continue
		}
		reached = reached && !s.isLeftOut(topic)
		for p, end := range ends {
			var at log.Offset // in a partition that the job has not found yet
			if p < len(read.Partitions) {
				at = read.Partitions[p].Offset
			}
			reached, passed = reached && at == end, passed || at > end
		}
	}
	switch {
	case reached:
		s.setEnd(w, *w.saved.Whole, w.saved.WholeMs)
	case passed && s.cut.Ms != bus.Present:
		s.cut.Lost = true
	default: // at present, the replicas of this node may also be behind the query
		s.cut.Behind = append(s.cut.Behind, w.Query)
	}
}

// endsOf returns the offsets to which a query reads a topic at the cut, or nil if they are not known. It also returns
// the ID of the topic.
func (s *search) endsOf(name string) ([]log.Offset, uint64) {
	topic, _ := s.Topics.Topic(name)
	if topic.Owned {
		return []log.Offset{s.cut.Sources[topic.Source()].Topics[topic.ID].End}, topic.ID
	}
	return s.cut.Offsets[name], topic.ID
}

// isLeftOut reports whether a topic has a table that is not part of the cut of its source. Its end is then that of an
// earlier cut, so a query that has read up to there may lack changes that belong with those of the other tables.
func (s *search) isLeftOut(name string) bool {
	topic, _ := s.Topics.Topic(name)
	return topic.Owned && !s.cut.Sources[topic.Source()].Topics[topic.ID].Whole
}

// placeByTime checks that the results which a query had committed before the moment end with a round.
func (s *search) placeByTime(w writer) (err error) {
	end := s.cut.Offsets[w.topic][0]
	if end > *w.saved.Whole { // the checkpoint may be older than the results
		if w, err = s.load(w.ID, w.topic); err != nil {
			return err
		}
	}
	switch saved := w.saved; {
	case saved == nil || saved.Whole == nil || end > *saved.Whole || end < saved.WholeFrom || !saved.HasRound():
		s.cut.Lost = true
	case end == *saved.Whole:
		s.setEnd(w, end, saved.WholeMs)
	}
	return nil
}

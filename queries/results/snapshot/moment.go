package snapshot

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/internal/howto"
	"leat/log"
	"leat/log/bus"
	"leat/queries/results/view"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/moments"
)

// Moment holds the offsets up to which one SELECT reads its tables. Await returns it, and Fix chooses the offsets. A
// read returns the newest rows if Fix has not been called, if the table was not passed to Await, or if the *Moment is
// nil.
type Moment struct {
	waiting
	tables []Table
	kept   *Kept // nil unless the statement belongs to a transaction

	cut  *moments.Cut          // nil if no table needs one
	held map[string]*view.Rows // snapshots of views, by the name of their topic
}

// Fix chooses a cut of the tables that were passed to Await. If kept is not nil, it takes the cut at the moment of
// kept. Otherwise it waits for a cut within the time limit of Await; if it finds none, it adds a notice and takes the
// newest rows of each table. The caller must call Close.
func (m *Moment) Fix(ctx context.Context, kept *Kept) (err error) {
	m.kept = kept
	inputs := inputsOf(m.tables)
	topics := make([]string, len(inputs))
	for i, in := range inputs {
		topics[i] = in.Topic
	}
	if kept != nil && inputs != nil {
		if inputs, err = kept.withEarlier(m.Reader, inputs); err != nil {
			return err
		}
		if err := kept.noteEdits(m.tables); err != nil {
			return err
		}
	}
	for _, text := range spec.OutOfStep(inputs) {
		m.notices.add("%s", text)
	}
	if kept != nil {
		return m.fixKept(ctx, topics)
	}
	if !m.gaveUp && m.needsCut(topics) && m.config.Moments.HasMoments() {
		if err := m.seek(ctx, topics); err != nil || m.cut != nil {
			return err
		}
	}
	return m.endWithRounds()
}

// Ends returns offsets of the partitions of a topic, before which the statement sees all records.
func (m *Moment) Ends(ctx context.Context, topic bus.Topic) (ends []log.Offset, _ error) {
	partitions, err := partitionsOf(m.config.Topics, topic)
	if err == nil {
		err = m.end(ctx, &frozenTopic{Topic: topic, partitions: partitions})
	}
	for _, at := range partitions {
		ends = append(ends, at.Next)
	}
	return ends, err
}

// IsBehind reports whether Await stopped waiting for a view that had not caught up. It has then added a notice.
func (m *Moment) IsBehind() bool { return m.gaveUp }

// Retake discards the cut and calls Fix again, with a new time limit. It is for a statement that has waited for
// something else since Fix.
func (m *Moment) Retake(ctx context.Context) error {
	m.Close()
	m.cut, m.until = nil, time.Now().Add(m.patience.Most)
	return m.Fix(ctx, m.kept)
}

// Close releases the rows of the views.
func (m *Moment) Close() {
	for _, rows := range m.held {
		_ = rows.Close() // the reads have already returned any error
	}
	m.held = nil
}

// inputsOf returns the topics that hold the rows of tables, without duplicates.
func inputsOf(tables []Table) (inputs []spec.Input) {
	for _, t := range tables {
		in := spec.Input{Topic: t.Topic}
		if t.Kind == sqltable.Query {
			in = spec.Input{Topic: t.Writer.Topic(), Writer: t.Writer}
		}
		if t.Kind != sqltable.Namespace {
			inputs = withInput(inputs, in)
		}
	}
	return inputs
}

// withInput appends in to list, unless list already has its topic.
func withInput(list []spec.Input, in spec.Input) []spec.Input {
	if slices.ContainsFunc(list, func(other spec.Input) bool { return other.Topic == in.Topic }) {
		return list
	}
	return append(list, in)
}

// needsCut reports whether the newest rows of the tables may be inconsistent with each other. They are always
// consistent if they come from one partition, or from the results of one query.
func (m *Moment) needsCut(topics []string) bool {
	if len(topics) != 1 {
		return len(topics) > 1
	}
	if topic, _ := m.config.Topics.Topic(topics[0]); topic.Partitions <= 1 {
		return false
	}
	keys, byKey := m.tables[0].NeededKeys()
	return len(m.tables) > 1 || !byKey || len(keys) > 1
}

// seek waits for a cut of topics, and stores it in m.cut. If it finds none in time, it adds a notice and leaves m.cut
// nil.
func (m *Moment) seek(ctx context.Context, topics []string) error {
	if err := m.holdViews(ctx); err != nil {
		return err
	}
	seeker := moments.Seeker{Finder: m.config.Moments, Topics: topics, Clock: m.config.Clock, Urgent: true}
	defer seeker.Done()
	for {
		cut, err := seeker.Try(ctx)
		if err != nil {
			return err
		}
		if cut.IsWhole() {
			m.cut = cut
			return nil
		}
		if why := m.futility(cut); why != "" {
			m.notices.add("the tables may show different moments, because %s", why)
			m.Close()
			return nil
		}
		if err := seeker.Wait(ctx, cut); err != nil {
			return err
		}
	}
}

// holdViews takes snapshots of the views before their cut is chosen, see view.Round.
func (m *Moment) holdViews(ctx context.Context) error {
	for _, t := range m.tables {
		if !t.isView() || m.held[t.Writer.Topic()] != nil {
			continue
		}
		q, err := m.version(t.Writer)
		if err != nil {
			return err
		}
		rows, err := m.config.Views.Hold(ctx, q)
		if err != nil {
			return err
		}
		if rows != nil {
			if m.held == nil {
				m.held = map[string]*view.Rows{}
			}
			m.held[t.Writer.Topic()] = rows
		}
	}
	return nil
}

// futility returns the reason to stop waiting for the incomplete cut, or "" to keep waiting.
func (m *Moment) futility(cut *moments.Cut) string {
	for _, behind := range cut.Behind {
		if behind.Name == "" {
			continue
		}
		q, err := m.version(&spec.Writer{Name: behind.Name, ID: behind.ID})
		if err != nil {
			return fmt.Sprintf("query %q has been rebuilt or deleted", behind.Name)
		}
		if why := m.whyHopeless(q); why != "" {
			return fmt.Sprintf(`the query of view %q %s; %s says more`, q.Name, why, howto.ShowQuery.For(q.Name))
		}
		if stale := m.config.Jobs.StaleOf(q); stale != nil && stale.Stalled {
			return fmt.Sprintf("view %q is stale: %s; %s", q.Name, stale.Message, stale.Advice)
		}
	}
	switch {
	case time.Now().Before(m.until):
		return ""
	case cut.Undecided != nil:
		return fmt.Sprintf(`shard %d does not know yet which transactions have been committed; %s shows them`,
			cut.Undecided[0], howto.ListTransactions)
	}
	return "the query of a view has not started"
}

// isReplaced reports whether a query has been rebuilt or deleted. It is false for one whose job has not started.
func (m *Moment) isReplaced(q moments.Query) bool {
	_, err := m.version(&spec.Writer{Name: q.Name, ID: q.ID})
	return q.Name != "" && err != nil
}

// endWithRounds limits the results of each query to its last complete round. The exception is a stream that is behind:
// it shows all rows that it has written, because its last round may have ended long ago.
func (m *Moment) endWithRounds() (err error) {
	var topics []string
	for _, t := range m.tables {
		if t.Kind == sqltable.Query && !t.isView() && (t.Writer.Table || !m.gaveUp) {
			topics = append(topics, t.Writer.Topic())
		}
	}
	if topics != nil {
		m.cut, err = m.config.Moments.Newest(topics)
	}
	return err
}

// fixKept waits for the cut of a transaction's moment.
func (m *Moment) fixKept(ctx context.Context, topics []string) error {
	momentMs, err := m.kept.moment(ctx, m.Reader)
	if err != nil {
		return err
	}
	seeker := moments.Seeker{Finder: m.config.Moments, Clock: m.config.Clock, Urgent: true}
	for m.until = time.Now().Add(m.patience.Most); ; {
		cut, err := m.config.Moments.At(ctx, topics, momentMs)
		switch {
		case err != nil:
			return err
		case cut.Lost:
			return errMomentLost("it is too old, or a node or a query has started since")
		case slices.ContainsFunc(cut.Behind, m.isReplaced):
			return errMomentLost("a query has been rebuilt or deleted")
		case cut.IsWhole():
			m.cut = cut
			return nil
		}
		if why := m.futility(cut); why != "" {
			return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
				"the tables cannot be read at the moment of the transaction, because %s", why).
				WithHint("Outside a REPEATABLE READ transaction, the statement shows the newest rows of each table.")
		}
		if err := seeker.Wait(ctx, cut); err != nil {
			return err
		}
	}
}

// round returns the round at which a view is read.
func (m *Moment) round(of *spec.Writer, maxBytes int64) view.Round {
	if m == nil || m.cut == nil || m.cut.Offsets[of.Topic()] == nil {
		return view.Round{}
	}
	return view.Round{End: &m.cut.Offsets[of.Topic()][0], Held: m.held[of.Topic()], MaxBytes: maxBytes}
}

// end limits the partitions of t to the offsets of the cut. It skips the table of a source, which the caller limits
// with cutOf.
func (m *Moment) end(ctx context.Context, t *frozenTopic) error {
	if m == nil || m.cut == nil || m.cut.Offsets[t.Name] == nil || t.Owned {
		return nil
	}
	ends := map[int32]log.Offset{}
	for p := range t.partitions {
		ends[int32(p)] = 0 // stays 0 for a partition that was added after the cut
	}
	for p, end := range m.cut.Offsets[t.Name] {
		ends[int32(p)] = end
	}
	if err := t.endAt(ends); err != nil || !m.patience.Past {
		return err
	}
	return m.checkBeginning(ctx, t)
}

// checkBeginning returns an error if the oldest records of t were deleted after an earlier statement chose the moment.
func (m *Moment) checkBeginning(ctx context.Context, t *frozenTopic) error {
	ends, err := m.config.Moments.Log.Ends(ctx, []string{t.Name}, m.cut.Ms)
	switch {
	case err != nil || ends.Trimmed == nil:
		return err
	case t.Internal:
		return errMomentLost("the oldest rows of a view have been deleted")
	}
	return errMomentLost(fmt.Sprintf("the oldest records of topic %q have been deleted", t.Name))
}

// cutOf returns the cut of source at m, or its newest cut if m has none. The caller must not modify the result.
func (r *Reader) cutOf(m *Moment, shard uint64, source string) (bus.Cut, error) {
	if m != nil && m.cut != nil {
		if cut, ok := m.cut.Sources[source]; ok {
			return cut.Cut, nil
		}
	}
	return r.config.Moments.CutOf(shard, source)
}

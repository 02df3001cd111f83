package snapshot

import (
	"context"
	"fmt"
	"slices"
	"time"

	"leat/internal/howto"
	"leat/log"
	"leat/log/bus"
	"leat/queries/moments"
	"leat/queries/results/view"
	"leat/queries/spec"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltable"
)

// Moment says where the tables of one SELECT end. Await returns it. Until Fix has been called, and for the tables that
// Fix has not been given, each read takes the newest rows. A nil *Moment has only such tables.
type Moment struct {
	waiting
	tables []Table
	kept   *Kept // nil unless the statement belongs to a transaction

	cut  *moments.Cut          // nil if no table needs one
	held map[string]*view.Rows // by the topics of views
}

// Fix chooses a cut of the tables that Await was called with. If kept is not nil, that is the cut of its moment.
// Otherwise Fix waits for one as long as Await would, and then adds a notice and takes the newest rows of each table.
// The caller has to call Close.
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
	}
	for _, text := range spec.OutOfStep(inputs) {
		m.notices.add("%s", text)
	}
	if kept != nil {
		return m.fixKept(ctx, topics)
	}
	if !m.gaveUp && m.needsCut(topics) && m.config.Moments.HasMoments(ctx) {
		if err := m.seek(ctx, topics); err != nil || m.cut != nil {
			return err
		}
	}
	return m.endWithRounds()
}

// IsBehind reports whether Await has given up on a view, for which there is a notice.
func (m *Moment) IsBehind() bool { return m.gaveUp }

// Retake is like Fix for a statement that has waited for something else since.
func (m *Moment) Retake(ctx context.Context) error {
	m.Close()
	m.cut, m.until = nil, time.Now().Add(m.patience.Most)
	return m.Fix(ctx, m.kept)
}

// Close releases the rows of the views.
func (m *Moment) Close() {
	for _, rows := range m.held {
		_ = rows.Close() // its readers have returned its errors
	}
	m.held = nil
}

// inputsOf returns the topics in which the rows of some tables are, each once.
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

// withInput adds an input to a list unless its topic is in it.
func withInput(list []spec.Input, in spec.Input) []spec.Input {
	if slices.ContainsFunc(list, func(other spec.Input) bool { return other.Topic == in.Topic }) {
		return list
	}
	return append(list, in)
}

// needsCut reports whether the newest rows of the tables may not belong together. They do within one partition, and in
// the results of one query.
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

// seek waits for a cut. It leaves m.cut nil if it gives up, for which there is a notice.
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

// futility says why the wait for a cut has to end, or returns "".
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
		if stale := m.config.Jobs.Stale(q); stale != nil && stale.Stalled {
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

// endWithRounds makes the results of each query end with its last round. A stream that is behind shows all rows that it
// has written, because it may not have ended a round for long.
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

// end makes a topic end at the cut. The caller ends the table of a source itself, see cutOf.
func (m *Moment) end(ctx context.Context, t *frozenTopic) error {
	if m == nil || m.cut == nil || m.cut.Offsets[t.Name] == nil || t.Owned {
		return nil
	}
	ends := map[int32]log.Offset{}
	for p := range t.partitions {
		ends[int32(p)] = 0 // a partition that has been added since
	}
	for p, end := range m.cut.Offsets[t.Name] {
		ends[int32(p)] = end
	}
	if err := t.endAt(ends); err != nil || !m.patience.Past {
		return err
	}
	return m.checkBeginning(ctx, t)
}

// checkBeginning returns an error if a topic has lost its first records since an earlier statement chose the moment.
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

// cutOf returns the cut of a source, which must not be changed.
func (r *Reader) cutOf(m *Moment, shard uint64, source string) (bus.Cut, error) {
	if m != nil && m.cut != nil {
		if cut, ok := m.cut.Sources[source]; ok {
			return cut.Cut, nil
		}
	}
	return r.config.Moments.CutOf(shard, source)
}

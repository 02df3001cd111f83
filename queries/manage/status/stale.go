package status

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/manage/internal/runner"
	"leat/queries/plan"
	"leat/queries/plan/tablechange"
	"leat/queries/source"
	"leat/queries/source/store"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
)

// The age of a query's result is how far the result lags behind the original data. It is computed from replicated data
// only, so that every node reports the same age. A result is as old as its oldest input:
//
//   - A fully applied input is as old as its source's latest cut, or as its upstream query's result. The timestamp
//     in the query's own checkpoint (WholeMs) is not used, because it does not advance while the query is idle.
//   - A table that is still being copied, or is no longer replicated, is as old as the last cut that included it.
//   - A mirror of a Kafka topic is as old as the last time at which all its partitions were known to be caught up.
//   - An input with changes that the query has not applied is as old as the first such change.
//   - A topic with a long-running open transaction is as old as that transaction.
//   - A topic to which a sink cannot write is as old as the first row that it lacks.
//
// The exception is a failure: the node that runs the query reports it even before it has been stored.

// staleness describes how far the result of one query lags behind its inputs, and why.
type staleness struct {
	// external is true if the query reads, directly or indirectly, a topic of a source, a topic with a long-running
	// open transaction, or that of a sink which cannot write.
	external bool
	first    bool  // true if the query is on its way to its first result
	asOfMs   int64 // the time up to which the result reflects all changes
	// cause is why the result is stale, or zero if the result is fresh.
	cause monitor.Wait
	query string // the name of the upstream query that causes the staleness, if any
	// source is the most important cause of staleness that affects a whole source, rather than one of its tables.
	source monitor.Wait
	// stalled is true if this query or an upstream query is prevented from applying the changes in its inputs.
	stalled bool
}

// reportCause makes cause the reported reason for a stale result, if it has a higher priority than the current reason.
// Unlike addCause, it leaves st.source and st.stalled unchanged.
func (st *staleness) reportCause(cause monitor.Wait, query string) {
	if cause.Precedes(st.cause) {
		st.cause, st.query = cause, query
	}
}

func (st *staleness) addCause(cause monitor.Wait, query string) {
	st.reportCause(cause, query)
	if _, ok := cause.AsSourceWait(); ok && cause.Precedes(st.source) {
		st.source = cause
	}
	st.stalled = st.stalled || cause.Stalls()
}

// stale converts st to a monitor.Stale. It returns nil if the query has no result yet, or if its result is fresh.
func (st *staleness) stale(now time.Time) *monitor.Stale {
	if st.cause.Reason == "" || st.first {
		return nil
	}
	s := &monitor.Stale{
		AsOfMs: st.asOfMs, AgeMs: max(0, now.UnixMilli()-st.asOfMs), Wait: st.cause, Query: st.query,
		External: st.external, Stalled: st.external && st.stalled,
	}
	if st.query != "" {
		s.Message = `query "` + st.query + `", which it reads, is stale: ` + s.Message
	}
	return s
}

// ageCalculator computes the ages of results at one instant. It reads each source and each query once.
type ageCalculator struct {
	*Reader
	now     time.Time
	queries map[string]*staleness // the ages computed so far, by ID of the query version
	sources map[string]*source.Progress
	// estimates allows the calculator to assume that a query which has just kept up with its topics still does. It then
	// finds the same stale results, but may understate their ages.
	estimates bool
}

func (sr *Reader) newAgeCalculator() *ageCalculator {
	return &ageCalculator{
		Reader: sr, now: sr.node.Clock.Now(),
		queries: map[string]*staleness{}, sources: map[string]*source.Progress{},
	}
}

// of returns the staleness of the result of a query.
func (g *ageCalculator) of(q *catalogue.Query) *staleness {
	if a := g.queries[q.ID]; a != nil {
		return a
	}
	a := &staleness{asOfMs: g.now.UnixMilli()}
	g.queries[q.ID] = a
	stored, err := g.config.Checkpoints.Load(g.docs, q.Shard, q.ID)
	switch {
	case err != nil: // reads of the view and status requests report it themselves
	case stored == nil:
		g.addUnstarted(a, q)
	case stored.Completed:
	case q.Unreadable != nil:
		a.asOfMs = min(a.asOfMs, lastProgressMs(q, &stored.Checkpoint))
		a.addCause(g.stopCause(q, &stored.Checkpoint), "")
	default:
		g.addStarted(a, q, &stored.Checkpoint)
	}
	return a
}

// addUnstarted computes the staleness of a query without a checkpoint. It has no result that could be old, so it is
// stale only if something keeps it from starting.
func (g *ageCalculator) addUnstarted(a *staleness, q *catalogue.Query) {
	var none checkpoint.Checkpoint
	a.addCause(g.stopCause(q, &none), "")
	report, _ := monitor.Published(g.docs, q.Shard, q.ID, &none) // safe to ignore: Reader.StatusOf reports this error
	if report.Error != "" {
		a.addCause(report.BehindCause(q.Name), "")
	}
	g.addStoppedWriters(a, q, map[string]bool{})
	if a.cause.Reason != "" {
		a.asOfMs = min(a.asOfMs, q.CreatedMs)
	}
}

// addStoppedWriters adds a cause for each upstream query of q that is paused or has failed. It skips those in visited.
func (g *ageCalculator) addStoppedWriters(a *staleness, q *catalogue.Query, visited map[string]bool) {
	for i := range q.Reads {
		writer, err := g.catalogue.Find(q.Reads[i].Name)
		if err != nil || visited[writer.Name] {
			continue
		}
		visited[writer.Name] = true
		saved, _, err := checkpoint.Load(g.docs, writer.Shard, writer.ID)
		if err == nil && !saved.Completed { // the status of the writer reports the error
			a.addCause(g.stopCause(writer, &saved), writer.Name)
			g.addStoppedWriters(a, writer, visited)
		}
	}
}

// addStarted computes the staleness of a query that has a checkpoint and has not completed.
func (g *ageCalculator) addStarted(a *staleness, q *catalogue.Query, saved *checkpoint.Checkpoint) {
	unappliedMs, sources := g.now.UnixMilli(), plan.SourcesOf(q.Parsed)
	var plain []input
	for i := range min(len(sources), len(saved.Sources)) {
		in := input{Source: &sources[i], query: q, saved: saved, read: &saved.Sources[i]}
		if g.isPlain(&in) {
			plain = append(plain, in)
			g.addWaitingSink(a, &in)
			continue
		}
		ms, err := g.addInput(a, &in)
		if err != nil && (a.external || saved.FollowsSource()) {
			a.external, a.asOfMs = true, min(a.asOfMs, saved.MeasuredMs)
			a.addCause(monitor.UnreadableCause(err), "")
		} else if ms != 0 {
			unappliedMs = min(unappliedMs, ms)
		}
	}
	if held := blockingTxnOf(g.topics, q); held.isOld(g.now) {
		a.external, a.asOfMs = true, min(a.asOfMs, held.StartedMs)
		a.addCause(monitor.TransactionCause(held.topic, held.Hold), "")
	}
	unappliedMs = min(unappliedMs, g.addPlain(a, q, plain))
	a.asOfMs = min(a.asOfMs, unappliedMs)
	cause := g.stopCause(q, saved)
	a.first = saved.AwaitsFirstCut() && !cause.IsStop() && !a.cause.IsStop()
	if !cause.IsStop() {
		cause = g.delayCause(q, saved, a.external, g.now.Sub(time.UnixMilli(unappliedMs)))
	}
	a.addCause(cause, "")
}

// lastProgressMs returns when the query last committed an epoch, or else when it was created.
func lastProgressMs(q *catalogue.Query, saved *checkpoint.Checkpoint) int64 {
	return cmp.Or(saved.MeasuredMs, q.CreatedMs)
}

// stopCause says that q is paused or has failed. Otherwise it returns the zero Wait.
func (g *ageCalculator) stopCause(q *catalogue.Query, saved *checkpoint.Checkpoint) monitor.Wait {
	if q.Unreadable != nil {
		return monitor.FailedCause(monitor.SubjectOf(q), q.Unreadable.Error())
	}
	if q.Paused {
		return monitor.PausedCause(q.Name)
	}
	if f, _ := storedfailure.Load(g.docs, q, saved.Generation); f.Error != "" && f.Resumes == q.Resumes {
		return monitor.FailedCause(monitor.SubjectOf(q), f.Error)
	}
	if r := g.config.Runner.Find(q.ID); r != nil && r.Query().Resumes == q.Resumes {
		if state, err := r.State(); state == runner.StateFailed && err != nil {
			return monitor.FailedCause(monitor.SubjectOf(q), err.Error())
		}
	}
	return monitor.Wait{}
}

// delayCause returns the reason why q, which is running, is not applying the changes that are already in its inputs. It
// returns the zero Wait if q keeps up. The lag is the age of the first unapplied change.
func (g *ageCalculator) delayCause(
	q *catalogue.Query, saved *checkpoint.Checkpoint, external bool, lag time.Duration,
) monitor.Wait {
	report, _ := monitor.Published(g.docs, q.Shard, q.ID, saved) // safe to ignore: Reader.StatusOf reports this error
	// Only the tables of a source can change their columns.
	if external && report.Held && len(report.Waits) > 0 {
		return report.HeldCause()
	}
	if lag < monitor.StaleAfter+time.Duration(q.Parsed.ChangesEveryMs)*time.Millisecond {
		return monitor.Wait{}
	}
	if !g.node.HasLeader(q.Shard) {
		report.Waits = []monitor.Wait{monitor.LeaderWait(q.Shard)}
	}
	return report.BehindCause(q.Name)
}

// input is one input of a query: a topic, or the results of an upstream query.
type input struct {
	*plan.Source
	query *catalogue.Query
	saved *checkpoint.Checkpoint
	read  *checkpoint.SourceProgress
}

// followsCuts reports whether the query reads this input only up to the current cut, so that the query's results
// reflect only whole database transactions.
func (in *input) followsCuts() bool { return in.Table && in.saved.FollowsSource() }

// applied returns the offset of the first change that the result does not reflect. The input must have exactly one
// partition.
func (in *input) applied() log.Offset {
	p := &in.read.Partitions[0]
	switch {
	case p.Again != nil:
		return max(p.Offset, *p.Again)
	case p.Emitted != nil && in.saved.FollowsSource():
		return *p.Emitted
	}
	return p.Offset
}

// addInput adds the staleness of an input that a source or a query writes, and its cause, to the query's total. It
// returns the time of the input's first unapplied change, or 0 if there is none.
func (g *ageCalculator) addInput(total *staleness, in *input) (unappliedMs int64, err error) {
	topic, exists := g.topics.Topic(in.Topic)
	if topic.Mirrored && topic.ID == in.read.TopicID {
		total.external = true
		return g.addMirror(total, in, topic)
	}
	if len(in.read.Partitions) != 1 || in.read.Partitions[0].Finished() {
		return 0, nil
	}
	if in.Writer != nil {
		return g.addWriter(total, in)
	}
	if exists && topic.ID == in.read.TopicID {
		total.external = true
		return g.addTable(total, in, topic)
	}
	// The input topic has been deleted, and the query will fail. Either its source was deleted, or its table was
	// removed from the source.
	total.external, total.asOfMs = true, min(total.asOfMs, in.saved.MeasuredMs)
	name := (&bus.Topic{Name: in.Topic, Owned: true}).Source()
	p, err := g.source(name)
	if err == nil {
		total.addCause(monitor.SourceCause(name, p, g.now), "")
	}
	return 0, err
}

func (g *ageCalculator) source(name string) (*source.Progress, error) {
	if p := g.sources[name]; p != nil {
		return p, nil
	}
	p, err := g.config.SourceProgress(name)
	if fault.KindOf(err) == fault.NotFound {
		p, err = source.Progress{State: source.Deleting}, nil
	}
	if err != nil {
		return nil, err
	}
	g.sources[name] = &p
	return &p, nil
}

// addTable adds to the total the staleness of an input topic that a source copies from a database table. It returns
// the time of the first change that the query has not applied, or 0.
func (g *ageCalculator) addTable(total *staleness, in *input, topic bus.Topic) (unappliedMs int64, err error) {
	name := topic.Source()
	p, err := g.source(name)
	if err != nil {
		return 0, err
	}
	total.addCause(monitor.SourceCause(name, p, g.now), "")
	if p.Cut.ClockMs == 0 {
		total.asOfMs = min(total.asOfMs, in.saved.MeasuredMs)
		return 0, nil
	}
	total.asOfMs = min(total.asOfMs, p.LocalMs(p.Cut.ClockMs))
	at := p.Cut.Topics[topic.ID]
	if at.Whole && in.applied() >= at.End {
		return 0, nil
	}
	table, _, err := store.LoadTable(g.docs, p.Shard, topic)
	if err != nil {
		return 0, err
	}
	// leftMs is when the source stopped including the table in its cuts. If that is unknown, use the time of the
	// query's last round, which may overstate the age but never understates it.
	lastRoundMs := in.saved.MeasuredMs
	if in.saved.WholeMs != 0 {
		lastRoundMs = p.LocalMs(in.saved.WholeMs)
	}
	leftMs := lastRoundMs
	if table.LeftMs != 0 {
		leftMs = p.LocalMs(table.LeftMs)
	}
	if !at.Whole && (in.followsCuts() || table.State == store.Stopped) {
		total.asOfMs = min(total.asOfMs, leftMs)
		total.addCause(monitor.TableCause(name, topic.Name, &table, g.now.Sub(time.UnixMilli(leftMs))), "")
	}
	if in.applied() >= at.End {
		return 0, nil
	}
	first, ok := g.firstUnapplied(in)
	if !ok { // compaction has removed the first unapplied record
		return lastRoundMs, nil
	}
	committed, _ := first.Headers.Get([]byte(store.HeaderTime))
	if t, err := time.Parse(time.RFC3339Nano, string(committed)); err == nil {
		return min(first.TimeMs, p.LocalMs(t.UnixMilli())), nil
	}
	// The record has no commit time. If the source stopped including the table in its cuts after the query's last round,
	// then the source has copied the whole table again, and the record is part of that copy.
	if ms := in.saved.WholeMs; ms != 0 && ms <= table.LeftMs {
		return min(first.TimeMs, leftMs), nil
	}
	return first.TimeMs, nil
}

// addMirror adds to the total the staleness of an input that mirrors a Kafka topic. It returns the time of the first
// record that the query has not read, or 0.
func (g *ageCalculator) addMirror(total *staleness, in *input, topic bus.Topic) (unappliedMs int64, err error) {
	p, err := g.source(topic.Source())
	if err != nil {
		return 0, err
	}
	copied, err := g.config.Mirrors.Age(topic)
	if err != nil {
		return 0, err
	}
	cause := monitor.MirrorCause(g.topics, topic, p, copied, g.now)
	total.reportCause(cause, "")
	total.addCause(monitor.MirrorEffect(cause), "")
	total.asOfMs = min(total.asOfMs, copied.AsOfMs)
	for number, read := range in.read.Partitions {
		at, err := g.topics.Partition(in.Topic, int32(number))
		if err != nil || read.Offset < at.First {
			continue
		}
		if ms := g.appendedMs(in.Topic, at, read.Offset, lastProgressMs(in.query, in.saved)); ms != 0 {
			unappliedMs = min(cmp.Or(unappliedMs, ms), ms)
		}
	}
	return unappliedMs, nil
}

// addWriter adds to the total the staleness of an input that is the results of an upstream query. It returns the time
// of the first change that the query has not applied, or 0.
func (g *ageCalculator) addWriter(total *staleness, in *input) (unappliedMs int64, err error) {
	writer, err := g.catalogue.Find(in.Writer.Name)
	if err != nil {
		return 0, err
	}
	if writer.ID != in.Writer.ID { // the input ended when the upstream query switched to a new version
		entry, err := g.docs.Doc(bus.MetaShard, catalogue.EntryPrefix+writer.Name)
		if err != nil {
			return 0, err
		}
		total.external = total.external || len(in.Writer.Sources) > 0
		total.asOfMs = min(total.asOfMs, max(entry.UpdatedMs, in.saved.MeasuredMs))
		if problem := storedfailure.Reason(g.docs, in.query.Rebuild); problem != "" {
			total.addCause(failedRebuildCause(g.topics, g.docs, in.query, writer, problem), "")
		} else if g.now.Sub(time.UnixMilli(total.asOfMs)) >= monitor.StaleAfter {
			total.addCause(monitor.RebuiltCause(in.query.Name, writer.Name), "")
		}
		return 0, nil
	}
	upstream := g.of(writer)
	if in.UntilEnd && !upstream.external { // the rows that a bounded run will read exist already
		return 0, nil
	}
	total.external, total.asOfMs = total.external || upstream.external, min(total.asOfMs, upstream.asOfMs)
	total.stalled = total.stalled || upstream.stalled
	total.reportCause(upstream.cause, cmp.Or(upstream.query, writer.Name))
	total.addCause(upstream.source, cmp.Or(upstream.query, writer.Name))
	if in.followsCuts() {
		whole, err := checkpoint.LoadWhole(g.docs, writer.Shard, writer.ID)
		if whole == nil || in.applied() >= *whole {
			return 0, err
		}
	}
	if first, ok := g.firstUnapplied(in); ok {
		return first.TimeMs, nil
	}
	return 0, nil
}

// firstUnapplied returns the first record of the input that the query's result does not reflect yet. ok is false if
// there is none, or if it cannot be read.
func (g *ageCalculator) firstUnapplied(in *input) (record log.Record, ok bool) {
	from := in.applied()
	frames, err := g.topics.Read(in.Topic, 0, from, 1, nil)
	if err != nil {
		return record, false
	}
	records := frames.Records(from)
	record, ok = records.Next()
	return record, ok && record.Offset == from
}

// addStale sets s.Stale. If a source causes the staleness, that cause is also added to s.Waiting and s.Warnings.
func (sr *Reader) addStale(s *Status, q *catalogue.Query) {
	g := sr.newAgeCalculator()
	a := g.of(q)
	s.Stale = withOutage(a.stale(g.now), sr.Outage(q.Name))
	if s.State != runner.StateRunning {
		return
	}
	if w, ok := a.source.AsSourceWait(); ok {
		s.Waiting = append([]monitor.Wait{w}, s.Waiting...)
		s.Warnings = append([]string{w.Message + "; " + w.Advice}, s.Warnings...)
	}
}

// failedRebuildCause explains why a downstream query is stale: its upstream query has switched to a new version, and
// rebuilding the downstream query against that version has failed. The parameter problem is the rebuild's error
// message.
func failedRebuildCause(
	topics bus.Topics, docs bus.Documents, reader, writer *catalogue.Query, problem string,
) monitor.Wait {
	var renames []string
	for i := range writer.Tables {
		now, _ := catalogue.SourceTables{Topics: topics, Docs: docs}.SourceTable(writer.Tables[i].Topic)
		if now == nil { // skip the table: it is needed only for a hint about renamed columns
			continue
		}
		for _, former := range slices.Sorted(maps.Keys(now.NewNames)) {
			if strings.Contains(problem, former) {
				renames = append(renames, tablechange.RenamedText(now, former))
			}
		}
	}
	return monitor.MisfitCause(monitor.SubjectOf(reader), writer.Name, problem, renames)
}

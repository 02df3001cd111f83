package view

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"strconv"

	"leat/codecs"
	"leat/codecs/recordkey"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/catalogue"
)

// Change sets or withdraws the row with a key.
type Change struct {
	Key []byte // a JSON array with the values that identify the row
	Row []byte // on one line; nil for a withdrawal, which may also name a key that has no row
}

// Subscription has the rows of a view and then its changes. It reads the changes from the result log, so between two
// calls of Next it holds no snapshot, and a slow reader costs nothing but the risk that they are trimmed. It is not
// safe for concurrent use.
type Subscription struct {
	views   *Views
	query   *catalogue.Query
	window  *int64
	filter  *filter
	present *Rows // nil once they have been delivered, and if the subscription was resumed
	at      mark
	columns promisedColumns
	meter   memory.Meter

	// shown has the hashes of the keys whose rows pass the filter, so that changes of other rows are left out. It is nil
	// if they are not known or too many. Then every row that does not pass is withdrawn.
	shown   map[uint64]struct{}
	seed    maphash.Seed
	unknown bool // shown has yet to be filled after a resume

	awaitsDifference bool // the version has been replaced, and its successor has yet to say what has changed

	// These are closed at the next change since Next was last called.
	docsChanged, catalogueChanged <-chan struct{}
}

// maxShown limits Subscription.shown to about 1 MiB.
const maxShown = 50_000

// mark is the end of an epoch or a round in the results of a version.
type mark struct {
	id     string
	offset log.Offset
	ms     int64 // see header.TargetMs; 0 if it is not known
}

func (m mark) String() string { return fmt.Sprintf("%s-%d-%d", m.id, m.offset, m.ms) }

func parseMark(text string) (m mark, err error) {
	var id uint64
	_, err = fmt.Sscanf(text, "%d-%d-%d", &id, &m.offset, &m.ms)
	m.id = strconv.FormatUint(id, 10)
	if err != nil || m.offset < 0 || m.String() != text {
		return m, invalid("offset", `offset must come from a stream or download of the view, like "7-120-1767225600000"`)
	}
	return m, nil
}

func (v *Views) markOf(q *catalogue.Query, offset log.Offset) mark {
	ms, _ := output.TimeAt(v.config.Topics, output.Results.Topic(q.ID), 0, offset-1)
	return mark{q.ID, offset, ms}
}

const codeGone = "changes_gone"

// IsGone reports whether an error says that a subscription cannot continue, so that a new one has to begin with all
// rows.
func IsGone(err error) bool {
	return fault.CodeOf(err) == codeGone
}

func errGone(name, why string) error {
	return fault.New(fault.OutOfRange, codeGone, "the view of query %q no longer has the changes since that offset, "+
		"because %s; follow it without an offset to get all rows again", name, why)
}

const (
	becauseTrimmed  = `they are older than the retention in "results"`
	becauseReplaced = "the query has been replaced, rebuilt, restarted or restored"
)

// FollowView returns a subscription to the rows that order selects; its Limit and After have to be zero. If offset is
// not "", the subscription continues where Subscription.Offset or Rows.Resume was. The caller has to close it.
//
// Errors are those of ViewInOrder, and OutOfRange "changes_gone".
func (v *Views) FollowView(ctx context.Context, name string, order Order, offset string) (s *Subscription, err error) {
	s = &Subscription{views: v, window: order.WindowStart, seed: maphash.MakeSeed(), meter: memory.Unmetered}
	if offset == "" {
		if s.present, err = v.OpenView(ctx, name, order); err != nil {
			return nil, err
		}
		s.query, s.filter, s.at = s.present.query, s.present.filter, s.present.mark
		return s, nil
	}
	if s.at, err = parseMark(offset); err != nil {
		return nil, err
	}
	// The offset may come from a node that is ahead of this one.
	if err := v.config.Topics.Barrier(ctx, bus.MetaShard); err != nil {
		return nil, err
	}
	q, want, err := v.requestOf(ctx, name, order)
	if err != nil {
		return nil, err
	}
	s.query, s.filter, s.unknown = q, want.filter, want.filter != nil
	return s, s.checkResumed(ctx)
}

// checkResumed returns an error unless the results have everything after the mark.
func (s *Subscription) checkResumed(ctx context.Context) error {
	q := resumableVersion(s.query, s.at.id)
	if q == nil {
		return errGone(s.query.Name, becauseReplaced)
	}
	l := s.views.logsOf(q)
	if err := cmp.Or(l.topics.Barrier(ctx, q.Shard), l.load()); err != nil && !hasNoLog(err) {
		return err
	}
	switch now := s.views.markOf(q, s.at.offset); {
	case s.at.offset < l.results.First:
		return errGone(q.Name, becauseTrimmed)
	case s.at.offset > l.results.Next || now.ms != s.at.ms && now.ms != 0 && s.at.ms != 0:
		return errGone(q.Name, becauseReplaced)
	}
	return s.checkResumedColumns(ctx, l)
}

// SetMeter makes Next wait for the memory of what it reads. Next releases that before it returns.
func (s *Subscription) SetMeter(m memory.Meter) { s.meter = filterMeter{m, s.filter} }

// filterMeter makes a filter forget its last row when the memory of that row is released.
type filterMeter struct {
	memory.Meter
	filter *filter
}

func (m filterMeter) Release() {
	m.filter.forget()
	m.Meter.Release()
}

// Resumed reports whether the subscription lacks the present rows. It may only be called before Next.
func (s *Subscription) Resumed() bool { return s.present == nil }

// Warnings is like Rows.Warnings.
func (s *Subscription) Warnings() []string { return s.filter.warnings() }

// Offset returns the text with which another subscription continues after the last successful call of Next.
func (s *Subscription) Offset() string { return s.at.String() }

// Close releases the present rows if they have not been delivered.
func (s *Subscription) Close() {
	if s.present != nil {
		_ = s.present.Close() // nothing was read
		s.present = nil
	}
}

// Next calls take with the present rows, and in later calls with the changes since the call before, if there are any.
// After all of them, the rows are those of the view at one moment. A change is valid during the call. After an error,
// which may be that of take, the subscription cannot continue.
func (s *Subscription) Next(ctx context.Context, take func(Change) error) error {
	defer s.meter.Release()
	config := &s.views.config
	confirmed := false // all changes of this call precede the confirmation
	checked := func(c Change) error {
		if c.Row != nil && !confirmed && !s.columns.areIn(c.Row) {
			if err := s.confirmColumns(ctx); err != nil {
				return err
			}
			confirmed = true
		}
		return take(c)
	}
	if rows := s.present; rows != nil {
		if err := s.columns.check(ctx, config.Catalogue, s.query, s.query); err != nil {
			return err
		}
		s.present = nil
		return s.deliver(ctx, rows, checked)
	}
	s.docsChanged, s.catalogueChanged = config.Docs.DocsChanged(s.query.Shard), config.Catalogue.Changed()
	q, err := config.Catalogue.Readable(s.query.Name)
	if err != nil {
		return err
	}
	if !q.Has(s.at.id) {
		return errGone(q.Name, becauseReplaced)
	}
	if err := s.columns.check(ctx, config.Catalogue, s.query, q); err != nil {
		return err
	}
	s.query = q
	switch err = s.advance(ctx, checked); {
	case hasNoLog(err):
		return errGone(q.Name, becauseReplaced)
	case fault.KindOf(err) == fault.OutOfRange && fault.CodeOf(err) != codeGone:
		return errGone(q.Name, becauseTrimmed)
	}
	return err
}

// deliver passes rows to take, finds out which keys are shown, and closes the rows.
func (s *Subscription) deliver(ctx context.Context, rows *Rows, take func(Change) error) (err error) {
	rows.SetMeter(s.meter)
	s.unknown = false
	if s.filter != nil {
		s.shown = map[uint64]struct{}{}
	}
	for r := range rows.selected(ctx) {
		s.show(r.group)
		if take == nil && s.shown == nil {
			break
		}
		if take != nil {
			if err = take(s.change(r.keyValues(), r.row)); err != nil {
				break
			}
		}
	}
	return cmp.Or(err, rows.Close())
}

// advance passes on the changes up to the end of the last epoch or round.
func (s *Subscription) advance(ctx context.Context, take func(Change) error) error {
	for s.at.id != s.query.ID {
		if err := s.passReplacement(ctx, s.query, take); err != nil || s.awaitsDifference {
			return err
		}
	}
	l := s.views.logsOf(s.query)
	if err := l.load(); hasNoLog(err) {
		return nil // the job has not begun, or the catalogue is about to change
	} else if err != nil || l.results.Next <= s.at.offset {
		return err
	}
	if !s.unknown && (s.window != nil || !fallsBack(s.query)) {
		return s.readChanges(ctx, l, l.results.Next, nil, take)
	}
	rows, err := s.views.rows(ctx, s.query, request{window: s.window, filter: s.filter})
	if err != nil {
		return err
	}
	if err := s.readChanges(ctx, l, rows.Offset, rows, take); err != nil || !s.unknown {
		return cmp.Or(err, rows.Close())
	}
	return s.deliver(ctx, rows, nil)
}

// readChanges passes on the results up to an offset. If the withdrawal of a row may bring back that of another window,
// after has to be the view at that offset.
func (s *Subscription) readChanges(
	ctx context.Context, l *logs, to log.Offset, after *Rows, take func(Change) error,
) (failed error) {
	if s.at.offset < max(l.results.First, l.copy.Results) { // the positions before are those of the copy
		return errGone(s.query.Name, becauseTrimmed)
	}
	l.meter = s.meter
	end, err := l.scan(ctx, s.at.offset, to, func(r record) bool {
		if failed != nil || s.window != nil && r.start != *s.window {
			return failed == nil
		}
		row := r.row
		if r.withdraws() {
			row = nil
			if after != nil && after.keepsWindows {
				latest, _ := after.latest(r.group)
				row = latest.row
			}
		}
		if row != nil && s.filter.holds(row) {
			s.show(r.group)
			failed = take(s.change(r.keyValues(), row))
		} else if failed = s.filter.err(); failed == nil && s.hide(r.group) {
			failed = take(s.change(r.keyValues(), nil))
		}
		return failed == nil
	})
	if err = cmp.Or(failed, err); err == nil && end < to {
		err = errBehind(to - end)
	}
	if err == nil && to > s.at.offset {
		s.at = s.views.markOf(s.query, to)
	}
	return err
}

func (s *Subscription) show(group []byte) {
	if s.shown == nil {
		return
	}
	s.shown[maphash.Bytes(s.seed, group)] = struct{}{}
	if len(s.shown) > maxShown {
		s.shown = nil
	}
}

// hide reports whether the reader may have a row of the group.
func (s *Subscription) hide(group []byte) bool {
	hash := maphash.Bytes(s.seed, group)
	_, shown := s.shown[hash]
	delete(s.shown, hash)
	return shown || s.shown == nil
}

// Changed returns a channel that is closed when Next may have something to do, or when ctx ends.
func (s *Subscription) Changed(ctx context.Context) <-chan struct{} {
	changed := make(chan struct{})
	if s.docsChanged == nil {
		close(changed)
		return changed
	}
	if watch := s.views.config.Watch; watch != nil {
		watch(ctx, s.query)
	}
	// New results are needed, and a checkpoint that covers them. That of a round may come long after the results.
	events, catalogue := []<-chan struct{}{s.docsChanged}, s.catalogueChanged
	grown, err := s.views.config.Topics.Wait(output.Results.Topic(s.at.id), 0, s.at.offset)
	if err == nil && !s.awaitsDifference {
		events = append(events, grown)
	}
	go func() { // ends with ctx at the latest
		defer close(changed)
		for _, event := range events {
			select {
			case <-event:
			case <-catalogue:
				return
			case <-ctx.Done():
				return
			}
		}
	}()
	return changed
}

// keyValues returns the values that identify the row.
func (r *record) keyValues() (values []codecs.Value) {
	_, rest, _ := output.GroupOf(r.key)
	for len(rest) > 0 {
		v, after, err := codecs.DecodeKey(rest)
		if err != nil {
			break
		}
		values, rest = append(values, v), after
	}
	return values
}

// change returns the change that gives the key with some values a row, or withdraws it.
func (s *Subscription) change(values []codecs.Value, row []byte) Change {
	key := []byte{'['}
	for i, v := range values {
		if i > 0 {
			key = append(key, ',')
		}
		if !v.IsFinite() { // as null, it would be the key of another row
			v = codecs.StringValue(fmt.Sprint(v.AsFloat()))
		}
		key = codecs.AppendJSON(key, recordkey.Printable(v))
	}
	if row != nil {
		row = output.OneLine(output.Readable(row))
	}
	return Change{append(key, ']'), row}
}

package operators

import (
	"cmp"
	"errors"
	"fmt"

	"leat/codecs"
	"leat/dataflow"
	"leat/log/bus"
)

// AppendTime instead of a column makes the append time of a record its event time.
const AppendTime = -1

// EventTime sets the event time of each row, and the watermark that decides whether the row is late.
// The watermark W(p,o) of the row at offset o of partition p is the highest event time of p before o
// minus the delay, or the idle marker that was set for p before o, if that is higher. A row without a
// valid event time is a dead letter and does not move the watermark. One that is ahead of its append time moves it
// less or not at all, see limitAhead. With MaxDelay, W(p,o) is the row's own append time minus the delay. An append
// time in a gap counts as the beginning of that gap, see SetGaps.
type EventTime struct {
	c       EventTimeConfig
	highest []dataflow.Time
	marks   []dataflow.Time
	ahead   []dataflow.Time   // by partition, see AheadSince
	misread []codecs.TimeUnit // by partition: unit that its numbers seem to have, if not the configured one
	days    []int             // by partition: implausible numbers that could be days, minus the others
	gaps    []bus.Gaps        // by partition; nil without MaxDelay
	guided  bool              // see SetGuided
	relay   Relay             // nil unless the operator is a copy
}

// EventTimeConfig configures an EventTime.
type EventTimeConfig struct {
	// Column has the event times. With AppendTime, Times of the batch has them already.
	Column     int
	Instants   codecs.Instants // how the values of the column are read
	DelayMs    int64           // max_out_of_orderness or max_delay, plus allowed_lateness
	MaxAheadMs int64           // how far past its append time a row may be and still move the watermark; see limitAhead
	Partitions int             // of all sources
	Stamps     Stamps          // of the rows of another query; nil for the records of a topic
	// MaxDelay makes append times move the watermark in place of event times. Highest then returns an append time.
	MaxDelay bool
	// Appended says that the event times are the append times of a stream. No such row is late: one that is behind the
	// idle marker of its partition counts as appended at that marker. That happens if the marker has come from another
	// clock, as in a new partition whose shard is behind the others.
	Appended bool
}

// NewEventTime returns an EventTime.
func NewEventTime(c EventTimeConfig) *EventTime {
	e := &EventTime{
		c: c, highest: make([]dataflow.Time, c.Partitions), marks: make([]dataflow.Time, c.Partitions),
		misread: make([]codecs.TimeUnit, c.Partitions), days: make([]int, c.Partitions),
		ahead: make([]dataflow.Time, c.Partitions),
	}
	if c.MaxDelay {
		e.gaps = make([]bus.Gaps, c.Partitions)
	}
	for i := range e.highest {
		e.highest[i], e.marks[i], e.ahead[i] = dataflow.MinTime, dataflow.MinTime, dataflow.MinTime
	}
	return e
}

// Misread returns the configured unit of numbers, and the unit that the numbers of a partition seem to have, because it
// gives plausible years. seems is UnstatedUnit if there is no doubt.
func (e *EventTime) Misread(source int) (as, seems codecs.TimeUnit) {
	if e.misread[source].CountsDays() && (e.days[source] <= 0 || e.c.Instants.Unit != codecs.UnstatedUnit) {
		return e.c.Instants.Unit, codecs.UnstatedUnit
	}
	return e.c.Instants.Unit, e.misread[source]
}

// Highest returns the highest event time of a partition that has counted for its watermark; MinTime before the first.
func (e *EventTime) Highest(source int) dataflow.Time { return e.highest[source] }

// SetHighest restores what Highest returned at the last checkpoint.
func (e *EventTime) SetHighest(source int, t dataflow.Time) { e.highest[source] = t }

// AheadSince returns the append time from which on all rows of a partition have been too far ahead; MinTime if its last
// row was not.
func (e *EventTime) AheadSince(source int) dataflow.Time { return e.ahead[source] }

// SetAheadSince restores what AheadSince returned at the last checkpoint.
func (e *EventTime) SetAheadSince(source int, t dataflow.Time) { e.ahead[source] = t }

// Without MaxAheadMs, a row counts as ahead if its event time is more than skewMs after its append time. From
// wrongClockMs on, it says nothing about the times of other rows.
const skewMs, wrongClockMs = 1000, 3_600_000

// limitAhead returns the time up to which a row with the event time t moves the watermark, or MinTime.
//
// By default that is at most the append time. The records of a file have the append time 0, and no limit.
//
// A row that is more than MaxAheadMs ahead does not move the watermark. But a partition that has only such rows must
// not hold it back forever. Once that has lasted for MaxAheadMs, the result is the append time minus MaxAheadMs.
func (e *EventTime) limitAhead(source int, t, appended dataflow.Time) dataflow.Time {
	limit := e.c.MaxAheadMs
	if limit == 0 && appended == 0 || t <= appended.Plus(cmp.Or(limit, skewMs)) {
		e.ahead[source] = dataflow.MinTime
	} else if e.ahead[source] == dataflow.MinTime {
		e.ahead[source] = appended
	}
	switch {
	case limit == 0 && appended != 0:
		if t < appended.Plus(wrongClockMs) {
			return min(t, appended)
		}
	case e.ahead[source] == dataflow.MinTime:
		return t
	case appended.Minus(limit) >= e.ahead[source]:
		return appended.Minus(limit)
	}
	return dataflow.MinTime
}

// TimeProgress is what the records of a partition before some offset have left in an EventTime.
type TimeProgress struct {
	Highest, AheadSince dataflow.Time
	Misread             codecs.TimeUnit
	Days                int
}

// Progress returns that of a partition, after its last batch.
func (e *EventTime) Progress(source int) TimeProgress {
	return TimeProgress{e.highest[source], e.ahead[source], e.misread[source], e.days[source]}
}

// SetProgress makes a partition continue after records that a copy of the operator has processed.
func (e *EventTime) SetProgress(source int, p TimeProgress) {
	e.highest[source], e.ahead[source], e.misread[source], e.days[source] = p.Highest, p.AheadSince, p.Misread, p.Days
}

// Relay connects copies of an EventTime that process consecutive batches of a partition.
type Relay interface {
	// Before waits for the progress before the current batch. It returns false if that will never be known.
	Before() (p TimeProgress, known bool)
	// After is called with the progress after the batch, before the batch is passed on.
	After(p TimeProgress)
}

// SetRelay makes the operator a copy.
func (e *EventTime) SetRelay(r Relay) { e.relay = r }

var errNoProgress = errors.New("event time: missing times of the previous batch")

// Mark is the last idle marker of a partition, MinTime for none.
func (e *EventTime) Mark(source int) dataflow.Time { return e.marks[source] }

// SetMark sets an idle marker: from its next row on, the watermark of the partition is at least t.
func (e *EventTime) SetMark(source int, t dataflow.Time) { e.marks[source] = max(e.marks[source], t) }

// SetGaps sets the gaps in the log time of a partition. They have to be final for the rows of its next batch. Only
// MaxDelay uses them.
func (e *EventTime) SetGaps(source int, gaps bus.Gaps) {
	if e.c.MaxDelay {
		e.gaps[source] = gaps
	}
}

// SetGuided decides whether only idle markers move the watermarks. Highest and Reached follow the rows in any case.
func (e *EventTime) SetGuided(guided bool) { e.guided = guided }

// Watermark returns W(p,o) for the next row of a partition. It is MinTime if there has been neither a row nor an idle
// marker.
func (e *EventTime) Watermark(source int) dataflow.Time {
	return e.watermark(source, e.highest[source])
}

// Reached is like Watermark, but ignores idle markers.
func (e *EventTime) Reached(source int) dataflow.Time {
	if e.highest[source] == dataflow.MinTime {
		return dataflow.MinTime
	}
	return e.highest[source].Minus(e.c.DelayMs)
}

func (e *EventTime) watermark(source int, highest dataflow.Time) dataflow.Time {
	if highest == dataflow.MinTime || e.guided {
		return e.marks[source]
	}
	return max(e.marks[source], highest.Minus(e.c.DelayMs))
}

// Process implements dataflow.Operator. It sets Times and Watermarks.
func (e *EventTime) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	if e.relay != nil {
		before, known := e.relay.Before()
		if !known {
			return errNoProgress
		}
		e.SetProgress(b.Source, before)
	}
	b.Times, b.Watermarks = codecs.Resize(b.Times, b.Rows), codecs.Resize(b.Watermarks, b.Rows)
	if e.c.Stamps != nil {
		e.readStamps(b, out)
	} else {
		e.readTimes(b, out)
	}
	if e.relay != nil {
		e.relay.After(e.Progress(b.Source))
	}
	return out.Emit(b)
}

// readTimes does the work of Process for the records of a topic.
func (e *EventTime) readTimes(b *dataflow.Batch, out dataflow.Emitter) {
	highest := e.highest[b.Source]
	plain, highest := e.processPlain(b, highest)
	if plain > 0 {
		e.ahead[b.Source] = dataflow.MinTime
	}
	w := e.watermark(b.Source, highest)
	kept := b.Selected[:plain]
	for _, row := range b.Selected[plain:] {
		t := b.Times[row]
		moves := t // event time that counts for the watermark
		if e.c.Column != AppendTime {
			v := b.Columns.Cols[e.c.Column].Value(int(row))
			read, reason := e.timeOf(v)
			if read < firstPlausible || read >= lastPlausible {
				e.doubt(b.Source, v)
			}
			if reason != "" {
				out.Dead(b, int(row), reason)
				continue
			}
			moves, b.Times[row] = e.limitAhead(b.Source, read, t), read
		}
		if e.c.MaxDelay {
			moves = dataflow.Time(e.gaps[b.Source].Excuse(int64(t)))
			w = max(w, moves.Minus(e.c.DelayMs))
		} else if e.c.Appended {
			b.Times[row] = max(t, e.marks[b.Source])
		}
		b.Watermarks[row] = w
		if moves > highest {
			highest = moves
			w = e.watermark(b.Source, highest)
		}
		kept = append(kept, row)
	}
	e.highest[b.Source], b.Selected = highest, kept
}

// processPlain does the work of Process for the first selected rows, as long as their event times are plausible
// integers in milliseconds. It returns their number, and the highest event time after them.
func (e *EventTime) processPlain(b *dataflow.Batch, highest dataflow.Time) (rows int, after dataflow.Time) {
	if e.c.Column == AppendTime || e.c.Appended || e.c.MaxDelay || e.c.Instants.Unit != codecs.UnstatedUnit || e.guided {
		return 0, highest
	}
	column := &b.Columns.Cols[e.c.Column]
	kinds, numbers, times, marks := column.Kinds, column.Nums, b.Times, b.Watermarks
	w, delay := e.watermark(b.Source, highest), dataflow.Time(e.c.DelayMs)
	// A row may be up to ahead past its append time, and moves the watermark up to slack past it; see limitAhead.
	ahead, slack := dataflow.Time(cmp.Or(e.c.MaxAheadMs, skewMs)), dataflow.Time(e.c.MaxAheadMs)
	if n := len(b.Selected); slack == 0 && n > 0 && times[b.Selected[n-1]] == 0 { // append times never decrease
		ahead, slack = lastPlausible, lastPlausible
	}
	for i, row := range b.Selected {
		t, appended := dataflow.Time(numbers[row]), times[row]
		if kinds[row] != codecs.Int || t < firstPlausible || t >= lastPlausible || t-appended > ahead {
			return i, highest
		}
		times[row], marks[row] = t, w
		t = min(t, appended+slack)
		highest, w = max(highest, t), max(w, t-delay)
	}
	return len(b.Selected), highest
}

// The years 1990 to 2099. A number outside of this range may be in another unit.
const (
	firstPlausible dataflow.Time = 631_152_000_000
	lastPlausible  dataflow.Time = 4_102_444_800_000
)

// doubt records the unit in which a number would be a plausible time, if that is not the configured unit.
func (e *EventTime) doubt(source int, v codecs.Value) {
	unit := e.c.Instants.Unit
	if unit == codecs.UnstatedUnit {
		unit = codecs.Milliseconds
	}
	seems := codecs.ApparentUnit(v)
	if seems.CountsDays() {
		e.days[source]++
	} else {
		e.days[source]--
	}
	if seems != codecs.UnstatedUnit && seems != unit && (!seems.CountsDays() || e.days[source] > 0) {
		e.misread[source] = seems
	}
}

// timeOf converts a value to an event time. If that is impossible, it returns the reason.
func (e *EventTime) timeOf(v codecs.Value) (t dataflow.Time, reason string) {
	var ms int64
	ok := false
	switch { // the most frequent cases
	case v.Kind == codecs.Int && e.c.Instants.Unit == codecs.UnstatedUnit:
		ms = v.Int()
		ok = ms < int64(lastPlausible)
	case v.Kind == codecs.String:
		ms, ok = codecs.ParseTime(v.Str)
	}
	if !ok {
		var err error
		if ms, err = e.c.Instants.Of(v); err != nil {
			return 0, noEventTime(v, err)
		}
	}
	if ms > dataflow.MaxEventTime || ms < -dataflow.MaxEventTime {
		return 0, fmt.Sprintf("event time %d is out of range", ms) + unitHint(codecs.PlausibleUnit(v))
	}
	return dataflow.Time(ms), ""
}

// noEventTime returns the reason why a value is not an event time, and the setting of the source that may help.
func noEventTime(v codecs.Value, err error) string {
	var no *codecs.NoInstant
	switch {
	case !v.IsNumber() && v.Kind != codecs.String:
		return "event time is " + v.Kind.String()
	case !errors.As(err, &no):
	case no.NoZone:
		return `event time ` + err.Error() + `: set "time_zone" in the source`
	default:
		return "event time " + err.Error() + unitHint(no.Unit) + no.Remedy()
	}
	return "event time " + err.Error()
}

// unitHint returns a hint to set the unit, with the time that a number would mean; "" if u is no unit.
func unitHint(u codecs.TimeUnit) string {
	if u.Name() == "" {
		return ""
	}
	return fmt.Sprintf(`; "event_time_unit": %q reads it as %s`, u.Name(), u)
}

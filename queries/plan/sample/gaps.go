package sample

import (
	"fmt"

	"leat/dataflow"
	"leat/log"
	"leat/queries/spec"
)

// In the join of a stream, a row of a table counts from its event time until its "ttl" ends. Left rows outside of that
// time find no partner although the table has their keys. The first and the last records of the topics show this.

// TableGap describes left rows for whose event times a table has no rows.
type TableGap struct {
	Cause, Remedy string
	DropsAll      bool // the join drops all left rows that were looked at
	// Undated means that the table has no event times, and that its append times match none of those rows.
	Undated bool
}

// String returns the gap as a warning.
func (g TableGap) String() string { return g.Cause + ": " + g.Remedy }

// SideTimes describes the event times of a side of a join, as far as some of its records show them.
type SideTimes struct {
	// Delay is how much later than that of its record windows and joins may make the time of a row.
	Delay dataflow.Time

	source         *TimedSource // that has the oldest time; nil if no time is known
	oldest, newest dataflow.Time
	lastAppendMs   int64
	copied         bool // there are rows that a source has copied, so they are older than their records
	complete       bool // a record has the offset 0
}

// TimedSource is a topic on a side of a join.
type TimedSource struct {
	Topic string
	// OfQuery means that it has the results of a query, and OfSource that it has the rows of a source's table.
	OfQuery, OfSource bool
	Appended          bool // its event times are the append times
}

// Add adds some records of a source, and the event times of those that have one.
func (t *SideTimes) Add(s *TimedSource, records []log.Record, times []dataflow.Time) {
	for _, r := range records {
		op, _ := r.Headers.Get([]byte("op"))
		t.copied = t.copied || s.OfSource && string(op) == "copy"
		t.complete, t.lastAppendMs = t.complete || r.Offset == 0, max(t.lastAppendMs, r.TimeMs)
	}
	for _, at := range times {
		if t.source == nil {
			t.source, t.oldest, t.newest = s, at, at
		}
		t.newest = max(t.newest, at)
		if at < t.oldest {
			t.source, t.oldest = s, at
		}
	}
}

// forever is a "ttl" with which a row from 1970 still counts.
const forever = "36500d"

// Gap compares the times of a table with those of the left rows. isNew says that the query has yet to read them.
func (t *SideTimes) Gap(left *SideTimes, ttl int64, isNew bool) (g TableGap, found bool) {
	if t.source == nil || left.source == nil || t.source.OfQuery || t.Delay > 0 {
		return g, false
	}
	appended, ofSource := t.source.Appended, t.source.OfSource
	if end := t.newest.Plus(ttl); appended && (end < left.oldest || ofSource && end < left.newest) {
		return TableGap{
			Cause: fmt.Sprintf(`the newest row of the table in topic %q was appended at %s, so by its "ttl" of %s all rows `+
				`have expired for a left row from %s`, t.source.Topic, spec.InstantText(int64(t.newest)),
				spec.FormatDuration(ttl), spec.InstantText(int64(left.newest))),
			Remedy:   fmt.Sprintf(`with "table": {"ttl": %q}, a row stays until it is replaced or deleted`, forever),
			DropsAll: end < left.oldest,
		}, true
	}
	// A table may simply begin later than the stream. So if only some left rows are older, that is suspect for a copy,
	// and worth one warning for a topic that may have been filled with existing rows.
	g.DropsAll = left.newest.Plus(int64(left.Delay)) < t.oldest
	some := left.oldest.Plus(int64(left.Delay)) < t.oldest && appended && (t.copied || isNew && !ofSource)
	if !g.DropsAll && !some || !t.complete && !isNew { // a running query may have read the records that are gone
		return g, false
	}
	g.Undated = g.DropsAll && appended && !left.source.Appended
	since := "its event time"
	if appended {
		since = "the time when it was appended"
	}
	g.Cause = fmt.Sprintf("the table in topic %q begins at %s, because a row is valid only from %s, so earlier left "+
		"rows, such as one from %s, find no match", t.source.Topic, spec.InstantText(int64(t.oldest)), since,
		spec.InstantText(int64(left.oldest)))
	if !ofSource { // the table of a source keeps changing
		g.Remedy = `to join them with the rows that the table has now, and ignore later ones, give it only "topic", ` +
			`"until": "end" and "table": true`
		return g, true
	}
	g.Remedy = fmt.Sprintf(`to join them with the rows that the table has now, give it "event_time": "append_time() <= `+
		`%d ? 0 : append_time()" and "table": {"ttl": %q}`, t.lastAppendMs, forever)
	return g, true
}

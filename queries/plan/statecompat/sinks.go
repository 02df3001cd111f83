package statecompat

import (
	"slices"

	"leat/queries/output"
	"leat/queries/sink"
)

// NewSink says that a log has got another sink, or has lost it.
type NewSink struct {
	Log output.Log
	// Continues means that the sink begins with the rows that its predecessor has not written. Otherwise it begins at the
	// end of the log.
	Continues bool
}

// sinkOf returns the sink of a log, or nil.
func (p *Plan) sinkOf(of output.Log) *sink.Sink {
	if at := slices.IndexFunc(p.Sinks, func(s sink.Sink) bool { return s.Log == of }); at >= 0 {
		return &p.Sinks[at]
	}
	return nil
}

// ofSink judges the edit of the field that names the sink of a log.
//
// Each log has one document for the progress of its sink. A sink to a topic can take over that of another topic or of a
// webhook. A webhook or a namespace needs a log that has never had a sink. The progress of a namespace is in its own
// shard, where only a query that still names it would delete it. Other targets have a part of their progress outside.
func (s stageEdit) ofSink(of output.Log) Change {
	old, next := s.old.sinkOf(of), s.next.sinkOf(of)
	switch {
	case old == nil && next == nil:
		return kept(fromNowOn)
	case old != nil && next != nil && old.String() == next.String():
		return needsRebuild("changes the rows in the sink's target")
	case !takesPlainRows(old) || !takesPlainRows(next) || old != nil && old.Namespace != "" ||
		next != nil && next.Topic == "" && (old != nil || s.old.HadOtherSink):
		return needsRebuild("needs a sink that begins with the first row")
	case s.old.WritesTopic != s.next.WritesTopic && s.after.Window != nil && s.after.Window.TTLMs > 0:
		return needsRebuild(changesStored) // such groups are indexed by their start, for the readers of the topic
	}
	c := kept("writes the further rows to the new sink")
	c.NeedsFeature, c.newSink = true, &NewSink{Log: of, Continues: old != nil}
	switch {
	case next == nil:
		c.Effect = "stops the sink, even if it has rows left to write"
	case !next.Keyed() || !next.AllKeys && !next.Changes:
	case s.after.Rows.IsTable() && s.after.Window.Endless() && s.after.Ranking == nil && s.ofStream().State == Kept:
		c.Effect, c.rewrites, c.newSink.Continues = "writes all groups to the new sink", true, false
	default:
		return needsRebuild("needs rows that the query cannot write again")
	}
	return c
}

// takesPlainRows reports whether the query computes the same results with and without a sink, and that sink is a
// webhook or in the cluster. to may be nil.
func takesPlainRows(to *sink.Sink) bool {
	return to == nil ||
		(!to.IsOutside() || to.Kind == "webhook") && !to.HasTypes() && !to.KeepsHeaders && to.KeptKey == sink.NoKeptKey
}

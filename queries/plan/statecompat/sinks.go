package statecompat

import (
	"reflect"
	"slices"

	"leat/queries/output"
	"leat/queries/plan/sinkbind"
	"leat/queries/sink"
)

// NewSink describes a sink that an edit adds, replaces or removes.
type NewSink struct {
	Log output.Log
	// Continues means that the sink begins with the rows that its predecessor has not written. Otherwise it begins at the
	// end of the log, after the rows of the view if View is set.
	Continues, View bool
	// Resends means that the query writes all its groups again for the sink, although their rows are unchanged.
	Resends bool
	// SameTarget means that only the options differ, and SameKey that the rows also keep their keys in that target.
	SameTarget, SameKey bool
}

// sinkOf returns the sink of a log, or nil.
func (p *Plan) sinkOf(of output.Log) *sink.Sink {
	if at := slices.IndexFunc(p.Sinks, func(s sink.Sink) bool { return s.Log == of }); at >= 0 {
		return &p.Sinks[at]
	}
	return nil
}

// ofSink judges the edit of the field that names the sink of a log. See sink.Start for how the new one begins.
func (s stageEdit) ofSink(of output.Log) Change {
	old, next := s.old.sinkOf(of), s.next.sinkOf(of)
	if old == nil && next == nil {
		return kept(fromNowOn)
	}
	if !s.old.WritesTopic && s.next.WritesTopic && s.after.Window != nil && s.after.Window.TTLMs > 0 {
		return needsRebuild(changesStored) // the readers of the topic need an index of the groups by their start
	}
	n := &NewSink{Log: of, Continues: old != nil, SameTarget: old != nil && next != nil && old.String() == next.String()}
	n.SameKey = n.SameTarget && sameKey(s.old, s.next, of)
	c := kept("writes the further rows to the new sink")
	c.newSink = n
	c.choosesSchema = old != nil && old.HasSchema() || next != nil && next.HasSchema()
	if next == nil {
		c.Effect = "stops the sink when it has written the rows so far"
		return c
	}
	needsView := next.Keyed() && (next.AllKeys || next.Changes)
	switch {
	case n.SameTarget && next.InFiles:
		return needsRebuild(`would mix files of different forms in one folder, unless "path" changes too`)
	case n.SameTarget && !n.SameKey && next.Columns:
		return needsRebuild("needs a table with another key")
	case n.SameTarget && !n.SameKey && next.Topic != "" && !next.Follow && !needsView:
		// Each shard of the topic has its own position, so a row that changes its partition could be written twice.
		return needsRebuild("moves rows to other partitions of the topic")
	case !needsView:
		return c
	case s.after.Rows.IsTable() && s.after.Window.Endless() && s.after.Ranking == nil && s.ofStream().State == Kept:
		// The state has the whole view, and gives rows with the fields of the new spec.
		c.rewrites, n.Resends, n.Continues = true, true, n.SameTarget
	case !s.viewFits(next):
		return needsRebuild("needs rows that the query cannot write again")
	default:
		n.View, n.Continues = true, false
	}
	c.Effect = "writes the view to the new sink"
	if n.SameTarget && !n.SameKey && old.Keyed() {
		c.Effect = "writes the view with the new keys, and deletes the old ones"
	}
	return c
}

// viewFits reports whether a new sink can take the rows that the query has computed before the edit.
func (s stageEdit) viewFits(to *sink.Sink) bool {
	before := s.before.Rows.Members
	isNew := func(name string) bool { return before != nil && !slices.Contains(before, name) }
	usesNew := func(part sink.KeyPart) bool { return slices.ContainsFunc(part.Members, isNew) }
	return !slices.ContainsFunc(to.Key, usesNew) && (!to.HasSchema() || reflect.DeepEqual(s.old.Row, s.next.Row))
}

// sameKey reports whether the sinks of a log give equal rows the same key. A key includes its schema's ID.
func sameKey(old, next *Plan, of output.Log) bool {
	a, b := old.sinkOf(of), next.sinkOf(of)
	samePart := func(x, y sink.KeyPart) bool { return x.Text == y.Text }
	if !slices.EqualFunc(a.Key, b.Key, samePart) || a.KeptKey != b.KeptKey || a.KeyFormat.Name != b.KeyFormat.Name {
		return false
	}
	return a.KeyFormat.Name == "" || a.KeyFormat.KeepTypes == b.KeyFormat.KeepTypes &&
		reflect.DeepEqual(sinkbind.KeyType(a, old.Row), sinkbind.KeyType(b, next.Row))
}

// ofSinkSchema returns the change of a sink that stays, if it gets rows of another type and its target has a schema or
// columns.
func ofSinkSchema(old, next *Plan, changes Changes) Changes {
	to := next.sinkOf(output.Results)
	if to == nil || !changes.Reshapes() || reflect.DeepEqual(old.Row, next.Row) || changes.NewResultSink() != nil {
		return nil
	}
	before := old.sinkOf(output.Results).Members
	gainsField := slices.ContainsFunc(to.Members, func(name string) bool { return !slices.Contains(before, name) })
	var c Change
	switch {
	case to.KeyFormat.Name != "" && !sameKey(old, next, output.Results):
		c = needsRebuild("changes the schema of the sink's keys")
	case to.Format.Name != "":
		c = kept("writes the new rows with a schema that fits them")
		c.choosesSchema = true
	case gainsField && to.Columns:
		c = kept("adds the new columns to a table that the sink has created, and waits for them in any other table")
	case gainsField && to.InFiles:
		c = kept("writes files with fields that the earlier files lack")
	default:
		return nil
	}
	c.At, c.Member, c.exactness = "/sink", "/sink", exact
	return Changes{c}
}

package snapshot

import (
	"slices"

	"leat/queries/engine/monitor"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Caveats says which rows a query has left out, and whether its definitions are outdated. It says the same about the
// queries that it reads, also through others. A caller that has read rows before the call gets all caveats about those
// rows.
func (r *Reader) Caveats(name string) []monitor.Caveat {
	q, err := r.config.Catalogue.Readable(name)
	if err != nil { // reading its rows fails too
		return nil
	}
	return r.caveatsOf(q, nil)
}

// caveatsOf is Caveats for a query that has been looked up. seen is its progress, or nil if the caller has not read it.
func (r *Reader) caveatsOf(q *catalogue.Query, seen *checkpoint.Checkpoint) (list []monitor.Caveat) {
	found := []*catalogue.Query{q}
	for i := 0; i < len(found); i++ {
		list, seen = append(list, r.ownCaveats(found[i], seen)...), nil
		for k := range found[i].Reads {
			writer, err := r.version(&found[i].Reads[k]) // the counts of another version say nothing about these rows
			if err == nil && !slices.ContainsFunc(found, func(q *catalogue.Query) bool { return q.ID == writer.ID }) {
				found = append(found, writer)
			}
		}
	}
	return list
}

func (r *Reader) ownCaveats(q *catalogue.Query, seen *checkpoint.Checkpoint) (list []monitor.Caveat) {
	if seen == nil {
		seen, _ = r.progressOf(q) // the status has the error
	}
	if seen != nil {
		list = monitor.LeftOut(monitor.SubjectOf(q), &seen.Rows)
		if seen.HasMissedRecords() {
			list = append(list, monitor.MissedRecords(monitor.SubjectOf(q)))
		}
	}
	if text := r.config.Tables.Outdated(q); text != "" {
		list = append(list, monitor.Caveat{Query: q.Name, Message: text, What: "is outdated"})
	}
	return list
}

// HasWritten reports whether a version of a query has ever written a row. It is true if that cannot be found out.
func (r *Reader) HasWritten(w *spec.Writer) bool {
	q, err := r.version(w)
	if err != nil {
		return true
	}
	seen, err := r.progressOf(q)
	return err != nil || seen != nil && seen.Rows.Out > 0
}

// progressOf returns the checkpoint of a query, or what its job on this node has done since. It may be nil.
func (r *Reader) progressOf(q *catalogue.Query) (*checkpoint.Checkpoint, error) {
	activity, _ := r.config.Jobs.Activity(q)
	saved, err := r.checkpointOf(q)
	if saved == nil {
		return nil, err
	}
	return activity.Latest(&saved.Checkpoint), nil
}

// checkpointOf returns the checkpoint of a query, see checkpoint.Cache.Load.
func (r *Reader) checkpointOf(q *catalogue.Query) (*checkpoint.Stored, error) {
	return r.config.Moments.Checkpoints.Load(r.config.Docs, q.Shard, q.ID)
}

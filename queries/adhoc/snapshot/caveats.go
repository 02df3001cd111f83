package snapshot

import (
	"slices"

	"leat/queries/catalogue"
	"leat/queries/engine/checkpoint"
	"leat/queries/monitor"
	"leat/queries/spec"
)

// Caveats says which rows a query has left out, and whether its plan or its definitions are outdated. It says the same
// about the queries that it reads, also through others. A caller that has read rows before the call gets all caveats
// about those rows.
func (r *Reader) Caveats(name string) []monitor.Caveat {
	q, err := r.config.Catalogue.Readable(name)
	if err != nil { // reading its rows fails too
		return nil
	}
	return r.caveatsOf(q)
}

func (r *Reader) caveatsOf(q *catalogue.Query) (list []monitor.Caveat) {
	found := []*catalogue.Query{q}
	for i := 0; i < len(found); i++ {
		list = append(list, r.ownCaveats(found[i])...)
		for k := range found[i].Reads {
			writer, err := r.version(&found[i].Reads[k]) // the counts of another version say nothing about these rows
			if err == nil && !slices.ContainsFunc(found, func(q *catalogue.Query) bool { return q.ID == writer.ID }) {
				found = append(found, writer)
			}
		}
	}
	return list
}

func (r *Reader) ownCaveats(q *catalogue.Query) (list []monitor.Caveat) {
	activity, _ := r.config.Jobs.Activity(q)
	saved, _ := r.checkpointOf(q) // the status has the error
	if saved != nil {
		list = monitor.LeftOut(monitor.SubjectOf(q), &activity.Latest(&saved.Checkpoint).Rows)
	}
	if text := r.config.Catalogue.PlannerWarning(q); text != "" {
		list = append(list, monitor.Caveat{Query: q.Name, Message: text, What: "has to be rebuilt"})
	}
	if r.config.Outdated == nil {
		return list
	}
	if text := r.config.Outdated(q); text != "" {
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
	activity, _ := r.config.Jobs.Activity(q)
	saved, err := r.checkpointOf(q)
	return err != nil || saved != nil && activity.Latest(&saved.Checkpoint).Rows.Out > 0
}

// checkpointOf returns the checkpoint of a query, see checkpoint.Cache.Load.
func (r *Reader) checkpointOf(q *catalogue.Query) (*checkpoint.Stored, error) {
	return r.config.Moments.Checkpoints.Load(r.config.Docs, q.Shard, q.ID)
}

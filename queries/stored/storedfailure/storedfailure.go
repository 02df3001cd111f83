// Package storedfailure reads the document that tells all nodes why a query has failed. Package runner writes it.
package storedfailure

import (
	"leat/log/bus"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Record describes the failure of a query version. It is stored as the document "failed/{id}" in the query's shard.
// Each start of a job increments the checkpoint's generation, and a Record of an older generation is ignored. So the
// document need not be deleted when the query starts again.
type Record struct {
	Generation uint64 `json:"generation"`
	Error      string `json:"error"` // the error message, possibly truncated
	// Deleted is true if the query failed because input records were deleted before it read them. When the query is
	// resumed, it skips the missing records.
	Deleted bool `json:"deleted,omitempty"`
	// Late is true if the query failed at a late row.
	Late bool `json:"late,omitempty"`
	// Resumes is the number of times that the query had been resumed or edited before the failure.
	Resumes uint64 `json:"resumes,omitempty"`
}

func Key(id string) string { return "failed/" + id }

// Load returns the stored failure of version q, or the zero Record if there is none. generation is the job start
// counter in q's checkpoint; a failure from an earlier start is ignored.
func Load(docs bus.DocReader, q *catalogue.Query, generation uint64) (Record, error) {
	f, _, err := bus.LoadDoc[Record](docs, q.Shard, Key(q.ID))
	if err != nil || f.Generation < generation {
		return Record{}, err
	}
	return f, nil
}

// Reason returns the stored error of version q, or "" if it is not known to have failed. q may be nil.
func Reason(docs bus.Documents, q *catalogue.Query) string {
	if q == nil {
		return ""
	}
	saved, _, err := checkpoint.Load(docs, q.Shard, q.ID)
	if err != nil {
		return ""
	}
	if failed, _ := Load(docs, q, saved.Generation); failed.Resumes == q.Resumes {
		return failed.Error
	}
	return ""
}

// Exists reports whether version q is known to have failed. q may be nil.
func Exists(docs bus.Documents, q *catalogue.Query) bool { return Reason(docs, q) != "" }

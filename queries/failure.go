package queries

import (
	"fmt"
	"strings"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/catalogue"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/supervisor"
	"leat/queries/results/output"
)

// failureRecord is the document "failed/{id}" in the shard of the query. It tells the other nodes
// why the query has failed. It is only valid for one generation, so it need not be deleted when
// the query starts again.
type failureRecord struct {
	Generation uint64 `json:"generation"`
	Error      string `json:"error"` // at most maxFailureBytes
	// Deleted means that source records were deleted before the query read them. When it is resumed, it continues
	// without them.
	Deleted bool   `json:"deleted,omitempty"`
	Resumes uint64 `json:"resumes,omitempty"` // catalogue.Entry.Resumes when it failed
}

const maxFailureBytes = 4096

func failureKey(id string) string { return "failed/" + id }

// recordFailure stores why a query of this node has failed. It returns when that is done, the
// query is stopped or another node has begun to run it.
func (u *runner) recordFailure(r *queryRun, err error) {
	text, deleted := output.Truncate(err.Error(), maxFailureBytes), fault.KindOf(err) == fault.OutOfRange
	for {
		generation, own := u.generation(r)
		if !own {
			return
		}
		record := failureRecord{Generation: generation, Error: text, Deleted: deleted, Resumes: r.query.Resumes}
		_, err := u.docs.Transact(r.Context(),
			bus.Txn{Shard: r.query.Shard, Puts: []bus.Doc{{Key: failureKey(r.query.ID), Value: bus.EncodeDoc(record)}}})
		if err == nil || r.Context().Err() != nil {
			return
		}
		u.node.Logger.Warn("queries: the other nodes do not know yet that a query has failed", "query", r.query.Name,
			"err", err)
		u.node.Sleep(r.Context(), supervisor.MaxBackoff)
	}
}

// generation returns the last generation that this node has run, or, if it has not claimed one,
// the one that it found. own is false if another node has claimed a later one.
func (u *runner) generation(r *queryRun) (generation uint64, own bool) {
	found := r.found.Load()
	saved, version, err := checkpoint.Load(u.docs, r.query.Shard, r.query.ID)
	if err != nil || version == 0 {
		return found, true
	}
	return saved.Generation, saved.Generation == found || strings.HasPrefix(saved.Owner, u.ownerOf(r.query.ID))
}

// ownerOf returns the prefix of the owner names of all jobs of a query on this node.
func (u *runner) ownerOf(id string) string { return fmt.Sprintf("%s/%s/", u.owner, id) }

// failureOf returns how a query has failed at this generation; the zero failureRecord if it has not.
func failureOf(docs Documents, q *catalogue.Query, generation uint64) (failureRecord, error) {
	doc, err := docs.Doc(q.Shard, failureKey(q.ID))
	if err != nil || doc.Version == 0 {
		return failureRecord{}, err
	}
	f, err := bus.DecodeDoc[failureRecord](doc)
	if err != nil || f.Generation < generation {
		return failureRecord{}, err
	}
	return f, nil
}

// whyFailed returns the error of a query that is known to have failed, and otherwise "". q may be nil.
func whyFailed(docs Documents, q *catalogue.Query) string {
	if q == nil {
		return ""
	}
	saved, _, err := checkpoint.Load(docs, q.Shard, q.ID)
	if err != nil {
		return ""
	}
	if failure, _ := failureOf(docs, q, saved.Generation); failure.Resumes == q.Resumes {
		return failure.Error
	}
	return ""
}

// hasStoredFailure reports whether a query is known to have failed. q may be nil.
func hasStoredFailure(docs Documents, q *catalogue.Query) bool { return whyFailed(docs, q) != "" }

package runner

import (
	"fmt"
	"strings"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
	"leat/queries/engine/supervisor"
	"leat/queries/results/output"
	"leat/queries/runner/failuredoc"
)

const maxFailureBytes = 4096

// recordFailure stores err as the reason why run r has failed. It retries until that succeeds, the run is stopped, or
// another node has claimed the query.
func (u *Runner) recordFailure(r *Run, err error) {
	text, deleted := output.Truncate(err.Error(), maxFailureBytes), fault.KindOf(err) == fault.OutOfRange
	for {
		generation, own := u.generation(r)
		if !own {
			return
		}
		record := failuredoc.Record{Generation: generation, Error: text, Deleted: deleted, Resumes: r.query.Resumes}
		_, err := u.docs.Transact(r.Context(),
			bus.Txn{Shard: r.query.Shard, Puts: []bus.Doc{{Key: failuredoc.Key(r.query.ID), Value: bus.EncodeDoc(record)}}})
		if err == nil || r.Context().Err() != nil {
			return
		}
		u.node.Logger.Warn("queries: the other nodes do not know yet that a query has failed", "query", r.query.Name,
			"err", err)
		u.node.Sleep(r.Context(), supervisor.MaxBackoff)
	}
}

// generation returns the job generation under which a failure of r is recorded. Each job increments the generation in
// the checkpoint when it claims the query, so this is the generation of this node's last job, or the one found at the
// start if no job got that far. own is false if another node has claimed the query since.
func (u *Runner) generation(r *Run) (generation uint64, own bool) {
	found := r.found.Load()
	saved, version, err := checkpoint.Load(u.docs, r.query.Shard, r.query.ID)
	if err != nil || version == 0 {
		return found, true
	}
	return saved.Generation, saved.Generation == found || strings.HasPrefix(saved.Owner, u.ownerOf(r.query.ID))
}

// ownerOf returns the prefix of the owner names of all jobs of a query on this node.
func (u *Runner) ownerOf(id string) string { return fmt.Sprintf("%s/%s/", u.config.Owner, id) }

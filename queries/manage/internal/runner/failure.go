package runner

import (
	"fmt"
	"strings"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/node/supervisor"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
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
		record := storedfailure.Record{Generation: generation, Error: text, Deleted: deleted, Resumes: r.query.Resumes}
		record.Late = fault.CodeOf(err) == engine.CodeLateRow
		_, err := u.docs.Transact(r.Context(), bus.Txn{
			Shard: r.query.Shard, Puts: []bus.Doc{{Key: storedfailure.Key(r.query.ID), Value: bus.EncodeDoc(record)}},
			Frees: true, // readers have to learn of the failure on a full disk too
		})
		if err == nil || r.Context().Err() != nil {
			return
		}
		u.node.Logger.Warn("queries: the other nodes do not know yet that a query has failed", "query", r.query.Name,
			"err", err)
		u.node.Sleep(r.Context(), supervisor.MaxBackoff)
	}
}

// generation returns the fencing token under which to record a failure of r. The token is the generation number in the
// query's checkpoint, which each job increments when it claims the query. If r never claimed the query, the number is
// the one from before r started. ok is false if another node has claimed the query in the meantime.
func (u *Runner) generation(r *Run) (generation uint64, ok bool) {
	beforeClaim := r.generationBeforeClaim.Load()
	saved, version, err := checkpoint.Load(u.docs, r.query.Shard, r.query.ID)
	if err != nil || version == 0 {
		return beforeClaim, true
	}
	return saved.Generation, saved.Generation == beforeClaim || strings.HasPrefix(saved.Owner, u.ownerOf(r.query.ID))
}

// ownerOf returns the prefix of engine.Config.Owner for all jobs that this process runs for the given query version.
func (u *Runner) ownerOf(id string) string { return fmt.Sprintf("%s/%s/", u.config.Owner, id) }

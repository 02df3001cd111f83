package engine

import (
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
	"leat/queries/results/output"
)

// Retire ends the run of a query for good: after that, no job can claim the query or append to its logs. The ends of
// the logs are stored in the checkpoint. It may be repeated.
//
// Errors are faults: Conflict "fenced" if a job has committed an epoch meanwhile.
func Retire(ctx context.Context, topics Topics, docs Documents, shard uint64, id string) error {
	if err := topics.Barrier(ctx, shard); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	saved, version, err := checkpoint.Load(docs, shard, id)
	if err != nil || saved.Ends != nil {
		return err
	}
	// The owner is cleared, so that a job with an unknown commit outcome does not take this checkpoint for its own.
	saved.Owner, saved.Completed, saved.Ends = "", true, map[output.Log]log.Offset{}
	for _, of := range []output.Log{output.Results, output.Late, output.Dead} {
		p, err := topics.Partition(of.Topic(id), 0)
		if err != nil && fault.KindOf(err) != fault.NotFound {
			return fmt.Errorf("look at %s: %w", of.Topic(id), err)
		}
		saved.Ends[of] = p.Next
	}
	key := checkpoint.Key(id)
	// The fence makes sure that the ends are those of the last epoch.
	_, err = docs.Transact(ctx, bus.Txn{
		Shard: shard, Fence: &bus.Fence{Key: key, Version: version},
		Puts: []bus.Doc{{Key: key, Value: bus.EncodeDoc(saved)}},
	})
	if err != nil {
		return fmt.Errorf("retire the run %s of a query: %w", id, err)
	}
	return nil
}

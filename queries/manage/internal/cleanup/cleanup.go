// Package cleanup deletes the logs and documents of deleted queries, and of query versions that are no longer needed.
package cleanup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/engine/monitor"
	"leat/queries/node/supervisor"
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/results/view"
	"leat/queries/sink"
	"leat/queries/sink/topic"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
	"leat/queries/stored/storedfailure"
)

// TopicDeleter finds and deletes the logs of queries. Its errors have a fault.Kind.
type TopicDeleter interface {
	bus.TopicReader
	// InternalTopics returns the shard of each internal topic, by name.
	InternalTopics() map[string]uint64
	DeleteTopic(ctx context.Context, name string) error
}

// Cleaner deletes the logs and documents of query versions that were deleted, or discarded by a restart. It works only
// in the shards that this node leads.
type Cleaner struct {
	Node      supervisor.Node
	Topics    TopicDeleter
	Docs      bus.ShardedDocs
	Spaces    sink.Namespaces
	Catalogue *catalogue.Catalogue
	Views     *view.Views
	// Logs is a lock that is held while logs are deleted. Retention takes the same lock (retention.Config.Logs).
	Logs *semaphore.Weighted
}

// logTopics returns the topics of all logs that the version with the given ID may have.
func logTopics(id string) []string {
	return append(output.Topics(id), output.View.Topic(id), output.Keyed.Topic(id),
		output.Results.Topic(catalogue.DifferenceID(id)), sink.RetryTopic(id))
}

// cleanupTimeout limits how long a cleanup may delay other queries if a shard has no quorum.
const cleanupTimeout = 5 * time.Second

// CleanUp deletes the data of deleted queries. list holds the queries that existed at the given catalogue sequence
// number. If the catalogue changes meanwhile, CleanUp returns early so as not to delay starting and stopping jobs. The
// change causes CleanUp to be called again.
func (cl *Cleaner) CleanUp(ctx context.Context, list []*catalogue.Query, sequence uint64) error {
	wanted := map[string]bool{}
	for _, q := range list {
		for _, v := range q.WithDiscarded() {
			wanted[v.ID] = true
		}
	}
	ctx, stop := context.WithTimeout(ctx, cleanupTimeout)
	defer stop()
	left, failed := cl.Docs.Docs(bus.MetaShard, catalogue.CleanupPrefix)
	for _, doc := range left {
		if wanted[strings.TrimPrefix(doc.Key, catalogue.CleanupPrefix)] {
			continue // the query was deleted after list was read; the next call of CleanUp handles it
		}
		if err := cl.cleanUpOne(ctx, doc); err != nil {
			failed = err
		}
		if cl.Catalogue.Sequence() != sequence {
			break
		}
	}
	return failed
}

// DeleteUnusedLogs deletes the logs that discarded and settled versions no longer need, in the shards that this node
// leads. The jobs of these versions must have been stopped.
func (cl *Cleaner) DeleteUnusedLogs(ctx context.Context, list []*catalogue.Query) error {
	var unused []string
	for _, q := range list {
		for _, v := range q.Discarded {
			name := output.Results.Topic(catalogue.DifferenceID(v.ID))
			if _, exists := cl.Topics.Topic(name); exists && cl.Node.Leads(v.Shard) {
				unused = append(unused, name)
			}
		}
		for _, v := range slices.Concat(q.Discarded, q.Earlier) {
			for _, of := range []output.Log{output.State, output.Keyed, output.View, output.Results, output.Late, output.Dead} {
				if _, exists := cl.Topics.Topic(of.Topic(v.ID)); exists && !v.HasLog(of) && cl.Node.Leads(v.Shard) {
					unused = append(unused, of.Topic(v.ID))
				}
			}
		}
	}
	if unused == nil {
		return nil
	}
	ctx, stop := context.WithTimeout(ctx, cleanupTimeout)
	defer stop()
	return cl.deleteLogs(ctx, unused)
}

// deleteLogs deletes the given log topics. It ignores those that do not exist.
func (cl *Cleaner) deleteLogs(ctx context.Context, topics []string) error {
	if err := cl.Logs.Acquire(ctx, 1); err != nil {
		return fmt.Errorf("delete the log %q: %w", topics[0], err)
	}
	defer cl.Logs.Release(1)
	for _, name := range topics {
		err := cl.Topics.DeleteTopic(ctx, name)
		if err != nil && fault.KindOf(err) != fault.NotFound {
			return fmt.Errorf("delete the log %q: %w", name, err)
		}
	}
	return nil
}

// cleanUpOne deletes the data of the query version named in the cleanup record doc, if this node leads the version's
// shard. Only the leader can be sure that the job has stopped and will not recreate the logs. It is safe to retry after
// an error.
func (cl *Cleaner) cleanUpOne(ctx context.Context, doc bus.Doc) error {
	left, err := bus.DecodeDoc[catalogue.Cleanup](doc)
	if err != nil {
		return err
	}
	cl.Views.Forget(ctx, left.ID)
	if !cl.Node.Leads(left.Shard) {
		return nil
	}
	if err := cl.deleteLogs(ctx, logTopics(left.ID)); err != nil {
		return err
	}
	for _, id := range []string{left.ID, catalogue.DifferenceID(left.ID), left.ID + sink.RetrySuffix} {
		if err := topic.DeletePositions(ctx, cl.Docs, left.Shard, id); err != nil {
			return fmt.Errorf("clean up after query %s: %w", left.ID, err)
		}
	}
	txns := []bus.Txn{{Shard: left.Shard, Deletes: DocumentKeys(left.ID)}}
	if left.KV != "" {
		// The sink wrote to a key-value namespace, so its progress is stored in that namespace's shard. Deletes includes the
		// namespace's key prefix as a guard: the transaction then fails if the namespace is being moved to another shard.
		shard, prefix := cl.Spaces.Space(left.KV)
		txns = append(txns, bus.Txn{Shard: shard, Deletes: append(sink.Keys(left.ID), prefix)})
	} else if left.KVShard != 0 {
		txns = append(txns, bus.Txn{Shard: left.KVShard, Deletes: sink.Keys(left.ID)})
	}
	for _, t := range append(txns, bus.Txn{Shard: bus.MetaShard, Deletes: []string{doc.Key}}) {
		if _, err := cl.Docs.Transact(ctx, t); err != nil {
			return fmt.Errorf("clean up after query %s: %w", left.ID, err)
		}
	}
	return nil
}

// DocumentKeys returns the keys of all documents that the query version with the given ID may store in its shard.
func DocumentKeys(id string) []string {
	return append(sink.Keys(id), checkpoint.Key(id), storedfailure.Key(id), monitor.ReportKey(id), view.CopyKey(id),
		results.DifferenceKey(id), sink.ProgressKey(catalogue.DifferenceID(id), output.Results))
}

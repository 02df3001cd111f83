package change

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/iolock"
	"leat/log/bus"
	"leat/queries/manage/internal/placement"
	"leat/queries/manage/internal/runner"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

type nodeKey struct{}

// OnNode returns a context in which Create, Restart and ByRebuild put a query on the named node. If name is empty, they
// choose the node by load.
func OnNode(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, nodeKey{}, name)
}

// requestedNode returns the name set by OnNode, "" for none.
func requestedNode(ctx context.Context) string {
	name, _ := ctx.Value(nodeKey{}).(string)
	return name
}

// loadCacheTTL is how long a placer caches the load of the running queries. Reading it takes time in proportion to
// their number, which would slow down a script that creates a thousand queries.
const loadCacheTTL = 2 * time.Second

// placer chooses the shard, and thus the node, on which a query runs. It collects the current loads, and package
// placement makes the choice. It is safe for concurrent use.
//
// A query keeps its shard, so a shard counts for its usual node. Its present leader may be a stand-in, as after the
// start of a cluster or the restart of a node.
type placer struct {
	docs       bus.ShardedDocs
	catalogue  *catalogue.Catalogue
	clock      bus.Clock
	runner     *runner.Runner
	stateBytes int64 // a node's memory for query state; assumed equal on all nodes

	mu       iolock.Mutex       // guards the load cache; held during remote checkpoint reads
	loads    map[string]jobLoad // cached job loads, keyed by query version ID
	measured time.Time
}

// jobLoad is the resource usage of a job, according to its checkpoint.
type jobLoad struct {
	busy      float64 // the fraction of its time that the job spends working
	memory    float64 // the size of the job's state, as a fraction of a node's memory for query state
	completed bool
}

// shardFor chooses the shard for a query version that starts with empty state. ignoredQuery is empty, or names a query
// whose jobs are about to end, and whose load therefore does not count.
func (p *placer) shardFor(ctx context.Context, ignoredQuery string) (uint64, error) {
	ids := p.docs.UsableShards()
	leaders := p.readLeaders()
	if named := requestedNode(ctx); named != "" {
		if names := leaders.namesOf(ids); !slices.Contains(names, named) {
			return 0, fault.New(fault.Conflict, "node_leads_no_shard", "node %.70q cannot run a query now, because it is not "+
				"the leader of a shard; choose %s instead", named, cmp.Or(spec.QuotedList(names), "no node")).
				With("parameter", "node")
		}
		ids = leaders.bestShards(named, ids)
	}
	if len(ids) == 1 {
		return ids[0], nil
	}
	shards := make([]placement.Shard, len(ids))
	for i, id := range ids {
		shards[i] = placement.Shard{ID: id, Leaderless: leaders.present[id] == ""}
	}
	return placement.Choose(shards, p.jobs(ignoredQuery), leaders.usual), nil
}

// shardLeaders is a snapshot of the present and the usual leader of each data shard.
type shardLeaders struct {
	present, usual map[uint64]string
}

func (p *placer) readLeaders() shardLeaders {
	l := shardLeaders{present: map[uint64]string{}, usual: map[uint64]string{}}
	for _, id := range p.docs.DataShards() {
		l.present[id], l.usual[id] = p.runner.NodeOf(id), p.runner.UsualNodeOf(id)
	}
	return l
}

// namesOf returns the names of the nodes that lead one of the shards now, sorted.
func (l shardLeaders) namesOf(shards []uint64) (names []string) {
	for _, id := range shards {
		if name := l.present[id]; name != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// bestShards returns the shards for a query that should run on a node. It returns the first of these groups that is not
// empty:
//   - the node's usual shards that it leads now
//   - its other usual shards
//   - the shards that it leads as a stand-in
func (l shardLeaders) bestShards(node string, shards []uint64) []uint64 {
	var settled, returning, borrowed []uint64
	for _, id := range shards {
		switch usual, leads := l.usual[id] == node, l.present[id] == node; {
		case usual && leads:
			settled = append(settled, id)
		case usual:
			returning = append(returning, id)
		case leads:
			borrowed = append(borrowed, id)
		}
	}
	switch {
	case len(settled) > 0:
		return settled
	case len(returning) > 0:
		return returning
	}
	return borrowed
}

// shardOfRebuild chooses the shard for a rebuild of q. That is the shard of q, unless the caller has requested another
// node.
func (p *placer) shardOfRebuild(ctx context.Context, q *catalogue.Query) (uint64, error) {
	if p.onRequestedNode(ctx, q) {
		return q.Shard, nil
	}
	return p.shardFor(ctx, "")
}

// onRequestedNode reports whether version v is on the node that OnNode has requested. It is true if there is no such
// request.
func (p *placer) onRequestedNode(ctx context.Context, v *catalogue.Query) bool {
	named := requestedNode(ctx)
	return named == "" || named == p.runner.UsualNodeOf(v.Shard) ||
		slices.Contains(p.readLeaders().bestShards(named, append([]uint64{v.Shard}, p.docs.UsableShards()...)), v.Shard)
}

// notMovedWarning returns a warning if the existing query q is not on the requested node.
func (p *placer) notMovedWarning(ctx context.Context, q *catalogue.Query) spec.Warnings {
	if p.onRequestedNode(ctx, q) {
		return nil
	}
	return spec.Warnings{fmt.Sprintf(`the query already exists, and stays on node %q: %s moves it`,
		p.runner.UsualNodeOf(q.Shard), howto.MoveQuery.For(q.Name, requestedNode(ctx)))}
}

// jobs returns the shard and the load of every job, except the jobs of the query named ignoredQuery.
func (p *placer) jobs(ignoredQuery string) (jobs []placement.Job) {
	list, _ := p.catalogue.All() // safe to ignore: a query that cannot be decoded has no job
	now := p.clock.Now()
	loads := p.loadsAt(now)
	for _, q := range list {
		if q.Name == ignoredQuery {
			continue
		}
		for _, v := range q.Jobs() {
			job := placement.Job{Shard: v.Shard}
			if f, started := loads[v.ID]; !q.Paused && !f.completed {
				job.Busy, job.Memory = f.busy, f.memory
				job.Unmeasured = !started || now.Sub(time.UnixMilli(max(q.CreatedMs, q.ChangedMs))) < placement.MeasuringTime
			}
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// loadsAt returns the load of each version that has a checkpoint. The caller must not modify the result.
func (p *placer) loadsAt(now time.Time) map[string]jobLoad {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.loads != nil && now.Sub(p.measured) < loadCacheTTL {
		return p.loads
	}
	p.loads, p.measured = map[string]jobLoad{}, now
	for _, shard := range p.docs.UsableShards() {
		docs, _ := p.docs.Docs(shard, checkpoint.Key("")) // on error, the load of the shard's jobs is treated as unknown
		for _, doc := range docs {
			if c, err := bus.DecodeDoc[checkpoint.Checkpoint](doc); err == nil {
				p.loads[strings.TrimPrefix(doc.Key, checkpoint.Key(""))] = p.loadOf(&c, now)
			}
		}
	}
	return p.loads
}

func (p *placer) loadOf(c *checkpoint.Checkpoint, now time.Time) jobLoad {
	f := jobLoad{busy: c.BusyAt(now), completed: c.Completed}
	if p.stateBytes > 0 { // state spilled to disk counts too, because the job would be faster with it in memory
		f.memory = min(1, float64(c.StateBytes)/float64(p.stateBytes))
	}
	return f
}

package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"leat/cluster/fsm"
	"leat/cluster/replicatest"
	"leat/codecs/recordbatch"
	"leat/internal/tick"
	"leat/log/crashfs"
)

// replicas has the replicas that a process has opened.
type replicas struct {
	mu  sync.Mutex
	all []*replicatest.Replica
}

// onReplica implements server.Machine.OnReplica.
func (p *process) onReplica(shard, id uint64, dir string, m *fsm.Machine) {
	p.replicas.mu.Lock()
	defer p.replicas.mu.Unlock()
	// An earlier replica in that directory has been closed.
	p.replicas.all = slices.DeleteFunc(p.replicas.all, func(r *replicatest.Replica) bool { return r.Dir == dir })
	p.replicas.all = append(p.replicas.all, &replicatest.Replica{
		Shard: shard, ID: id, Dir: dir, Machine: m, Disk: p.disk.Disk,
		Unpacker: recordbatch.NewUnpacker(crashfs.New(0), "/"), Ledger: &p.node.cluster.ledger,
	})
}

// list returns the replicas, including those that have been closed.
func (r *replicas) list() []*replicatest.Replica {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.all)
}

// SaveImages begins to write an image and a checkpoint of each of the node's shards. By itself, a node does that only
// after a megabyte of changes, which few simulations reach.
func (n *Node) SaveImages() {
	p := n.process
	p.helpers.Go(func() {
		for _, r := range p.replicas.list() {
			saveImage(r)
		}
	})
}

// saveImage ignores errors, which mean that the replica has been closed.
func saveImage(r *replicatest.Replica) {
	if !r.Machine.Store().Closed() && r.Machine.SaveImage(nil) == nil {
		_ = r.Machine.Sync()
	}
}

// auditor tries out crashes of a process on copies of its disk, see replicatest.Replica.CheckRecovery.
type auditor struct {
	process *process
	rand    *rand.Rand
}

// run audits random replicas until ctx ends, with pauses of about the given length.
func (a *auditor) run(ctx context.Context, pause time.Duration) {
	for tick.Sleep(ctx, time.Duration(a.rand.Int64N(int64(2*pause)))) == nil {
		if all := a.process.replicas.list(); len(all) > 0 && a.process.isChecked() {
			a.audit(ctx, all[a.rand.IntN(len(all))])
		}
	}
}

func (a *auditor) audit(ctx context.Context, r *replicatest.Replica) {
	p := a.process
	how, remains := "power cut", (*crashfs.Disk).Crash
	switch a.rand.IntN(3) {
	case 0:
		how, remains = "kill", (*crashfs.Disk).Clone
	case 1:
		how, remains = "remount", (*crashfs.Disk).Remount
	}
	var crashed *crashfs.Disk
	when := a.reachCrash(ctx, r, func() { crashed = remains(r.Disk) })
	if crashed == nil || !p.isChecked() {
		return
	}
	compared, err := r.CheckRecovery(crashed)
	if err != nil && p.isChecked() && !r.Machine.Store().Closed() {
		fatalf("shard %d of %s would not survive a %s %s: %v", r.Shard, p.node, how, when, err)
	}
	if compared {
		p.node.cluster.audits.Add(1)
	}
}

// reachCrash calls crash at a random moment, and says which that was. It may not call it if the node is idle.
func (a *auditor) reachCrash(ctx context.Context, r *replicatest.Replica, crash func()) (when string) {
	const imageOperations = 30 // about that many, with the checkpoint
	aims := &a.process.aims
	switch a.rand.IntN(4) {
	case 0:
		// A write to the raft log often comes with entries to apply, which then race with the first checkpoint. The second
		// one relies on what the first has synced.
		aims.await(RaftWrite, a.rand.IntN(4), momentLimit, ctx.Done(), func() {})
		if ctx.Err() == nil && r.Machine.Sync() == nil && r.Machine.Sync() == nil {
			crash()
		}
		return "after two checkpoints"
	case 1:
		var saving sync.WaitGroup
		defer saving.Wait()
		saving.Go(func() { saveImage(r) })
		if !aims.await(AnyOperation, a.rand.IntN(imageOperations), time.Millisecond, ctx.Done(), crash) {
			crash()
		}
		return "during or after an image"
	}
	moments := []Moment{AnyOperation, AnyOperation, Apply, Checkpoint}
	m := moments[a.rand.IntN(len(moments))]
	aims.await(m, a.rand.IntN(30), momentLimit, ctx.Done(), crash)
	return "at " + string(m)
}

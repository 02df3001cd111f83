package transactions

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log/bus"
)

// world is a model of a cluster: one shard with documents, and the partitions of the topic "t".
type world struct {
	mu         sync.Mutex
	nowMs      int64
	docs       map[string]bus.Doc // replaced by each write, so that nodes can keep an old copy
	version    uint64
	partitions [3]partition

	full     bool           // the disk is full
	apart    bool           // the partitions are in several shards, so a commit needs a time
	others   map[string]int // the number of further documents, by prefix
	trips    int            // round trips through raft
	docsRead int
	// send carries a command to its shard. It may run the command now, later, several times or never.
	send func(command func() error) error
}

// partition is a model of a participant. It treats records and offsets alike, as values.
type partition struct {
	down      bool
	producers map[int64]*participation
	visible   []string
	commitMs  int64 // of the last End
}

type participation struct {
	epoch   int16
	number  uint64
	open    bool
	pending []string
}

var errLost, errRefused = errors.New("no answer"), errors.New("the partition refuses it")

func newWorld() *world {
	w := &world{nowMs: 1e6, docs: map[string]bus.Doc{}, send: func(command func() error) error { return command() }}
	for i := range w.partitions {
		w.partitions[i].producers = make(map[int64]*participation)
	}
	return w
}

func (w *world) locked(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) do(command func() error) error {
	return w.send(func() (err error) {
		w.locked(func() { err = command() })
		return err
	})
}

// pass moves log time forward.
func (w *world) pass(ms int64) {
	w.locked(func() {
		w.nowMs, w.docs = w.nowMs+ms, maps.Clone(w.docs)
		maps.DeleteFunc(w.docs, func(_ string, d bus.Doc) bool { return d.TTLMs > 0 && d.UpdatedMs+d.TTLMs <= w.nowMs })
	})
}

func (w *world) apply(t bus.Txn) (result bus.TxnResult, err error) {
	if w.full && !t.Frees {
		return result, fault.New(fault.DiskFull, "disk_full", "the disk is full")
	}
	if t.Fence != nil && w.docs[t.Fence.Key].Version != t.Fence.Version {
		return result, fault.New(fault.Conflict, "fenced", "the document has changed")
	}
	w.docs = maps.Clone(w.docs)
	for _, d := range t.Puts {
		w.version++
		d.Version, d.UpdatedMs = w.version, w.nowMs
		w.docs[d.Key], result.Versions = d, append(result.Versions, d.Version)
	}
	for _, key := range t.Deletes {
		delete(w.docs, key)
	}
	return result, nil
}

func (p *partition) of(producer int64) *participation {
	if p.producers[producer] == nil {
		p.producers[producer] = new(participation)
	}
	return p.producers[producer]
}

func (p *partition) open(txn state.TxnRef) error {
	in := p.of(txn.Producer)
	if txn.Epoch < in.epoch || txn.Number < in.number || txn.Number == in.number && !in.open {
		return errRefused
	}
	if in.open && txn.Number != in.number {
		panic("a transaction begins before the previous one has ended")
	}
	in.epoch, in.number, in.open = txn.Epoch, txn.Number, true
	return nil
}

func (p *partition) append(t bus.Transactor, value string) error {
	in := p.of(t.Producer)
	if !in.open || in.epoch != t.Epoch {
		return errRefused
	}
	if !slices.Contains(in.pending, value) {
		in.pending = append(in.pending, value)
	}
	return nil
}

func (p *partition) end(txn state.TxnRef, commit bool) {
	if in := p.of(txn.Producer); txn.Number >= in.number {
		if commit {
			p.visible = append(p.visible, in.pending...)
		}
		*in = participation{epoch: txn.Epoch, number: txn.Number}
	}
}

// contents returns the committed values of all partitions, and the number of transactions that are open in them.
func (w *world) contents() (visible []string, open int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.partitions {
		visible = append(visible, p.visible...)
		for _, in := range p.producers {
			if in.open {
				open++
			}
		}
	}
	return visible, open
}

// node is a coordinator with its environment. Its copy of the documents is stale until it writes or confirms.
type node struct {
	*Coordinator
	*world
	copy    map[string]bus.Doc
	follows bool
	skewMs  int64
}

func (w *world) node() *node {
	n := &node{world: w, copy: w.docs}
	n.Coordinator = New(n, n, n)
	return n
}

func (n *node) DataShard(string) uint64       { return 2 }
func (n *node) DataShards() []uint64          { return []uint64{2} }
func (n *node) Leads(uint64) bool             { return !n.follows }
func (n *node) TopicByID(uint64) *state.Topic { return &state.Topic{Name: "t"} }

func (n *node) NowMs(uint64) (ms int64) {
	n.locked(func() { ms = n.nowMs + n.skewMs })
	return ms
}

func (n *node) ConfirmOthers(context.Context, uint64) error {
	return n.do(func() error {
		n.copy, n.trips = n.docs, n.trips+1
		return nil
	})
}

func (n *node) DocContext(_ context.Context, _ uint64, key string) (d bus.Doc, _ error) {
	n.locked(func() { d, n.docsRead = n.copy[key], n.docsRead+1 })
	return d, nil
}

func (n *node) Docs(_ uint64, prefix string) (docs []bus.Doc, _ error) {
	n.locked(func() {
		for _, key := range slices.Sorted(maps.Keys(n.copy)) {
			if strings.HasPrefix(key, prefix) {
				docs, n.docsRead = append(docs, n.copy[key]), n.docsRead+1
			}
		}
	})
	return docs, nil
}

func (n *node) CountDocs(_ context.Context, shard uint64, prefix string) (int, error) {
	docs, err := n.Docs(shard, prefix)
	return len(docs) + n.others[prefix], err
}

func (n *node) Transact(_ context.Context, t bus.Txn) (result bus.TxnResult, err error) {
	err = n.do(func() error {
		applied, err := n.apply(t)
		n.copy, n.trips = n.docs, n.trips+1
		if err == nil {
			result = applied
		}
		return err
	})
	return result, err
}

func (n *node) Resolve(_ context.Context, partitions []bus.TopicPartition) (ids []state.PartitionID, errs []error) {
	for i, p := range partitions {
		ids, errs = append(ids, state.PartitionID{Topic: 1, Partition: p.Partition}), append(errs, nil)
		if p.Topic != "t" {
			errs[i] = fault.New(fault.NotFound, "unknown_topic", "no such topic")
		}
	}
	return ids, errs
}

// each sends a command to each partition. If one is down, it then waits for the deadline of ctx.
func (n *node) each(ctx context.Context, ids []state.PartitionID, command func(int, *partition) error) (errs []error) {
	n.locked(func() { n.trips++ })
	for i, id := range ids {
		errs = append(errs, n.do(func() error {
			if p := &n.partitions[id.Partition]; !p.down {
				return command(i, p)
			}
			return context.DeadlineExceeded
		}))
	}
	if slices.Contains(errs, context.DeadlineExceeded) {
		<-ctx.Done()
	}
	return errs
}

func (n *node) Open(ctx context.Context, txn state.TxnRef, ids []state.PartitionID) error {
	return errors.Join(n.each(ctx, ids, func(_ int, p *partition) error { return p.open(txn) })...)
}

func (n *node) StoreOffsets(
	ctx context.Context, txn state.TxnRef, ids []state.PartitionID, offsets []bus.PendingCommit,
) []error {
	return n.each(ctx, ids, func(i int, p *partition) error {
		if err := p.open(txn); err != nil {
			return err
		}
		return p.append(txn.Transactor, offsets[i].Commit.Metadata)
	})
}

func (n *node) Prepare(ctx context.Context, _ state.TxnRef, ids []state.PartitionID, _ bool) (int64, error) {
	if !n.apart {
		return 0, nil
	}
	var ms int64
	n.locked(func() { ms = n.nowMs + 1 })
	up := slices.DeleteFunc(slices.Clone(ids), func(id state.PartitionID) (down bool) {
		n.locked(func() { down = n.partitions[id.Partition].down })
		return down
	})
	return ms, errors.Join(n.each(ctx, up, func(int, *partition) error { return nil })...)
}

func (n *node) End(ctx context.Context, txn state.TxnRef, commit bool, commitMs int64, ids []state.PartitionID) error {
	return errors.Join(n.each(ctx, ids, func(_ int, p *partition) error {
		p.end(txn, commit)
		p.commitMs = commitMs
		return nil
	})...)
}

// checkTimers does one round of Run, in the calling goroutine.
func (n *node) checkTimers(ctx context.Context) error {
	n.locked(func() { n.copy = n.docs })
	due, err := n.dueTimers(ctx)
	for _, t := range due {
		err = errors.Join(err, n.expire(ctx, t))
	}
	return err
}

func in(partition int32) []bus.TopicPartition {
	return []bus.TopicPartition{{Topic: "t", Partition: partition}}
}

func offset(topic string, partition int32, value string) bus.PendingCommit {
	return bus.PendingCommit{
		Place: bus.GroupOffset{Group: "g", Topic: topic, Partition: partition}, Commit: bus.Commit{Metadata: value},
	}
}

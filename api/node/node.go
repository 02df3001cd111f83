// Package node is the cluster node as the handlers of requests use it.
package node

import (
	"context"
	"strconv"

	"leat/api/access"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/internal/readscope"
	"leat/log/bus"
)

// Node is a cluster node. Its own methods read the state of this node. Where a stale result would be wrong, they first
// wait until this node has applied everything that any node has acknowledged.
type Node struct {
	Services
	Forwarding Services // the same node, which forwards writes to the leader instead of returning NotLeader
	Name       string   // of a lone node, or of this one among the members
	Server     *transport.Server
}

// Writer returns the node for the writes of a request. Normally the client is redirected to the leader. This node
// forwards the write instead for a client that streams its body, which may have nothing left to send after a redirect
// and would store an empty record, and for a web page, which may not call another node.
func (n *Node) Writer(req *transport.Request) Services {
	if req.Chunked() || string(req.Header("Leat-Forward")) == "1" || len(req.Header("Origin")) > 0 {
		return n.Forwarding
	}
	return n.Services
}

// CatchUp waits until this node knows all topics and queries that were created before the call through any node. It
// returns false if there are no other nodes.
func (n *Node) CatchUp(req *transport.Request) (others bool, err error) {
	if len(n.Members()) == 0 {
		return false, nil
	}
	return true, n.Confirm(req.Deadline(), bus.MetaShard)
}

// HasMetadata reports whether this node can read the documents of the metadata shard without asking another one.
func (n *Node) HasMetadata() bool { return n.NamespaceRevision(bus.MetaShard, "") != nil }

// TopicOf finds the topic of the path, and checks that the token covers it.
func (n *Node) TopicOf(req *transport.Request, scopes access.Scope) (bus.Topic, error) {
	name, err := TopicName(req, scopes)
	if err != nil {
		return bus.Topic{}, err
	}
	return n.Lookup(req, name)
}

// Lookup finds a topic, which may just have been created through another node.
func (n *Node) Lookup(req *transport.Request, name string) (bus.Topic, error) {
	t, ok := n.Topic(name)
	if !ok {
		if _, err := n.CatchUp(req); err != nil {
			return bus.Topic{}, err
		}
		t, ok = n.Topic(name)
	}
	if !ok || t.Internal {
		return bus.Topic{}, UnknownTopic(name)
	}
	return t, nil
}

// Latest is like Lookup, but includes all changes of the topic that were acknowledged before the request, unless the
// metadata shard has no leader. It is for writes that depend on the ID of the topic or on its number of partitions.
func (n *Node) Latest(req *transport.Request, name string) (bus.Topic, error) {
	n.Settle(req.Deadline(), bus.MetaShard)
	return n.Lookup(req, name)
}

// LatestOf is like TopicOf, but finds the topic as Latest does.
func (n *Node) LatestOf(req *transport.Request, scopes access.Scope) (bus.Topic, error) {
	name, err := TopicName(req, scopes)
	if err != nil {
		return bus.Topic{}, err
	}
	return n.Latest(req, name)
}

// StillHas returns an error if a topic was deleted. Another topic may have its name.
func (n *Node) StillHas(name string, id uint64) error {
	if t, ok := n.Topic(name); !ok || t.ID != id {
		return UnknownTopic(name)
	}
	return nil
}

// UnknownTopic returns the error for a topic that does not exist.
func UnknownTopic(name string) *fault.Error {
	return fault.New(fault.NotFound, "unknown_topic", "There is no topic %q", name)
}

// ReadPartition reads numbers of partitions. read gets the last one that the topic has. If it fails and another node
// has added partitions, it is called again, and t has them then.
func ReadPartition[T any](n *Node, req *transport.Request, t *bus.Topic, read func(last int64) (T, error)) (T, error) {
	p, err := read(int64(t.Partitions) - 1)
	if err == nil {
		return p, nil
	}
	if others, failed := n.CatchUp(req); !others || failed != nil {
		return p, err
	}
	if now, ok := n.Topic(t.Name); ok && now.Partitions > t.Partitions {
		*t = now
		return read(int64(now.Partitions) - 1)
	}
	return p, err
}

// CheckGroupOf returns an error for an invalid name of a group of a topic. Kafka's clients give groups any name. Over
// HTTP these are valid once the group has committed.
func (n *Node) CheckGroupOf(req *transport.Request, t bus.Topic, name string) error {
	invalid := CheckGroup(name)
	if invalid == nil || name == "" {
		return invalid
	}
	partitions, err := n.PartitionsOf(req, t)
	if err != nil {
		return err
	}
	for _, p := range partitions {
		_, ok, err := n.Committed(bus.GroupOffset{Group: name, Topic: t.Name, Partition: p.Partition})
		if ok || err != nil {
			return err
		}
	}
	return invalid
}

// PathPartition reads the partition of the path.
func (n *Node) PathPartition(req *transport.Request, t bus.Topic) (int32, error) {
	text, _ := req.Path("partition")
	p, err := ReadPartition(n, req, &t, func(last int64) (int64, error) {
		return transport.ParseInteger("partition", text, 0, last)
	})
	return int32(p), err
}

// PartitionsOf returns all partitions of a topic. They include everything that was acknowledged before the request,
// unless their shard has no leader.
func (n *Node) PartitionsOf(req *transport.Request, t bus.Topic) ([]bus.Partition, error) {
	return n.partitionsOf(req.Deadline(), t)
}

// LatestWithPartitions combines LatestOf and PartitionsOf, and confirms their shards in parallel.
func (n *Node) LatestWithPartitions(req *transport.Request, scopes access.Scope) (bus.Topic, []bus.Partition, error) {
	name, err := TopicName(req, scopes)
	if err != nil {
		return bus.Topic{}, nil, err
	}
	ctx := readscope.With(req.Deadline(), readscope.All)
	n.Settle(ctx, bus.MetaShard)
	t, err := n.Lookup(req, name)
	if err != nil {
		return t, nil, err
	}
	all, err := n.partitionsOf(ctx, t)
	return t, all, err
}

func (n *Node) partitionsOf(ctx context.Context, t bus.Topic) (all []bus.Partition, err error) {
	all = make([]bus.Partition, t.Partitions)
	var shards readscope.Shards
	for p := range all {
		if all[p], err = n.AwaitPartition(readscope.Without(ctx), t.Name, int32(p)); err != nil {
			return nil, err
		}
		shards |= readscope.Of(all[p].Shard)
	}
	ctx = readscope.With(ctx, shards)
	for p := range all {
		n.Settle(ctx, all[p].Shard)
		if all[p], err = n.Partition(t.Name, int32(p)); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// PartitionOf returns a partition, which includes everything that was acknowledged before the request. If quorum is
// false and the shard has no leader, it returns the possibly stale state of this node.
func (n *Node) PartitionOf(req *transport.Request, t bus.Topic, partition int32, quorum bool) (bus.Partition, error) {
	p, err := n.AwaitPartition(req.Deadline(), t.Name, partition)
	if err != nil {
		return p, err
	}
	if !quorum {
		n.Settle(req.Deadline(), p.Shard)
	} else if err := n.Confirm(req.Deadline(), p.Shard); err != nil {
		return p, err
	}
	return n.Partition(t.Name, partition)
}

// PastEnd returns how many records a group has committed beyond the last ones of partitions.
func (n *Node) PastEnd(topic, group string, partitions ...int32) (records int64, err error) {
	for _, p := range partitions {
		committed, ok, err := n.Committed(bus.GroupOffset{Group: group, Topic: topic, Partition: p})
		if err != nil {
			return 0, err
		}
		if have, err := n.Partition(topic, p); ok && err == nil { // read after the commit
			records += max(0, int64(committed+1-have.End()))
		}
	}
	return records, nil
}

// BlockingTransactions returns the open transaction that readers wait for, for each partition that has one. It skips
// partitions whose status cannot be read, and leaves out the IDs that the grants do not cover.
func (n *Node) BlockingTransactions(grants access.Grants, topic string, partitions ...int32) (holds []*bus.Hold) {
	for _, p := range partitions {
		if have, err := n.Partition(topic, p); err == nil && have.HeldBy != nil {
			holds = append(holds, have.Hold().Shown(grants.Knows))
		}
	}
	return holds
}

// AllMembers returns the nodes of the cluster; for a single node without a cluster, only this one.
func (n *Node) AllMembers() []bus.Member {
	all := n.Members()
	if len(all) == 0 {
		self, _ := n.MemberWith(nil, n.ID())
		all = append(all, self)
	}
	return all
}

// MemberWith returns the node with a replica ID. ok is false for 0, which stands for no node.
func (n *Node) MemberWith(all []bus.Member, id uint64) (m bus.Member, ok bool) {
	for _, m := range all {
		if m.ReplicaID == id {
			return m, true
		}
	}
	if id != n.ID() {
		return bus.Member{ReplicaID: id, ID: strconv.FormatUint(id, 10)}, id != 0
	}
	disk := n.Disk()
	return bus.Member{
		ReplicaID: id, ID: n.Name, URL: n.Server.URL(), Reachable: true, Disk: disk, Full: disk.Full,
	}, true
}

// NameOf returns the name of the node with a replica ID, nil if there is none.
func (n *Node) NameOf(all []bus.Member, id uint64) *string {
	if m, ok := n.MemberWith(all, id); ok {
		return &m.ID
	}
	return nil
}

// URLOf returns the URL of the node with a replica ID, nil if it is not known.
func (n *Node) URLOf(all []bus.Member, id uint64) *string {
	m, _ := n.MemberWith(all, id)
	return transport.OrNull(m.URL)
}

package kafka

import (
	"net"
	"slices"
	"strconv"
)

// broker is a node as clients of the protocol see it.
type broker struct {
	id   int32
	host string
	port int32
}

// brokers lists the nodes that clients can reach, and finds the leader of a shard.
type brokers struct {
	cluster Cluster
	address string // of this node
}

func newBroker(id uint64, address string) (broker, bool) {
	host, port, err := net.SplitHostPort(address)
	number, wrong := strconv.Atoi(port)
	return broker{id: int32(id), host: host, port: int32(number)}, err == nil && wrong == nil
}

func (b brokers) self() broker {
	own, _ := newBroker(b.cluster.ID(), b.address)
	return own
}

// all returns this node and the others that serve the protocol.
func (b brokers) all() []broker {
	list := []broker{b.self()}
	for _, m := range b.cluster.Members() {
		if other, ok := newBroker(m.ReplicaID, m.Services[ServiceName]); ok && other.id != list[0].id {
			list = append(list, other)
		}
	}
	return list
}

// leaders returns the broker for each shard: its leader. If that does not serve the protocol, or is not known, it is
// this node, which forwards writes.
func (b brokers) leaders() map[uint64]broker {
	known := make(map[int32]broker)
	for _, other := range b.all() {
		known[other.id] = other
	}
	leaders, own := make(map[uint64]broker), b.self()
	for _, s := range b.cluster.Shards() {
		leaders[s.ID] = own
		if leader, ok := known[int32(s.LeaderID)]; ok {
			leaders[s.ID] = leader
		}
	}
	return leaders
}

// replicas returns the brokers that keep each shard. Clients expect the one that leaders has named among them.
func (b brokers) replicas(leaders map[uint64]broker) map[uint64][]int32 {
	replicas, all := make(map[uint64][]int32), b.all()
	for _, s := range b.cluster.Shards() {
		for _, one := range all {
			if one == leaders[s.ID] || slices.Contains(s.Members, uint64(one.id)) {
				replicas[s.ID] = append(replicas[s.ID], one.id)
			}
		}
	}
	return replicas
}

// elsewhere returns the broker that clients should ask for a shard, as leaders does, and whether that is another node.
// Most requests call it, so it does not look at the other nodes if this one is the leader.
func (b brokers) elsewhere(shard uint64) (broker, bool) {
	own := b.self()
	if b.cluster.Leads(shard) {
		return own, false
	}
	if leader, known := b.leaders()[shard]; known && leader.id != own.id {
		return leader, true
	}
	return own, false
}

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

// coordinator returns the broker that coordinates the groups of a shard: its leader or, if that does not serve the
// protocol, the reachable broker with the lowest ID, so that all nodes name the same. ok is false without a leader.
func (b brokers) coordinator(shard uint64) (chosen broker, ok bool) {
	leader, _ := b.cluster.ShardLeader(shard)
	chosen = b.self()
	if leader == 0 || leader == b.cluster.ID() {
		return chosen, leader != 0
	}
	for _, m := range b.cluster.Members() {
		switch other, serves := newBroker(m.ReplicaID, m.Services[ServiceName]); {
		case serves && m.ReplicaID == leader:
			return other, true
		case serves && m.Reachable && other.id < chosen.id:
			chosen = other
		}
	}
	return chosen, true
}

// coordinates reports whether this node coordinates the groups of a shard, and returns the shard's raft term.
func (b brokers) coordinates(shard uint64) (term uint64, ok bool) {
	leader, term := b.cluster.ShardLeader(shard)
	if leader == b.cluster.ID() {
		return term, true
	}
	chosen, ok := b.coordinator(shard)
	return term, ok && chosen.id == int32(b.cluster.ID())
}

package kafka

import (
	"math/rand/v2"
	"net"
	"slices"
	"strconv"

	"leat/log/bus"
)

// broker is a node as clients of the protocol see it.
type broker struct {
	id   int32
	host string
	port int32
}

// noBroker stands for an unknown leader.
var noBroker = broker{id: -1}

// brokers lists the nodes that clients can reach, and finds the leader of a shard.
type brokers struct {
	availability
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

// all returns this node, followed by the others that serve the protocol. An unreachable one is omitted unless it leads
// a shard or the fault may be on this node's side: clients forget the brokers that are not listed.
func (b brokers) all() []broker {
	list, members := []broker{b.self()}, b.cluster.Members()
	for _, m := range members {
		other, ok := newBroker(m.ReplicaID, m.Services[ServiceName])
		listed := m.Reachable || inMinority(members) || b.leadsAny(m.ReplicaID) || b.uninformed()
		if ok && listed && other.id != list[0].id {
			list = append(list, other)
		}
	}
	return list
}

// inMinority reports whether at most half of the members are reachable.
func inMinority(members []bus.Member) bool {
	reachable := 0
	for _, m := range members {
		if m.Reachable {
			reachable++
		}
	}
	return 2*reachable <= len(members)
}

// isSurvivor reports whether a shard has no leader because most nodes have ended. Consumers have no better node then,
// and can read the records that this one has.
func (b brokers) isSurvivor(shard uint64) bool {
	return b.reason(shard) == bus.NoLeader && !b.withdrawn() && inMinority(b.cluster.Members())
}

func (b brokers) leadsAny(member uint64) bool {
	return slices.ContainsFunc(b.cluster.Shards(), func(s bus.Shard) bool { return s.LeaderID == member })
}

// stranded reports whether this node has started without contact to its cluster, so that it can neither serve clients
// nor name another broker.
func (b brokers) stranded() bool {
	leader, _ := b.cluster.ShardLeader(bus.MetaShard)
	return (leader == 0 || b.withdrawn()) && len(b.cluster.Members()) > 1 && len(b.all()) == 1 &&
		inMinority(b.cluster.Members())
}

// controller returns the broker for administrative calls, given the result of all. Any that has not withdrawn will do.
func (b brokers) controller(all []broker) broker {
	if len(all) > 1 && b.withdrawn() {
		return all[1+rand.IntN(len(all)-1)]
	}
	return all[0]
}

// leaders returns the broker for each shard: its leader. If that does not serve the protocol, or is being elected, it
// is this node, which forwards writes. If this node cannot do that, it is noBroker.
func (b brokers) leaders() map[uint64]broker {
	others := make(map[int32]broker)
	for _, other := range b.all()[1:] {
		others[other.id] = other
	}
	leaders, own := make(map[uint64]broker), b.self()
	for _, s := range b.cluster.Shards() {
		switch leader, ok := others[int32(s.LeaderID)]; {
		case ok:
			leaders[s.ID] = leader
		case b.serves(s.ID), b.isSurvivor(s.ID):
			leaders[s.ID] = own
		default:
			leaders[s.ID] = noBroker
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
	if leader, known := b.leaders()[shard]; known && leader != own && leader != noBroker {
		return leader, true
	}
	return own, false
}

// coordinator returns the broker that coordinates the groups of a shard: its leader or, if that does not serve the
// protocol, the reachable broker with the lowest ID, so that all nodes name the same. ok is false without a leader,
// and if the choice would depend on this node although it cannot serve the shard.
func (b brokers) coordinator(shard uint64) (chosen broker, ok bool) {
	leader, _ := b.cluster.ShardLeader(shard)
	chosen = b.self()
	if leader == 0 || leader == b.cluster.ID() {
		return chosen, leader != 0 && b.serves(shard)
	}
	for _, m := range b.cluster.Members() {
		switch other, serves := newBroker(m.ReplicaID, m.Services[ServiceName]); {
		case serves && m.ReplicaID == leader:
			return other, true
		case serves && m.Reachable && other.id < chosen.id:
			chosen = other
		}
	}
	return chosen, b.serves(shard)
}

// coordinates reports whether this node coordinates the groups of a shard, and returns the shard's raft term.
func (b brokers) coordinates(shard uint64) (term uint64, ok bool) {
	leader, term := b.cluster.ShardLeader(shard)
	if leader == b.cluster.ID() {
		return term, b.serves(shard)
	}
	chosen, ok := b.coordinator(shard)
	return term, ok && chosen.id == int32(b.cluster.ID())
}

package cluster

import (
	"context"

	"leat/cluster/proposal"
	"leat/internal/fault"
	"leat/log/bus"
)

// commandsKey is the key of a document in the metadata shard with the highest kind of command that all nodes of the
// cluster support. Once it is written, everywhere succeeds even if a node is down.
const commandsKey = "commands"

// commands knows which kinds of commands all nodes of the cluster support.
type commands struct {
	shards *shards
	follow *router // forwards to the leader
}

// recorded reports whether the metadata marks a kind of command as supported by the whole cluster.
func (c *commands) recorded(kind proposal.Kind) bool {
	d, _ := c.shards.meta().store.Doc(commandsKey)
	return len(d.Value) == 1 && d.Value[0] >= byte(kind)
}

// everywhere returns nil if all nodes of the cluster are known to support a kind of command. Call it before proposing
// any kind that release 0.4 lacks, because the state of a node that cannot apply a command would diverge.
func (c *commands) everywhere(ctx context.Context, kind proposal.Kind) error {
	if len(c.follow.peers.members().others) == 0 || c.recorded(kind) {
		return nil
	}
	lowest := c.lowest()
	if lowest < kind {
		return fault.New(fault.Unavailable, "not_ready",
			"A node of the cluster has not been reached since the start, or has a version that cannot do this")
	}
	documents := Documents{router: c.follow, shards: c.shards}
	// It is written on a full disk too, because adding a node depends on it.
	_, err := documents.transact(ctx, bus.Txn{
		Shard: bus.MetaShard, Puts: []bus.Doc{{Key: commandsKey, Value: []byte{byte(lowest)}}},
	}, false)
	return err
}

// lowest returns the highest kind of command that all other members have reported to this node.
func (c *commands) lowest() proposal.Kind {
	lowest := proposal.LastKind
	for _, other := range c.follow.peers.members().others {
		lowest = min(lowest, proposal.Kind(other.commands.Load()))
	}
	return lowest
}

// recordEarly writes the document commandsKey before a command needs it, because a member may be down by then. It does
// nothing if the document already covers release 0.4, or if a member has not reported its commands yet.
func (c *commands) recordEarly(ctx context.Context) error {
	if c.lowest() < proposal.LastKindOf04 {
		return nil
	}
	return c.everywhere(ctx, proposal.LastKindOf04)
}

// producer converts the producer of an append. It fails for a transactional one unless all nodes support that.
func (c *commands) producer(ctx context.Context, p *bus.Producer) (*proposal.Producer, error) {
	encoded := &proposal.Producer{ID: p.ID, Epoch: p.Epoch, Sequence: p.Sequence, Resumes: p.Resumes}
	if !p.Transactional {
		return encoded, nil
	}
	encoded.Transactional = true
	return encoded, c.everywhere(ctx, proposal.KindTxnProduce)
}

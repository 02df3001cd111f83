package cluster

import (
	"cmp"
	"context"

	"leat/cluster/shards"
	"leat/log/bus"
)

// sharedID is the ID of every cluster whose founders had no membership.Identity.PublicID.
const sharedID = "leat"

// publicIDKey returns the key of the document with the ID of the cluster, in the metadata shard. A cluster that is
// restored from a backup uses a different key from the original cluster, and so gets a new ID.
func (a *Admin) publicIDKey() string { return "cluster/id/" + a.peers.Identity.Cluster }

// PublicID returns the ID by which clients distinguish this cluster from others. It is the same on all nodes and never
// changes. ok is false while a starting node does not know it yet.
func (a *Admin) PublicID() (id string, ok bool) {
	own, meta := a.peers.Identity, a.shards.Meta()
	if a.peers.IsLone() {
		return cmp.Or(own.PublicID, sharedID), true
	}
	caughtUp := meta.CaughtUp.Load() // read before the document, which may arrive in between
	if d, found := meta.Store.Doc(a.publicIDKey()); found {
		return string(d.Value), true
	}
	if own.PublicID != "" || own.Joined() && !caughtUp {
		return "", false
	}
	return sharedID, true
}

// agreeOnID makes one attempt to store the ID of the cluster, unless it has one. It reports whether this node knows the
// ID afterwards. The first ID that is stored wins.
//
// A node proposes its random ID only if a majority of the initial members have generated such an ID. Otherwise the
// cluster may have run an older release, and reported sharedID to clients, before this node first started.
//
// A cluster that gets a random ID is new, or restored from a backup. Its first cluster version is the highest that all
// reachable initial members support. An initial member that starts later has to support that version too.
func (a *Admin) agreeOnID(ctx context.Context) bool {
	if _, ok := a.PublicID(); ok {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, shards.ProposeTimeout)
	defer cancel()
	id, key := a.peers.Identity.PublicID, a.publicIDKey()
	var puts []bus.Doc
	switch proposing, others := a.countProposers(ctx); {
	case others > 0:
		id = sharedID
	case 2*proposing <= len(a.peers.Identity.Founders):
		return false
	default:
		puts = append(puts, a.version.FirstDoc())
	}
	// The write fails if another node has already stored an ID. After any other error, the caller tries again.
	_, _ = a.documents.transact(ctx, bus.Txn{
		Shard: bus.MetaShard, Fence: &bus.Fence{Key: key}, Puts: append(puts, bus.Doc{Key: key, Value: []byte(id)}),
	}, false)
	_, ok := a.PublicID()
	return ok
}

// countProposers asks the other nodes for their status. proposing is the number of nodes that have a random cluster ID
// to propose, including this node. others is the number of nodes that answered but have no such ID.
func (a *Admin) countProposers(ctx context.Context) (proposing, others int) {
	a.peers.PollAll(ctx)
	proposing = 1
	for _, other := range a.peers.Members().Others {
		if status := other.Status(); status != nil && status.ProposesID {
			proposing++
		} else if status != nil {
			others++
		}
	}
	return proposing, others
}

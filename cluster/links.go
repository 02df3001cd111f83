package cluster

import (
	"context"
	"errors"
	"net/rpc"
	"time"

	"leat/cluster/peer"
	"leat/internal/fault"
	"leat/internal/links"
)

// BrokenLinks returns the links between live members that fail or have failed recently, as far as this node knows.
func (a *Admin) BrokenLinks() []links.Broken { return a.peers.links.Broken() }

// suspectsLink reports whether a poll may have failed because of the link to a node.
func (p *peers) suspectsLink(node string, err error) bool {
	if errors.As(err, new(rpc.ServerError)) || fault.CodeOf(err) == "not_a_member" { // the node has answered
		return false
	}
	// A congested link delays polls, but keeps its connections and delivers raft's messages.
	return errors.Is(err, peer.ErrNotSent) || !p.network.HeardWithin(node, hangsAfter)
}

// callAwait calls Await of a node, through another one if the link is down. Most other calls need no such detour,
// because they go to a leader or try each replica.
func (p *peers) callAwait(ctx context.Context, node string, place Place) (applied bool) {
	reply := new(bool) // a late answer may still write it
	if via := p.links.Detour(node); via != "" {
		return p.network.Call(ctx, via, "AwaitAt", &PlaceAt{node, place}, reply) == nil && *reply
	}
	return p.network.Call(ctx, node, "Await", &place, reply) == nil && *reply
}

// PlaceAt identifies a raft entry that a third node has to apply.
type PlaceAt struct {
	Node  string
	Place Place
}

// AwaitAt calls Await for a node whose own link is down. Nodes of release 0.6 and earlier lack it, but are never
// chosen as a detour, because they send no links.Report.
func (s *service) AwaitAt(p *PlaceAt, applied *bool) error {
	if !s.life.serving.Load() {
		return errNotServing
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(p.Place.TimeoutMs)*time.Millisecond)
	defer cancel()
	reply := new(bool)
	*applied = s.router.peers.network.Call(ctx, p.Node, "Await", &p.Place, reply) == nil && *reply
	return nil
}

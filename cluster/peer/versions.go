package peer

import (
	"leat/internal/feature"
)

// CodeOldRelease is the code of the fault for a node that does not support the version of the cluster.
const CodeOldRelease = "old_release"

// Versions knows the version of the cluster. It is safe for concurrent use.
type Versions interface {
	// Active returns the version that hellos announce.
	Active() feature.Version
	// Note is called with each hello of a member, before anything else is read from the connection.
	Note(h Hello)
	// Vet accepts a connection with a member, or refuses it with CodeOldRelease. The member is told the reason.
	Vet(h Hello) error
}

// UseVersions makes the network check the versions of other nodes. It has to be called before Start.
func (n *Network) UseVersions(v Versions) { n.versions.Store(&v) }

// DropOlder closes all connections with nodes that do not support v. Versions.Vet has to refuse them already.
func (n *Network) DropOlder(v feature.Version) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for conn, with := range n.open {
		if with != nil && with.Kind != kindProbe && with.Supports < v { // a probe waits for the reason
			_ = conn.Close()
		}
	}
}

// hello returns the present hello of this node, without a kind and a receiver.
func (n *Network) hello() Hello {
	h := n.self
	if v := n.versions.Load(); v != nil {
		h.ClusterVersion = (*v).Active()
	}
	return h
}

// checkVersion returns an error if the other side of a connection is too old. dialled says that this node opened it.
func (n *Network) checkVersion(other *Hello, kind string, dialled bool) error {
	v := n.versions.Load()
	if v == nil {
		return nil
	}
	(*v).Note(*other)
	if dialled && kind == kindProbe { // an error would end the start of this node
		return nil
	}
	return (*v).Vet(*other)
}

package server

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	"leat/cluster/membership"
	"leat/cmd/config"
	"leat/internal/fault"
)

// FindMembership finds the cluster that a node has joined or will join. It reads the node's data directory, or
// otherwise calls ask with the address in --join. Nodes that were configured when the cluster was created have no such
// membership. It changes no files.
func (c *Settings) FindMembership(ctx context.Context, getenv func(string) string,
	ask func(context.Context, string) (*membership.Invitation, error)) error {
	var err error
	if c.DataDir == "" {
		if c.DataDir, err = DefaultDataDir(getenv); err != nil {
			return err
		}
	}
	node, invitation, err := membership.Owner(c.Machine.withDefaults().FS, c.DataDir)
	if err != nil {
		return advised(err, c.Nodes != "" || c.Join != "")
	}
	if invitation != nil && c.NodeID != "" && node != "" && node != c.NodeID {
		return &config.Error{Code: "other_node", Text: fmt.Sprintf(
			"%s belongs to node %q, not to %q: correct --node-id or --data-dir", c.DataDir, node, c.NodeID)}
	}
	if c.NodeID == "" && invitation != nil {
		c.NodeID = node
	}
	if invitation == nil && c.Join != "" && node == "" {
		if c.NodeID == "" {
			return config.Errorf("--join is given: say with --node-id which node this is")
		}
		if invitation, err = ask(ctx, c.Join); err != nil {
			return fmt.Errorf("ask the cluster that this node joins: %w", err)
		}
	}
	if invitation == nil {
		return nil
	}
	self, err := invitation.Member(c.NodeID)
	if err != nil {
		return err
	}
	c.Invitation = invitation
	c.Self, err = clusterNode(self)
	return err
}

// clusterNode converts a member to a ClusterNode.
func clusterNode(s *membership.Member) (*ClusterNode, error) {
	host, port, err := net.SplitHostPort(s.RaftAddress)
	if err != nil {
		return nil, fmt.Errorf("read the address of node %q: %w", s.ID, err)
	}
	m := &ClusterNode{ID: s.ID, Host: host, priority: s.Priority}
	if m.RaftPort, err = strconv.Atoi(port); err != nil {
		return nil, fmt.Errorf("read the address of node %q: %w", s.ID, err)
	}
	return m, nil
}

// advised adds advice to an error about damaged data if the node belongs to a cluster, because the other nodes have the
// data.
func advised(err error, clustered bool) error {
	e := fault.As(err)
	if !clustered || e == nil || e.Kind != fault.Corrupt || strings.Contains(err.Error(), "leat cluster rejoin") {
		return err
	}
	return fmt.Errorf("%w; to have this node fetch everything from the others: \"leat cluster rejoin\"", err)
}

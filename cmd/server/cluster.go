package server

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/api/access"
	"leat/cluster/membership"
	"leat/cmd/config"
	"leat/queries/spec"
)

// Replication has the cluster settings of a node.
type Replication struct {
	NodeID       string
	Nodes        string // id:host:raft_port:priority[:http_port],…
	WriteConcern string
	ProxyWrites  bool
	ReplaceAfter string // as configured
	CompareEvery string // the same
	Replicas     int    // 0 = the default
	CatchUpBytes int64  // see cluster.Config
	RaftLogBytes int64  // the same; it has no flag
	CopyRate     int64  // bytes per second; 0 = the default
	InsecureRaft bool
	RaftTLS      raftTLS
	Join         string                 // address of a cluster to join
	Invitation   *membership.Invitation // invitation to the cluster that this node has joined or will join, nil for none
	Self         *ClusterNode           // this node's entry in Invitation
	Members      []ClusterNode          // read from Nodes; none for a lone node
	rocket       bool                   // from WriteConcern: answer once the leader has queued the records
	everywhere   bool                   // from WriteConcern: answer once all nodes have them
	replaceAfter time.Duration
	compareEvery time.Duration // 0 = the default
}

// Own returns this node's entry in the cluster, nil for a lone node.
func (r *Replication) Own() *ClusterNode {
	for i := range r.Members {
		if r.Members[i].ID == r.NodeID {
			return &r.Members[i]
		}
	}
	return r.Self
}

// ClusterNode is one node of a cluster.
type ClusterNode struct {
	ID, Host           string
	RaftPort, HTTPPort int // HTTPPort 0 = not given
	priority           int
}

// validNodeID reports whether a node can have that name.
func validNodeID(id string) bool {
	return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`).MatchString(id)
}

// checkCopies returns an error if a setting for nodes that catch up is out of range.
func (r *Replication) checkCopies() error {
	switch {
	case r.CatchUpBytes < 0:
		return config.Errorf("--catch-up-bytes has to be 0 or above")
	case r.CopyRate != 0 && r.CopyRate < 1<<20:
		return config.Errorf("--copy-rate has to be 1048576 (1MiB) or more")
	}
	return nil
}

// check returns an error for invalid settings, and warnings for those that have no effect.
func (r *Replication) check(getenv func(string) string) (warnings []string, err error) {
	enabled := config.SwitchedOn(getenv(config.HAEnabled))
	members, err := ParseNodes(r.Nodes)
	if err != nil {
		return nil, config.Errorf("--nodes: %v", err)
	}
	if !slices.Contains([]int{0, 3, 5, 7}, r.Replicas) {
		return nil, config.Errorf("--replicas is 3, 5 or 7, not %d", r.Replicas)
	}
	if err := r.checkCopies(); err != nil {
		return nil, err
	}
	if r.CompareEvery != "" {
		ms, err := spec.ParseDuration(r.CompareEvery)
		if err != nil || ms < 1000 {
			return nil, config.Errorf("--compare-every is a duration of at least 1s, not %q", r.CompareEvery)
		}
		r.compareEvery = time.Duration(ms) * time.Millisecond
	}
	if r.ReplaceAfter != "" && r.ReplaceAfter != "0" {
		ms, err := spec.ParseDuration(r.ReplaceAfter)
		if err != nil {
			return nil, config.Errorf("--replace-after: %v", err)
		}
		r.replaceAfter = time.Duration(ms) * time.Millisecond
	}
	switch {
	case enabled && len(members) == 0:
		return nil, config.Errorf("%s is on and RF_HA_NODES names no node; unset %s, or name this one node", config.HAEnabled,
			config.HAEnabled)
	case r.Invitation != nil:
		return r.checkJoined(members)
	case len(members) > maxMembers:
		return nil, config.Errorf("--nodes names %d nodes; a cluster has at most %d", len(members), maxMembers)
	}
	if r.NodeID == "" && len(members) == 1 {
		r.NodeID = members[0].ID
	}
	if r.NodeID != "" && !validNodeID(r.NodeID) {
		return nil, config.Errorf("--node-id has to be letters, digits, dot, underscore and dash, at most 63, not %q", r.NodeID)
	}
	if len(members) == 1 && members[0].ID != r.NodeID {
		return nil, config.Errorf("--node-id is %q, and the one node in --nodes is %q", r.NodeID, members[0].ID)
	}
	if warnings, err = r.parseWriteConcern(max(1, len(members))); err != nil {
		return nil, err
	}
	if len(members) > 1 {
		r.Members = members
		if len(members)%2 == 0 {
			warnings = append(warnings, fmt.Sprintf("a cluster that starts with %d nodes survives the loss of no more of them than one with %d; start with an odd number",
				len(members), len(members)-1))
		}
		more, err := r.checkCluster()
		return append(warnings, more...), err
	}
	return append(warnings, r.unused(getenv, enabled)...), nil
}

// maxMembers is the maximum size of a cluster.
const maxMembers = 64

// checkCluster checks the settings of a node in a cluster.
func (r *Replication) checkCluster() (warnings []string, err error) {
	own := r.Own()
	switch {
	case r.NodeID == "":
		return nil, config.Errorf("--nodes names %d nodes: say with --node-id which one this is", len(r.Members))
	case own == nil:
		return nil, r.unnamed()
	case r.RaftTLS.On && r.InsecureRaft:
		return nil, config.Errorf("--raft-tls and --insecure-raft contradict each other; give one of them")
	case !access.Loopback(own.Host) && !r.InsecureRaft && !r.RaftTLS.On:
		return nil, config.Errorf("the raft port of node %q is on %s, where others can reach it and nothing is encrypted: give --raft-tls with certificates, or --insecure-raft if only the nodes can reach that network", r.NodeID, own.Host)
	}
	if warnings, err = r.RaftTLS.load(own, r.isMember, time.Now()); err != nil {
		return nil, err
	}
	return warnings, nil
}

// checkJoined checks the settings of a node that has joined its cluster or is to join it. For such a node the list of
// nodes is optional and only gives addresses.
func (r *Replication) checkJoined(members []ClusterNode) (warnings []string, err error) {
	if warnings, err = r.parseWriteConcern(max(2, len(r.Invitation.Members))); err != nil {
		return nil, err
	}
	r.Members = members
	if len(members) > 0 && r.Own() == r.Self {
		return nil, fmt.Errorf("%w; a node that was added needs no list: its directory knows the cluster", r.unnamed())
	}
	more, err := r.checkCluster()
	return append(warnings, more...), err
}

// unnamed returns the error for a node that is not in the list of nodes.
func (r *Replication) unnamed() error {
	ids := make([]string, len(r.Members))
	for i, m := range r.Members {
		ids[i] = m.ID
	}
	return config.Errorf("this node is %q, and --nodes names %s: correct the list or --node-id", r.NodeID,
		strings.Join(ids, ", "))
}

// isMember reports whether a name is that of a node of the cluster.
func (r *Replication) isMember(name string) bool {
	if r.Invitation != nil {
		if _, err := r.Invitation.Member(name); err == nil {
			return true
		}
	}
	return slices.ContainsFunc(r.Members, func(m ClusterNode) bool { return m.ID == name })
}

// unused returns warnings for settings that have no effect on a lone node.
func (r *Replication) unused(getenv func(string) string, enabled bool) (warnings []string) {
	if r.RaftTLS.On {
		warnings = append(warnings, "--raft-tls secures the raft port, which one node does not open: HTTP is not encrypted")
	}
	if !enabled {
		var off []string
		for _, name := range []string{"RF_HA_NODE_ID", "RF_HA_NODES", "RF_HA_WRITE_CONCERN", "RF_HA_TLS", "RF_HA_TLS_CA",
			"RF_HA_TLS_CERT", "RF_HA_TLS_KEY", "RF_HA_BOOTSTRAP_LEADER", "RF_HA_DEDICATED_WORKER"} {
			if getenv(name) != "" {
				off = append(off, name)
			}
		}
		if len(off) > 0 {
			warnings = append(warnings, strings.Join(off, ", ")+" is set and "+config.HAEnabled+" is not on: not used")
		}
		return warnings
	}
	warnings = append(warnings, config.HAEnabled+" is on with one node: it runs, opens no raft port, and nothing is replicated")
	if leader := getenv("RF_HA_BOOTSTRAP_LEADER"); leader != "" && !config.SwitchedOn(leader) {
		warnings = append(warnings, "RF_HA_BOOTSTRAP_LEADER is off and this is the one node: it leads")
	}
	return warnings
}

// parseWriteConcern parses async, sync-majority, sync-all or a number of nodes. With 1, the leader answers alone,
// before the records are durable.
func (r *Replication) parseWriteConcern(nodes int) (warnings []string, err error) {
	const unsafe = "write concern %s: a produce call is answered once it is queued, and a crash may lose the last of those; ask for mode=sealed where that matters"
	switch r.WriteConcern {
	case "", "sync-majority":
		return nil, nil
	case "sync-all":
		r.everywhere = nodes > 1
		return nil, nil
	case "async", "1":
		r.rocket = true
		return []string{fmt.Sprintf(unsafe, r.WriteConcern)}, nil
	}
	n, err := strconv.Atoi(r.WriteConcern)
	switch {
	case err != nil || n < 1:
		return nil, config.Errorf("--write-concern has to be async, sync-majority, sync-all or a number of nodes from 1 on, not %q", r.WriteConcern)
	case nodes == 1:
		return []string{fmt.Sprintf("write concern %d: there is one node, and every write waits until it is durable there",
			n)}, nil
	case n > nodes:
		return nil, config.Errorf("--write-concern is %d, and there are %d nodes", n, nodes)
	}
	r.everywhere = n > nodes/2+1 || n == nodes
	if r.everywhere && n < nodes {
		warnings = append(warnings, fmt.Sprintf("write concern %d of %d nodes is more than a majority: every write waits for all nodes", n, nodes))
	}
	return warnings, nil
}

// ParseNodes reads id:host:raft_port:priority[:http_port],…
func ParseNodes(text string) ([]ClusterNode, error) {
	if text == "" {
		return nil, nil
	}
	var members []ClusterNode
	for i, entry := range strings.Split(text, ",") {
		m, err := parseMember(strings.TrimSpace(entry))
		if err != nil {
			return nil, fmt.Errorf("node %d, %q: %w", i+1, entry, err)
		}
		if slices.ContainsFunc(members, func(other ClusterNode) bool { return other.ID == m.ID }) {
			return nil, fmt.Errorf("node %d: %q is named twice", i+1, m.ID)
		}
		for _, other := range members {
			if other.Host == m.Host && other.RaftPort == m.RaftPort {
				return nil, fmt.Errorf("node %d: %q has the raft port of %q, %s", i+1, m.ID, other.ID,
					net.JoinHostPort(m.Host, strconv.Itoa(m.RaftPort)))
			}
		}
		members = append(members, m)
	}
	return members, nil
}

func parseMember(entry string) (m ClusterNode, err error) {
	id, rest, _ := strings.Cut(entry, ":")
	m.ID = id
	if !validNodeID(id) {
		return m, fmt.Errorf("%q is no id", id)
	}
	if strings.HasPrefix(rest, "[") { // an address of IPv6
		end := strings.Index(rest, "]:")
		if end < 0 {
			return m, fmt.Errorf("%q has no end", rest)
		}
		m.Host, rest = rest[1:end], rest[end+2:]
	} else {
		m.Host, rest, _ = strings.Cut(rest, ":")
	}
	parts := strings.Split(rest, ":")
	if m.Host == "" || len(parts) < 2 || len(parts) > 3 {
		return m, fmt.Errorf("expected id:host:raft_port:priority, with :http_port where it is not the next port")
	}
	for i, into := range []*int{&m.RaftPort, &m.priority, &m.HTTPPort}[:len(parts)] {
		if *into, err = strconv.Atoi(parts[i]); err != nil || *into < 0 || i != 1 && (*into < 1 || *into > 65535) {
			return m, fmt.Errorf("%q is no %s", parts[i], []string{"raft port", "priority", "HTTP port"}[i])
		}
	}
	return m, nil
}

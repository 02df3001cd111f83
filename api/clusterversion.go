package api

import (
	"fmt"
	"strings"

	"leat/internal/feature"
)

// ClusterVersion is the version of the cluster, which decides the features that it has.
type ClusterVersion struct {
	Active    string `json:"active"`
	Supported string `json:"supported"` // the highest that this node supports
	// HeldBackBy has the members that keep Active below Supported.
	HeldBackBy []MemberVersion `json:"held_back_by,omitempty"`
}

// MemberVersion is the highest version of the cluster that a member supports.
type MemberVersion struct {
	Node      string  `json:"node"`
	Supported *string `json:"supported"` // null while the node is not reachable
}

// clusterVersion returns nil if the version is unknown.
func clusterVersion(s feature.Status) *ClusterVersion {
	if s.Active == 0 {
		return nil
	}
	v := &ClusterVersion{Active: s.Active.String(), Supported: s.Supported.String()}
	for _, m := range s.HeldBackBy {
		member := MemberVersion{Node: m.ID}
		if m.Reachable {
			member.Supported = new(m.Supported.String())
		}
		v.HeldBackBy = append(v.HeldBackBy, member)
	}
	return v
}

// String describes the version for an operator.
func (v *ClusterVersion) String() string {
	var members []string
	for _, m := range v.HeldBackBy {
		reason := "not reachable"
		if m.Supported != nil {
			reason = "release " + *m.Supported
		}
		members = append(members, fmt.Sprintf("node %s (%s)", m.Node, reason))
	}
	if members == nil {
		return v.Active
	}
	return fmt.Sprintf("%s; %s is held back by %s", v.Active, v.Supported, strings.Join(members, ", "))
}

package api

import (
	"math"
	"net"
	"net/url"
	"strconv"
	"strings"

	"leat/api/httperror"
	"leat/api/node"
	"leat/api/transport"
	"leat/internal/fault"
	"leat/log/bus"
)

const (
	maxNodeName  = 63
	maxAddress   = 512
	maxPriority  = 1_000_000
	newPriority  = 1
	memberVoting = "voting"
)

// memberHandler answers the requests that read and change the members of the cluster.
type memberHandler struct{ node *node.Node }

// MemberList is the answer of GET /cluster/members.
type MemberList struct {
	OK         transport.OK   `json:"ok"`
	Cluster    *string        `json:"cluster"`     // null for a lone node
	DataShards int            `json:"data_shards"` // of the first start
	Added      int            `json:"added_shards,omitempty"`
	Placed     bool           `json:"placed,omitempty"` // not every node keeps every data shard
	Members    []listedMember `json:"members"`
}

type listedMember struct {
	MemberSettings
	Reachable bool `json:"reachable"`
}

type addedMember struct {
	OK transport.OK `json:"ok"`
	MemberSettings
}

// MemberSettings describe a member of the cluster.
type MemberSettings struct {
	ID          string  `json:"id"`
	ReplicaID   uint64  `json:"replica_id"`
	RaftAddress *string `json:"raft_address"`
	URL         *string `json:"url"`
	Priority    int     `json:"priority"`
	State       string  `json:"state"`
}

func fieldsOf(m *bus.Member) MemberSettings {
	return MemberSettings{m.ID, m.ReplicaID, transport.OrNull(m.RaftAddress), transport.OrNull(m.URL), m.Priority, m.State}
}

// list answers GET /cluster/members. The response also has what a node needs to join the cluster.
func (h *memberHandler) list(req *transport.Request) (a MemberList, err error) {
	m, err := h.node.Membership(req.Deadline())
	if err != nil {
		return a, err
	}
	if len(m.Members) == 0 {
		self, _ := h.node.MemberWith(nil, h.node.ID())
		self.State = memberVoting
		m.Members = append(m.Members, self)
	}
	a = MemberList{Cluster: transport.OrNull(m.Cluster), DataShards: m.DataShards, Added: m.AddedShards, Placed: m.Placed}
	for i := range m.Members {
		a.Members = append(a.Members, listedMember{fieldsOf(&m.Members[i]), m.Members[i].Reachable})
	}
	return a, nil
}

type balanceAnswer struct {
	OK         transport.OK `json:"ok"`
	DataShards int          `json:"data_shards"`
}

// balance answers POST /cluster/balance.
func (h *memberHandler) balance(req *transport.Request) (a balanceAnswer, err error) {
	if err := req.Grants.RequireAdmin(); err != nil {
		return a, err
	}
	a.DataShards, err = h.node.Writer(req).AddShards(req.Deadline())
	return a, err
}

func newMember() transport.Members {
	return transport.Members{
		transport.Required("id", transport.Text, "missing_node", `Field "id" is required: the name of the node`),
		transport.Optional("raft_address", transport.Text), transport.Optional("url", transport.Text),
		transport.Optional("priority", transport.Whole), transport.Optional("replaces", transport.Whole),
	}
}

// add answers POST /cluster/members.
func (h *memberHandler) add(req *transport.Request, o *transport.Object) (a addedMember, err error) {
	if err := req.Grants.RequireAdmin(); err != nil {
		return a, err
	}
	m := bus.Member{ID: o.String("id"), RaftAddress: o.String("raft_address"), URL: o.String("url")}
	replaces, err := o.Integer("replaces", 1, math.MaxInt64, 0)
	if err != nil {
		return a, err
	}
	priority, err := o.Integer("priority", 0, maxPriority, newPriority)
	if err != nil {
		return a, err
	}
	m.Priority = int(priority)
	if err := checkMember(&m, replaces != 0); err != nil {
		return a, err
	}
	m, err = h.node.Writer(req).AddMember(req.Deadline(), m, uint64(replaces))
	return addedMember{MemberSettings: fieldsOf(&m)}, err
}

// checkMember returns an error for an invalid name, address or URL.
func checkMember(m *bus.Member, replaces bool) error {
	bad := func(member, format string, args ...any) error {
		return fault.New(fault.Invalid, "invalid_member", format, args...).With("pointer", "/"+member)
	}
	if !node.ValidName(m.ID, maxNodeName) {
		return bad("id", "%q is not a valid node name: use letters, digits, dots, underscores and hyphens, at most %d",
			httperror.Clip(m.ID), maxNodeName)
	}
	if m.RaftAddress != "" || !replaces {
		host, port, err := net.SplitHostPort(m.RaftAddress)
		n, bound := strconv.ParseUint(port, 10, 16)
		if err != nil || bound != nil || n == 0 || host == "" || len(m.RaftAddress) > maxAddress ||
			strings.ContainsFunc(m.RaftAddress, notPrinted) {
			return bad("raft_address", `"raft_address" has to be host:port, not %q`, httperror.Clip(m.RaftAddress))
		}
	}
	if m.URL == "" {
		return nil
	}
	u, err := url.Parse(m.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.Fragment != "" ||
		u.User != nil || len(m.URL) > maxAddress {
		return bad("url", `"url" has to be like http://10.0.0.4:1109, not %q`, httperror.Clip(m.URL))
	}
	return nil
}

// notPrinted reports whether a character is not allowed in an address.
func notPrinted(r rune) bool { return r <= ' ' || r > '~' }

// remove answers DELETE /cluster/members/{id}.
func (h *memberHandler) remove(req *transport.Request) (a addedMember, err error) {
	if err := req.Grants.RequireAdmin(); err != nil {
		return a, err
	}
	id, ok := req.Path("node")
	if !ok || !node.ValidName(id, maxNodeName) {
		return a, fault.New(fault.NotFound, "not_found", "There is no node %q", httperror.Clip(id))
	}
	m, err := h.node.Writer(req).RemoveMember(req.Deadline(), id)
	return addedMember{MemberSettings: fieldsOf(&m)}, err
}

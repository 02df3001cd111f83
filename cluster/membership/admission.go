package membership

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"leat/cluster/internal/durable"
	"leat/cluster/peer"
	"leat/internal/fault"
)

// peersName is the file that remembers the data directories of the other members: a JSON object of incarnations by
// name, with a checksum (docs/internals/formats/members.md).
const peersName = "peers.json"

// Admission decides which nodes may connect: only members, and only with the data directory that they have always had.
// With another one, a member has forgotten its votes and the entries it has acknowledged. It is safe for concurrent
// use.
type Admission struct {
	settings *Settings
	logger   *slog.Logger
	fail     func(error)
	founders []Replica

	mu           sync.Mutex
	list         *List
	urls         map[string]string            // where clients reach a member, by name
	applied      map[uint64]map[uint64]uint64 // raft index that a replica has reached, by shard
	incarnations map[string]string            // by key
	refusals     map[string]string            // the last one of each member
}

var _ peer.Members = (*Admission)(nil)

// NewAdmission reads the recorded data directories of the other nodes. fail is called if this node has to end.
func NewAdmission(s *Settings, founders []Replica, logger *slog.Logger, fail func(error)) (*Admission, error) {
	a := &Admission{
		settings: s, logger: logger, fail: fail, founders: founders,
		urls: make(map[string]string), applied: make(map[uint64]map[uint64]uint64), refusals: make(map[string]string),
	}
	l := founding(founders, s.Nodes)
	a.Use(&l)
	var err error
	a.incarnations, err = readPeers(s, durable.Mend)
	return a, err
}

// readPeers reads the recorded incarnations; none if there is no file.
func readPeers(s *Settings, from reader[map[string]string]) (map[string]string, error) {
	incarnations, err := readChecked(s.FS, s.file(peersName), peersSumKey, from)
	if errors.Is(err, fs.ErrNotExist) {
		return make(map[string]string), nil
	}
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(incarnations, func(name, _ string) bool { return strings.HasPrefix(name, "/") })
	return incarnations, nil
}

// Use sets the list of members, which must not be changed later. It keeps the URLs that members have sent.
func (a *Admission) Use(l *List) {
	a.mu.Lock()
	defer a.mu.Unlock()
	told := a.urls
	a.list, a.urls = l, make(map[string]string)
	for i := range l.Members {
		m := l.Node(l.Members[i].ID)
		a.urls[m.ID] = m.URL
		if url := told[m.ID]; url != "" {
			a.urls[m.ID] = url
		}
	}
}

// NoteApplied records the raft index that a member reports to have applied in each shard of which it keeps a replica.
func (a *Admission) NoteApplied(replica uint64, applied map[uint64]uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.applied[replica] = applied
}

// Applied returns the highest raft index that a member has reported for a shard.
func (a *Admission) Applied(replica, shard uint64) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.applied[replica][shard]
}

// Address returns the address of a member's raft port.
func (a *Admission) Address(node string) (string, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	m := a.list.Node(node)
	if m == nil {
		return "", false
	}
	return m.RaftAddress, true
}

// URL is where clients reach a member, "" if that is not known.
func (a *Admission) URL(node string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.urls[node]
}

// Knows reports whether the data directory of a member is recorded.
func (a *Admission) Knows(m Replica) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.incarnations[a.key(m)] != ""
}

// key is the key under which the data directory of a member is recorded.
func (a *Admission) key(m Replica) string {
	if slices.Contains(a.founders, m) {
		return m.ID
	}
	return m.ID + "/" + strconv.FormatUint(m.ReplicaID, 10)
}

// Greet implements peer.Members. It records the data directory of a member when that connects for the first time.
func (a *Admission) Greet(h peer.Hello, probe bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	m, err := a.judge(&h)
	if err != nil || probe {
		return err
	}
	if h.URL != "" {
		a.urls[h.Node] = h.URL
	}
	key := a.key(m)
	if a.incarnations[key] != "" {
		return nil
	}
	a.incarnations[key] = h.Incarnation
	data, err := withChecksum(a.incarnations, peersSumKey)
	if err == nil {
		err = durable.WriteTwice(a.settings.FS, a.settings.file(peersName), data)
	}
	if err != nil {
		delete(a.incarnations, key)
		return fault.New(fault.Internal, "internal", "remember node %q: %w", h.Node, err)
	}
	return nil
}

// judge returns the member that a hello comes from, or the reason to refuse it. It needs mu.
func (a *Admission) judge(h *peer.Hello) (Replica, error) {
	m := a.list.Node(h.Node)
	if m != nil && h.Replica != 0 { // a node that is too old to send a number has to get as far as old_release
		if m = a.list.Replica(h.Replica); m != nil && m.ID != h.Node {
			m = nil
		}
	}
	switch {
	case h.Node == a.settings.NodeID:
	case m == nil && a.list.wasRemoved(h.Replica):
		return Replica{}, ErrRemoved(h.Node, h.Replica)
	case m != nil:
		r := Replica{ID: m.ID, ReplicaID: m.ReplicaID}
		if known := a.incarnations[a.key(r)]; known != "" && known != h.Incarnation {
			return r, fault.New(fault.Conflict, "identity_lost",
				"node %q has a different data directory than before, and cannot rejoin with it: restore the old one, or start "+
					`over with "leat cluster rejoin"`, h.Node)
		}
		return r, a.checkEnds(h, m.ReplicaID)
	}
	return Replica{}, fault.New(fault.Forbidden, "not_a_member", "node %q is not another member of this cluster", h.Node)
}

// checkEnds refuses a member whose raft log ends before an index that it has reported as applied. It needs mu.
func (a *Admission) checkEnds(h *peer.Hello, replica uint64) error {
	if h.Ends == nil {
		return nil
	}
	for shard, index := range a.applied[replica] {
		if end, keeps := h.Ends[shard]; keeps && end < index {
			return fault.New(fault.Conflict, "log_truncated",
				"the raft log of node %q ends at entry %d of shard %d, and it had applied entry %d: "+
					"its data directory is an old copy; restore the latest one, or start over with \"leat cluster rejoin\"",
				h.Node, end, shard, index)
		}
	}
	return nil
}

// ErrRemoved is for a node that was removed from the cluster.
func ErrRemoved(node string, replica uint64) error {
	return fault.New(fault.Conflict, "member_removed",
		`node %q, replica %d, was removed from the cluster: to bring it back, add it with "leat cluster members add", `+
			"then start it with --join and an empty data directory", node, replica)
}

// Refused records that another member has refused this node. Some of the reasons end the node.
func (a *Admission) Refused(by string, refusal *fault.Error) {
	a.mu.Lock()
	again := a.refusals[by] == refusal.Message
	a.refusals[by] = refusal.Message
	a.mu.Unlock()
	if !again {
		a.logger.Warn("another node refuses connections from this one", "node", by, "reason", refusal.Message)
	}
	if refusal.Code == "identity_lost" || refusal.Code == "member_removed" {
		a.fail(refusal)
	}
}

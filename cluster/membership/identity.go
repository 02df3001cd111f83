package membership

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"leat/cluster/internal/durable"
	"leat/internal/fault"
	"leat/internal/lists"
	"leat/log"
)

// Settings are the settings of a node on which its identity depends.
type Settings struct {
	Dir        string // the data directory
	FS         log.FS
	NodeID     string
	Nodes      []Node      // of the cluster, this one too; fewer than two without an Invitation = the node runs alone
	Invitation *Invitation // of a new directory that joins a running cluster, or nil
	DataShards int         // of a new directory
}

// Clustered reports whether there are other nodes.
func (s *Settings) Clustered() bool { return len(s.Nodes) > 1 || s.Invitation != nil }

func (s *Settings) file(name string) string { return filepath.Join(s.Dir, name) }

const identityName = "identity.json"

// Identity is the permanent identity of a data directory, stored in identity.json.
type Identity struct {
	Format      int    `json:"format"`
	Incarnation string `json:"node"` // random, different for every directory
	ReplicaID   uint64 `json:"replica_id"`
	RaftAddress string `json:"raft_address"` // the address of the node in raft: in a cluster its name
	// DataShards is their number at the first start of the cluster. Names are distributed over these only.
	DataShards int    `json:"data_shards"`
	Hostname   string `json:"hostname"`           // of the last start
	HasRaftLog bool   `json:"begun,omitempty"`    // there has been a raft log
	Restored   string `json:"restored,omitempty"` // id of the backup that the directory was made from
	// PublicID is random. For a node that runs alone, it is the ID that clients see. The nodes of a first start agree on
	// one of theirs. It is empty if the node joined later, or if the directory predates these IDs.
	PublicID string `json:"public_id,omitempty"`
	// Of a cluster only. Founders are the nodes of its first start; none if this node joined later.
	Cluster  string    `json:"cluster,omitempty"`
	Founders []Replica `json:"members,omitempty"`
	// Last is the last list that the node has seen, nil while that is of the Founders.
	Last *List `json:"roster,omitempty"`
}

// Each kind of node has its own format, so that older versions refuse those that they do not know.
const (
	singleFormat  = 1 // a node that runs alone
	founderFormat = 2 // a node that its cluster was started with
	joinedFormat  = 3 // a node that joined a running cluster

	// grownKinds is added to the format in the file if there are further data shards, and twice that if not every member
	// keeps every data shard.
	grownKinds = 3
)

// addition is what the format in the file is above that of Identity.
func (id *Identity) addition() int {
	switch {
	case id.Last != nil && id.Last.Placements != nil:
		return 2 * grownKinds
	case len(id.AddedShards()) > 0:
		return grownKinds
	}
	return 0
}

// format is that of the directory of such a node.
func (s *Settings) format() int {
	switch {
	case s.Invitation != nil:
		return joinedFormat
	case s.Clustered():
		return founderFormat
	}
	return singleFormat
}

// Joined reports whether the node joined a running cluster.
func (id *Identity) Joined() bool { return id.Format == joinedFormat }

// AddedShards returns the data shards that were added to the running cluster, as far as the node has seen.
func (id *Identity) AddedShards() []Shard {
	if id.Last == nil {
		return nil
	}
	return id.Last.Shards
}

// Members returns the last known list of members.
func (id *Identity) Members(nodes []Node) List {
	if id.Last != nil {
		return *id.Last
	}
	return founding(id.Founders, nodes)
}

// Existing reads the identity of a data directory, nil if it has none.
func Existing(s *Settings) (*Identity, error) { return read(s, durable.ReadTwice) }

// Restored makes the identity of a node of a new cluster that begins with a backup, which has added further shards. The
// caller has to Save it.
func Restored(s *Settings, backup string, added int) (Identity, error) {
	id, err := newIdentity(s)
	id.Restored, id.HasRaftLog = backup, true
	if id.Cluster != "" {
		id.Cluster = clusterID(append(slices.Clip(id.Founders), Replica{ID: backup}), id.DataShards)
	}
	if added > 0 {
		list := founding(id.Founders, s.Nodes)
		list.Format, list.Shards, id.Last = grownFormat, make([]Shard, added), &list
	}
	return id, err
}

// ContinueFilling lets a restored cluster fill the added shards that lacked their share when the backup was made.
// document has the List of the old cluster, and may be empty. A node that runs alone moves nothing.
func (id *Identity) ContinueFilling(document []byte) error {
	if len(document) == 0 || id.Cluster == "" {
		return nil
	}
	old, err := DecodeList(document)
	if err != nil {
		return err
	}
	for i := range min(len(old.Shards), len(id.AddedShards())) {
		id.Last.Shards[i].Filling = old.Shards[i].Filling
	}
	return nil
}

// Load reads the identity of a data directory, or makes one for a new directory, which the caller has to Save. Errors
// are faults: Conflict "other_node" and "other_members" for a directory that was made for another node or cluster.
func Load(s *Settings) (id Identity, isNew bool, err error) {
	found, err := read(s, durable.Mend)
	if err != nil {
		return Identity{}, false, err
	}
	if found == nil {
		id, err := newIdentity(s)
		return id, true, err
	}
	if err := found.check(s); err != nil {
		return Identity{}, false, err
	}
	return *found, false, found.adoptHostname(s)
}

// read reads the identity of a data directory, nil if there is none.
func read(s *Settings, from reader[Identity]) (*Identity, error) {
	id, err := readChecked(s.FS, s.file(identityName), sumKey, from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return id.fromFile(), nil
}

// fromFile removes from the format what Save has added.
func (id *Identity) fromFile() *Identity {
	id.Format -= id.addition()
	return id
}

// Save replaces identity.json. Only one goroutine at a time may do so.
func (id Identity) Save(s *Settings) error {
	id.Format += id.addition()
	data, err := withChecksum(id, sumKey)
	if err != nil {
		return err
	}
	return durable.WriteTwice(s.FS, s.file(identityName), data)
}

// check refuses a directory that was made for another node, or for another cluster.
func (id *Identity) check(s *Settings) error {
	if id.Format < singleFormat || id.Format > joinedFormat {
		return fault.New(fault.Unsupported, "unknown_format",
			"%s has format %d, this version reads %d to %d",
			s.file(identityName), id.Format, singleFormat, joinedFormat+2*grownKinds)
	}
	switch {
	case id.Format == s.format() && !s.Clustered():
		return nil
	case !s.Clustered():
		return fault.New(fault.Conflict, "other_node",
			"%s belongs to node %q of a cluster: start it with --node-id and --nodes", s.Dir, id.RaftAddress)
	case id.Format == singleFormat:
		return fault.New(fault.Conflict, "other_node",
			"%s belongs to a standalone node; a node of a cluster needs a new directory", s.Dir)
	case id.RaftAddress != s.NodeID:
		return fault.New(fault.Conflict, "other_node", "%s belongs to node %q, not to %q", s.Dir, id.RaftAddress, s.NodeID)
	}
	want := Number(s.Nodes)
	if id.Last == nil && !slices.Equal(want, id.Founders) {
		return fault.New(fault.Conflict, "other_members",
			"%s was created for the nodes %s, but --nodes lists %s", s.Dir, names(id.Founders), names(want))
	}
	for _, r := range want {
		if id.Last != nil && id.Last.knowsRemoved() && !id.Last.ever(r.ID) {
			return fault.New(fault.Conflict, "other_members",
				"node %q of the list has never been a member of the cluster: add it first", r.ID)
		}
	}
	return nil
}

func names(all []Replica) string {
	return lists.Join(all, ", ", func(r Replica) string { return r.ID })
}

func newIdentity(s *Settings) (Identity, error) {
	var random [8]byte
	if _, err := rand.Read(random[:]); err != nil {
		return Identity{}, err
	}
	host, err := os.Hostname()
	if err != nil {
		return Identity{}, err
	}
	id := Identity{
		Format: s.format(), Incarnation: hex.EncodeToString(random[:]),
		ReplicaID: 1, DataShards: s.DataShards, Hostname: host,
		// A single node does not listen, but dragonboat requires an address that can be resolved.
		RaftAddress: "127.0.0.1:1",
	}
	if s.Invitation != nil {
		return id, s.Invitation.accept(&id, s.NodeID)
	}
	if len(s.Nodes) > MaxVoters {
		return id, fault.New(fault.Invalid, "too_many_members",
			"a cluster can start with at most %d nodes, not %d; add the others later", MaxVoters, len(s.Nodes))
	}
	id.PublicID = newPublicID()
	if s.Clustered() {
		id.Founders, id.RaftAddress = Number(s.Nodes), s.NodeID
		id.Cluster = clusterID(id.Founders, id.DataShards)
		for _, r := range id.Founders {
			if r.ID == s.NodeID {
				id.ReplicaID = r.ReplicaID
			}
		}
	}
	return id, nil
}

// newPublicID returns a random ID in the form that Kafka uses: 16 bytes in base64 for URLs.
func newPublicID() string {
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails
	random[0] &= 0x7f           // the text then begins with a letter, so no command line takes it for an option
	return base64.RawURLEncoding.EncodeToString(random[:])
}

// clusterID is the same for all nodes whose first start had the same list, and so the same shards.
func clusterID(founders []Replica, dataShards int) string {
	h := fnv.New64a()
	_, _ = h.Write([]byte{byte(dataShards)})
	for _, r := range founders {
		_, _ = h.Write(append([]byte(r.ID), 0))
	}
	return hex.EncodeToString(h.Sum(nil))
}

// adoptHostname allows a directory to move to a machine with another name, like the volume of a new container.
// Dragonboat stores snapshots in a folder with the host name, and refuses to start with another name.
func (id *Identity) adoptHostname(s *Settings) error {
	host, err := os.Hostname()
	if err != nil || strings.EqualFold(host, id.Hostname) {
		return err
	}
	dir := s.file("nodehost")
	err = s.FS.Rename(filepath.Join(dir, id.Hostname), filepath.Join(dir, host))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("adopt the host name %q: %w", host, err)
	}
	if err := s.FS.Remove(filepath.Join(dir, "dragonboat.ds")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("adopt the host name %q: %w", host, err)
	}
	if err := s.FS.SyncDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("adopt the host name %q: %w", host, err)
	}
	id.Hostname = host
	return id.Save(s)
}

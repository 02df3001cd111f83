package peer

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"

	"leat/internal/fault"
	"leat/internal/feature"
)

// A connection begins with a hello from the side that dials, and the answer to it. Each has the form
//
//	0          8                12
//	+----------+----------------+------------- - - -
//	| LEATPEER | length (u32)   | JSON
//	+----------+----------------+------------- - - -
//
// in little endian. Then follow frames (frame.go) or calls (calls.go), depending on the kind in the hello.
const (
	helloMagic    = "LEATPEER"
	helloHeader   = len(helloMagic) + 4
	helloVersion  = 1
	maxHelloBytes = 4 << 10
)

// The kinds of connections.
const (
	kindRaft     = "raft"     // frames of messages, from the side that dialled
	kindSnapshot = "snapshot" // frames of a snapshot's chunks
	kindCalls    = "calls"    // calls and their answers
	kindProbe    = "probe"    // only asks whether the node would be accepted
)

// GenerationBits is the position of the generation in the number of a replica. The bits below are the number of the
// member. A replica that begins with its shard has generation 0, so that both numbers are the same.
const GenerationBits = 32

// MemberOf returns the number of the member that has a replica.
func MemberOf(replica uint64) uint64 { return replica & (1<<GenerationBits - 1) }

// Hello identifies a node to another one.
type Hello struct {
	Version int    `json:"version"`
	Kind    string `json:"kind"`
	Cluster string `json:"cluster"` // the same on all nodes of a cluster, and on no other
	Node    string `json:"node"`
	To      string `json:"to"` // the name of the receiver
	// Replica is the number of the node's replicas. It belongs to one data directory.
	Replica uint64 `json:"replica,omitempty"`
	// Ends has the last index of its raft log by shard, in the probe of a starting node.
	Ends map[uint64]uint64 `json:"ends,omitempty"`
	// Incarnation is different for every data directory ever made.
	Incarnation string `json:"incarnation"`
	// URL is where clients reach the node, "" if it serves none.
	URL string `json:"url,omitempty"`
	// Supports is the highest version that the node supports, and ClusterVersion that of the cluster as far as the node
	// knows it. A node that sends neither is below feature.Oldest.
	Supports       feature.Version `json:"supports,omitempty"`
	ClusterVersion feature.Version `json:"cluster_version,omitempty"`
}

// welcome is the answer to a hello: the identity of the node, or why it refuses.
type welcome struct {
	Hello
	Code    string `json:"code,omitempty"` // of the refusal, "" = welcome
	Message string `json:"message,omitempty"`
}

func writeHello(w io.Writer, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode a hello: %w", err)
	}
	out := append([]byte(helloMagic), 0, 0, 0, 0)
	binary.LittleEndian.PutUint32(out[len(helloMagic):], uint32(len(body)))
	_, err = w.Write(append(out, body...))
	return err
}

func readHello(r io.Reader, into any) error {
	var head [helloHeader]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return fmt.Errorf("read a hello: %w", err)
	}
	size := binary.LittleEndian.Uint32(head[len(helloMagic):])
	if string(head[:len(helloMagic)]) != helloMagic || size > maxHelloBytes {
		return fault.New(fault.Invalid, codeHello, "the other side of the connection is not a Leat node")
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return fmt.Errorf("read a hello: %w", err)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fault.New(fault.Invalid, codeHello, "read a hello: %w", err)
	}
	return nil
}

// check refuses a hello that is not for this node. Members.Greet checks the sender.
func (h *Hello) check(self *Hello) error {
	switch {
	case h.Version != helloVersion:
		return fault.New(fault.Unsupported, "other_version",
			"node %q speaks version %d of the protocol between nodes, this one %d", h.Node, h.Version, helloVersion)
	case h.Cluster != self.Cluster:
		return fault.New(fault.Conflict, "other_cluster",
			"node %q belongs to a different cluster than %q: they were first started with different --nodes, or restored "+
				"from different backups", h.Node, self.Node)
	case h.To != self.Node:
		return fault.New(fault.Conflict, "other_node",
			"node %q meant to reach %q and reached %q: check the addresses in --nodes", h.Node, h.To, self.Node)
	}
	return nil
}
